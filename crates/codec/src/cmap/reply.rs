use bytes::BytesMut;

use super::ResponseId;
use super::adjust_int::Adjusted;
use super::delete::Deleted;
use super::get::Got;
use super::iter::{IterFinalized, Iteration, KeyInfo};
use super::set::SetDone;
use super::set_current_map::CurrentMapSet;
use super::track::{TrackAdded, TrackDeleted};
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::tables::replies;

replies! {
    /// The body of a successful response.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Reply {
        /// The value was set.
        Set(SetDone),
        /// The key was removed.
        Delete(Deleted),
        /// The value.
        Get(Got),
        /// The number was changed.
        AdjustInt(Adjusted),
        /// The iteration was started.
        IterInit(Iteration),
        /// The next key.
        IterNext(KeyInfo),
        /// The iteration was ended.
        IterFinalize(IterFinalized),
        /// The subscription was added.
        TrackAdd(TrackAdded),
        /// The subscription was removed.
        TrackDelete(TrackDeleted),
        /// The map was chosen.
        SetCurrentMap(CurrentMapSet),
    }
}

impl Reply {
    /// Appends an error response to `out`, with the same length as corosync's.
    pub fn encode_error(id: ResponseId, error: CsError, out: &mut BytesMut) {
        let body = match id {
            ResponseId::Get => 16,
            ResponseId::IterInit | ResponseId::TrackAdd | ResponseId::TrackDelete => 8,
            ResponseId::IterNext => 280,
            _ => 0,
        };
        put_error(id.code(), error, body, out);
    }
}
