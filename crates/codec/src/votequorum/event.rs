use super::{
    ExpectedVotesNotification, NodelistNotification, QdeviceExtraInfoNotification,
    QuorumNotification,
};
use crate::qb::tables::events;

events! {
    /// A message on the event channel.
    #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    pub enum Event(EventId) {
        /// Whether the partition is quorate, and all nodes ever seen.
        Quorum(QuorumNotification),
        /// The membership changed.
        Nodelist(NodelistNotification),
        /// The number of expected votes has changed.
        ExpectedVotes(ExpectedVotesNotification),
        /// A quorum device has set or removed its extra information.
        QdeviceExtraInfo(QdeviceExtraInfoNotification),
    }
}

impl Event {
    /// Returns the context of the TRACKSTART; `None` if the notification is unknown.
    pub fn context(&self) -> Option<u64> {
        match self {
            Self::Quorum(message) => Some(message.context),
            Self::Nodelist(message) => Some(message.context),
            Self::ExpectedVotes(message) => Some(message.context),
            Self::QdeviceExtraInfo(message) => Some(message.context),
            Self::Unknown(_) => None,
        }
    }

    /// Replaces the notification's context, if it has one.
    #[must_use]
    pub fn with_context(mut self, context: u64) -> Self {
        match &mut self {
            Self::Quorum(message) => message.context = context,
            Self::Nodelist(message) => message.context = context,
            Self::ExpectedVotes(message) => message.context = context,
            Self::QdeviceExtraInfo(message) => message.context = context,
            Self::Unknown(_) => {}
        }
        self
    }
}
