use std::time::Duration;

use quorate_codec::cfg::kill_node::KillNode;
use quorate_codec::cfg::reload_config::ReloadConfig;
use quorate_codec::cfg::reopen_log_files::ReopenLogFiles;
use quorate_codec::cfg::try_shutdown::TryShutdown;
use quorate_codec::cfg::{Request, ShutdownKind};
use quorate_codec::corosync::NodeId;
use quorate_codec::qb::CsError;

use crate::{Builder, Client, Error, ShutdownRequests};

/// A client for administrative requests: stopping nodes, reloading the configuration and reopening
/// logs.
///
/// Requests that the daemon answers asynchronously use a separate connection, so they do not delay
/// other calls.
///
/// # Examples
///
/// ```
/// use corosync_cfg::{Admin, Client};
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// let builder = Client::builder();
/// # let builder = builder.service(fake.name_of(ServiceName::Cfg)).server_uids([fake.uid()]);
/// let admin = Admin::connect(builder).await?;
/// admin.kill_node(3, "fenced by hand").await?;
/// # Ok(())
/// # }
/// ```
///
/// # Cancel safety
///
/// The future of any call can be dropped at any time. A request that has been sent is still
/// executed. For [`shut_down`](Self::shut_down), this holds only while the runtime keeps running,
/// because corosync cancels a pending shutdown when the requesting connection closes.
#[derive(Clone, Debug)]
pub struct Admin {
    client: Client,
    builder: Builder,
    shutdown_timeout: Duration,
}

impl Admin {
    /// Connects with the settings of `builder`, which also apply to any additional connections.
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
    pub async fn connect(builder: Builder) -> Result<Self, Error> {
        let shutdown_timeout = ShutdownRequests::DEFAULT_TIMEOUT;
        Ok(Self { client: builder.connect().await?, builder, shutdown_timeout })
    }

    /// Sets how long corosync is expected to wait for its shutdown listeners.
    ///
    /// [`shut_down`](Self::shut_down) adds this to the call timeout. It should match
    /// `cfg.shutdown_timeout` in cmap, which is in milliseconds. Defaults to
    /// [`DEFAULT_TIMEOUT`](ShutdownRequests::DEFAULT_TIMEOUT).
    pub fn set_shutdown_timeout(&mut self, timeout: Duration) {
        self.shutdown_timeout = timeout;
    }

    /// Returns the underlying [`Client`].
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Stops corosync on `node`, which logs `reason`.
    ///
    /// Returns without waiting for the node to stop. Sends `KILLNODE` (request id 2).
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`](crate::CsError::NotExist) if the node is not a member now.
    ///   corosync before 3.1.0 reports success instead.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if `reason` is longer than 255 bytes or
    ///   contains a NUL.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`](Admin#cancel-safety).
    #[doc(alias = "corosync_cfg_kill_node")]
    pub async fn kill_node(&self, node: impl Into<NodeId>, reason: &str) -> Result<(), Error> {
        let kill = KillNode::new(node.into(), reason).map_err(Error::invalid_input)?;
        self.client.inner.send(Request::KillNode(kill)).await
    }

    /// Asks the local corosync to shut down, and waits for its decision.
    ///
    /// corosync consults its shutdown listeners first. Sends `TRYSHUTDOWN` (request id 3).
    ///
    /// # Errors
    ///
    /// - [`Timeout`](crate::ErrorKind::Timeout) if corosync does not reply, or waits for its
    ///   listeners longer than [`set_shutdown_timeout`](Self::set_shutdown_timeout) allows. The
    ///   shutdown continues.
    /// - [`CsError::Busy`](crate::CsError::Busy) if a listener refused or did not reply in time.
    /// - [`CsError::Exist`](crate::CsError::Exist) if another shutdown is pending.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`](Admin#cancel-safety).
    #[doc(alias = "corosync_cfg_try_shutdown")]
    pub async fn shut_down(&self, kind: ShutdownKind) -> Result<(), Error> {
        let late = self.connection_of_its_own(self.shutdown_timeout).await?;
        late.inner.send(Request::TryShutdown(TryShutdown { kind })).await
    }

    /// Asks every node to reload its configuration, and returns the **local** node's result.
    ///
    /// Success means that the local node accepted its file. If knet then fails to apply it, corosync
    /// 3.1.9 and later set the cmap key `config.reload_error_message`; earlier versions only log it.
    /// Other nodes report their results in that key and in `config.reload_status`.
    ///
    /// Sends `RELOAD_CONFIG` (request id 7).
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused) if the local node cannot parse or validate its file.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`].
    #[doc(alias = "corosync_cfg_reload_config")]
    pub async fn reload_config(&self) -> Result<(), Error> {
        let late = self.connection_of_its_own(Duration::ZERO).await?;
        late.inner.send(Request::ReloadConfig(ReloadConfig)).await
    }

    /// Makes the local corosync reopen its log files, for example after log rotation.
    ///
    /// Sends `REOPEN_LOG_FILES` (request id 8).
    ///
    /// # Errors
    ///
    /// Returns [`NotSupported`](crate::ErrorKind::NotSupported) if corosync was built with a libqb
    /// older than 1.9.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`](Admin#cancel-safety).
    #[doc(alias = "corosync_cfg_reopen_log_files")]
    pub async fn reopen_log_files(&self) -> Result<(), Error> {
        let reopened = self.client.inner.send(Request::ReopenLogFiles(ReopenLogFiles)).await;
        reopened.map_err(|error| match error.status() {
            Some(CsError::NotSupported) => {
                Error::not_supported("REOPEN_LOG_FILES", "it was built with a libqb older than 1.9")
            }
            _ => error,
        })
    }

    /// Opens a connection whose call timeout is extended by `longer`.
    async fn connection_of_its_own(&self, longer: Duration) -> Result<Client, Error> {
        let client: Client = self.builder.connect().await?;
        let timeout = client.inner.timeout();
        Ok(client.with_timeout(timeout.map(|timeout| timeout.saturating_add(longer))))
    }
}
