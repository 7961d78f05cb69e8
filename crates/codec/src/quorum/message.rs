//! Message ids, requests and replies.

use bytes::BytesMut;

use crate::corosync::TrackFlags;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::layout::{integer, layout};
use crate::qb::message::plain;
use crate::qb::tables::{replies, requests};
use crate::wire_enum::wire_enum;

wire_enum! {
    /// The id of a request (`MESSAGE_REQ_QUORUM_*`).
    pub enum RequestId(i32) {
        /// See [`getquorate`](super::getquorate).
        GetQuorate = 0 => "GETQUORATE",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 1 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 2 => "TRACKSTOP",
        /// See [`gettype`](super::gettype).
        GetType = 3 => "GETTYPE",
        /// See [`model_gettype`](super::model_gettype).
        ModelGetType = 4 => "MODEL_GETTYPE",
    }
}

wire_enum! {
    /// The id of a response (`MESSAGE_RES_QUORUM_*`, on the response channel).
    pub enum ResponseId(i32) {
        /// See [`getquorate`](super::getquorate).
        GetQuorate = 0 => "GETQUORATE",
        /// See [`trackstart`](super::trackstart).
        TrackStart = 1 => "TRACKSTART",
        /// See [`trackstop`](super::trackstop).
        TrackStop = 2 => "TRACKSTOP",
        /// See [`gettype`](super::gettype).
        GetType = 4 => "GETTYPE",
        /// See [`model_gettype`](super::model_gettype).
        ModelGetType = 5 => "MODEL_GETTYPE",
    }
}

wire_enum! {
    /// The id of an event (`MESSAGE_RES_QUORUM_*`, on the event channel).
    pub enum EventId(i32) {
        /// See [`v0_notification`](super::v0_notification).
        V0 = 3 => "NOTIFICATION",
        /// See [`quorum_notification`](super::quorum_notification).
        Quorum = 6 => "V1_QUORUM_NOTIFICATION",
        /// See [`nodelist_notification`](super::nodelist_notification).
        Nodelist = 7 => "V1_NODELIST_NOTIFICATION",
    }
}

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

replies! {
    /// The body of a successful response.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum Reply {
        /// Whether the partition is quorate.
        GetQuorate(Quorate),
        /// The client is subscribed.
        TrackStart(TrackStarted),
        /// The client is unsubscribed.
        TrackStop(TrackStopped),
        /// Whether a quorum provider is configured.
        GetType(TypeReply),
        /// The model was selected. Also reports whether a quorum provider is configured.
        ModelGetType(ModelTypeReply),
    }
}

impl Reply {
    /// Appends an error response to `out`.
    ///
    /// Under [`ResponseId::ModelGetType`] it is as long as a successful response, as in corosync.
    pub fn encode_error(id: ResponseId, error: CsError, out: &mut BytesMut) {
        let body = if id == ResponseId::ModelGetType { 8 } else { 0 };
        put_error(id.code(), error, body, out);
    }
}

plain! {
    /// GETQUORATE, request id 0: header only.
    GetQuorate, RequestId::GetQuorate, "GETQUORATE request"
}

/// GETQUORATE, response id 0.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorate` u32; anything but 0 is yes |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Quorate {
    /// Whether the partition is quorate.
    pub quorate: bool,
}

layout!(Quorate, ResponseId::GetQuorate, "GETQUORATE response" { quorate: "quorate" + 4 });

wire_enum! {
    /// Whether a quorum provider is configured.
    pub enum QuorumType(u32) {
        /// No provider is configured, so every partition is quorate.
        Free = 0 => "QUORUM_FREE",
        /// A provider is configured, such as `corosync_votequorum`.
        Set = 1 => "QUORUM_SET",
    }
}

plain! {
    /// GETTYPE, request id 3: header only.
    GetType, RequestId::GetType, "GETTYPE request"
}

/// GETTYPE, response id 4.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `quorum_type` u32 |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TypeReply {
    /// Whether a quorum provider is configured.
    pub quorum_type: QuorumType,
}

integer!(QuorumType as u32, Self::code, Self::from);

layout!(TypeReply, ResponseId::GetType, "GETTYPE response" { quorum_type: "quorum_type" + 4 });

wire_enum! {
    /// The form of a connection's events.
    #[doc(alias = "quorum_model_t")]
    pub enum Model(u32) {
        /// Members, and the sequence number of the ring.
        V0 = 0 => "QUORUM_MODEL_V0",
        /// Members, those that joined and left, and the ring id. corosync 3.1 and later.
        V1 = 1 => "QUORUM_MODEL_V1",
    }
}

/// MODEL_GETTYPE, request id 4.
///
/// corosync 3.0 does not know it, and answers with id 0 and
/// [`InvalidParam`](crate::qb::CsError::InvalidParam). corosync 2 does not check the ids of requests.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `model` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ModelGetType {
    /// The form to use from now on.
    pub model: Model,
}

integer!(Model as u32, Self::code, Self::from);

layout!(ModelGetType, RequestId::ModelGetType, "MODEL_GETTYPE request" { model: "model" + 4 });

/// MODEL_GETTYPE, response id 5. Laid out as [GETTYPE's](super::gettype::TypeReply).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ModelTypeReply {
    /// Whether a quorum provider is configured.
    pub quorum_type: QuorumType,
}

layout!(ModelTypeReply, ResponseId::ModelGetType, "MODEL_GETTYPE response" {
    quorum_type: "quorum_type" + 4,
});

/// TRACKSTART, request id 1. The current state is queued before the reply.
///
/// A connection tracks once; a second request is answered with
/// [`Exist`](crate::qb::CsError::Exist), *after* the events its flags ask for.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `track_flags` u32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackStart {
    /// The events to send.
    pub flags: TrackFlags,
}

layout!(TrackStart, RequestId::TrackStart, "TRACKSTART request" { flags: "track_flags" + 4 });

plain! {
    /// TRACKSTART, response id 1: header only.
    TrackStarted, ResponseId::TrackStart, "TRACKSTART response"
}

plain! {
    /// TRACKSTOP, request id 2: header only. It succeeds even if nothing was tracked.
    TrackStop, RequestId::TrackStop, "TRACKSTOP request"
}

plain! {
    /// TRACKSTOP, response id 2: header only.
    TrackStopped, ResponseId::TrackStop, "TRACKSTOP response"
}
