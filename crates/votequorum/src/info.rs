use std::time::Duration;

use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::{NodeId, NodeInfo, Reply, Request};
use tokio::time::Instant;

use crate::{Client, Error};

impl Client {
    /// Returns the votes, quorum and flags of the local node.
    ///
    /// GETINFO, request id 0, for node 0.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_getinfo")]
    pub fn local_info(&self) -> impl Future<Output = Result<NodeInfo, Error>> + Send + '_ {
        self.info(None)
    }

    /// Returns the votes, quorum and flags of a node.
    ///
    /// GETINFO, request id 0.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`](crate::CsError::NotExist): the cluster has never seen the node.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): `node` is 0, the daemon's alias for the
    ///   local node; see [`local_info`](Self::local_info).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_getinfo")]
    #[doc(alias = "getinfo")]
    pub async fn get_info(&self, node: impl Into<NodeId>) -> Result<NodeInfo, Error> {
        let node = node.into();
        if node.get() == 0 {
            return Err(Error::invalid_input(
                "there is no node 0; use `local_info` for the local node",
            ));
        }
        match self.info(Some(node)).await {
            Err(error) if crate::compat::means_local(node, &error) => self.local_info().await,
            outcome => outcome,
        }
    }

    /// Sends a cheap request, and returns its round-trip time.
    ///
    /// A busy daemon replies within milliseconds, even during a membership change. No reply means
    /// that it is stopped or has exited.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    pub async fn ping(&self) -> Result<Duration, Error> {
        let start = Instant::now();
        self.local_info().await?;
        Ok(start.elapsed())
    }

    async fn info(&self, node: Option<NodeId>) -> Result<NodeInfo, Error> {
        match self.inner.call(Request::GetInfo(GetInfo { node })).await? {
            Reply::GetInfo(info) => Ok(info),
            _ => Err(Error::unexpected_reply("GETINFO")),
        }
    }
}
