//! Anonymous files that a server passes to a client in its own process.
//!
//! An anonymous file belongs to no mounted file system, so it takes memory only as it is used, and
//! cannot run out of space. It is passed under the path that the server announces for it.
//!
//! The files pass through a `static`, which neither libqb nor another copy of this crate can reach.
//! A client that can reach it says so with the name of its setup socket, because libqb's handshake
//! has no field for that.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use rustix::fs::{self, MemfdFlags};
use rustix::net::{self, SocketAddrUnix};

/// The files that no client has taken yet.
static OFFERED: Mutex<BTreeMap<PathBuf, OwnedFd>> = Mutex::new(BTreeMap::new());

/// The prefix of the socket names that [`request`] chooses. Each copy of this crate has its own.
static NAME_PREFIX: LazyLock<String> = LazyLock::new(|| format!("qbipc-{:x}-", random()));

/// Asks the server for anonymous files. The client calls this before it sends its handshake.
pub(crate) fn request(setup: BorrowedFd<'_>) -> io::Result<()> {
    let name = format!("{}{:x}", *NAME_PREFIX, random());
    Ok(net::bind(setup, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)?)
}

/// Returns whether the peer of `setup` has called [`request`] in this copy of the crate.
pub(crate) fn is_requested(setup: BorrowedFd<'_>) -> bool {
    let Ok(Some(address)) = net::getpeername(setup) else { return false };
    let Ok(address) = SocketAddrUnix::try_from(address) else { return false };
    address.abstract_name().is_some_and(|name| name.starts_with(NAME_PREFIX.as_bytes()))
}

/// Makes a file of a fixed length, full of zeros.
pub(crate) fn create(len: usize) -> io::Result<OwnedFd> {
    let file = fs::memfd_create("qb-ring", MemfdFlags::CLOEXEC)?;
    fs::ftruncate(&file, len as u64)?;
    Ok(file)
}

/// Keeps `file` until it is [taken](take).
pub(crate) fn offer(path: &Path, file: OwnedFd) {
    offered().insert(path.to_owned(), file);
}

/// Takes the file that is offered under `path`, if there is one.
pub(crate) fn take(path: &Path) -> Option<OwnedFd> {
    offered().remove(path)
}

fn offered() -> MutexGuard<'static, BTreeMap<PathBuf, OwnedFd>> {
    OFFERED.lock().unwrap_or_else(PoisonError::into_inner)
}

fn random() -> u64 {
    RandomState::new().hash_one(())
}
