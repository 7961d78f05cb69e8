use super::ResponseId;
use super::getinfo::GetInfo;
use super::qdevice_get_extra_info::QdeviceGetExtraInfo;
use super::qdevice_master_wins::QdeviceMasterWins;
use super::qdevice_poll::QdevicePoll;
use super::qdevice_register::QdeviceRegister;
use super::qdevice_set_extra_info::QdeviceSetExtraInfo;
use super::qdevice_unregister::QdeviceUnregister;
use super::qdevice_update::QdeviceUpdate;
use super::setexpected::SetExpected;
use super::setvotes::SetVotes;
use super::trackstart::TrackStart;
use super::trackstop::TrackStop;
use crate::limits::MAX_EXTRA_INFO;
use crate::qb::ring::{WORD, chunk_words};
use crate::qb::tables::requests;

requests! {
    /// A request from a client.
    #[derive(Clone, Debug, Eq, PartialEq)]
    pub enum Request {
        /// Queries a node's votes and quorum state.
        GetInfo => GetInfo,
        /// Sets the expected votes.
        SetExpected => Status,
        /// Sets a node's votes.
        SetVotes => Status,
        /// Subscribes to notifications.
        TrackStart => Status,
        /// Unsubscribes from notifications.
        TrackStop => Status,
        /// Registers a quorum device.
        QdeviceRegister => Status,
        /// Unregisters a quorum device.
        QdeviceUnregister => Status,
        /// Renames a quorum device.
        QdeviceUpdate => Status,
        /// Reports that a quorum device is alive, with its vote.
        QdevicePoll => Status,
        /// Sets whether a quorum device's vote alone decides quorum.
        QdeviceMasterWins => Status,
        /// Publishes a quorum device's extra information.
        QdeviceSetExtraInfo => Status,
        /// Reads the extra information of a node's quorum device.
        QdeviceGetExtraInfo => QdeviceGetExtraInfo,
    }
}

impl Request {
    /// Returns the space that the longest reply to this request needs in a response ring, in bytes.
    pub fn max_reply_len(&self) -> u32 {
        let longest = match self.expects() {
            ResponseId::Status | ResponseId::Unknown(_) => 24,
            ResponseId::GetInfo => 320,
            ResponseId::QdeviceGetExtraInfo => 32 + MAX_EXTRA_INFO,
        };
        u32::try_from(longest).map_or(u32::MAX, chunk_words).saturating_mul(WORD)
    }
}
