//! Deprecated names. Each deprecation note names the replacement.

use std::panic::{RefUnwindSafe, UnwindSafe};

use crate::{
    Builder, Client, Corosync3, CsError, Error, Event, LossReason, NodeId, QuorumView, Track,
    UnknownEvent, Watch,
};

#[doc(hidden)]
#[deprecated(note = "use `Builder`")]
pub type Options = Builder;

#[doc(hidden)]
#[deprecated(note = "use `LossReason`")]
pub type GapReason = LossReason;

#[doc(hidden)]
#[deprecated(note = "use `UnknownEvent`")]
pub type UnknownNotification = UnknownEvent;

/// Whether a query for `node` has to be repeated for node 0, the value that `NodeId::LOCAL` used to
/// have. A real node with that id takes precedence.
#[expect(deprecated, reason = "this implements it")]
pub(crate) fn means_local(node: NodeId, error: &Error) -> bool {
    node == NodeId::LOCAL && error.status() == Some(CsError::NotExist)
}

impl Client {
    #[doc(hidden)]
    #[deprecated(note = "aborts corosync 2; use `extra_info(Corosync3).set`")]
    pub async fn set_qdevice_extra_info(&self, info: &[u8]) -> Result<(), Error> {
        self.extra_info(Corosync3).set(info.to_vec()).await
    }

    #[doc(hidden)]
    #[deprecated(note = "aborts corosync 2; use `extra_info(Corosync3).get`")]
    pub async fn qdevice_extra_info(&self, node: impl Into<NodeId>) -> Result<Vec<u8>, Error> {
        let (node, extra) = (node.into(), self.extra_info(Corosync3));
        match extra.get(node).await {
            Err(error) if means_local(node, &error) => extra.get(0).await.map(Vec::from),
            outcome => outcome.map(Vec::from),
        }
    }
}

impl Track {
    #[doc(hidden)]
    #[deprecated(note = "use `try_next`")]
    pub fn take_one(&mut self) -> Result<Option<Event>, Error> {
        self.try_next()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `try_take_all`")]
    pub fn take_all(&mut self) -> Result<Vec<Event>, Error> {
        self.try_take_all()
    }
}

impl QuorumView {
    #[doc(hidden)]
    #[deprecated(note = "use `quorate`")]
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }
}

// A watch runs user code, the predicate of `wait_for`, only between updates.
impl UnwindSafe for Watch {}
impl RefUnwindSafe for Watch {}
