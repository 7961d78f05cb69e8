//! What a node stores about its database. No decisions.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Error;

/// A record takes about 100 bytes.
const MAX_RECORD: u64 = 4096;

/// The file or directory of the configuration data: in ConfD, in NSO's newer format, and in the fake.
const DATA: [&str; 3] = ["A.cdb", "A", "database"];

/// A period with one primary, in which no node has dropped out. Later terms are greater.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(crate) struct Term {
    pub(crate) number: u64,
    pub(crate) primary: u32,
}

impl Term {
    /// Before the first term. No node has the id 0.
    pub(crate) const NONE: Self = Self { number: 0, primary: 0 };
}

/// What has to survive a restart.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct Record {
    /// The node follows no other primary of an earlier term.
    pub(crate) promised: Term,
    /// The last term in which the node was in sync.
    pub(crate) synced: Term,
    /// The database may be incomplete: since `synced`, a copy has begun or the data were deleted.
    pub(crate) copying: bool,
    /// The directory had configuration data at the last check. Version 0.1.1 did not store this.
    #[serde(default)]
    pub(crate) has_data: bool,
}

/// The file of a [`Record`]. It is read anew each time, because it is deleted with the database.
#[derive(Clone)]
pub(crate) struct RecordFile {
    directory: PathBuf,
}

impl RecordFile {
    pub(crate) fn in_directory(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.directory.join("controller.json")
    }

    pub(crate) fn load(&self) -> Result<Record, Error> {
        self.read()
            .map_err(|error| format!("cannot read {}: {error}", self.path().display()).into())
    }

    /// Returns the record, after marking the database as incomplete if its data have disappeared.
    pub(crate) fn check_database(&self) -> Result<Record, Error> {
        let record = self.load()?;
        let mut has_data = false;
        for path in DATA.map(|name| self.directory.join(name)) {
            has_data |= has_content(&path)
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        }
        if record.has_data == has_data || record.synced == Term::NONE {
            return Ok(record);
        }
        self.update(|record| {
            record.copying |= !has_data;
            record.has_data = has_data;
        })?;
        self.load()
    }

    /// Changes the record, and returns once that is on the disk.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Record)) -> Result<(), Error> {
        let mut record = self.load()?;
        change(&mut record);
        let written = self.write(&record);
        written.map_err(|error| format!("cannot write {}: {error}", self.path().display()).into())
    }

    /// Records a complete copy, unless the database has been deleted since it began.
    pub(crate) fn finish_copy(&self, term: Term) -> Result<(), Error> {
        self.update(|record| {
            if record.copying {
                record.synced = term;
                record.copying = false;
            }
        })
    }

    fn read(&self) -> io::Result<Record> {
        let mut json = Vec::new();
        match File::open(self.path()) {
            Ok(file) => file.take(MAX_RECORD).read_to_end(&mut json)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Record::default()),
            Err(error) => return Err(error),
        };
        // An editor may have added a byte order mark.
        Ok(serde_json::from_slice(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&json))?)
    }

    fn write(&self, record: &Record) -> io::Result<()> {
        let new = self.path().with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(&serde_json::to_vec(record)?)?;
        file.sync_all()?;
        fs::rename(new, self.path())?;
        File::open(&self.directory)?.sync_all()
    }
}

/// Whether `path` is a file or a directory that is not empty.
fn has_content(path: &Path) -> io::Result<bool> {
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Ok(fs::read_dir(path)?.next().is_some()),
        Ok(found) => Ok(found.len() > 0),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
