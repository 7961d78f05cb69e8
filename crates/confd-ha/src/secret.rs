//! What must not be shown, and where it comes from.

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::Read;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use md5::{Digest, Md5};
use quorate_codec::confd_ha::access::{AccessChallenge, AccessResponse, secret_of_file};
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::error::{Cause, Error, SecretProblem};

/// Bytes that are wiped when dropped and not shown by `Debug`.
#[derive(Clone)]
pub(crate) struct Secret(Zeroizing<Vec<u8>>);

/// How to treat a trailing newline in a secret file.
///
/// libconfd treats it as part of the secret. The daemon's behaviour is not known.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum TrailingNewline {
    /// Keep the newline as part of the secret.
    #[default]
    Keep,
    /// Remove the newline.
    Strip,
}

impl Secret {
    pub(crate) fn new(bytes: &[u8]) -> Self {
        Self(Zeroizing::new(bytes.to_vec()))
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The answer that shows knowledge of the secret; `None` to a challenge of a later version.
    ///
    /// Version 1, MD5, takes the part of it that libconfd uses; version 2, SHA-256, all of it, as
    /// conf-api for Java does.
    pub(crate) fn answer(&self, challenge: AccessChallenge) -> Option<AccessResponse> {
        Some(match challenge {
            AccessChallenge::Md5(bytes) => AccessResponse::Md5(
                Md5::new()
                    .chain_update(secret_of_file(self.as_bytes()))
                    .chain_update(bytes)
                    .finalize()
                    .into(),
            ),
            AccessChallenge::Sha256(bytes) => AccessResponse::Sha256(
                Sha256::new().chain_update(self.as_bytes()).chain_update(bytes).finalize().into(),
            ),
            _ => return None,
        })
    }

    /// Reads a secret file.
    ///
    /// Unlike libconfd, which goes without a check then, it refuses a file that is missing, empty,
    /// or open to others than its owner and group.
    pub(crate) fn of_file(path: &Path, newline: TrailingNewline) -> Result<Self, Error> {
        Self::read(path, newline)
            .map_err(|problem| Cause::AccessFile { path: path.to_owned(), problem }.into())
    }

    fn read(path: &Path, newline: TrailingNewline) -> Result<Self, SecretProblem> {
        let file = open(path)?;
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Err(SecretProblem::NotRegular);
        }
        let mode = metadata.permissions().mode();
        if mode & TOO_OPEN != 0 {
            return Err(SecretProblem::Mode(mode));
        }
        let content = read_limited(file, LONGEST)?;
        let mut secret = content.as_slice();
        if newline == TrailingNewline::Strip {
            secret = secret.strip_suffix(b"\n").unwrap_or(secret);
            secret = secret.strip_suffix(b"\r").unwrap_or(secret);
        }
        if secret_of_file(secret).is_empty() {
            return Err(SecretProblem::Empty);
        }
        Ok(Self::new(secret))
    }
}

/// Reads to the end, or to one byte past `limit`, leaving no unwiped copy in memory.
pub(crate) fn read_limited(
    mut reader: impl Read,
    limit: usize,
) -> Result<Zeroizing<Vec<u8>>, SecretProblem> {
    let mut content = Zeroizing::new(Vec::new());
    let mut filled = 0;
    while filled <= limit {
        if filled == content.len() {
            // A reallocation would not wipe the old buffer.
            let len = (2 * filled + 256).min(limit + 1);
            let mut larger = Zeroizing::new(Vec::with_capacity(len));
            larger.extend_from_slice(&content);
            larger.resize(len, 0);
            content = larger;
        }
        match reader.read(content.split_at_mut(filled).1) {
            Ok(0) => {
                content.truncate(filled);
                return Ok(content);
            }
            Ok(read) => filled += read,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SecretProblem::TooLong(limit))
}

/// The longest secret file, in bytes.
const LONGEST: usize = 64 * 1024;

/// Readable or executable by others, or writable by any user but the owner.
const TOO_OPEN: u32 = 0o027;

/// Opens without waiting for a writer, should the path be a pipe.
fn open(path: &Path) -> std::io::Result<File> {
    let flags = rustix::fs::OFlags::NONBLOCK.bits();
    let flags = i32::try_from(flags).unwrap_or_default();
    OpenOptions::new().read(true).custom_flags(flags).open(path)
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bytes::BytesMut;

    use super::*;
    use crate::ErrorKind;

    fn file(content: &[u8], mode: u32) -> (tempfile::TempDir, std::path::PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        (dir, path)
    }

    fn read(content: &[u8], mode: u32) -> Result<Secret, Error> {
        let (_dir, path) = file(content, mode);
        Secret::of_file(&path, TrailingNewline::Keep)
    }

    fn counting<const N: usize>() -> [u8; N] {
        std::array::from_fn(|i| u8::try_from(i).unwrap())
    }

    /// What the client sends, in hexadecimal.
    fn answer(secret: &[u8], challenge: AccessChallenge) -> String {
        let mut out = BytesMut::new();
        Secret::new(secret).answer(challenge).unwrap().encode(&mut out);
        out.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn the_answers_are_those_of_the_c_and_java_clients() {
        let version_1 = AccessChallenge::Md5(counting());
        let c = "0c2bf02dad11e1b1001f42d4b754899eb4";
        assert_eq!(answer(b"s3cret-file-contents", version_1), c);
        let version_2 = AccessChallenge::Sha256(counting());
        let java = "0c0d7943028d06f722e32233e60f3af808207d3014bc42faf5cd56119f103e201a";
        assert_eq!(answer(b"s3cret", version_2), java);
        let java = "0c593372fe7b1850c930e563f26a39ed42f9fbe20a36aa9b9242399f83a02ef125";
        assert_eq!(answer(b"s3cret\n", version_2), java);
    }

    #[test]
    fn the_whole_file_is_the_secret() {
        for content in [&b"abc\n"[..], b"abc\0def", &[b'x'; LONGEST]] {
            assert_eq!(read(content, 0o600).unwrap().as_bytes(), content);
        }
        let (_dir, path) = file(b"abc\r\n", 0o600);
        let stripped = Secret::of_file(&path, TrailingNewline::Strip).unwrap();
        assert_eq!(stripped.as_bytes(), b"abc");
    }

    #[test]
    fn version_1_takes_the_part_that_libconfd_uses() {
        let md5 = |secret: &[u8]| answer(secret, AccessChallenge::Md5(counting()));
        let sha256 = |secret: &[u8]| answer(secret, AccessChallenge::Sha256(counting()));
        for (secret, used) in [(&b"abc\0def"[..], &b"abc"[..]), (&[b'x'; 5000], &[b'x'; 1007])] {
            assert_eq!(md5(secret), md5(used));
            assert_ne!(sha256(secret), sha256(used));
        }
    }

    #[test]
    fn a_file_that_protects_nothing_is_an_error() {
        for (content, mode) in [
            (&b""[..], 0o600),
            (b"\0abc", 0o600),
            (b"abc", 0o604),
            (b"abc", 0o602),
            (b"abc", 0o620),
            (b"abc", 0o644),
            (&[b'x'; LONGEST + 1], 0o600),
        ] {
            let error = read(content, mode).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidInput, "{error} {mode:o}");
        }
        let dir = tempfile::tempdir().unwrap();
        for path in [dir.path().join("missing"), dir.path().to_owned()] {
            let error = Secret::of_file(&path, TrailingNewline::Keep).unwrap_err();
            assert!(error.to_string().contains(&path.display().to_string()), "{error}");
        }
    }

    #[test]
    fn a_pipe_is_refused_and_not_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pipe");
        let mode = rustix::fs::Mode::from_raw_mode(0o600);
        let fifo = rustix::fs::FileType::Fifo;
        rustix::fs::mknodat(rustix::fs::CWD, &path, fifo, mode, 0).unwrap();
        let error = Secret::of_file(&path, TrailingNewline::Keep).unwrap_err();
        assert!(error.to_string().contains("regular"), "{error}");
    }

    #[test]
    fn debug_shows_nothing() {
        assert_eq!(format!("{:?}", Secret::new(b"hidden")), "Secret(..)");
    }
}
