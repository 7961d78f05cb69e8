use std::future::poll_fn;
use std::path::Path;
use std::task::Poll;

use tokio::net::{UnixDatagram, UnixStream};

use super::files::ConnectionDir;
use crate::setup::poll_bytes;

/// An open connection whose files the server has unmapped.
///
/// Created by [`ServerConnection::unmap`](super::ServerConnection::unmap). Dropping it closes the
/// connection and removes the files.
#[derive(Debug)]
pub struct Unmapped {
    setup: UnixStream,
    /// Those of a connection over sockets: not read any more, and not closed.
    _datagrams: Vec<UnixDatagram>,
    _files: LeftBehind,
}

/// The files of a connection that was closed as if its server had crashed.
///
/// Created by [`ServerConnection::leave_behind`](super::ServerConnection::leave_behind). Dropping
/// it removes any files that the client has not removed.
#[derive(Debug)]
#[must_use = "the files are removed when this is dropped"]
pub struct LeftBehind {
    dir: ConnectionDir,
}

impl LeftBehind {
    pub(super) fn new(dir: ConnectionDir) -> Self {
        Self { dir }
    }

    /// Returns the directory of the files.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }
}

impl Unmapped {
    pub(super) fn new(setup: UnixStream, datagrams: Vec<UnixDatagram>, files: LeftBehind) -> Self {
        Self { setup, _datagrams: datagrams, _files: files }
    }

    /// Waits until the client disconnects.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn closed(&mut self) {
        poll_fn(|cx| {
            while let Ok(woken) = poll_bytes(&self.setup, cx) {
                if !woken {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
    }
}
