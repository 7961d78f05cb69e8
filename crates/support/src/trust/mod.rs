//! The rule that decides which listener gets ConfD's token.
//!
//! The protocol does not authenticate the daemon, and any local user can take a free address. So at
//! a local address, the listener has to be root, the caller, or a listed user. At a Unix socket it can
//! also be the only other user that could have made the path. A remote address is the caller's choice.

mod path;
mod port;
mod route;

use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::process::geteuid;
use tokio::net::{TcpStream, UnixStream};

pub use self::path::{Entry, entries};

/// The id of every user that is not mapped into this user namespace.
const UNMAPPED: u32 = 65_534;

/// The listeners that may get the token.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Trust {
    /// The users that are trusted besides root and the caller.
    pub uids: Vec<u32>,
    /// Turns the check off.
    pub any_listener: bool,
}

/// Why nothing may be sent over a connection.
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "each caller has to explain every refusal")]
pub enum Refusal {
    /// The listener, or the path to it, belongs to a user that is not trusted.
    Untrusted {
        /// The part of the path that belongs to `uid`. `None` if the listener does.
        path: Option<PathBuf>,
        /// The first of `needed`.
        uid: u32,
        /// The users that would have to be listed too.
        needed: Vec<u32>,
    },
    /// The kernel does not answer questions about sockets or routes.
    NoNetlink(io::Error),
    /// The owner cannot be found for another reason.
    Unknown(io::Error),
    /// The listener has closed the connection.
    Closed,
}

impl Trust {
    /// Checks who has the other end of `stream`.
    ///
    /// At a local address, this waits until the connection is accepted, however long that takes. The
    /// user that accepts it need not be the one that has bound the port.
    ///
    /// If the listener has dropped the connection, this replaces `stream`. Set its options afterwards.
    ///
    /// # Errors
    ///
    /// Fails unless the address is remote, or both of those users are trusted.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn check_tcp(&self, stream: &mut TcpStream) -> Result<(), Refusal> {
        if self.any_listener {
            return Ok(());
        }
        port::check(stream, |uid| self.require([(None, uid)])).await
    }

    /// Checks who has the other end of `stream`, which was connected to `path`.
    ///
    /// # Errors
    ///
    /// Fails unless the listener is trusted, or no other user could have made the path. Also fails if
    /// an untrusted user has put a part of the path into a shared directory, since that part can lead
    /// to any socket of a trusted user.
    pub fn check_unix(&self, stream: &UnixStream, path: &Path) -> Result<(), Refusal> {
        if self.any_listener {
            return Ok(());
        }
        let listener = stream.peer_cred().map_err(Refusal::Unknown)?.uid();
        if !self.includes(listener) && self.is_reserved_for(listener, path) {
            return Ok(());
        }
        let entries = entries(path).or_else(|error| {
            self.require([(None, listener)])?;
            Err(Refusal::Unknown(io::Error::other(format!("cannot follow its path: {error}"))))
        })?;
        let shared = entries.into_iter().filter(|entry| entry.is_in_shared_directory);
        let owners = shared.map(|entry| (Some(entry.path), entry.owner));
        self.require([(None, listener)].into_iter().chain(owners))
    }

    /// Whether only this user and trusted ones could have made `path`.
    fn is_reserved_for(&self, uid: u32, path: &Path) -> bool {
        let is_reserved = |entry: &Entry| {
            !entry.is_in_shared_directory && (entry.owner == uid || self.includes(entry.owner))
        };
        // An abstract name has no file, so making it absolute gives a path that cannot be read.
        std::path::absolute(path)
            .and_then(|path| entries(&path))
            .is_ok_and(|entries| entries.iter().all(is_reserved))
    }

    /// Fails unless all these owners, of the listener or of a part of its path, are trusted.
    fn require(
        &self,
        owners: impl IntoIterator<Item = (Option<PathBuf>, u32)>,
    ) -> Result<(), Refusal> {
        let mut untrusted = owners.into_iter().filter(|(_, uid)| !self.includes(*uid));
        let Some((path, uid)) = untrusted.next() else { return Ok(()) };
        let mut needed = vec![uid];
        for (_, other) in untrusted {
            if !needed.contains(&other) {
                needed.push(other);
            }
        }
        if needed.iter().any(|uid| may_be_unmapped(*uid)) {
            return Err(Refusal::Unknown(io::Error::other(format!(
                "uid {UNMAPPED} stands for every user that is not mapped into this user namespace"
            ))));
        }
        Err(Refusal::Untrusted { path, uid, needed })
    }

    fn includes(&self, uid: u32) -> bool {
        uid == 0 || self.uids.contains(&uid) || (uid == geteuid().as_raw() && !may_be_unmapped(uid))
    }
}

fn may_be_unmapped(uid: u32) -> bool {
    let maps_all = |map: String| map.split_whitespace().eq(["0", "0", "4294967295"]);
    uid == UNMAPPED && !fs::read_to_string("/proc/self/uid_map").is_ok_and(maps_all)
}
