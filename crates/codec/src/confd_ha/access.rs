//! The access check: a challenge-response exchange between the handshake's request and reply.
//!
//! The response is a digest of the secret followed by the challenge. The caller computes it, with
//! the algorithm of the requested [`AccessCheck`].

use bytes::{Buf, BufMut, BytesMut};

use crate::limits::{MAX_SECRET, MAX_SECRET_FILE};
use crate::{DecodeError, Fields, Problem};

/// The first byte of a challenge.
pub(super) const CHALLENGE: u8 = 11;
const RESPONSE: u8 = 12;

/// Length of a challenge and of its answer without their first byte, by version.
const MD5_LEN: usize = 16;
const SHA256_LEN: usize = 32;

/// The version of the access check, which determines the digest algorithm.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[non_exhaustive]
pub enum AccessCheck {
    /// Version 1: MD5. libconfd up to 8.0 supports only this, and newer daemons still accept it.
    Md5,
    /// Version 2: SHA-256, which daemons accept since NSO 5.4.
    Sha256,
}

/// The daemon's challenge: the tag byte 11, then 16 or 32 bytes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum AccessChallenge {
    /// A version 1 challenge.
    Md5([u8; MD5_LEN]),
    /// A version 2 challenge.
    Sha256([u8; SHA256_LEN]),
}

/// The client's answer: the byte 12 and the digest.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum AccessResponse {
    /// A version 1 response.
    Md5([u8; MD5_LEN]),
    /// A version 2 response.
    Sha256([u8; SHA256_LEN]),
}

/// The daemon's verdict: one byte, where 0 grants access.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum AccessVerdict {
    /// The client is admitted; the reply to its handshake follows.
    Granted,
    /// The client is rejected.
    Denied(u8),
}

impl AccessCheck {
    /// All versions.
    pub const ALL: &[Self] = &[Self::Md5, Self::Sha256];

    /// Returns the length of this version's challenge and response: 17 or 33 bytes.
    pub const fn message_len(self) -> usize {
        match self {
            Self::Md5 => 1 + MD5_LEN,
            Self::Sha256 => 1 + SHA256_LEN,
        }
    }

    /// The version of a challenge or an answer that is no longer than this one.
    fn of_message(bytes: &[u8]) -> Self {
        if bytes.len() > Self::Md5.message_len() { Self::Sha256 } else { Self::Md5 }
    }
}

impl AccessChallenge {
    /// Decodes a challenge. Its [length](AccessCheck::message_len) determines the version.
    ///
    /// # Errors
    ///
    /// Fails if the length or the first byte is invalid.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = start("access challenge", bytes, CHALLENGE, "11, a challenge")?;
        let message = match AccessCheck::of_message(bytes) {
            AccessCheck::Md5 => Self::Md5(fields.array("digest")?),
            AccessCheck::Sha256 => Self::Sha256(fields.array("digest")?),
        };
        fields.finish()?;
        Ok(message)
    }

    /// Appends the challenge to `out`.
    pub fn encode(self, out: &mut BytesMut) {
        out.put_u8(CHALLENGE);
        out.put_slice(self.as_bytes());
    }

    /// Returns the version.
    pub fn check(&self) -> AccessCheck {
        match self {
            Self::Md5(_) => AccessCheck::Md5,
            Self::Sha256(_) => AccessCheck::Sha256,
        }
    }

    /// Returns the challenge, without the leading tag byte.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Md5(bytes) => bytes,
            Self::Sha256(bytes) => bytes,
        }
    }
}

impl AccessResponse {
    /// Decodes a response. Its [length](AccessCheck::message_len) determines the version.
    ///
    /// # Errors
    ///
    /// Fails if the length or the first byte is invalid.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = start("access response", bytes, RESPONSE, "12, an answer to a challenge")?;
        let message = match AccessCheck::of_message(bytes) {
            AccessCheck::Md5 => Self::Md5(fields.array("digest")?),
            AccessCheck::Sha256 => Self::Sha256(fields.array("digest")?),
        };
        fields.finish()?;
        Ok(message)
    }

    /// Appends the answer to `out`.
    pub fn encode(self, out: &mut BytesMut) {
        out.put_u8(RESPONSE);
        out.put_slice(self.as_bytes());
    }

    /// Returns the version.
    pub fn check(&self) -> AccessCheck {
        match self {
            Self::Md5(_) => AccessCheck::Md5,
            Self::Sha256(_) => AccessCheck::Sha256,
        }
    }

    /// Returns the digest, without the leading tag byte.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Md5(bytes) => bytes,
            Self::Sha256(bytes) => bytes,
        }
    }
}

impl From<u8> for AccessVerdict {
    fn from(byte: u8) -> Self {
        match byte {
            0 => Self::Granted,
            other => Self::Denied(other),
        }
    }
}

impl From<AccessVerdict> for u8 {
    fn from(verdict: AccessVerdict) -> Self {
        match verdict {
            AccessVerdict::Granted => 0,
            AccessVerdict::Denied(byte) => byte,
        }
    }
}

/// Extracts the secret from a file's contents, as libconfd does.
///
/// libconfd reads 1023 bytes, stops at the first NUL, and uses at most 1007 bytes. A trailing
/// newline is part of the secret.
pub fn secret_of_file(content: &[u8]) -> &[u8] {
    let read = content.get(..MAX_SECRET_FILE).unwrap_or(content);
    let text = read.split(|&byte| byte == 0).next().unwrap_or_default();
    text.get(..MAX_SECRET).unwrap_or(text)
}

/// Reads the first byte of a message.
fn start<'a>(
    message: &'static str,
    bytes: &'a [u8],
    code: u8,
    expected: &'static str,
) -> Result<Fields<'a>, DecodeError> {
    let mut fields = Fields::new(message, bytes);
    let found = fields.get("code", Buf::try_get_u8)?;
    if found != code {
        let problem = Problem::Number { found: found.into(), expected };
        return Err(fields.error_at("code", 0, problem));
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_and_are_not_each_other() {
        for (challenge, response, len) in [
            (AccessChallenge::Md5([7; 16]), AccessResponse::Md5([7; 16]), 17),
            (AccessChallenge::Sha256([7; 32]), AccessResponse::Sha256([7; 32]), 33),
        ] {
            let mut out = BytesMut::new();
            challenge.encode(&mut out);
            assert_eq!((out.len(), challenge.check().message_len()), (len, len));
            assert_eq!(AccessChallenge::decode(&out), Ok(challenge));
            assert_eq!(AccessResponse::decode(&out).unwrap_err().field(), "code");
            out.clear();
            response.encode(&mut out);
            assert_eq!(AccessResponse::decode(&out), Ok(response));
            assert_eq!(response.check(), challenge.check());
            for other in (0..40).filter(|len| !matches!(len, 17 | 33)) {
                let mut bytes = out.clone();
                bytes.resize(other, 7);
                assert!(AccessResponse::decode(&bytes).is_err(), "{other}");
            }
        }
    }

    #[test]
    fn only_zero_is_granted() {
        assert_eq!(AccessVerdict::from(0), AccessVerdict::Granted);
        for byte in 1..=255 {
            assert_eq!(AccessVerdict::from(byte), AccessVerdict::Denied(byte));
            assert_eq!(u8::from(AccessVerdict::Denied(byte)), byte);
        }
    }

    #[test]
    fn a_secret_ends_at_a_nul_or_after_1007_bytes() {
        assert_eq!(secret_of_file(b""), b"");
        assert_eq!(secret_of_file(b"abc\n"), b"abc\n");
        assert_eq!(secret_of_file(b"abc\0def"), b"abc");
        assert_eq!(secret_of_file(b"\0abc"), b"");
        for (len, used) in [(1006, 1006), (1007, 1007), (1008, 1007), (5000, 1007)] {
            assert_eq!(secret_of_file(&vec![b'x'; len]).len(), used);
        }
    }
}
