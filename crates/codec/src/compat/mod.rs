//! Deprecated names. Each deprecation note names the replacement.

#![expect(deprecated, reason = "deprecated items refer to each other")]

#[cfg(feature = "confd")]
pub(crate) mod confd;
#[cfg(feature = "qb")]
pub(crate) mod corosync;
#[cfg(feature = "qb")]
#[doc(hidden)]
pub mod session;

use crate::{DecodeError, Fields};

#[doc(hidden)]
#[deprecated(note = "use `Fields`")]
pub type Reader<'a> = Fields<'a>;

impl Fields<'_> {
    #[doc(hidden)]
    #[deprecated(note = "use `get`")]
    pub fn u16_be(&mut self, field: &'static str) -> Result<u16, DecodeError> {
        self.array(field).map(u16::from_be_bytes)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `get`")]
    pub fn u32_be(&mut self, field: &'static str) -> Result<u32, DecodeError> {
        self.array(field).map(u32::from_be_bytes)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `get`")]
    pub fn u64_be(&mut self, field: &'static str) -> Result<u64, DecodeError> {
        self.array(field).map(u64::from_be_bytes)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `skip`")]
    pub fn padding(&mut self, len: usize) -> Result<(), DecodeError> {
        self.skip(len)
    }
}

#[doc(hidden)]
#[deprecated(note = "use `bytes::BufMut`")]
#[derive(Debug)]
pub struct Writer<'a> {
    out: &'a mut Vec<u8>,
    start: usize,
}

impl<'a> Writer<'a> {
    pub fn new(out: &'a mut Vec<u8>) -> Self {
        let start = out.len();
        Self { out, start }
    }

    pub fn offset(&self) -> usize {
        self.out.len() - self.start
    }

    pub fn bytes(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    pub fn u8(&mut self, value: u8) {
        self.out.push(value);
    }

    pub fn u32_ne(&mut self, value: u32) {
        self.bytes(&value.to_ne_bytes());
    }

    pub fn i32_ne(&mut self, value: i32) {
        self.bytes(&value.to_ne_bytes());
    }

    pub fn u64_ne(&mut self, value: u64) {
        self.bytes(&value.to_ne_bytes());
    }

    pub fn u16_be(&mut self, value: u16) {
        self.bytes(&value.to_be_bytes());
    }

    pub fn u32_be(&mut self, value: u32) {
        self.bytes(&value.to_be_bytes());
    }

    pub fn u64_be(&mut self, value: u64) {
        self.bytes(&value.to_be_bytes());
    }

    pub fn pad_to(&mut self, offset: usize) {
        let end = self.start + offset;
        if self.out.len() < end {
            self.out.resize(end, 0);
        }
    }

    pub fn patch(&mut self, offset: usize, bytes: &[u8]) {
        let from = self.start + offset;
        if let Some(place) = self.out.get_mut(from..from + bytes.len()) {
            place.copy_from_slice(bytes);
        }
    }
}
