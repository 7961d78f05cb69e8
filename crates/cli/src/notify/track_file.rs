//! The file of `--file`, for `track_file` of keepalived.

use std::path::PathBuf;

use tokio::process::Child;

use crate::failure::Failure;
use crate::replace::replace;
use crate::{guard, log};

/// Nothing is added to the priority, and there is no fault.
const QUORATE: &str = "0\n";

/// A fault with `weight 0`, and with every positive weight. keepalived takes a file that is missing for 0.
const FAULT: &str = "-254\n";

/// Holds a fault from the beginning until it is told otherwise, and when this is dropped.
#[derive(Debug)]
pub(super) struct TrackFile {
    path: PathBuf,
    /// Writes the fault if this process is killed. It holds the file open instead of using its path,
    /// so it cannot overwrite a later version.
    guard: Option<Child>,
}

impl TrackFile {
    pub(super) fn new(path: PathBuf) -> Result<Self, Failure> {
        replace(&path, FAULT, |_| Ok(()))?;
        Ok(Self { path, guard: None })
    }

    pub(super) fn set(&mut self, is_quorate: bool) -> Result<(), Failure> {
        if !is_quorate {
            let replaced = replace(&self.path, FAULT, |_| Ok(()));
            // If that failed, as on a full disk, the guard now overwrites the file in place.
            self.guard = None;
            return replaced;
        }
        self.guard = replace(&self.path, QUORATE, |file| {
            let guard =
                guard::command(r#"printf %s "$1""#).arg(FAULT).stdout(file.try_clone()?).spawn();
            let warn =
                |error| log::warn(format_args!("SIGKILL would leave the file stale: sh: {error}"));
            Ok(guard.map_err(warn).ok())
        })?;
        Ok(())
    }
}

impl Drop for TrackFile {
    fn drop(&mut self) {
        if let Err(failure) = self.set(false) {
            log::warn(failure);
        }
    }
}
