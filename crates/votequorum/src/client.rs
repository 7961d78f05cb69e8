use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_codec::votequorum::Votequorum;
use tokio::runtime::Handle;

use crate::{Builder, Error};

/// A client of the votequorum service of the local corosync.
///
/// Clones share the connection. Calls take `&self` and are pipelined: each request is sent when its future
/// is first polled, without waiting for earlier replies.
///
/// Dropping the last clone, [`Track`](crate::Track) or [`Watch`](crate::Watch) closes the connection
/// without blocking.
///
/// ```
/// use votequorum::Client;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// // Both requests are sent before the first reply arrives.
/// let (local, other) = tokio::try_join!(client.local_info(), client.get_info(2))?;
/// println!("{} of {} votes are present", local.total_votes, local.expected_votes);
/// println!("node 2 is {} with {} votes", other.state, other.votes);
/// # Ok(())
/// # }
/// ```
///
/// # Deadlines
///
/// Every call has a deadline, set by [`Builder::call_timeout`] or
/// [`with_timeout`](Self::with_timeout). A timeout leaves the connection usable.
///
/// # Cancel safety
///
/// Any call can be cancelled. A request that has not been sent is dropped. One that has been sent takes
/// effect, and its reply is discarded. Other calls are not affected.
///
/// # Panics
///
/// Panics if a call with a deadline is polled in another runtime that does not have time enabled.
#[derive(Clone)]
#[doc(alias = "votequorum_handle_t")]
#[doc(alias = "Handle")]
pub struct Client {
    pub(crate) inner: qbipc::engine::Client<Votequorum>,
    context: Arc<AtomicU64>,
    /// The runtime that drives the connection.
    pub(crate) runtime: Option<Handle>,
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
    /// Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// See [`Builder::connect`].
    #[doc(alias = "votequorum_initialize")]
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a builder for a client with custom settings.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), votequorum::Error> {
    /// use std::time::Duration;
    ///
    /// let client = votequorum::Client::builder()
    ///     .call_timeout(Duration::from_secs(1))
    ///     .connect()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias = "initialize")]
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Returns a handle to the same connection whose calls use `timeout`; `None` disables the
    /// deadline.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        let (context, runtime) = (Arc::clone(&self.context), self.runtime.clone());
        Self { inner: self.inner.with_timeout(timeout), context, runtime }
    }

    /// Returns the value set by [`set_context`](Self::set_context), initially 0.
    ///
    /// It is not sent to the daemon, and is unrelated to the context of a [`Track`](crate::Track).
    #[doc(alias = "votequorum_context_get")]
    #[doc(alias = "context_get")]
    pub fn context(&self) -> u64 {
        self.context.load(Ordering::Relaxed)
    }

    /// Sets a user-defined value, shared by all clones.
    #[doc(alias = "votequorum_context_set")]
    #[doc(alias = "context_set")]
    pub fn set_context(&self, context: u64) {
        self.context.store(context, Ordering::Relaxed);
    }
}

qbipc::client_methods! {
    impl Client {
        #[doc(alias = "votequorum_fd_get")]
        #[doc(alias = "fd_get")]
        event_fd;
        #[doc(alias = "votequorum_finalize")]
        #[doc(alias = "finalize")]
        close;
    }
}

impl From<qbipc::engine::Client<Votequorum>> for Client {
    fn from(inner: qbipc::engine::Client<Votequorum>) -> Self {
        Self { inner, context: Arc::default(), runtime: Handle::try_current().ok() }
    }
}
