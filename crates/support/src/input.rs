//! Limits on what a program reads, and on how much of it an error repeats.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek};
use std::os::fd::{AsFd, BorrowedFd};

/// How many bytes an excerpt keeps of the start, and of the end.
const HEAD: usize = 200;
const TAIL: usize = 100;

/// What stands for the middle of an excerpt.
const GAP: &[u8] = b"[...]";

/// Reads the rest of a file, pipe or device.
///
/// # Errors
///
/// Fails with [`ErrorKind::FileTooLarge`] if that exceeds `limit` bytes. A regular file is then not read.
pub fn read(source: impl Read + AsFd, limit: usize) -> io::Result<Vec<u8>> {
    let expected = remaining_len(source.as_fd()).unwrap_or(0);
    if expected <= limit {
        let mut bytes = Vec::with_capacity(expected);
        if source.take(limit as u64 + 1).read_to_end(&mut bytes)? <= limit {
            return Ok(bytes);
        }
    }
    Err(io::Error::new(ErrorKind::FileTooLarge, format!("exceeds the limit of {limit} bytes")))
}

/// Returns how many bytes follow the position of a regular file.
fn remaining_len(source: BorrowedFd<'_>) -> Option<usize> {
    let mut file = File::from(source.try_clone_to_owned().ok()?);
    let len = file.metadata().ok().filter(std::fs::Metadata::is_file)?.len();
    let remaining = len.saturating_sub(file.stream_position().ok()?);
    Some(remaining.try_into().unwrap_or(usize::MAX))
}

/// Omits the middle of a long text, for an error that repeats it.
pub fn excerpt(text: &str) -> String {
    String::from_utf8_lossy(&excerpt_bytes(text.as_bytes())).into_owned()
}

/// Like [`excerpt`], for bytes that may be text. It splits no character of UTF-8.
pub fn excerpt_bytes(bytes: &[u8]) -> Cow<'_, [u8]> {
    if bytes.len() <= HEAD + GAP.len() + TAIL {
        return bytes.into();
    }
    let split = |at: usize| {
        let is_start = |at: &usize| bytes.get(*at).is_some_and(|byte| byte & 0xc0 != 0x80);
        bytes.split_at((at..at + 4).find(is_start).unwrap_or(at))
    };
    let (head, _) = split(HEAD);
    let (_, tail) = split(bytes.len() - TAIL);
    [head, GAP, tail].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_applies_to_the_rest_of_a_file_and_to_a_device() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
        let content = std::fs::read(path).unwrap();
        let mut file = File::open(path).unwrap();
        assert_eq!(read(&file, content.len() - 1).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(file.stream_position().unwrap(), 0, "it was read");
        file.seek_relative(1).unwrap();
        assert_eq!(read(&file, content.len() - 1).unwrap(), content.split_at(1).1);

        let endless = read(File::open("/dev/zero").unwrap(), 10).unwrap_err();
        assert_eq!(endless.to_string(), "exceeds the limit of 10 bytes");
    }

    #[test]
    fn an_excerpt_keeps_both_ends_and_whole_characters() {
        let short = "a".repeat(305);
        assert_eq!(excerpt(&short), short);
        let expected = format!("<{}[...]{}>", "🦀".repeat(50), "🦀".repeat(24));
        assert_eq!(excerpt(&format!("<{}>", "🦀".repeat(1000))), expected);
        assert_eq!(excerpt_bytes(&[0x80; 1000]).len(), 305);
    }
}
