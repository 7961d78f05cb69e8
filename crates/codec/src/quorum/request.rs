use super::getquorate::GetQuorate;
use super::gettype::GetType;
use super::model_gettype::ModelGetType;
use super::trackstart::TrackStart;
use super::trackstop::TrackStop;
use crate::qb::tables::requests;

requests! {
    /// A request from a client.
    #[derive(Clone, Debug, Eq, PartialEq)]
    pub enum Request {
        /// Queries whether the partition is quorate.
        GetQuorate => GetQuorate,
        /// Subscribes to events.
        TrackStart => TrackStart,
        /// Unsubscribes from events.
        TrackStop => TrackStop,
        /// Queries whether a quorum provider is configured.
        GetType => GetType,
        /// Selects the event format.
        ModelGetType => ModelGetType,
    }
}
