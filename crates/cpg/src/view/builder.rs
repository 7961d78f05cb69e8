use std::time::Duration;

use quorate_codec::cpg::Bounds;

use super::Group;
use super::round::Limits;
use crate::client::group_name;
use crate::{ConnectOptions, Error, Reconnect};

/// A hung daemon is noticed within twice this, before other nodes drop it with corosync's defaults.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Settings of a [`Group`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    pub(super) cpg: crate::Builder,
    pub(super) quorum: corosync_quorum::Builder,
    pub(super) rejoin: Reconnect,
    pub(super) limits: Limits,
}

impl Builder {
    /// Returns the default settings, for the local corosync.
    pub fn new() -> Self {
        Self {
            cpg: crate::Builder::new(),
            quorum: corosync_quorum::Builder::new(),
            rejoin: Reconnect::new(),
            limits: Limits { max_payload: 256 << 20, send_buffer: 64 << 20 },
        }
    }

    /// Replaces the settings of the connection to the cpg service.
    ///
    /// [`keep_alive`](crate::Builder::keep_alive) is 2 s unless `cpg` sets another interval.
    /// `initial_ring`, `max_message` and `reconnect` do not apply.
    pub fn cpg(mut self, cpg: crate::Builder) -> Self {
        self.cpg = cpg;
        self
    }

    /// Replaces the settings of the connection to the quorum service of the same daemon. Its calls use
    /// the deadline of the cpg connection.
    pub fn quorum(mut self, quorum: corosync_quorum::Builder) -> Self {
        self.quorum = quorum;
        self
    }

    /// Sets where and how both connections are made.
    pub fn connect_options(mut self, options: ConnectOptions) -> Self {
        self.cpg = self.cpg.connect_options(options.clone());
        self.quorum = self.quorum.connect_options(options);
        self
    }

    /// Sets the backoff for rejoining. Defaults to [`Reconnect::new`], which never gives up.
    pub fn rejoin(mut self, rejoin: Reconnect) -> Self {
        self.rejoin = rejoin;
        self
    }

    /// Sets the longest state or message that is sent or accepted, in bytes. Defaults to 256 MiB.
    ///
    /// One payload per member is held in memory while it arrives. Use the same limit on all members.
    pub fn max_payload(mut self, bytes: usize) -> Self {
        self.limits.max_payload = bytes;
        self
    }

    /// Sets how many bytes may be queued for sending. Defaults to 64 MiB. One payload always fits.
    pub fn send_buffer(mut self, bytes: usize) -> Self {
        self.limits.send_buffer = bytes;
        self
    }

    /// Joins a group.
    ///
    /// # Errors
    ///
    /// As [`Client::join`](crate::Client::join). The first join is attempted once, unless
    /// [`Reconnect::including_first`] is set.
    ///
    /// # Cancel safety
    ///
    /// As [`Client::join`](crate::Client::join).
    ///
    /// # Panics
    ///
    /// If the runtime was built without its I/O or time driver.
    pub async fn join(&self, group: impl AsRef<[u8]>) -> Result<Group, Error> {
        let cpg = self.cpg.clone().initial_ring(true).max_message(Bounds::default().message);
        let cpg = cpg.keep_alive(self.cpg.keep_alive.unwrap_or(KEEP_ALIVE));
        let quorum = self.quorum.clone().call_timeout(cpg.member_timeout);
        Group::start(Self { cpg, quorum, ..*self }, group_name(group.as_ref())?).await
    }
}

impl Default for Builder {
    fn default() -> Self {
        Self::new()
    }
}
