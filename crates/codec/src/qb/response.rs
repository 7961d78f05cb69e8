use super::CsError;
use super::header::{RESPONSE_LEN, ResponseHeader};
use crate::{DecodeError, Fields};

/// A message on a service's response channel, with id type `I` and reply type `R`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Response<I, R> {
    /// The response id.
    ///
    /// An error can have id 0 for any request.
    pub id: I,
    /// The reply, or the error status.
    pub result: Result<R, CsError>,
}

/// The decodable body of a successful response.
pub trait ReadReply<I>: Sized {
    /// Decodes the body of the reply with this id.
    ///
    /// # Errors
    ///
    /// Fails if the id is unknown, or the body is not exactly one such reply.
    fn read(id: I, fields: Fields<'_>) -> Result<Self, DecodeError>;
}

/// Reads a successful response with this id. Its header is not looked at again.
#[inline(always)]
pub(crate) fn read_reply<I: From<i32>, R: ReadReply<I>>(
    id: i32,
    message: &[u8],
) -> Result<R, DecodeError> {
    let mut fields = Fields::new("response", message);
    fields.skip(RESPONSE_LEN)?;
    R::read(id.into(), fields)
}

impl<I: From<i32> + Copy, R: ReadReply<I>> Response<I, R> {
    /// Decodes a response. The body of an error is ignored, because the daemon leaves it
    /// uninitialised.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` is not exactly one response, or reports success with an unknown id.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("response", bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        let id = I::from(header.id);
        let result = match header.error.into_result() {
            Ok(()) => Ok(R::read(id, fields)?),
            Err(error) => Err(error),
        };
        Ok(Self { id, result })
    }
}
