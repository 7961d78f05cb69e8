//! Atomic replacement of a file.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;

use quorate_codec::qb::CsError;

use crate::util::failure::{Exit, Failure};

/// Replaces a file so that readers see the old or the new text. `prepare` gets the new file, positioned
/// at its start, before it becomes visible.
pub(crate) fn replace<T>(
    path: &Path,
    text: &str,
    prepare: impl FnOnce(&File) -> io::Result<T>,
) -> Result<T, Failure> {
    let replace = || {
        // The umask applies, as for any new file.
        let mode = Permissions::from_mode(0o666);
        let new = tempfile::Builder::new()
            .permissions(mode)
            .tempfile_in(path.parent().unwrap_or(path))?;
        new.as_file().write_all_at(text.as_bytes(), 0)?;
        let prepared = prepare(new.as_file())?;
        new.persist(path)?;
        Ok(prepared)
    };
    replace().map_err(|error: io::Error| {
        let text = format!("cannot write {}: {error}", path.display());
        Failure::new(Exit::Failed, CsError::Library, text)
    })
}
