//! REOPEN_LOG_FILES: the local daemon closes its log files and opens them again.

use super::{RequestId, ResponseId};
use crate::qb::message::plain;

plain! {
    /// REOPEN_LOG_FILES, request id 8: header only.
    ReopenLogFiles, RequestId::ReopenLogFiles, "REOPEN_LOG_FILES request"
}

plain! {
    /// REOPEN_LOG_FILES, response id 15: header only.
    LogFilesReopened, ResponseId::ReopenLogFiles, "REOPEN_LOG_FILES response"
}
