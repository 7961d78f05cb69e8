//! The identity of the daemon's database, which tells a deleted, foreign or restored one from the
//! one that the ledger means.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::files;

/// The file in the database directory: a random id and a serial number.
const STAMP: &str = ".quorate-identity";

/// CDB's configuration data. Operators may delete the other files.
const CONFIGURATION: &str = "A.cdb";

/// Extensions of files that hold no data of the running database.
const IGNORED: [&str; 6] = ["xml", "new", "tmp", "lock", "log", "bak"];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Moment {
    BeforeLaunch,
    Running,
    Stopped,
}

/// What the agent's state says about the database.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Identity {
    /// The id and the serial number. The latter grows with each check, so a backup has a lower one.
    stamp: Option<(u64, u64)>,
    /// The sizes of the data files.
    files: BTreeMap<String, u64>,
    /// The daemon was stopped, so the sizes must not change.
    stopped: bool,
    /// The daemon has run without data files in this directory, so it keeps them elsewhere.
    unused: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Database {
    /// `None` if the configuration does not tell.
    directory: Option<PathBuf>,
    /// The daemon does not keep its running datastore across restarts.
    volatile: bool,
}

impl Database {
    pub(crate) fn new(directory: Option<PathBuf>, volatile: bool) -> Self {
        Self { directory, volatile }
    }

    /// The directory, if it is known and exists.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.directory.as_deref().filter(|directory| directory.is_dir())
    }

    /// A data file or, without any, the directory: what tells the daemon's user.
    pub(crate) fn sample(&self) -> Option<PathBuf> {
        let first = self.files().ok()?.into_keys().next();
        Some(self.directory()?.join(first.unwrap_or_default()))
    }

    /// Whether this is the database of `identity`, in any state.
    pub(crate) fn has(&self, identity: &Identity) -> bool {
        let found = self.read_stamp().ok().flatten();
        found.zip(identity.stamp).is_some_and(|(found, known)| found.0 == known.0)
    }

    pub(crate) fn is_intact(&self, known: Option<&Identity>, at: Moment) -> Result<bool, Error> {
        let is_down = at != Moment::Running;
        if self.directory.is_none() || (self.volatile && is_down) {
            return Ok(!(self.volatile && is_down));
        }
        let files = self.files()?;
        if is_down && files.is_empty() {
            return Ok(known.is_some_and(|known| known.unused));
        }
        let Some(known) = known else { return Ok(true) };
        let found = self.read_stamp()?;
        // The stamp is written first, so a crash can leave it ahead.
        let has_stamp = known.stamp.is_none_or(|(id, serial)| {
            found.is_some_and(|found| found.0 == id && found.1 >= serial)
        });
        let has_file = |(name, size): (&String, &u64)| match files.get(name) {
            Some(now) if known.stopped && is_down => now == size,
            Some(now) => *now > 0 || *size == 0,
            None => false,
        };
        Ok(has_stamp && known.files.iter().all(has_file))
    }

    /// Advances the stamp of `known`, or gives the database a new one.
    pub(crate) fn stamp(&self, known: Option<&Identity>, at: Moment) -> Result<Identity, Error> {
        let files = self.files()?;
        let is_unused = |known: &Identity| known.unused || at == Moment::Running;
        let unused = self.directory.is_some() && files.is_empty() && known.is_some_and(is_unused);
        let Some(directory) = self.directory() else {
            return Ok(Identity { unused, ..Identity::default() });
        };
        let previous = known.and_then(|known| known.stamp);
        let (id, serial) = previous.map_or_else(|| (fastrand::u64(..), 0), |(id, n)| (id, n + 1));
        files::replace(&directory.join(STAMP), format!("{id} {serial}\n").as_bytes(), 0o644)?;
        let stopped = at == Moment::Stopped;
        Ok(Identity { stamp: Some((id, serial)), files, stopped, unused })
    }

    fn read_stamp(&self) -> Result<Option<(u64, u64)>, Error> {
        let Some(directory) = self.directory() else { return Ok(None) };
        let text = files::read(&directory.join(STAMP))?.unwrap_or_default();
        let mut numbers = text.split_whitespace().map(|number| number.parse().ok());
        Ok(numbers.next().flatten().zip(numbers.next().flatten()))
    }

    fn files(&self) -> Result<BTreeMap<String, u64>, Error> {
        let mut files = BTreeMap::new();
        let Some(directory) = self.directory() else { return Ok(files) };
        for entry in fs::read_dir(directory).map_err(Error::file(directory))? {
            let entry = entry.map_err(Error::file(directory))?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
            if name.starts_with('.') || name == "lost+found" || IGNORED.contains(&extension) {
                continue;
            }
            match fs::metadata(entry.path()) {
                Ok(found) if found.is_file() => files.insert(name, found.len()),
                Ok(found) if found.is_dir() => files.insert(name, 0),
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(Error::file(&entry.path())(error));
                }
                _ => None,
            };
        }
        if files.contains_key(CONFIGURATION) {
            files.retain(|name, _| name == CONFIGURATION);
        }
        Ok(files)
    }
}
