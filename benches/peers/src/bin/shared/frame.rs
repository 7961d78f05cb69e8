use std::io::{self, Read};

use bytes::Bytes;

/// Reads a ConfD frame with two blocking reads: its length, then its content.
pub(crate) fn read(socket: &mut impl Read) -> io::Result<Bytes> {
    let mut len = [0; 4];
    socket.read_exact(&mut len)?;
    let mut frame = vec![0; u32::from_be_bytes(len) as usize];
    socket.read_exact(&mut frame)?;
    Ok(frame.into())
}
