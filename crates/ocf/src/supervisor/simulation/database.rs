//! A node's database directory, as the real check of its identity sees it.
//!
//! A simulated disk is a value, so that it can be copied and rolled back. Its files exist only for
//! the duration of a check.

use std::collections::BTreeMap;
use std::fs::{self, File};

use tempfile::TempDir;

use super::world::{World, name};
use crate::database::{Database, Moment};
use crate::store::Store;
use crate::supervisor::protocol::Output;

/// The files that the agent writes, apart from the ledger and the position.
const AGENT_FILES: [&str; 4] = [STAMP, "state/database", "state/mismatch", "state/empty"];

const STAMP: &str = "cdb/quorate-identity";

/// Where the daemon keeps its data.
#[derive(Clone, Copy, Debug)]
pub(super) enum Layout {
    Plain,
    InMemory,
    OnDemand,
}

impl Layout {
    pub(super) const ALL: [Self; 3] = [Self::Plain, Self::InMemory, Self::OnDemand];

    fn data_file(self) -> &'static str {
        match self {
            Self::Plain => "cdb/database",
            Self::InMemory => "cdb/A.cdb",
            Self::OnDemand => "cdb/A/data",
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Files {
    /// The daemon has created its data file, which has one byte for each write.
    pub(super) has_data_file: bool,
    written: BTreeMap<&'static str, Vec<u8>>,
}

impl Files {
    pub(super) fn delete_database_directory(&mut self) {
        self.has_data_file = false;
        self.written.remove(STAMP);
    }
}

/// Creates a temporary directory, in memory if possible, because the agent syncs what it writes.
pub(super) fn scratch_directory() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

impl World {
    /// Carries out `Task::CheckDatabase`, or without a moment `Task::UpdateIdentity`.
    pub(super) fn database_task(&mut self, node: usize, moment: Option<Moment>) -> Output {
        let (intact, blank) = self.with_files(node, |store, database| {
            let intact = match moment {
                Some(moment) => store.check(database, moment),
                None => store.update(database),
            };
            (intact.unwrap(), store.is_blank())
        });
        self.hosts[node].disk.stored.outdated |= !intact;
        Output::Database { intact, blank }
    }

    /// Lays out the node's files, runs `work` on them, and keeps what it has written.
    pub(super) fn with_files<T>(
        &mut self,
        node: usize,
        work: impl FnOnce(&Store, &Database) -> T,
    ) -> T {
        let root = self.scratch.path().join(name(node));
        let disk = &mut self.hosts[node].disk;
        let store = Store::at(root.join("state"));
        store.save(&disk.stored).unwrap();
        if disk.files.has_data_file {
            let path = root.join(self.setup.layout.data_file());
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            File::create(path).unwrap().set_len(disk.data.len() as u64).unwrap();
        }
        for (path, content) in &disk.files.written {
            fs::write(root.join(path), content).unwrap();
        }

        let database = Database { configured: vec![root.join("cdb")], ..Database::default() };
        let result = work(&store, &database);

        let read = |path| Some((path, fs::read(root.join(path)).ok()?));
        disk.files.written = AGENT_FILES.into_iter().filter_map(read).collect();
        fs::remove_dir_all(root).unwrap();
        result
    }
}
