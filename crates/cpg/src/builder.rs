use std::num::NonZeroU8;
use std::path::Path;
use std::time::Duration;

use qbipc::{ConnectOptions, SocketNamespace};
use quorate_codec::Reconnect;
use quorate_codec::cpg::{Bounds, Cpg, JoinFlags};
use quorate_codec::qb::service::Service;

use crate::{Client, Error};

type Engine = qbipc::engine::Builder<Cpg>;

/// How much memory the events may take by default that wait for a reader, in bytes.
const EVENT_BYTES: usize = 64 * 1024 * 1024;

/// The default deadline of calls that need the whole ring. With corosync's defaults, 16 nodes take 27 s
/// to detect a failure, and then wait up to 30 s for a quorum device.
pub(crate) const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);

/// Settings of a client and its members. Made by [`Client::builder`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    pub(crate) engine: Engine,
    pub(crate) pid: u32,
    pub(crate) flags: JoinFlags,
    pub(crate) bounds: Bounds,
    pub(crate) member_timeout: Option<Duration>,
    pub(crate) keep_alive: Option<Duration>,
    reconnect: Option<Reconnect>,
}

impl Builder {
    /// Returns the default settings, for the local corosync.
    pub fn new() -> Self {
        Self {
            engine: Engine::new().event_capacity(usize::MAX).event_bytes(EVENT_BYTES),
            pid: std::process::id(),
            flags: JoinFlags::INITIAL_TOTEM_CONFCHG,
            bounds: Bounds::default(),
            member_timeout: Some(MEMBER_TIMEOUT),
            keep_alive: None,
            reconnect: None,
        }
    }

    /// Sets the process id that members report to their groups. Defaults to that of this process.
    ///
    /// Two members of one group on one node need different numbers. The daemon does not check that
    /// they are process ids.
    pub fn pid(mut self, pid: u32) -> Self {
        self.pid = pid;
        self
    }

    /// Sets whether a member gets the current ring right after its first configuration. Defaults to
    /// true. Later rings come in any case.
    #[doc(alias = "CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF")]
    pub fn initial_ring(mut self, told: bool) -> Self {
        self.flags.set(JoinFlags::INITIAL_TOTEM_CONFCHG, told);
        self
    }

    /// Sets the longest message that is sent or received, in bytes. Defaults to 16 MiB.
    ///
    /// A longer message of another member ends the membership: see [`Events`](crate::Events).
    pub fn max_message(mut self, bytes: usize) -> Self {
        self.bounds.message = bytes;
        self
    }

    /// Sets how many messages of more than [`MAX_PAYLOAD`](crate::MAX_PAYLOAD) bytes may be in
    /// flight to this member at a time. Defaults to 384, one for each process a group can have.
    pub fn max_assemblies(mut self, messages: usize) -> Self {
        self.bounds.assemblies = messages;
        self
    }

    /// Sets how many bytes may have come of those messages together. Defaults to 256 MiB.
    pub fn max_assembly_bytes(mut self, bytes: usize) -> Self {
        self.bounds.memory = bytes;
        self
    }

    /// Sets how many events may wait for a member's [`Events`](crate::Events): 1 and up. One event
    /// more ends the membership. Defaults to no limit but [`event_bytes`](Self::event_bytes).
    pub fn event_capacity(mut self, events: usize) -> Self {
        self.engine = self.engine.event_capacity(events);
        self
    }

    /// Sets how much memory the events may take that wait for a member's
    /// [`Events`](crate::Events), in bytes. Defaults to 64 MiB: over 100 000 short messages, its own
    /// included. One byte more ends the membership, but a single event always has room.
    ///
    /// The [`Events`](crate::Events) can hold the same amount again, of events taken from the queue
    /// and not returned yet.
    pub fn event_bytes(mut self, bytes: usize) -> Self {
        self.engine = self.engine.event_bytes(bytes);
        self
    }

    /// Sets the deadline of all calls, including time spent under flow control; `None` disables it.
    ///
    /// Defaults to 60 s for [`Client::join`] and the calls of a [`Member`](crate::Member), which have to
    /// outlast a membership change, and to 5 s for queries.
    pub fn call_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.member_timeout = timeout.into();
        self.engine = self.engine.call_timeout(self.member_timeout);
        self
    }

    /// Makes members ping the daemon when nothing has arrived for `interval`. Disabled by default.
    ///
    /// Without a reply within another interval, the member gets
    /// [`Event::Unresponsive`](crate::Event::Unresponsive).
    pub fn keep_alive(mut self, interval: impl Into<Option<Duration>>) -> Self {
        self.keep_alive = interval.into();
        self
    }

    /// Sets where and how to connect, with a value that clients of other services can share.
    ///
    /// Its message size is ignored: a member has to accept the largest message that others can send.
    pub fn connect_options(mut self, options: ConnectOptions) -> Self {
        self.engine = self.engine.connect_options(options).max_msg_size(Cpg::MAX_MSG_SIZE);
        self
    }

    /// Sets how long one attempt to connect may take. Defaults to 5 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.engine = self.engine.connect_timeout(timeout);
        self
    }

    /// Sets how many requests that have a reply may be in flight at a time. Defaults to 64.
    pub fn window(mut self, requests: NonZeroU8) -> Self {
        self.engine = self.engine.window(requests);
        self
    }

    /// Sets the name of the service's socket. Defaults to `cpg`.
    pub fn service(mut self, name: impl Into<String>) -> Self {
        self.engine = self.engine.service(name);
        self
    }

    /// Sets where the service's socket is. Defaults to [`SocketNamespace::Auto`].
    pub fn namespace(mut self, namespace: SocketNamespace) -> Self {
        self.engine = self.engine.namespace(namespace);
        self
    }

    /// Sets the directory through which this process sees the daemon's shared memory. Defaults to
    /// `/dev/shm`.
    pub fn shm_root(mut self, root: impl AsRef<Path>) -> Self {
        self.engine = self.engine.shm_root(root);
        self
    }

    /// Sets the users as which the daemon may run. Defaults to root alone.
    pub fn server_uids(mut self, uids: impl IntoIterator<Item = u32>) -> Self {
        self.engine = self.engine.server_uids(uids);
        self
    }

    /// Has the [`Client`] connect again when its connection is lost. A member never does: it has
    /// missed what the group did meanwhile, so its process has to join anew.
    pub fn reconnect(mut self, reconnect: Reconnect) -> Self {
        self.reconnect = Some(reconnect);
        self
    }

    /// Connects.
    ///
    /// # Errors
    ///
    /// If no daemon listens, it refuses this user, it is not trusted, or the deadline passes.
    /// [`Unavailable`](crate::ErrorKind::Unavailable) outside of a tokio runtime.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes what was opened.
    ///
    /// # Panics
    ///
    /// If the runtime was built without its I/O or time driver.
    pub async fn connect(&self) -> Result<Client, Error> {
        // Its connection is in no group, and gets no messages.
        let mut engine = self.engine.clone().max_msg_size(64 * 1024);
        if let Some(reconnect) = self.reconnect {
            engine = engine.reconnect(reconnect);
        }
        Ok(Client { engine: engine.connect().await?, builder: self.clone() })
    }
}

impl Default for Builder {
    fn default() -> Self {
        Self::new()
    }
}
