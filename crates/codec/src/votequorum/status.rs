//! STATUS: the answer to every request that asks for no data.
//!
//! Response id 0, header only, whose `error` is the result of the request. A daemon also answers
//! requests it does not know this way, with [`InvalidParam`](crate::qb::CsError::InvalidParam),
//! whatever answer was expected.

use super::ResponseId;
use crate::qb::message::plain;

plain! {
    /// STATUS, response id 0: the request succeeded.
    Status, ResponseId::Status, "STATUS response"
}
