//! Message ids, the request and reply tables, and the requests for votes and tracking.

use bytes::BytesMut;

use super::getinfo::{GetInfo, NodeInfo};
use super::qdevice_get_extra_info::{QdeviceExtraInfo, QdeviceGetExtraInfo};
use super::qdevice_master_wins::QdeviceMasterWins;
use super::qdevice_poll::QdevicePoll;
use super::qdevice_register::QdeviceRegister;
use super::qdevice_set_extra_info::QdeviceSetExtraInfo;
use super::qdevice_unregister::QdeviceUnregister;
use super::qdevice_update::QdeviceUpdate;
use super::{NodeId, TrackFlags};
use crate::limits::MAX_EXTRA_INFO;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::layout::layout;
use crate::qb::message::plain;
use crate::qb::ring::{WORD, chunk_words};
use crate::qb::tables::{replies, requests};
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_VOTEQUORUM_*`).
    pub enum RequestId(i32) {
        /// See [`getinfo`](super::getinfo).
        GetInfo = 0 => "GETINFO",
        /// See [`setexpected`](super::setexpected).
        SetExpected = 1 => "SETEXPECTED",
        /// See [`setvotes`](super::setvotes).
        SetVotes = 2 => "SETVOTES",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 3 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 4 => "TRACKSTOP",
        /// See [`qdevice_register`](super::qdevice_register).
        QdeviceRegister = 5 => "QDEVICE_REGISTER",
        /// See [`qdevice_unregister`](super::qdevice_unregister).
        QdeviceUnregister = 6 => "QDEVICE_UNREGISTER",
        /// See [`qdevice_update`](super::qdevice_update).
        QdeviceUpdate = 7 => "QDEVICE_UPDATE",
        /// See [`qdevice_poll`](super::qdevice_poll).
        QdevicePoll = 8 => "QDEVICE_POLL",
        /// See [`qdevice_master_wins`](super::qdevice_master_wins).
        QdeviceMasterWins = 9 => "QDEVICE_MASTER_WINS",
        /// See [`qdevice_set_extra_info`](super::qdevice_set_extra_info).
        QdeviceSetExtraInfo = 10 => "QDEVICE_SET_EXTRA_INFO",
        /// See [`qdevice_get_extra_info`](super::qdevice_get_extra_info).
        QdeviceGetExtraInfo = 11 => "QDEVICE_GET_EXTRA_INFO",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_VOTEQUORUM_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`status`](super::status).
        Status = 0 => "STATUS",
        /// See [`getinfo`](super::getinfo).
        GetInfo = 1 => "GETINFO",
        /// See [`qdevice_get_extra_info`](super::qdevice_get_extra_info).
        QdeviceGetExtraInfo = 6 => "QDEVICE_GET_EXTRA_INFO",
    }
}

wire_enum! {
    /// The id of a notification (`MESSAGE_RES_VOTEQUORUM_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`quorum_notification`](super::quorum_notification).
        Quorum = 3 => "QUORUM_NOTIFICATION",
        /// See [`expectedvotes_notification`](super::expectedvotes_notification).
        ExpectedVotes = 4 => "EXPECTEDVOTES_NOTIFICATION",
        /// See [`nodelist_notification`](super::nodelist_notification).
        Nodelist = 5 => "NODELIST_NOTIFICATION",
        /// See [`qdevice_extra_info_notification`](super::qdevice_extra_info_notification).
        QdeviceExtraInfo = 7 => "QDEVICE_EXTRA_INFO_NOTIFICATION",
    }
}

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

replies! {
    /// The body of a successful response.
    #[derive(Clone, Debug, Eq, PartialEq)]
    pub enum Reply {
        /// Success without data.
        Status(Status),
        /// A node's votes and quorum state.
        GetInfo(NodeInfo),
        /// The extra information of a node's quorum device.
        QdeviceGetExtraInfo(QdeviceExtraInfo),
    }
}

impl Reply {
    /// Appends an error response to `out`.
    ///
    /// Under [`ResponseId::GetInfo`] it is as long as a successful response, as in corosync.
    pub fn encode_error(id: ResponseId, error: CsError, out: &mut BytesMut) {
        let body = match id {
            ResponseId::GetInfo => 296,
            ResponseId::QdeviceGetExtraInfo => 8,
            ResponseId::Status | ResponseId::Unknown(_) => 0,
        };
        put_error(id.code(), error, body, out);
    }
}

plain! {
    /// STATUS, response id 0: the request succeeded.
    Status, ResponseId::Status, "STATUS response"
}

/// SETEXPECTED, request id 1. Answered by [STATUS](super::status) before the change has propagated
/// to all nodes.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `expected_votes` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetExpected {
    /// The votes to expect.
    pub expected_votes: u32,
}

layout!(SetExpected, RequestId::SetExpected, "SETEXPECTED request" {
    expected_votes: "expected_votes" + 4,
});

/// SETVOTES, request id 2. Answered by [STATUS](super::status) before the change has propagated to
/// all nodes.
///
/// The votes precede the node. Setting the quorum device's votes succeeds even if there is no
/// device.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `votes` u32 |
/// | 20 | `nodeid` u32; 0 for the quorum device |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetVotes {
    /// The node, or [`NodeId::QDEVICE`].
    pub node: NodeId,
    /// The node's new votes.
    pub votes: u32,
}

layout!(SetVotes, RequestId::SetVotes, "SETVOTES request" { votes: "votes", node: "nodeid" });

/// TRACKSTART, request id 3. Answered by [STATUS](super::status), which may come later than the
/// first notifications.
///
/// A connection tracks once; a second request is answered with
/// [`Exist`](crate::qb::CsError::Exist), *after* the notifications its flags ask for. Those carry
/// the context of the refused request.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `context` u64 |
/// | 24 | `track_flags` u32 |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// Returned in every notification.
    pub context: u64,
    /// The notifications to send.
    pub flags: TrackFlags,
}

layout!(TrackStart, RequestId::TrackStart, "TRACKSTART request" {
    context: "context",
    flags: "track_flags" + 4,
});

plain! {
    /// TRACKSTOP, request id 4, header only. Answered by [STATUS](super::status):
    /// [`NotExist`](crate::qb::CsError::NotExist) if the connection has no track.
    TrackStop, RequestId::TrackStop, "TRACKSTOP request"
}
