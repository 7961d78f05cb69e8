//! Reading the HA token.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use zeroize::Zeroizing;

use crate::Error;
use crate::error::{Cause, SecretProblem};
use crate::secret::read_limited;

/// The secret shared by the nodes of an HA cluster.
///
/// A token is never empty. It is hidden from `Debug` and wiped when dropped. Pass it to
/// [`Builder::token`](crate::Builder::token), or let
/// [`Builder::token_file`](crate::Builder::token_file) read it.
///
/// ```
/// use confd_ha::Token;
///
/// let token = Token::from_line("\u{feff}secret\r\n".as_bytes())?;
/// assert_eq!(token.as_bytes(), b"secret");
/// # Ok::<(), confd_ha::Error>(())
/// ```
#[derive(Clone)]
pub struct Token {
    bytes: Zeroizing<Vec<u8>>,
}

impl Token {
    /// The maximum size of a token or token file: 1 MiB.
    pub const MAX_LEN: usize = 1 << 20;

    /// Creates a token from exactly these bytes.
    ///
    /// # Errors
    ///
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if they are empty or exceed
    /// [`MAX_LEN`](Self::MAX_LEN).
    pub fn new(bytes: impl AsRef<[u8]>) -> Result<Self, Error> {
        Self::checked(Zeroizing::new(bytes.as_ref().to_vec()))
            .map_err(|problem| Cause::Token { path: None, problem }.into())
    }

    /// Reads a token from a file or pipe, blocking until its end.
    ///
    /// A byte order mark, blank lines at either end and the final line ending are not part of the
    /// token, and CRLF is read as LF. Other whitespace is kept; see [`warning`](Self::warning). A
    /// file that is not UTF-8 is treated as binary and loses only a final line ending.
    ///
    /// # Errors
    ///
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if the file cannot be read, holds no token,
    /// exceeds [`MAX_LEN`](Self::MAX_LEN), or is a regular file accessible to users outside its
    /// owner and group.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let read = || {
            let file = File::open(path)?;
            let metadata = file.metadata()?;
            let mode = metadata.permissions().mode();
            if metadata.is_file() && mode & 0o007 != 0 {
                return Err(SecretProblem::Mode(mode));
            }
            Self::parse(&read_limited(file, Self::MAX_LEN)?)
        };
        read().map_err(|problem| Cause::Token { path: Some(path.to_owned()), problem }.into())
    }

    /// Reads a token from the next line, leaving later lines in `reader`.
    ///
    /// The line is interpreted as by [`from_file`](Self::from_file). The reader's own buffer is not
    /// wiped.
    ///
    /// # Errors
    ///
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if the line cannot be read, is blank, or
    /// exceeds [`MAX_LEN`](Self::MAX_LEN).
    pub fn from_line(reader: impl BufRead) -> Result<Self, Error> {
        read_limited(Line(Some(reader)), Self::MAX_LEN)
            .and_then(|line| Self::parse(&line))
            .map_err(|problem| Cause::Token { path: None, problem }.into())
    }

    /// Returns the bytes that are sent to the daemon.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Describes content that is part of the token but probably unintended, without revealing it.
    pub fn warning(&self) -> Option<&'static str> {
        let invisible = |c: char| {
            c.is_whitespace()
                || c.is_control()
                || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
        };
        Some(match std::str::from_utf8(&self.bytes) {
            Err(_) if matches!(self.as_bytes(), [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => {
                "the token looks like UTF-16 and is used byte for byte; save it as UTF-8"
            }
            Err(_) => "the token is not UTF-8 and is used byte for byte",
            Ok(text) if text.starts_with(invisible) => {
                "the token starts with whitespace or an invisible character, which is part of it"
            }
            Ok(text) if text.ends_with(invisible) => {
                "the token ends with whitespace or an invisible character, which is part of it"
            }
            Ok(text) if text.contains('\n') => {
                "the token has several lines, which are all part of it"
            }
            Ok(_) => return None,
        })
    }

    fn parse(input: &[u8]) -> Result<Self, SecretProblem> {
        // Growing the buffer would leave unwiped copies behind.
        let mut bytes = Zeroizing::new(Vec::with_capacity(input.len() + 1));
        if let Ok(text) = std::str::from_utf8(input) {
            let is_blank = |line: &str| line.trim_ascii().is_empty();
            let lines = text.trim_start_matches('\u{feff}').lines();
            let mut end = 0;
            for line in lines.skip_while(|line| is_blank(line)) {
                bytes.extend_from_slice(line.trim_end_matches('\r').as_bytes());
                if !is_blank(line) {
                    end = bytes.len();
                }
                bytes.push(b'\n');
            }
            bytes.truncate(end);
        } else {
            let line = input.strip_suffix(b"\r\n").or_else(|| input.strip_suffix(b"\n"));
            bytes.extend_from_slice(line.unwrap_or(input));
        }
        Self::checked(bytes)
    }

    fn checked(bytes: Zeroizing<Vec<u8>>) -> Result<Self, SecretProblem> {
        match bytes.len() {
            0 => Err(SecretProblem::Empty),
            1..=Self::MAX_LEN => Ok(Self { bytes }),
            _ => Err(SecretProblem::TooLong(Self::MAX_LEN)),
        }
    }
}

impl AsRef<[u8]> for Token {
    fn as_ref(&self) -> &[u8] {
        self.as_bytes()
    }
}

/// Compares [`as_bytes`](Token::as_bytes), not in constant time.
impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Token {}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(..)")
    }
}

/// A reader that ends after the first LF. Unlike `read_until`, it needs no growing buffer.
struct Line<R>(Option<R>);

impl<R: BufRead> io::Read for Line<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let (Some(reader), Some(byte)) = (&mut self.0, out.get_mut(..1)) else { return Ok(0) };
        let read = reader.read(byte)?;
        if byte == b"\n" {
            self.0 = None;
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::ErrorKind;

    fn read(content: impl AsRef<[u8]>, mode: u32) -> Result<Token, Error> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, content).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
        Token::from_file(&file)
    }

    #[track_caller]
    fn assert_rejected(result: Result<Token, Error>, cause: &str) {
        let error = result.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidInput);
        assert!(error.to_string().contains(cause), "{error}");
    }

    #[test]
    fn editor_artifacts_are_not_part_of_the_token() {
        for content in [
            "sec",
            "sec\n",
            "sec\r\n",
            "sec\r",
            "sec\n\n",
            "\u{feff}sec\n",
            "\u{feff}\r\n \nsec\r\n\t\r\n",
        ] {
            let token = read(content, 0o600).unwrap();
            assert_eq!((token.as_bytes(), token.warning()), (&b"sec"[..], None), "{content:?}");
            assert_eq!(format!("{token:?}"), "Token(..)");
        }
    }

    #[test]
    fn suspicious_content_is_kept_and_named() {
        for (content, bytes, warning) in [
            (&b"sec \n"[..], &b"sec "[..], "ends with"),
            (b"\xe2\x80\x8bsec", b"\xe2\x80\x8bsec", "starts with"),
            (b"a\r\n\r\nb\r\n", b"a\n\nb", "several lines"),
            (b"\xff\xfes\0", b"\xff\xfes\0", "UTF-16"),
            (b"\n\xff\r\n\x01\n", b"\n\xff\r\n\x01", "not UTF-8"),
        ] {
            let token = read(content, 0o600).unwrap();
            assert_eq!(token.as_bytes(), bytes);
            assert!(token.warning().unwrap().contains(warning), "{content:?}");
        }
    }

    #[test]
    fn an_empty_token_is_rejected() {
        for content in ["", "\n", "\r\n", "\u{feff}", " \n\n"] {
            assert_rejected(read(content, 0o600), "empty");
            assert_rejected(Token::from_line(content.as_bytes()), "empty");
        }
        assert_rejected(Token::new(""), "empty");
    }

    #[test]
    fn only_the_owner_and_group_may_have_access() {
        for mode in [0o400, 0o600, 0o640, 0o660, 0o770] {
            assert_eq!(read("sec", mode).unwrap().as_bytes(), b"sec");
        }
        for mode in [0o644, 0o602, 0o601] {
            assert_rejected(read("sec", mode), "chmod");
        }
    }

    #[test]
    fn reads_stop_at_the_limit() {
        let longest = vec![b'x'; Token::MAX_LEN];
        assert!(read(&longest, 0o600).unwrap().as_bytes() == longest);
        assert_rejected(Token::from_file("/dev/zero"), "/dev/zero is longer than 1048576 bytes");
        assert_rejected(Token::from_line(io::BufReader::new(io::repeat(b'x'))), "longer than");
    }

    #[test]
    fn later_lines_stay_in_the_reader() {
        let mut input = &b"sec\r\nstatus\n"[..];
        assert_eq!(Token::from_line(&mut input).unwrap().as_bytes(), b"sec");
        assert_eq!(input, b"status\n");
    }
}
