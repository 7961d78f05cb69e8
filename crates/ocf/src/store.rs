//! What a node remembers across reboots.

use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};

use crate::database::{Database, Directory, Identity, Moment};
use crate::error::Error;
use crate::firewall::Ports;
use crate::ledger::Ledger;
use crate::report::{Details, Position, Report, Role};
use crate::{files, installation};

/// Has a directory for each resource.
const ROOT: &str = "/var/lib/quorate-ocf";

/// Exists from an inspection that has failed until the next check.
const MISMATCH: &str = "mismatch";

/// Exists from before a launch until the next check, if the directory had no data files and was
/// taken to be unused. Files that the daemon then creates there are a new database.
const EMPTY: &str = "empty";

/// The uid of the last user other than root that a check has proven to own the database.
const OWNER: &str = "owner";

/// The client ports that `northbound_ports` lacks.
const UNLISTED_PORTS: &str = "unlisted-ports";

/// The content of the file `ledger`: the ledger's line, and perhaps the line `outdated`. The other
/// flags are words after the ledger, which older agents skip.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Stored {
    /// The newest ledger that this node has seen.
    pub(crate) ledger: Option<Ledger>,
    /// The database is not the one that the ledger means: blank, replaced or partly copied.
    pub(crate) outdated: bool,
    /// This node is the only one in sync, and that is committed. Nobody else can change the ledger.
    pub(crate) sole: bool,
    /// This node has lost its state and not followed a primary since. It may have forgotten a
    /// ledger that it once acknowledged.
    pub(crate) learner: bool,
    /// The database has writes of another history, and only an operator may let it be overwritten.
    pub(crate) diverged: bool,
    /// An in-sync node whose database was seen to be newer. That holds while the node is absent.
    pub(crate) behind: Option<String>,
}

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |is_set: bool, word: &'static str| if is_set { word } else { "" };
        if let Some(ledger) = &self.ledger {
            let (sole, learner) = (word(self.sole, " sole"), word(self.learner, " learner"));
            write!(f, "{ledger}{sole}{learner}{}", word(self.diverged, " diverged"))?;
            if let Some(node) = &self.behind {
                write!(f, " behind={node}")?;
            }
            writeln!(f)?;
        }
        f.write_str(word(self.outdated, "outdated\n"))
    }
}

impl Stored {
    /// The position of a node that is stopped in order, if its daemon has run ever since it was
    /// last in sync. The last primary then has every write of its epoch.
    pub(crate) fn final_position(&self, node: &str, position: Position) -> Position {
        match &self.ledger {
            Some(ledger) if ledger.is_led_by(node) && position.is_of(Some(ledger)) => {
                Position::end_of(ledger.epoch)
            }
            _ => position,
        }
    }

    /// The position of a node that is paused. That of a primary becomes unknown.
    ///
    /// If it is restarted or loses its role, it may have taken writes without its secondaries, or it
    /// may have come back with an older database, and the agent cannot tell which.
    pub(crate) fn paused_position(&self, node: &str, position: Position) -> Position {
        match &self.ledger {
            Some(ledger) if position == Position::end_of(ledger.epoch) => position,
            Some(ledger) if ledger.is_led_by(node) && position.is_of(Some(ledger)) => {
                Position::unknown(ledger.epoch)
            }
            _ => position,
        }
    }

    /// The report of a node whose daemon may take writes. The primary leaves none, because its report
    /// is the evidence that allows another node's promotion.
    pub(crate) fn unchecked_report(self, node: &str, followed: Position) -> Option<Report> {
        let is_primary = self.ledger.as_ref()?.is_led_by(node);
        (!is_primary).then(|| self.report(node, followed))
    }

    /// The report of a node without a supervisor, whose daemon was seen to take no writes.
    pub(crate) fn report(self, node: &str, followed: Position) -> Report {
        let Self { ledger, outdated, learner, .. } = self;
        Report {
            node: node.to_owned(),
            address: "-".to_owned(),
            role: Role::None,
            ledger,
            details: Some(Details { outdated, learner, followed, ..Details::default() }),
        }
    }
}

/// The state directory of a resource. All methods block.
#[derive(Clone, Debug)]
pub(crate) struct Store(PathBuf);

impl Store {
    pub(crate) fn new(resource: &str) -> Self {
        Self(Path::new(ROOT).join(resource))
    }

    #[cfg(test)]
    pub(crate) fn at(directory: PathBuf) -> Self {
        Self(directory)
    }

    /// Takes over the state that belongs to this database, if the resource was renamed.
    pub(crate) fn inherit(&self, database: &Database) -> Result<(), Error> {
        match self.of_database(database).filter(|_| !self.0.exists()) {
            Some(owner) => fs::rename(&owner.0, &self.0).map_err(Error::file(&self.0)),
            None => Ok(()),
        }
    }

    /// The state that belongs to this database, under whichever name of a resource.
    pub(crate) fn of_database(&self, database: &Database) -> Option<Self> {
        let mut all =
            fs::read_dir(self.0.parent()?).ok()?.flatten().map(|entry| Self(entry.path()));
        all.find(|store| store.identity().ok().flatten().is_some_and(|known| database.has(&known)))
    }

    pub(crate) fn load(&self) -> Result<Stored, Error> {
        let path = self.0.join("ledger");
        let mut stored = Stored::default();
        for line in files::read(&path)?.unwrap_or_default().lines().map(str::trim) {
            if line == "outdated" {
                stored.outdated = true;
            } else if !line.is_empty() {
                let has = |flag: &str| line.split(' ').any(|word| word == flag);
                (stored.sole, stored.learner) = (has("sole"), has("learner"));
                stored.diverged = has("diverged");
                let behind = line.split(' ').find_map(|word| word.strip_prefix("behind="));
                stored.behind = behind.map(str::to_owned);
                stored.ledger =
                    Some(line.parse().map_err(|error: Error| self.damaged(&path, error))?);
            }
        }
        // Agents that keep no identity leave the mark on a node that an operator has forced.
        let is_forced = stored.ledger.as_ref().is_some_and(|ledger| ledger.primary.is_none());
        if is_forced && !stored.learner && !self.0.join("database").exists() {
            stored.outdated = false;
        }
        Ok(stored)
    }

    pub(crate) fn save(&self, stored: &Stored) -> Result<(), Error> {
        files::replace(&self.0.join("ledger"), stored.to_string().as_bytes(), 0o644)
    }

    pub(crate) fn position(&self) -> Position {
        let text = files::read(&self.0.join("position")).ok().flatten().unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Called every second, so it overwrites in place and does not sync. A position that is lost
    /// only ranks this node lower.
    pub(crate) fn save_position(&self, position: Position) {
        let path = self.0.join("position");
        let text = format!("{:<63}\n", serde_json::json!(position).to_string());
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path);
        let _lost = file.and_then(|mut file| file.write_all(text.as_bytes()));
    }

    /// Records [`Stored::paused_position`]. It is synced, since its loss could lose writes.
    pub(crate) fn record_pause(&self, node: &str) -> Result<(), Error> {
        let recorded = self.position();
        let position = self.load()?.paused_position(node, recorded);
        if position == recorded {
            return Ok(());
        }
        files::write_json(&self.0.join("position"), &position)
    }

    pub(crate) fn unlisted_ports(&self) -> Ports {
        files::read_json(&self.0.join(UNLISTED_PORTS)).unwrap_or_default()
    }

    /// Writes only a change.
    pub(crate) fn save_unlisted_ports(&self, ports: &Ports) -> Result<(), Error> {
        if *ports == self.unlisted_ports() {
            return Ok(());
        }
        files::write_json(&self.0.join(UNLISTED_PORTS), ports)
    }

    fn identity(&self) -> Result<Option<Identity>, Error> {
        let path = self.0.join("database");
        let identity = files::read(&path)?.map(|text| serde_json::from_str(&text));
        identity.transpose().map_err(|error| self.damaged(&path, error))
    }

    fn damaged(&self, path: &Path, problem: impl fmt::Display) -> Error {
        Error::Damaged {
            path: path.to_owned(),
            resource: self.resource(),
            problem: problem.to_string(),
        }
    }

    pub(crate) fn resource(&self) -> String {
        self.0.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Lets the database be overwritten, and replaces the files that are damaged.
    pub(crate) fn discard(&self) -> Result<(), Error> {
        let has_identity = !matches!(self.identity(), Err(Error::Damaged { .. }));
        let stored = match self.load() {
            Err(Error::Damaged { .. }) => Stored::default(),
            Ok(Stored { ledger: None, .. }) if has_identity => {
                return Err(Error::NoState(self.resource()));
            }
            stored => stored?,
        };
        self.save(&Stored { outdated: true, diverged: false, ..stored })?;
        if !has_identity {
            files::write_json(&self.0.join("database"), &Identity::default())?;
        }
        Ok(())
    }

    /// Whether the directory with the daemon's data is known. Otherwise nothing is checked.
    pub(crate) fn locates(&self, database: &Database) -> bool {
        let known = self.identity().ok().flatten();
        database.locate(known.as_ref()).is_some_and(Directory::has_files)
    }

    /// Looks at the database before a service manager starts the daemon, which recreates missing
    /// files. The next [`check`](Self::check) gets the result, since a supervisor may own the rest
    /// of the state.
    pub(crate) fn inspect(&self) -> Result<(), Error> {
        let (known, database) = (self.identity()?, Database::default());
        match database.locate(known.as_ref()) {
            Some(directory) if !directory.is_intact(known.as_ref(), Moment::BeforeLaunch)? => {
                files::replace(&self.0.join(MISMATCH), b"", 0o644)
            }
            Some(directory) if !directory.has_files() => {
                files::replace(&self.0.join(EMPTY), b"", 0o644)
            }
            _ => Ok(()),
        }
    }

    /// Whether this user owns the database of the last check, or did when that could last
    /// be proven. A daemon goes on if its database is moved or deleted.
    pub(crate) fn shows_owner(&self, uid: u32) -> bool {
        self.kept_owner() == Some(uid) || self.present_owner() == Some(uid)
    }

    fn kept_owner(&self) -> Option<u32> {
        files::read_json(&self.0.join(OWNER))
    }

    fn present_owner(&self) -> Option<u32> {
        installation::proven_owner(&self.identity().ok()??.database())
    }

    fn keep_owner(&self) {
        let owner = self.present_owner().filter(|uid| *uid != 0);
        if owner.is_some() && owner != self.kept_owner() {
            let _not_kept = files::write_json(&self.0.join(OWNER), &owner);
        }
    }

    /// Whether the identity was recorded before the database had data, or was found.
    pub(crate) fn is_blank(&self) -> bool {
        self.identity().is_ok_and(|known| known.as_ref().is_none_or(Identity::is_blank))
    }

    /// Repeats the check of a running daemon's database if that has got its first data. Otherwise
    /// it writes nothing, and returns `true`.
    pub(crate) fn update(&self, database: &Database) -> Result<bool, Error> {
        let known = self.identity()?;
        let has_data = database.locate(known.as_ref()).is_some_and(Directory::has_data);
        if has_data && self.is_blank() { self.check(database, Moment::Running) } else { Ok(true) }
    }

    /// Returns `false` if the database is not the one that was last seen, and stores that it is
    /// outdated. Either way, the present database is the one to expect next time.
    pub(crate) fn check(&self, database: &Database, moment: Moment) -> Result<bool, Error> {
        let (known, mut stored) = (self.identity()?, self.load()?);
        let directory = database.locate(known.as_ref());
        let mismatch = self.0.join(MISMATCH);
        let had_mismatch = mismatch.exists();
        let empty = self.0.join(EMPTY);
        let is_intact = match directory {
            // Without a ledger, any database needs an operator's decision anyway.
            _ if stored.ledger.is_none() => true,
            _ if had_mismatch || (database.volatile && moment != Moment::Running) => false,
            Some(directory) if empty.exists() && directory.has_files() => false,
            Some(directory) => directory.is_intact(known.as_ref(), moment)?,
            // Only a database that was never found gets by without a check. The monitor reports it.
            None => known.as_ref().is_none_or(Identity::is_empty),
        };
        stored.outdated |= !is_intact;
        let needs_save = !is_intact || (known.is_none() && stored.ledger.is_some());
        let saved = if needs_save { self.save(&stored) } else { Ok(()) };
        let renewed = saved.and_then(|()| {
            let blank = Identity::default();
            let previous = is_intact.then(|| known.as_ref().unwrap_or(&blank));
            let identity = directory.map(|it| it.stamp(previous, moment)).transpose()?;
            let identity = identity.unwrap_or_default();
            files::write_json(&self.0.join("database"), &identity)?;
            if moment == Moment::BeforeLaunch && identity.is_unused() {
                return files::replace(&empty, b"", 0o644);
            }
            let _missing = fs::remove_file(&empty);
            Ok(())
        });
        self.keep_owner();
        if had_mismatch && renewed.is_ok() {
            fs::remove_file(&mismatch).map_err(Error::file(&mismatch))?;
        }
        // On a full disk, an intact database still matches its previous identity.
        if is_intact { Ok(true) } else { renewed.map(|()| false) }
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::database::Usage;
    use crate::files::Inode;

    /// State files as the agent of commit b95c2f1 writes them.
    const IN_SYNC: &str = include_str!("released/ledger");
    const OUTDATED: &str = include_str!("released/ledger.outdated");

    struct Node {
        root: TempDir,
        store: Store,
        database: Database,
    }

    impl Node {
        /// A node that was just upgraded: it has a ledger and a database, but no identity.
        fn new(state: &str) -> Self {
            let root = tempfile::tempdir().unwrap();
            let store = Store(root.path().join("state/app"));
            let configured = vec![root.path().join("cdb")];
            let database = Database { configured, ..Database::default() };
            let node = Self { root, store, database };
            node.shell("mkdir -p state/app cdb; echo a >cdb/A.cdb; touch cdb/O.cdb cdb/aaa.xml");
            fs::write(node.store.0.join("ledger"), state).unwrap();
            node
        }

        fn shell(&self, script: &str) {
            let mut command = std::process::Command::new("sh");
            assert!(
                command.args(["-ec", script]).current_dir(&self.root).status().unwrap().success()
            );
        }

        fn check(&self, moment: Moment) -> bool {
            self.store.check(&self.database, moment).unwrap()
        }
    }

    #[test]
    fn released_state_files_open_whole() {
        for (text, outdated) in [(IN_SYNC, false), (OUTDATED, true), ("outdated\n", true)] {
            let node = Node::new(text);
            assert!(node.check(Moment::BeforeLaunch), "an upgraded node is not a blank one");
            let stored = node.store.load().unwrap();
            assert_eq!((stored.outdated, stored.to_string().as_str()), (outdated, text));
        }
        let forced = Node::new("v1 epoch=8 seq=0 primary=- isr=n3\noutdated\n");
        assert!(forced.check(Moment::Running) && !forced.store.load().unwrap().outdated);
    }

    #[test]
    fn what_is_saved_is_loaded() {
        let Node { store, root: _root, .. } = Node::new(OUTDATED);
        let stored = Stored { sole: true, learner: true, diverged: true, ..store.load().unwrap() };
        let stored = Stored { behind: Some("n2".to_owned()), ..stored };
        store.save(&stored).unwrap();
        assert_eq!(store.load().unwrap(), stored);
        for position in [Position::end_of(u64::MAX), Position::at(1, Position::TOLERANCE)] {
            store.save_position(position);
            assert_eq!(store.position(), position);
        }
    }

    #[test]
    fn a_file_that_cannot_be_used_is_named() {
        let error = Node::new("v9 something").store.load().unwrap_err().to_string();
        assert!(error.contains("app/ledger") && error.contains("v1"), "{error}");
        assert!(Store("/proc/quorate".into()).save(&Stored::default()).is_err());
    }

    #[test]
    fn a_database_that_was_tampered_with_is_outdated() {
        for (script, was_stopped, is_intact) in [
            ("echo more >>cdb/A.cdb", false, true),
            ("rm cdb/O.cdb; mv cdb moved; cp -r moved cdb", true, true),
            ("rm -r cdb", false, false),
            ("rm cdb/*.cdb", false, false),
            (": >cdb/A.cdb", false, false),
            ("echo 1 1 >cdb/quorate-identity", false, false),
            ("rm -r cdb; mv backup cdb", false, false),
            ("cp backup/A.cdb cdb", true, false),
            ("cp backup/* cdb", false, false),
            ("rm cdb/*; echo blank >cdb/A.cdb", false, false),
        ] {
            let node = Node::new(IN_SYNC);
            assert!(node.check(Moment::BeforeLaunch));
            node.shell("cp -a cdb backup; echo b >>cdb/A.cdb");
            assert!(node.check(if was_stopped { Moment::Stopped } else { Moment::Running }));
            node.shell(script);
            assert_eq!(node.check(Moment::BeforeLaunch), is_intact, "{script}");
            node.shell("mkdir -p cdb; echo c >>cdb/A.cdb");
            assert!(node.check(Moment::Running), "{script}: it is reported once");
            assert_eq!(node.store.load().unwrap().outdated, !is_intact, "{script}");
        }
    }

    #[test]
    fn a_blank_or_volatile_database_needs_no_identity_to_be_outdated() {
        let node = Node::new(IN_SYNC);
        node.shell("rm cdb/*.cdb");
        assert!(!node.check(Moment::BeforeLaunch));
        let database = Database { volatile: true, ..Database::default() };
        let node = Node { database, ..Node::new(IN_SYNC) };
        assert!(node.check(Moment::Running) && !node.check(Moment::BeforeLaunch));
    }

    #[test]
    fn a_directory_that_the_daemon_does_not_use_is_not_a_blank_database() {
        let node = Node::new(IN_SYNC);
        node.shell("rm -r cdb");
        assert!(
            [Moment::Running, Moment::Stopped, Moment::BeforeLaunch, Moment::Running]
                .iter()
                .all(|it| node.check(*it))
        );
        let node = Node::new(IN_SYNC);
        assert!(node.check(Moment::Running));
        node.shell("rm -r cdb");
        assert!(!node.check(Moment::Running) && !node.check(Moment::BeforeLaunch));
    }

    #[test]
    fn data_that_arrive_after_the_first_check_are_missed_later() {
        // The last daemon creates its file with the first write.
        for (file, start) in [("A.cdb", "touch"), ("A/data", "touch"), ("A.cdb", "true")] {
            for damage in ["true", "rm -r cdb", ": >cdb/$file", "rm cdb/$file"] {
                let node = Node::new(IN_SYNC);
                let run = |script: &str| node.shell(&format!("file={file}; {script}"));
                run(&format!("rm -r cdb; mkdir -p $(dirname cdb/$file); {start} cdb/$file"));
                assert!(node.check(Moment::Running));
                assert!(node.store.update(&node.database).unwrap() && node.store.is_blank());
                run("echo data >cdb/$file");
                assert!(node.store.update(&node.database).unwrap() && !node.store.is_blank());
                run(damage);
                assert_eq!(node.check(Moment::BeforeLaunch), damage == "true", "{file}: {damage}");
            }
        }
    }

    #[test]
    fn an_unreadable_configuration_does_not_end_the_checks() {
        for (script, is_intact) in [("true", true), ("rm -r cdb; mv backup cdb", false)] {
            let node = Node::new(IN_SYNC);
            assert!(node.check(Moment::Running));
            node.shell("cp -a cdb backup");
            assert!(node.store.check(&Database::default(), Moment::Stopped).unwrap());
            node.shell(script);
            assert_eq!(node.check(Moment::BeforeLaunch), is_intact, "{script}");
        }
    }

    #[test]
    fn the_running_daemon_shows_where_the_database_is() {
        for (configured, named, open) in [
            (&[][..], &["cdb"][..], None),
            (&[], &[], Some("cdb/A.cdb")),
            (&["empty", "cdb"], &[], None),
            (&["stale", "cdb"], &[], Some("cdb/A.cdb")),
            (&["stale"], &[], Some("cdb/A.cdb")),
        ] {
            let node = Node::new(IN_SYNC);
            node.shell("mkdir empty; cp -r cdb stale");
            let at = |name: &&str| node.root.path().join(name);
            let open = open.iter().map(at).map(|path| (path.clone(), Inode::of(&path).unwrap()));
            let directories = named.iter().map(at).collect();
            let usage = Some(Usage { directories, open_files: open.collect() });
            let configured = configured.iter().map(at).collect();
            let down = Database { configured, ..Database::default() };
            let running = Database { usage, ..down.clone() };
            let check = |database, moment| node.store.check(database, moment).unwrap();
            assert!(check(&running, Moment::Running) && node.store.locates(&down), "{running:?}");
            assert!(check(&down, Moment::Stopped) && check(&down, Moment::BeforeLaunch));
            node.shell("rm -r cdb");
            assert!(!check(&down, Moment::BeforeLaunch), "{running:?}");
        }
    }

    #[test]
    fn a_database_that_was_never_found_is_usable_and_reported() {
        let node = Node { database: Database::default(), ..Node::new(IN_SYNC) };
        for moment in [Moment::BeforeLaunch, Moment::Running, Moment::Stopped] {
            assert!(node.check(moment) && !node.store.locates(&node.database));
        }
    }

    #[test]
    fn files_that_the_daemon_recreates_are_missed_before_it_starts() {
        for (script, is_intact) in [("true", true), ("rm cdb/A.cdb", false)] {
            let node = Node::new(IN_SYNC);
            assert!(node.check(Moment::Running));
            node.shell(script);
            // The service manager may start the daemon again before the agent looks.
            for _ in 0..2 {
                node.store.inspect().unwrap();
                node.shell("echo blank >>cdb/A.cdb");
            }
            assert_eq!(node.check(Moment::Running), is_intact, "{script}");
            assert!(node.check(Moment::Running), "{script}: it is reported once");
            assert_eq!(node.store.load().unwrap().outdated, !is_intact, "{script}");
        }
    }

    #[test]
    fn a_renamed_resource_keeps_its_ledger() {
        let node = Node::new(OUTDATED);
        node.check(Moment::Stopped);
        let renamed = Store(node.root.path().join("state/renamed"));
        renamed.inherit(&Node::new("").database).unwrap();
        assert_eq!(renamed.load().unwrap(), Stored::default(), "that is another database");
        renamed.inherit(&node.database).unwrap();
        assert_eq!(renamed.load().unwrap().to_string(), OUTDATED);
    }

    #[test]
    fn the_format_on_demand_is_checked_like_a_file() {
        const CONVERT: &str = "mkdir cdb/A cdb/O cdb/S; mv cdb/A.cdb cdb/A/1.log";
        for (script, is_intact) in [
            ("rm -r cdb/S; echo o >cdb/O/1", true),
            ("rm cdb/A/*", false),
            ("rm -r cdb/A", false),
            ("cp backup/* cdb/A", false),
        ] {
            let node = Node::new(IN_SYNC);
            assert!(node.check(Moment::BeforeLaunch));
            node.shell(CONVERT);
            assert!(node.check(Moment::Running), "the daemon has converted it");
            node.shell("cp -a cdb/A backup; echo b >>cdb/A/1.log");
            assert!(node.check(Moment::Stopped));
            node.shell(script);
            assert_eq!(node.check(Moment::BeforeLaunch), is_intact, "{script}");
        }
        let node = Node::new(IN_SYNC);
        assert!(node.check(Moment::Stopped));
        node.shell(CONVERT);
        assert!(!node.check(Moment::BeforeLaunch), "no daemon has run");
    }

    #[test]
    fn a_file_that_the_conversion_leaves_does_not_stand_for_the_data() {
        let node = Node::new(IN_SYNC);
        assert!(node.check(Moment::BeforeLaunch));
        node.shell("mkdir cdb/A; cp cdb/A.cdb cdb/A/1");
        assert!(node.check(Moment::Running));
        node.shell("rm cdb/A/*");
        assert!(!node.check(Moment::Stopped));
    }

    #[test]
    fn discarding_cures_a_damaged_file() {
        for script in ["head -c 4096 /dev/zero >state/app/ledger", ": >state/app/database"] {
            let node = Node::new(IN_SYNC);
            node.shell(script);
            let error = node.store.check(&node.database, Moment::BeforeLaunch).unwrap_err();
            assert!(error.to_string().contains("run quorate-confd-ocf discard app"), "{error}");
            node.store.discard().unwrap();
            node.check(Moment::BeforeLaunch);
            assert!(node.store.load().unwrap().outdated, "{script}");
        }
    }
}
