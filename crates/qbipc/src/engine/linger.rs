//! The end of a connection, so that neither side is left with anything of the other.

use std::mem;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use tracing::debug;

use crate::TransmitError;
use crate::runtime::{Connection, spawn_thread};

/// How long a connection stays open for answers that are owed. A daemon that takes longer is stopped.
const LINGER: Duration = Duration::from_secs(1);

/// How often to look for those answers.
const LOOK_AGAIN: Duration = Duration::from_millis(2);

/// Most events received at a look.
const MAX_EVENTS: usize = 256;

/// A connection that has ended.
///
/// The work is done in `Drop`, and so on every way out: a client that is closed, a runtime that is
/// dropped, a panic. No task has to be waited for.
#[derive(Debug)]
pub(super) struct Closing {
    last: Option<Last>,
    daemon_is_gone: bool,
}

/// What is left of a connection.
#[derive(Debug)]
struct Last {
    connection: Connection,
    owed: usize,
    /// Whether the daemon may not have read all requests, and would drop them with the connection.
    has_unread: bool,
    /// The last request, until there is room for it. Its answer shows that all before it were read.
    last_request: Option<BytesMut>,
    until: Instant,
}

impl Closing {
    /// The end of a connection over which `owed` replies are outstanding.
    pub(super) fn new(connection: Connection, owed: usize, daemon_is_gone: bool) -> Self {
        let until = Instant::now() + LINGER;
        let last = Last { connection, owed, has_unread: false, last_request: None, until };
        Self { last: Some(last), daemon_is_gone }
    }

    /// As [`new`](Self::new), where requests without a reply may not have been read yet.
    pub(super) fn with_unread(mut self) -> Self {
        if let Some(last) = &mut self.last {
            last.has_unread = true;
        }
        self
    }

    /// Sends one more request, at once if there is room for it.
    pub(super) fn with_last_request(mut self, request: BytesMut) -> Self {
        if let Some(last) = self.last.as_mut().filter(|_| !self.daemon_is_gone) {
            last.last_request = Some(request);
            last.transmit();
        }
        self
    }
}

impl Drop for Closing {
    fn drop(&mut self) {
        let Some(mut last) = self.last.take() else { return };
        if self.daemon_is_gone {
            last.connection.remove_files();
        } else if last.look() {
            linger(last);
        }
    }
}

impl Last {
    /// Sends what is to be sent still, requests and the bytes that announce them.
    fn transmit(&mut self) {
        let mut transmit = self.connection.transmit();
        if let Some(request) = self.last_request.take() {
            match transmit.push(&request, &[]) {
                Ok(()) => self.owed += 1,
                Err(TransmitError::Busy) => self.last_request = Some(request),
                // There is no more to be done for it.
                Err(_) => {}
            }
        }
        // An unusable connection is found to be so when it is looked at.
        let _ = transmit.finish();
    }

    fn is_needed(&self) -> bool {
        let flushes = self.has_unread && (self.owed > 0 || self.last_request.is_some());
        flushes || self.connection.has_to_linger(self.owed)
    }

    /// Takes in what has come. Returns whether the daemon still needs the sockets.
    ///
    /// When it first answers, and when it first sends an event, it connects to them. If they are gone
    /// it tries for a second to reach them, and serves no other client meanwhile. Nor does it read
    /// what was sent before the connection was closed.
    fn look(&mut self) -> bool {
        if self.has_unread {
            self.transmit();
        }
        if !self.is_needed() {
            return false;
        }
        let mut message = BytesMut::new();
        while self.owed > 0 && self.connection.pop_response(&mut message).unwrap_or(false) {
            self.owed -= 1;
        }
        for _ in 0..MAX_EVENTS {
            if !self.connection.pop_event(&mut message).unwrap_or(false) {
                break;
            }
        }
        if self.connection.drain_wakeups().is_err() || !self.is_needed() {
            return false;
        }
        let is_in_time = Instant::now() < self.until;
        if !is_in_time {
            debug!("the daemon did not reply; closing the connection anyway");
        }
        is_in_time
    }
}

/// The connections of this process that linger.
static LINGERING: Mutex<Lingering> =
    Mutex::new(Lingering { connections: Vec::new(), watched: false });

struct Lingering {
    connections: Vec<Last>,
    /// Whether a thread looks after them.
    watched: bool,
}

fn lingering() -> MutexGuard<'static, Lingering> {
    LINGERING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Keeps a connection until the daemon does not need it any more. One thread does that for all.
fn linger(connection: Last) {
    let mut lingering = lingering();
    lingering.connections.push(connection);
    if mem::replace(&mut lingering.watched, true) {
        return;
    }
    if let Err(error) = spawn_thread("qbipc-linger", look_after) {
        // The daemon is as well off as if this process had been killed.
        debug!(%error, "connections are closed before the daemon has answered");
        lingering.watched = false;
        let connections = mem::take(&mut lingering.connections);
        drop(lingering);
        drop(connections);
    }
}

/// Runs while connections linger.
fn look_after() {
    let mut connections = Vec::new();
    loop {
        {
            let mut lingering = lingering();
            connections.append(&mut lingering.connections);
            if connections.is_empty() {
                lingering.watched = false;
                return;
            }
        }
        connections.retain_mut(Last::look);
        thread::sleep(LOOK_AGAIN);
    }
}
