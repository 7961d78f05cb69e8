use std::sync::Arc;
use std::time::Duration;

use quorate_codec::cfg::get_node_addrs::GetNodeAddrs;
use quorate_codec::cfg::local_get::LocalGet;
use quorate_codec::cfg::node_status_get::NodeStatusGet;
use quorate_codec::cfg::ring_status_get::RingStatusGet;
use quorate_codec::cfg::{Cfg, Interface, NodeAddrs, NodeStatus, Reply, Request};
use quorate_codec::corosync::NodeId;
use quorate_codec::qb::CsError;

use crate::shutdown::ShutdownRequests;
use crate::{Builder, Error};

/// A client for the local corosync's cfg service.
///
/// Clones share one connection. It closes, without blocking, once all clones and their streams have
/// been dropped.
///
/// # Examples
///
/// ```
/// use corosync_cfg::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cfg)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let status = client.node_status(2).await?;
/// for (number, link) in status.links.iter().enumerate().filter(|(_, link)| link.enabled) {
///     println!("link {number} to node 2: {}, connected: {}", link.peer(), link.connected);
/// }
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
#[doc(alias = "corosync_cfg_handle_t")]
#[doc(alias = "Handle")]
pub struct Client {
    pub(crate) inner: qbipc::engine::Client<Cfg>,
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
    #[doc(alias = "corosync_cfg_initialize")]
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a [`Builder`] to configure and open a connection.
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Returns the id of the local node.
    ///
    /// Sends `LOCAL_GET` (request id 6).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "corosync_cfg_local_get")]
    pub async fn local_node(&self) -> Result<NodeId, Error> {
        match self.inner.call(Request::LocalGet(LocalGet)).await? {
            Reply::LocalGet(local) => Ok(local.node),
            _ => Err(Error::unexpected_reply("LOCAL_GET")),
        }
    }

    /// Returns the status of `node` and of the links to it, as reported by the transport.
    ///
    /// Sends `NODESTATUSGET` (request id 9), which **aborts corosync 2**. If the reply does not show that
    /// the node exists, also sends `GET_NODE_ADDRS`.
    ///
    /// # Errors
    ///
    /// - [`CsError::FailedOperation`] if the node does not exist.
    /// - [`NotSupported`](crate::ErrorKind::NotSupported) if corosync is older than 3.1.1.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "corosync_cfg_node_status_get")]
    pub async fn node_status(&self, node: impl Into<NodeId>) -> Result<NodeStatus, Error> {
        const NAME: &str = "NODESTATUSGET";
        let node = node.into();
        let status = match self.inner.call(Request::NodeStatusGet(NodeStatusGet::new(node))).await {
            Ok(Reply::NodeStatusGet(status)) => status,
            Ok(_) => return Err(Error::unexpected_reply(NAME)),
            Err(error) => return Err(since_3_1_1(error, NAME)),
        };
        if self.exists(node, &status).await? {
            Ok(status)
        } else {
            Err(Error::refused::<Cfg>(NAME, CsError::FailedOperation, false))
        }
    }

    /// Returns whether the `status` that the daemon has returned for `node` is that of such a node.
    async fn exists(&self, node: NodeId, status: &NodeStatus) -> Result<bool, Error> {
        if node == LOCAL {
            return Ok(false);
        }
        // udp and udpu answer for any id, with a link only for a node of the list. Multicast needs no
        // list, and knet looks up only the low 16 bits.
        let has_link = status.links.iter().any(|link| link.enabled);
        let is_certain =
            if has_link { u16::try_from(node.get()).is_ok() } else { status.reachable };
        if is_certain {
            return Ok(true);
        }
        match self.addresses_of(node).await {
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(false),
            addresses => addresses.map(|_| true),
        }
    }

    /// Returns the local node's interfaces and their status, as reported by the transport.
    ///
    /// Sends `RINGSTATUSGET` (request id 0).
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "corosync_cfg_ring_status_get")]
    #[doc(alias = "corosync_cfg_ring_reenable")]
    pub async fn ring_status(&self) -> Result<Arc<[Interface]>, Error> {
        match self.inner.call(Request::RingStatusGet(RingStatusGet)).await? {
            Reply::RingStatusGet(status) => Ok(status.interfaces),
            _ => Err(Error::unexpected_reply("RINGSTATUSGET")),
        }
    }

    /// Returns the addresses of `node`.
    ///
    /// Sends `GET_NODE_ADDRS` (request id 5).
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`] if the node does not exist.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if `node` is 0, which the daemon would
    ///   treat as the local node. Use [`local_addresses`](Self::local_addresses) instead.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    #[doc(alias = "corosync_cfg_get_node_addrs")]
    pub async fn addresses(&self, node: impl Into<NodeId>) -> Result<NodeAddrs, Error> {
        let node = node.into();
        if node == LOCAL {
            return Err(Error::invalid_input(
                "node id 0 is invalid; use `local_addresses` for the local node",
            ));
        }
        self.addresses_of(node).await
    }

    /// Returns the addresses of the local node.
    ///
    /// # Errors
    ///
    /// Fails if the call times out or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    pub async fn local_addresses(&self) -> Result<NodeAddrs, Error> {
        self.addresses_of(LOCAL).await
    }

    async fn addresses_of(&self, node: NodeId) -> Result<NodeAddrs, Error> {
        match self.inner.call(Request::GetNodeAddrs(GetNodeAddrs { node })).await? {
            Reply::GetNodeAddrs(addresses) => Ok(addresses),
            _ => Err(Error::unexpected_reply("GET_NODE_ADDRS")),
        }
    }

    /// Returns a handle to the same connection with a different call timeout.
    ///
    /// `None` disables the timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout) }
    }

    /// Subscribes to shutdown requests for the local corosync.
    ///
    /// corosync consults every subscriber, so one that never replies delays each shutdown by
    /// [`DEFAULT_TIMEOUT`](ShutdownRequests::DEFAULT_TIMEOUT).
    ///
    /// Sends `TRACKSTART` (request id 10), unless the client is already subscribed. **This request
    /// aborts corosync 2.**
    ///
    /// # Errors
    ///
    /// Returns [`NotSupported`](crate::ErrorKind::NotSupported) if corosync is older than 3.1.1.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future cancels the subscription.
    #[doc(alias = "corosync_cfg_trackstart")]
    pub async fn shutdown_requests(&self) -> Result<ShutdownRequests, Error> {
        ShutdownRequests::subscribe(self).await
    }
}

/// The node id that selects the local node in GET_NODE_ADDRS.
const LOCAL: NodeId = NodeId::new(0);

/// Maps `InvalidParam` to "not supported", because corosync before 3.1.1 answers an unknown request
/// that way.
pub(crate) fn since_3_1_1(error: Error, request: &'static str) -> Error {
    match error.status() {
        Some(CsError::InvalidParam) => {
            Error::not_supported(request, "requires corosync 3.1.1 or later")
        }
        _ => error,
    }
}

qbipc::client_methods! {
    impl Client {
        #[doc(alias = "corosync_cfg_fd_get")]
        event_fd;
        #[doc(alias = "corosync_cfg_finalize")]
        close;
    }
}

impl From<qbipc::engine::Client<Cfg>> for Client {
    fn from(inner: qbipc::engine::Client<Cfg>) -> Self {
        Self { inner }
    }
}
