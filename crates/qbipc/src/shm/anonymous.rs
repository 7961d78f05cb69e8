//! Anonymous files that a server passes to a client in its own process.
//!
//! An anonymous file belongs to no mounted file system, so it takes memory only as it is used, and
//! cannot run out of space. It is passed under the path that the server announces for it.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::fs::{self, MemfdFlags};

/// The files that no client has taken yet.
static OFFERED: Mutex<BTreeMap<PathBuf, OwnedFd>> = Mutex::new(BTreeMap::new());

/// Makes a file of a fixed length, full of zeros.
pub(crate) fn create(len: usize) -> io::Result<OwnedFd> {
    let file = fs::memfd_create("qb-ring", MemfdFlags::CLOEXEC)?;
    fs::ftruncate(&file, len as u64)?;
    Ok(file)
}

/// Keeps `file` until it is [taken](take).
///
/// libqb's client opens the path instead, so that becomes a link to the descriptor.
pub(crate) fn offer(path: &Path, file: OwnedFd) -> io::Result<()> {
    // With `self` in it, the link would lead any other process to a file of its own.
    if let Ok(descriptors) = std::fs::canonicalize("/proc/self/fd") {
        fs::symlink(descriptors.join(file.as_raw_fd().to_string()), path)?;
    }
    offered().insert(path.to_owned(), file);
    Ok(())
}

/// Takes the file that is offered under `path`, if there is one.
pub(crate) fn take(path: &Path) -> Option<OwnedFd> {
    let file = offered().remove(path)?;
    // The link must not outlive the descriptor, whose number is reused. It may be gone already.
    let _ = fs::unlink(path);
    Some(file)
}

fn offered() -> MutexGuard<'static, BTreeMap<PathBuf, OwnedFd>> {
    OFFERED.lock().unwrap_or_else(PoisonError::into_inner)
}
