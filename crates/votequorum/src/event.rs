use qbipc::engine::{Item, LossReason, Service};
use quorate_codec::votequorum::{
    Event as Wire, ExpectedVotesNotification, NodelistNotification, QdeviceExtraInfoNotification,
    QuorumNotification, UnknownEvent, Votequorum,
};

/// An event of a [`Track`](crate::Track).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "votequorum_callbacks_t")]
#[doc(alias = "Callbacks")]
pub enum Event {
    /// The membership has changed (NODELIST_NOTIFICATION, id 5).
    ///
    /// The first event of every membership change.
    #[doc(alias = "votequorum_nodelist_notification_fn_t")]
    Nodelist(NodelistNotification),
    /// The quorum status, and the state of every known node (QUORUM_NOTIFICATION, id 3).
    ///
    /// Sent at the end of every membership change, and whenever the cluster gains or loses quorum
    /// for another reason.
    #[doc(alias = "votequorum_quorum_notification_fn_t")]
    Quorum(QuorumNotification),
    /// The expected votes have changed (EXPECTEDVOTES_NOTIFICATION, id 4).
    #[doc(alias = "votequorum_expectedvotes_notification_fn_t")]
    ExpectedVotes(ExpectedVotesNotification),
    /// The extra information of a quorum device has changed (QDEVICE_EXTRA_INFO_NOTIFICATION, id 7,
    /// corosync after 3.1.10).
    #[doc(alias = "votequorum_qdevice_extra_info_notification_fn_t")]
    QdeviceExtraInfo(QdeviceExtraInfoNotification),
    /// An unrecognized notification.
    Unknown(UnknownEvent),
    /// `missed` notifications were dropped because the reader fell behind.
    ///
    /// The resulting state follows, then the newest notifications in order.
    Lagged {
        /// The number of dropped notifications.
        missed: u64,
    },
    /// The connection was lost, so the previous state is stale.
    ///
    /// Occurs only with [`Builder::reconnect`](crate::Builder::reconnect). The state of the new
    /// connection follows, then [`Restored`](Self::Restored).
    Lost {
        /// The cause.
        reason: LossReason,
    },
    /// The client has reconnected. The events since [`Lost`](Self::Lost) hold the complete current state.
    Restored,
}

impl Event {
    /// What an item of the subscription means for a reader with this context.
    pub(crate) fn of(item: Item<<Votequorum as Service>::Event>, context: u64) -> Self {
        match item {
            Item::Event(notification) => notification.with_context(context).into(),
            Item::Lagged { missed } => Self::Lagged { missed },
            Item::Lost { reason } => Self::Lost { reason },
            _ => Self::Restored,
        }
    }
}

impl From<Wire> for Event {
    fn from(notification: Wire) -> Self {
        match notification {
            Wire::Nodelist(message) => Self::Nodelist(message),
            Wire::Quorum(message) => Self::Quorum(message),
            Wire::ExpectedVotes(message) => Self::ExpectedVotes(message),
            Wire::QdeviceExtraInfo(message) => Self::QdeviceExtraInfo(message),
            Wire::Unknown(message) => Self::Unknown(message),
        }
    }
}
