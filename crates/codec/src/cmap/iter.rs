//! ITER_INIT, ITER_NEXT, ITER_FINALIZE: iteration over keys, in byte order.
//!
//! An iteration is not a snapshot: a key added before its current position is missed. At the end it
//! keeps returning [`NoSections`](crate::qb::CsError::NoSections). The daemon holds it until it is
//! finalized or the connection closes.
//!
//! **A prefix is safe only if the first ITER_NEXT is the connection's next request.** corosync
//! keeps a pointer into the receive buffer of ITER_INIT, and reads it at the first ITER_NEXT.
//! Another request overwrites that buffer: always over sockets, and over shared memory once the
//! ring wraps. The iteration then yields the keys of another prefix, or none. The empty prefix is
//! not affected. [`Session::iterate`](crate::qb::session::Session::iterate) keeps that order.

use bytes::BufMut;

use super::{Key, Prefix, RequestId, ResponseId, ValueType, name};
use crate::qb::Message;
use crate::qb::layout::{Field, integer, layout};
use crate::qb::message::plain;
use crate::{DecodeError, Fields};

/// ITER_INIT, request id 4.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `prefix`, 264 bytes |
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct IterInit {
    /// The prefix that keys must start with.
    pub prefix: Prefix,
}

/// The daemon's handle for an iteration.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct IterHandle(pub u64);

/// ITER_NEXT, request id 5: `handle` u64 at offset 16.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IterNext {
    /// The iteration to advance.
    pub handle: IterHandle,
}

/// ITER_FINALIZE, request id 6: `handle` u64 at offset 16.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IterFinalize {
    /// The iteration to release.
    pub handle: IterHandle,
}

/// ITER_INIT, response id 4: `handle` u64 at offset 24.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Iteration {
    /// The new iteration.
    pub handle: IterHandle,
}

/// A key, and the type and length of its value.
///
/// # Wire format
///
/// ITER_NEXT, response id 5.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `key_name`, 264 bytes |
/// | 288 | `value_len` u64 |
/// | 296 | `type` u8 |
/// | 297 | padding |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct KeyInfo {
    /// The key.
    pub key: Key,
    /// The length of its value in bytes, a string's NUL included.
    pub value_len: u64,
    /// The type of its value.
    pub value_type: ValueType,
}

plain! {
    /// ITER_FINALIZE, response id 6: header only.
    IterFinalized, ResponseId::IterFinalize, "ITER_FINALIZE response"
}

impl KeyInfo {
    /// Creates an iteration entry.
    pub fn new(key: Key, value_len: u64, value_type: ValueType) -> Self {
        Self { key, value_len, value_type }
    }
}

integer!(IterHandle as u64, |handle| handle.0, Self);

layout!(IterInit, RequestId::IterInit, "ITER_INIT request" { prefix: "prefix" });

layout!(IterNext, RequestId::IterNext, "ITER_NEXT request" { handle: "iter_handle" });
layout!(IterFinalize, RequestId::IterFinalize, "ITER_FINALIZE request" { handle: "iter_handle" });
layout!(Iteration, ResponseId::IterInit, "ITER_INIT response" { handle: "iter_handle" });

impl Message for KeyInfo {
    const ID: i32 = ResponseId::IterNext.code();
    const NAME: &'static str = "ITER_NEXT response";

    fn body_len(&self) -> usize {
        name::LEN + 16
    }

    fn write(&self, out: &mut impl BufMut) {
        self.key.put(out);
        out.put_u64_ne(self.value_len);
        out.put_u8(self.value_type.code());
        out.put_bytes(0, 7);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let key = Key::read(fields)?;
        let value_len = fields.u64_ne("value_len")?;
        let value_type = ValueType::from(fields.u8("type")?);
        fields.skip(7)?;
        Ok(Self { key, value_len, value_type })
    }
}
