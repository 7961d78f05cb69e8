use super::Notify;
use crate::qb::tables::events;

events! {
    /// A message on the event channel.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Event(EventId) {
        /// A change.
        Notify(Notify),
    }
}
