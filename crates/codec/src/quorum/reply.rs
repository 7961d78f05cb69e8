use bytes::BytesMut;

use super::ResponseId;
use super::getquorate::Quorate;
use super::gettype::TypeReply;
use super::model_gettype::ModelTypeReply;
use super::trackstart::TrackStarted;
use super::trackstop::TrackStopped;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::tables::replies;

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
