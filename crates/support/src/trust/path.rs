//! The directories and links that lead to a Unix socket.

use std::fs::Metadata;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The most symbolic links that Linux follows in one path.
const MAX_LINKS: usize = 40;

/// The group's bits are also the mask of an ACL, so they show whether that lets anyone write.
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// A directory, a link, or the socket.
#[derive(Debug)]
#[non_exhaustive]
pub struct Entry {
    /// It can lead through links.
    pub path: PathBuf,
    /// That of a link itself, not of its target.
    pub owner: u32,
    /// Whether other users than its directory's owner could have put it there.
    pub is_in_shared_directory: bool,
}

/// Whether `path` is a name without a file, which any user can bind.
fn is_abstract(path: &Path) -> bool {
    path.as_os_str().as_bytes().starts_with(b"\0")
}

/// Returns every entry that resolving `path` passes.
///
/// # Errors
///
/// Fails if an entry cannot be read, or there are too many links.
pub fn entries(path: &Path) -> io::Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut pending = Vec::from_iter((!is_abstract(path)).then(|| path.to_owned()));
    for _ in 0..=MAX_LINKS + 1 {
        let Some(path) = pending.pop() else { return Ok(entries) };
        for step in path.ancestors().filter(|step| !step.as_os_str().is_empty()) {
            if entries.iter().any(|known| known.path == step) {
                break;
            }
            let metadata = step.symlink_metadata()?;
            let mut add = |owner, is_in_shared_directory| {
                entries.push(Entry { path: step.to_owned(), owner, is_in_shared_directory });
            };
            if metadata.is_symlink() {
                // Without a final slash, which would hide that the target is a link too.
                let target: PathBuf = step.with_file_name(step.read_link()?).components().collect();
                if target.symlink_metadata().is_err() && is_in_proc(&metadata) {
                    // The kernel follows `/proc/PID/cwd` even if its text leads nowhere, as for a container.
                    // The way is unknown then, so the process and its directory both count as shared.
                    add(metadata.uid(), true);
                    add(step.metadata()?.uid(), true);
                    continue;
                }
                pending.push(target);
            }
            add(metadata.uid(), is_in_shared_directory(step)?);
        }
    }
    Err(rustix::io::Errno::LOOP.into())
}

fn is_in_proc(entry: &Metadata) -> bool {
    Path::new("/proc/self").symlink_metadata().is_ok_and(|own| own.dev() == entry.dev())
}

fn is_in_shared_directory(path: &Path) -> io::Result<bool> {
    // Nobody creates `/`, `.` or `..`.
    if path.file_name().is_none() {
        return Ok(false);
    }
    Ok(path.with_file_name(".").metadata()?.mode() & WRITABLE_BY_OTHERS != 0)
}
