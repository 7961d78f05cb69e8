use std::fmt;
use std::marker::PhantomData;
use std::num::NonZeroU8;
use std::path::Path;
use std::time::Duration;

use quorate_codec::Reconnect;
use quorate_codec::qb::names::{is_corosync, sibling_name};
use quorate_codec::qb::service::Service;
use quorate_codec::qb::session::Capacity;

use super::Error;
use super::client::Client;
use super::connect::Connector;
use super::lifecycle::CloseReason;
use super::shared::{Handle, Shared};
use super::state::Settings;
use crate::{ConnectOptions, SocketNamespace};

/// Configures and connects a [`Client`].
///
/// `T` is what [`connect`](Self::connect) returns: a [`Client`], or a service crate's wrapper
/// around one.
pub struct Builder<S: Service, T = Client<S>> {
    connect: ConnectOptions,
    settings: Settings,
    call_timeout: Option<Duration>,
    event_capacity: Capacity,
    reconnect: Option<Reconnect>,
    of: PhantomData<fn() -> (S, T)>,
}

impl<S: Service, T: From<Client<S>>> Builder<S, T> {
    /// The default of [`call_timeout`](Self::call_timeout).
    pub const DEFAULT_CALL_TIMEOUT: Duration = Duration::from_secs(5);

    /// The default of [`window`](Self::window).
    pub const DEFAULT_WINDOW: NonZeroU8 = NonZeroU8::new(64).unwrap();

    /// The default of [`event_capacity`](Self::event_capacity).
    pub const DEFAULT_EVENT_CAPACITY: usize = 1024;

    /// The default of [`spin`](Self::spin).
    pub const DEFAULT_SPIN: Duration = Duration::from_micros(20);

    /// Creates a builder for the local daemon, running as root, with the default settings.
    pub fn new() -> Self {
        let settings = Settings {
            window: Self::DEFAULT_WINDOW,
            spin: Self::DEFAULT_SPIN,
            keep_alive: None,
            reconnects: false,
        };
        Self {
            connect: ConnectOptions::new(S::NAME).max_msg_size(S::MAX_MSG_SIZE),
            settings,
            call_timeout: Some(Self::DEFAULT_CALL_TIMEOUT),
            event_capacity: Capacity::from(Self::DEFAULT_EVENT_CAPACITY),
            reconnect: None,
            of: PhantomData,
        }
    }

    /// Replaces the namespace, shared-memory root, server uids and connect timeout with those of
    /// `options`.
    ///
    /// The [service name](Self::service) and the message size are replaced only if `options` sets
    /// them. One value can configure the clients of all of corosync's services.
    #[must_use]
    pub fn connect_options(mut self, options: ConnectOptions) -> Self {
        self.connect = options.inherit(self.connect);
        let name = self.connect.service_name().to_owned();
        self.service(name)
    }

    /// Returns whether a setting that selects the daemon differs from its default. The service name
    /// counts only if `options` has one too.
    #[doc(hidden)]
    pub fn selects_daemon_over(&self, options: &ConnectOptions) -> bool {
        let is_named = self.connect.service_name() != S::NAME && !options.service_name().is_empty();
        is_named || !self.connect.has_default_daemon()
    }

    /// Selects the daemon by the name of a socket. Defaults to the service's own name.
    ///
    /// A client of corosync takes the name of any of the daemon's services, and connects to its own.
    /// With a custom `NAME`, as of a fake or a recorder, votequorum is `NAME`, and the others are
    /// `NAME-cfg`, `NAME-cmap`, `NAME-cpg` and `NAME-quorum`. A client of any other daemon connects
    /// to exactly `name`.
    #[must_use]
    pub fn service(mut self, name: impl Into<String>) -> Self {
        let mut name = name.into();
        // An empty name fails when connecting.
        if is_corosync(S::NAME) && !name.is_empty() {
            name = sibling_name(&name, S::NAME);
        }
        self.connect = self.connect.service(name);
        self
    }

    /// Sets the namespace of the service's socket. Defaults to [`SocketNamespace::Auto`].
    #[must_use]
    pub fn namespace(mut self, namespace: SocketNamespace) -> Self {
        self.connect = self.connect.namespace(namespace);
        self
    }

    /// Sets the directory where the daemon's shared memory is mounted. Defaults to `/dev/shm`.
    #[must_use]
    pub fn shm_root(mut self, root: impl AsRef<Path>) -> Self {
        self.connect = self.connect.shm_root(root);
        self
    }

    /// Sets the maximum message size in bytes, between 12328 and 8 MiB. Defaults to
    /// [`Service::MAX_MSG_SIZE`].
    ///
    /// The daemon allocates three rings of this size. Room beyond the service's largest message lets
    /// more requests and events be in flight, which speeds up a flood of events on a busy machine.
    /// Without floods, 64 KiB is enough for votequorum and cmap, and connects faster.
    #[must_use]
    pub fn max_msg_size(mut self, bytes: u32) -> Self {
        self.connect = self.connect.max_msg_size(bytes);
        self
    }

    /// Sets the message size of a connection that never meets a flood of events.
    #[doc(hidden)]
    #[must_use]
    pub fn small(self) -> Self {
        self.max_msg_size(ConnectOptions::DEFAULT_MAX_MSG_SIZE)
    }

    /// Sets the user ids that the daemon is allowed to run as. Defaults to root only.
    #[must_use]
    pub fn server_uids(mut self, uids: impl IntoIterator<Item = u32>) -> Self {
        self.connect = self.connect.server_uids(uids);
        self
    }

    /// Sets the timeout of one connection attempt, during which a starting daemon is retried.
    /// Defaults to 5 s.
    #[must_use]
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect = self.connect.timeout(timeout);
        self
    }

    /// Sets the timeout of each call; `None` disables it. Defaults to 5 s.
    ///
    /// [`Client::with_timeout`] overrides it for individual calls.
    #[must_use]
    pub fn call_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.call_timeout = timeout.into();
        self
    }

    /// Sets the maximum number of requests in flight. Defaults to 64.
    ///
    /// Further calls are queued. The capacity of the response channel also limits the window. Over
    /// sockets it is at most 64, and 1 until the first reply has arrived.
    ///
    /// With eight or more concurrent calls, a new request may wait for the next reply, so that
    /// one write sends a batch. It waits for at most 1 ms, which tokio's timer can round up to 2 ms.
    /// A call counts until its future completes.
    #[must_use]
    pub fn window(mut self, requests: NonZeroU8) -> Self {
        self.settings.window = requests;
        self
    }

    /// Sets the capacity of each reader's queue, in events: at least 1. Defaults to 1024.
    ///
    /// With a capacity of 256 or more, a full queue applies backpressure for up to 200 ms before
    /// events are dropped.
    #[must_use]
    pub fn event_capacity(mut self, events: usize) -> Self {
        self.event_capacity.events = events.max(1);
        self
    }

    /// Limits the total payload size of a reader's queued events, in bytes. A single event always
    /// fits. Unlimited by default.
    ///
    /// Payloads are cpg messages, cmap values and the bodies of unknown events.
    #[must_use]
    pub fn event_bytes(mut self, bytes: usize) -> Self {
        self.event_capacity.bytes = bytes;
        self
    }

    /// Sets how long a call may busy-poll for its reply before it parks; zero disables spinning.
    /// Defaults to 20 us.
    ///
    /// A reply typically arrives within 5 us, and parking and waking a task takes several times
    /// that. A call spins only if no other is in flight, backs off when spinning does not pay, and
    /// never spins on a single processor.
    #[must_use]
    pub fn spin(mut self, at_most: Duration) -> Self {
        self.settings.spin = at_most;
        self
    }

    /// Enables automatic reconnection. By default, losing the connection closes the client.
    ///
    /// - Calls in flight fail with [`Lost`](super::ErrorKind::Lost); they are never resent.
    /// - Calls made while disconnected wait for a connection, until their deadline.
    /// - Readers get [`Item::Lost`](super::Item::Lost), then the state of the new connection, then
    ///   [`Item::Restored`](super::Item::Restored).
    ///
    /// The first connection is attempted once, unless [`Reconnect::including_first`] is set. A client
    /// that has to wait for the daemon logs the cause as a `tracing` warning, once per outage and kind
    /// of error.
    #[must_use]
    pub fn reconnect(mut self, reconnect: Reconnect) -> Self {
        self.reconnect = Some(reconnect);
        self.settings.reconnects = true;
        self
    }

    /// Enables keep-alives: the client pings the daemon after `interval` (at least 1 ms) of
    /// silence. Disabled by default.
    ///
    /// Without a reply within another interval, the [state](super::Reader::view) is unknown until
    /// the daemon responds. So a stopped daemon is detected within two intervals. Calls and events
    /// are not affected, but a new track waits for the daemon before it reports the current state.
    ///
    /// While corosync waits for a quorum device, it answers only the pings of votequorum.
    #[must_use]
    pub fn keep_alive(mut self, interval: impl Into<Option<Duration>>) -> Self {
        self.settings.keep_alive = interval.into();
        self
    }

    /// Connects to the daemon.
    ///
    /// Spawns a task on the current runtime to drive the client.
    ///
    /// # Errors
    ///
    /// Fails if the daemon is not running, denies access or is not trusted, or on timeout. The
    /// error includes a hint.
    ///
    /// Returns [`Unavailable`](super::ErrorKind::Unavailable) outside of a tokio runtime.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// Panics if the runtime was built without its I/O or time driver; `enable_all` enables both.
    pub async fn connect(&self) -> Result<T, Error> {
        let connector = Connector::new(self.connect.clone(), self.reconnect);
        let shared = Shared::start(connector, &self.settings).map_err(Error::no_runtime)?;
        // If this future is dropped, dropping the handle closes the client.
        let handle = Handle::new(shared.clone(), self.event_capacity, self.connect.clone());
        let client = Client::new(handle, self.call_timeout);
        match shared.connected().await {
            Ok(()) => Ok(client.into()),
            Err(CloseReason::NoConnection(error)) => Err(Error::connect::<S>(error)),
            Err(reason) => Err(Error::closed::<S>(reason)),
        }
    }
}

impl<S: Service, T: From<Client<S>>> Default for Builder<S, T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S: Service, T> Clone for Builder<S, T> {
    fn clone(&self) -> Self {
        Self {
            connect: self.connect.clone(),
            settings: self.settings.clone(),
            call_timeout: self.call_timeout,
            event_capacity: self.event_capacity,
            reconnect: self.reconnect,
            of: PhantomData,
        }
    }
}

impl<S: Service, T> fmt::Debug for Builder<S, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { connect, settings, call_timeout, event_capacity, reconnect, of: _ } = self;
        f.debug_struct("Builder")
            .field("connect", connect)
            .field("settings", settings)
            .field("call_timeout", call_timeout)
            .field("event_capacity", event_capacity)
            .field("reconnect", reconnect)
            .finish()
    }
}
