use bytes::{BufMut, BytesMut};

/// A buffer that can receive a message: a [`Vec`] or a [`BytesMut`].
///
/// A [`BytesMut`] needs no capacity, so its contents may have been [split off](BytesMut::split).
pub trait Buffer: BufMut {
    /// Clears the buffer, and reserves `len` contiguous bytes.
    fn make_room(&mut self, len: usize);
}

impl Buffer for Vec<u8> {
    fn make_room(&mut self, len: usize) {
        self.clear();
        self.reserve(len);
    }
}

impl Buffer for BytesMut {
    fn make_room(&mut self, len: usize) {
        self.clear();
        self.reserve(len);
    }
}
