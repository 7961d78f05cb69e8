//! Checks who listens at the daemon's address, before anything is sent.
//!
//! The protocol does not authenticate the daemon, and any local user can take a free address.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use quorate_support::tcp::other_end;
use rustix::process::geteuid;
use tokio::net::TcpStream;

use crate::builder::Options;
use crate::error::Cause;
use crate::socket::Socket;
use crate::{Endpoint, Error};

/// The most symbolic links that Linux follows in one path.
const MAX_LINKS: usize = 40;

/// Fails unless trusted users have the other end of `socket`, and the path of a default socket.
pub(crate) async fn check(
    options: &Options,
    socket: &Socket,
    place: &Endpoint,
) -> Result<(), Error> {
    let own = [0, geteuid().as_raw()];
    let trusted = match &options.server_uids {
        Some(uids) => uids.as_slice(),
        None if options.is_default_endpoint => &own,
        None => return Ok(()),
    };
    let unknown = |error| Cause::UnknownListener { endpoint: place.clone(), error };
    let listeners = match socket {
        Socket::Left(stream) => tcp_owners(stream).await,
        Socket::Right(stream) => stream.peer_cred().map(|peer| vec![peer.uid()]),
    };
    let listeners = listeners.map_err(unknown)?;
    let mut files = match place {
        Endpoint::Unix(path) if options.is_default_endpoint => {
            path_owners(path).map_err(unknown)?
        }
        _ => Vec::new(),
    };
    files.retain(|(_, uid)| !own.contains(uid));

    let of_listeners = listeners.into_iter().map(|uid| (format!("the listener at {place}"), uid));
    let of_files = files.into_iter().map(|(path, uid)| (format!("the path {path:?}"), uid));
    let owners: Vec<_> = of_listeners.chain(of_files).collect();
    let Some((what, uid)) = owners.iter().find(|(_, uid)| !trusted.contains(uid)).cloned() else {
        return Ok(());
    };
    let mut needed: Vec<_> = owners.into_iter().map(|(_, uid)| uid).collect();
    needed.sort_unstable();
    needed.dedup();
    Err(Cause::Untrusted { what, uid, needed }.into())
}

/// Returns each directory, link and file that leads to `path`, with its owner.
fn path_owners(path: &Path) -> io::Result<Vec<(PathBuf, u32)>> {
    let mut owners = Vec::new();
    let mut pending = vec![path.to_owned()];
    for _ in 0..=MAX_LINKS {
        let Some(path) = pending.pop() else { return Ok(owners) };
        for step in path.ancestors() {
            if owners.iter().any(|(known, _)| known == step) {
                break;
            }
            let metadata = step.symlink_metadata()?;
            if metadata.is_symlink() {
                // Without a final slash, which would hide that the target is a link too.
                pending.push(step.with_file_name(step.read_link()?).components().collect());
            }
            owners.push((step.to_owned(), metadata.uid()));
        }
    }
    Err(rustix::io::Errno::LOOP.into())
}

/// Returns the users that have accepted a connection within this host, or that can accept it.
async fn tcp_owners(stream: &TcpStream) -> io::Result<Vec<u32>> {
    let server = other_end(stream.local_addr()?, stream.peer_addr()?).await?;
    Ok(server.listeners.into_iter().chain(server.owner).collect())
}
