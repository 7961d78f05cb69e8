use bytes::BytesMut;

use super::ResponseId;
use super::getinfo::NodeInfo;
use super::qdevice_get_extra_info::QdeviceExtraInfo;
use super::status::Status;
use crate::qb::CsError;
use crate::qb::header::put_error;
use crate::qb::tables::replies;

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
