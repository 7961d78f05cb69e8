use qbipc::engine::{Item, LossReason};
use quorate_codec::quorum::{
    NodelistNotification, QuorumNotification, UnknownEvent, V0Notification,
};

/// An event yielded by [`Track`](crate::Track).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "quorum_callbacks_t")]
#[doc(alias = "quorum_model_data_t")]
#[doc(alias = "quorum_model_v0_data_t")]
#[doc(alias = "quorum_model_v1_data_t")]
pub enum Event {
    /// The membership changed (corosync 3.1 and later).
    ///
    /// This is the first event of every membership change. In the initial state and after
    /// [`Lagged`](Self::Lagged), the lists of joined and left nodes are empty, so compare the
    /// members with the previous ones.
    #[doc(alias = "quorum_v1_nodelist_notification_fn_t")]
    Nodelist(NodelistNotification),
    /// The partition's quorum was decided (corosync 3.1 and later).
    ///
    /// This is the last event of every membership change. A client that subscribes during a change
    /// receives the new members, then the *previous* membership's quorum, so compare the ring ids.
    #[doc(alias = "quorum_v1_quorum_notification_fn_t")]
    Quorum(QuorumNotification),
    /// The members and their quorum, as reported by corosync before 3.1.
    #[doc(alias = "quorum_notification_fn_t")]
    V0(V0Notification),
    /// An unrecognized notification.
    Unknown(UnknownEvent),
    /// The reader fell behind, and the oldest notifications were dropped.
    ///
    /// The resulting state follows, then the newest notifications in order.
    Lagged {
        /// The number of dropped notifications.
        missed: u64,
    },
    /// The connection was lost, and the previous state is stale.
    ///
    /// Yielded only if [`Builder::reconnect`](crate::Builder::reconnect) is set. After
    /// reconnecting, the stream yields the current state, then [`Restored`](Self::Restored).
    Lost {
        /// The cause of the disconnection.
        reason: LossReason,
    },
    /// The connection was restored, and the events since [`Lost`](Self::Lost) describe the complete
    /// current state.
    Restored,
}

impl From<quorate_codec::quorum::Event> for Event {
    fn from(event: quorate_codec::quorum::Event) -> Self {
        use quorate_codec::quorum::Event as Wire;
        match event {
            Wire::Nodelist(message) => Self::Nodelist(message),
            Wire::Quorum(message) => Self::Quorum(message),
            Wire::V0(message) => Self::V0(message),
            Wire::Unknown(message) => Self::Unknown(message),
        }
    }
}

impl From<Item<quorate_codec::quorum::Event>> for Event {
    fn from(item: Item<quorate_codec::quorum::Event>) -> Self {
        match item {
            Item::Event(event) => event.into(),
            Item::Lagged { missed } => Self::Lagged { missed },
            Item::Lost { reason } => Self::Lost { reason },
            _ => Self::Restored,
        }
    }
}
