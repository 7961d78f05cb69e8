use std::time::Duration;

use quorate_codec::cfg::kill_node::KillNode;
use quorate_codec::cfg::reload_config::ReloadConfig;
use quorate_codec::cfg::reopen_log_files::ReopenLogFiles;
use quorate_codec::cfg::try_shutdown::TryShutdown;
use quorate_codec::cfg::{Request, ShutdownKind};
use quorate_codec::corosync::NodeId;
use quorate_codec::qb::CsError;

use crate::{Builder, Client, Error, ShutdownRequests};

/// Administration: ends nodes, reloads the configuration, reopens logs.
///
/// What is answered late goes over a connection of its own, and delays no other call.
///
/// # Cancel safety
///
/// The future of any call may be dropped at any time. If its request was sent by then, the daemon acts
/// on it; on [`shut_down`](Self::shut_down) only as long as the runtime of this process runs, since it calls
/// a shutdown off whose connection ends before it is decided.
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
#[derive(Clone, Debug)]
pub struct Admin {
    client: Client,
    builder: Builder,
    shutdown_timeout: Duration,
}

impl Admin {
    /// Connects; further connections are made in the same way.
    ///
    /// # Errors
    ///
    /// See [`Builder::connect`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes what was opened.
    ///
    /// # Panics
    ///
    /// See [`Builder::connect`].
    pub async fn connect(builder: Builder) -> Result<Self, Error> {
        let shutdown_timeout = ShutdownRequests::DEFAULT_TIMEOUT;
        Ok(Self { client: builder.connect().await?, builder, shutdown_timeout })
    }

    /// Sets how long corosync waits for its listeners, and [`shut_down`](Self::shut_down) for corosync
    /// beyond the time of other calls. It is the value of `cfg.shutdown_timeout` in cmap, in
    /// milliseconds. Defaults to [`DEFAULT_TIMEOUT`](ShutdownRequests::DEFAULT_TIMEOUT).
    pub fn set_shutdown_timeout(&mut self, timeout: Duration) {
        self.shutdown_timeout = timeout;
    }

    /// Returns the client that shares its connection.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Ends the corosync of a node, which logs the reason. Returns without waiting for the node to
    /// end.
    ///
    /// KILLNODE, request id 2.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`](crate::CsError::NotExist): there is no such node, or it has left.
    ///   Before 3.1.0 corosync reports success.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): the reason has more than 255 bytes, or a NUL.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`].
    #[doc(alias = "corosync_cfg_kill_node")]
    pub async fn kill_node(&self, node: impl Into<NodeId>, reason: &str) -> Result<(), Error> {
        let kill = KillNode::new(node.into(), reason).map_err(Error::invalid_input)?;
        self.client.inner.send(Request::KillNode(kill)).await
    }

    /// Ends the local corosync, after asking the listeners. Returns when the outcome is decided.
    ///
    /// TRYSHUTDOWN, request id 3.
    ///
    /// # Errors
    ///
    /// - [`Timeout`](crate::ErrorKind::Timeout): corosync does not answer, or its listeners have longer
    ///   than [`set_shutdown_timeout`](Self::set_shutdown_timeout) says. The shutdown goes on.
    /// - [`CsError::Busy`](crate::CsError::Busy): a listener refused, or did not answer in time.
    /// - [`CsError::Exist`](crate::CsError::Exist): another shutdown is pending.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`].
    #[doc(alias = "corosync_cfg_try_shutdown")]
    pub async fn shut_down(&self, kind: ShutdownKind) -> Result<(), Error> {
        let late = self.connection_of_its_own(self.shutdown_timeout).await?;
        late.inner.send(Request::TryShutdown(TryShutdown { kind })).await
    }

    /// Asks every node to reload its configuration, and returns the **local** node's result.
    ///
    /// Another node may reject its file although this succeeds. Check each node's log, or its cmap keys
    /// `config.reload_status` and, from corosync 3.1.9, `config.reload_error_message`.
    ///
    /// RELOAD_CONFIG, request id 7.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused) if the local node cannot parse or apply its file.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`].
    #[doc(alias = "corosync_cfg_reload_config")]
    pub async fn reload_config(&self) -> Result<(), Error> {
        let late = self.connection_of_its_own(Duration::ZERO).await?;
        late.inner.send(Request::ReloadConfig(ReloadConfig)).await
    }

    /// Has the local corosync close its log files and open them again, as after they were rotated.
    ///
    /// REOPEN_LOG_FILES, request id 8.
    ///
    /// # Errors
    ///
    /// [`NotSupported`](crate::ErrorKind::NotSupported): corosync was built with a libqb older than 1.9,
    /// which cannot reopen files.
    ///
    /// # Cancel safety
    ///
    /// See [`Admin`].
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

    /// A connection for one late answer, which may take this much longer than others.
    async fn connection_of_its_own(&self, longer: Duration) -> Result<Client, Error> {
        let client: Client = self.builder.connect().await?;
        let timeout = client.inner.timeout();
        Ok(client.with_timeout(timeout.map(|timeout| timeout.saturating_add(longer))))
    }
}
