use quorate_codec::votequorum::setexpected::SetExpected;
use quorate_codec::votequorum::setvotes::SetVotes;
use quorate_codec::votequorum::{NodeId, Request};

use crate::{Client, Error};

impl Client {
    /// Sets the expected votes, at least 1, on every node.
    ///
    /// Returns before the change has propagated to all nodes; an
    /// [`Event::ExpectedVotes`](crate::Event::ExpectedVotes) reports when it has. If more votes are
    /// present, the daemon raises the value to match.
    ///
    /// SETEXPECTED, request id 1.
    ///
    /// # Errors
    ///
    /// - [`CsError::InvalidParam`](crate::CsError::InvalidParam): the value is below the votes
    ///   present, or so high that a quorate cluster would lose quorum.
    /// - [`CsError::NoResources`](crate::CsError::NoResources): the daemon could not send the
    ///   change to the cluster.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): `u32::MAX - 1` or more, which
    ///   overflows in the daemon.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_setexpected")]
    #[doc(alias = "setexpected")]
    pub async fn set_expected(&self, expected_votes: u32) -> Result<(), Error> {
        if expected_votes >= u32::MAX - 1 {
            return Err(Error::invalid_input(
                "expected votes must be less than u32::MAX - 1: larger values overflow in the daemon",
            ));
        }
        self.inner.send(Request::SetExpected(SetExpected { expected_votes })).await
    }

    /// Sets the votes of a node.
    ///
    /// Returns before the change has propagated to all nodes. It may raise the expected
    /// votes, but never lowers them.
    ///
    /// SETVOTES, request id 2.
    ///
    /// # Errors
    ///
    /// - [`CsError::NameNotFound`](crate::CsError::NameNotFound): the cluster has never seen the
    ///   node.
    /// - [`CsError::InvalidParam`](crate::CsError::InvalidParam): the resulting quorum would be
    ///   less than half of the votes present, or more than all of them.
    /// - [`CsError::NoResources`](crate::CsError::NoResources): the daemon could not send the
    ///   change to the cluster.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): node 0, which is the
    ///   quorum device here; see [`set_qdevice_votes`](Self::set_qdevice_votes).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_setvotes")]
    #[doc(alias = "setvotes")]
    pub async fn set_votes(&self, node: impl Into<NodeId>, votes: u32) -> Result<(), Error> {
        let node = node.into();
        if node == NodeId::QDEVICE {
            return Err(Error::invalid_input(
                "node 0 is the quorum device here, not the local node; pass the node's id, or use \
                 `set_qdevice_votes`",
            ));
        }
        self.inner.send(Request::SetVotes(SetVotes { node, votes })).await
    }

    /// Sets the votes of the quorum device.
    ///
    /// SETVOTES, request id 2, for node 0. The daemon accepts it even if no device is configured.
    ///
    /// # Errors
    ///
    /// See [`set_votes`](Self::set_votes). The device is never reported as unknown.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    pub async fn set_qdevice_votes(&self, votes: u32) -> Result<(), Error> {
        self.inner.send(Request::SetVotes(SetVotes { node: NodeId::QDEVICE, votes })).await
    }
}
