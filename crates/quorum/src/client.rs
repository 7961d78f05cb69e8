use std::time::Duration;

use quorate_codec::corosync::TrackFlags;
use quorate_codec::quorum::getquorate::GetQuorate;
use quorate_codec::quorum::gettype::GetType;
use quorate_codec::quorum::{Quorum, QuorumType, Reply, Request};
use votequorum::CompanionSlot;

use crate::track::Track;
use crate::watch::Watch;
use crate::{Builder, Error};

/// A client for the local corosync's quorum service.
///
/// Clones share one connection. It closes, without blocking, once every clone,
/// [`Track`] and [`Watch`] has been dropped.
///
/// # Examples
///
/// ```
/// use corosync_quorum::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Quorum)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// println!("quorate: {}", client.quorate().await?);
/// # Ok(())
/// # }
/// ```
///
/// # Timeouts
///
/// Every call has a timeout, set by [`Builder::call_timeout`] or
/// [`with_timeout`](Self::with_timeout).
///
/// # Cancel safety
///
/// The future of any call can be dropped at any time. A request that has not been sent is
/// discarded. One that has been sent may still be executed, and its reply is ignored.
///
/// # Panics
///
/// A call with a timeout panics if it is polled in a runtime that has no timers and is not the
/// runtime that created the client. Use `enable_all` on tokio's runtime builder.
#[derive(Clone)]
#[doc(alias = "quorum_handle_t")]
#[doc(alias = "Handle")]
#[doc(alias = "quorum_context_get")]
#[doc(alias = "quorum_context_set")]
pub struct Client {
    pub(crate) inner: qbipc::engine::Client<Quorum>,
    pub(crate) companion: CompanionSlot,
}

impl Client {
    /// Connects to the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`Builder::connect`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// See [`Builder::connect`].
    #[doc(alias = "quorum_initialize")]
    #[doc(alias = "quorum_model_initialize")]
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a [`Builder`] to configure and open a connection.
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Returns `true` if the local node's partition is quorate.
    ///
    /// Sends `GETQUORATE` (request id 0).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "quorum_getquorate")]
    pub async fn quorate(&self) -> Result<bool, Error> {
        match self.inner.call(Request::GetQuorate(GetQuorate)).await? {
            Reply::GetQuorate(reply) => Ok(reply.quorate),
            _ => Err(Error::unexpected_reply("GETQUORATE")),
        }
    }

    /// Returns whether a quorum provider is configured. Without one, every partition is quorate.
    ///
    /// Sends `GETTYPE` (request id 3).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    pub async fn quorum_type(&self) -> Result<QuorumType, Error> {
        match self.inner.call(Request::GetType(GetType)).await? {
            Reply::GetType(reply) => Ok(reply.quorum_type),
            _ => Err(Error::unexpected_reply("GETTYPE")),
        }
    }

    /// Returns a handle to the same connection with a different call timeout.
    ///
    /// `None` disables the timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout), companion: self.companion.clone() }
    }

    /// Subscribes to membership and quorum notifications.
    ///
    /// | flags | yields the current state | yields every change |
    /// |---|---|---|
    /// | [`CURRENT`](TrackFlags::CURRENT) | yes | no |
    /// | [`CHANGES`](TrackFlags::CHANGES) | yes | yes |
    /// | [`CHANGES_ONLY`](TrackFlags::CHANGES_ONLY) | no | yes |
    ///
    /// The current state is an [`Event::Nodelist`](crate::Event::Nodelist) followed by an [`Event::Quorum`](crate::Event::Quorum), or an
    /// [`Event::V0`](crate::Event::V0) with corosync before 3.1. It is ready to read when this method returns.
    ///
    /// Sends `MODEL_GETTYPE` and `TRACKSTART` (request ids 4 and 1), unless the client is already
    /// subscribed. **The first of these aborts corosync 2.**
    ///
    /// # Errors
    ///
    /// Fails if the current state does not arrive before the timeout, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    #[doc(alias = "quorum_trackstart")]
    pub async fn track(&self, flags: TrackFlags) -> Result<Track, Error> {
        Track::start(self, flags).await
    }

    /// Creates a [`Watch`] and waits for the initial state, which is
    /// [unknown](Watch#when-the-state-is-unknown) if the quorum is in doubt for more than a second.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) the watch survives daemon restarts,
    /// during which the state is [`QuorumState::Unknown`](crate::QuorumState::Unknown).
    ///
    /// # Errors
    ///
    /// Fails if the state does not arrive before the timeout, the client is closed, or the watch's
    /// monitor is not allowed to connect, as after the process has dropped its privileges.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    pub async fn watch(&self) -> Result<Watch, Error> {
        Watch::start(self).await
    }
}

qbipc::client_methods! {
    impl Client {
        #[doc(alias = "quorum_fd_get")]
        event_fd;
        #[doc(alias = "quorum_finalize")]
        close;
    }
}

impl From<qbipc::engine::Client<Quorum>> for Client {
    fn from(inner: qbipc::engine::Client<Quorum>) -> Self {
        Self { inner, companion: CompanionSlot::for_new_client() }
    }
}
