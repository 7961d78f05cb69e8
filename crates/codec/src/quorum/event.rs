use super::{NodelistNotification, QuorumNotification, V0Notification};
use crate::qb::tables::events;

events! {
    /// A message on the event channel.
    #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    pub enum Event(EventId) {
        /// The membership changed, with the nodes that joined and left. Model 1.
        Nodelist(NodelistNotification),
        /// Whether the partition is quorate. Model 1.
        Quorum(QuorumNotification),
        /// The members, and whether they are quorate. Model 0.
        V0(V0Notification),
    }
}
