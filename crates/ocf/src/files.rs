//! Bounded reads and atomic writes of small files.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use quorate_support::text;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;

/// The most that is read of any file.
const LIMIT: u64 = 4 << 20;

/// Identifies a file under any path, and in any mount namespace.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Inode {
    device: u64,
    number: u64,
}

impl Inode {
    /// Follows symbolic links.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        fs::metadata(path).ok().map(|found| Self { device: found.dev(), number: found.ino() })
    }
}

/// Reads a file as text. Returns `None` if it does not exist.
///
/// What is neither UTF-8 nor UTF-16 is read as Latin-1, the other encoding that configuration files use.
pub(crate) fn read(path: &Path) -> Result<Option<String>, Error> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(LIMIT + 1).read_to_end(&mut bytes)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Ok(length) if length as u64 > LIMIT => return Err(invalid(path, "larger than 4 MiB")),
        result => result.map_err(Error::file(path))?,
    };
    let text = String::from_utf8(text::decode(&bytes).map_err(Error::file(path))?)
        .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
    Ok(Some(text))
}

/// Replaces a file atomically. It is on disk when this returns.
pub(crate) fn replace(path: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
    let write = || {
        let directory = path.parent().ok_or(ErrorKind::InvalidInput)?;
        fs::create_dir_all(directory)?;
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.write_all(content)?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        File::open(directory)?.sync_all()
    };
    write().map_err(Error::file(path))
}

/// Replaces a file with a value in JSON.
pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> Result<(), Error> {
    replace(path, serde_json::json!(value).to_string().as_bytes(), 0o644)
}

/// Returns `None` unless the file has such a value.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_str(&read(path).ok()??).ok()
}

/// The error for a file whose content is wrong.
pub(crate) fn invalid(
    path: &Path,
    problem: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> Error {
    Error::file(path)(io::Error::new(ErrorKind::InvalidData, problem))
}
