use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::Local;

use crate::error::Error;
use crate::files;

/// The file with the timeout of the action `start`.
const START_LIMIT: &str = "start-limit";

/// Stores *marks*: flags that tell later actions and supervisors what was done to the running daemon. Each mark is
/// a file in or beside the run directory, so a reboot clears the marks along with the daemon's own state.
#[derive(Clone, Debug)]
pub(crate) struct Marks(PathBuf);

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Mark {
    /// The resource is started on this node.
    Active,
    /// The agent started the resource, or adopted (took charge of) a running primary, with `durability=strict`.
    Strict,
    /// The daemon has to be started, or its start has not finished.
    Starting,
    /// Start phase 2 was requested, so the northbound interfaces may be listening.
    Opening,
    /// The daemon is in start phase 2, which it can leave only by a restart.
    Phase2,
    /// The agent has opened the node to clients: see [`northbound::open`](super::northbound::open).
    Open,
    /// The daemon was sent `SIGSTOP` in place of a firewall rule.
    Suspended,
    /// The daemon does not answer, and has to be killed.
    Silent,
    /// The daemon was told to become a secondary, and has not reported the result.
    Ordered,
    /// The node has been in sync since the resource was started on it, and its daemon has neither ended nor ceased to
    /// be primary unexpectedly. So the database cannot have reverted to an older state. The mark applies only to the
    /// process that the run directory records.
    Current,
    /// An operator has stopped the supervisor with `pause`, and the node has not been in sync since. The node may have
    /// missed in-sync records (ledgers), and may have followed its primary for longer than its `position` file says.
    Paused,
    /// The pause has ended, and the daemon had the same connection to its primary as before.
    KeptUplink,
    /// Opening the node has failed for some time. This mark outlasts the `stop` that may follow.
    CannotOpen,
    /// The last monitor found that the clone lacks `notify=true`.
    Unnotified,
    /// The node was started or probed since its last demotion, so Pacemaker itself notices changed parameters.
    Compared,
    /// The last monitor found that a parameter has changed which needs a restart.
    NeedsRestart,
}

/// A message that is saved for the command `status`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Note {
    /// The cause of the last failure, which `crm_resource --fail` cannot pass on. This note outlasts a `stop`.
    Failure,
    /// What the supervisor found wrong with the settings when it last inspected them.
    Warning,
}

const FILES: [(Mark, &str); 16] = [
    (Mark::Active, "active"),
    (Mark::Strict, "strict"),
    (Mark::Starting, "starting"),
    (Mark::Opening, "north-opening"),
    (Mark::Phase2, "phase2"),
    (Mark::Open, "north-open"),
    (Mark::Suspended, "suspended"),
    (Mark::Silent, "silent"),
    (Mark::Ordered, "ordered"),
    (Mark::Current, "current"),
    (Mark::Paused, "paused"),
    (Mark::KeptUplink, "kept-uplink"),
    (Mark::CannotOpen, "cannot-open"),
    (Mark::Unnotified, "unnotified"),
    (Mark::Compared, "compared"),
    (Mark::NeedsRestart, "needs-restart"),
];

impl Marks {
    pub(crate) fn new(run_directory: &Path) -> Self {
        Self(run_directory.to_owned())
    }

    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.path(mark).exists()
    }

    pub(crate) fn set(&self, mark: Mark) -> Result<(), Error> {
        let path = self.path(mark);
        File::create(&path).map(drop).map_err(Error::file(&path))
    }

    pub(crate) fn clear(&self, mark: Mark) {
        let _missing = fs::remove_file(self.path(mark));
    }

    /// Sets the mark if `is_set`, and clears it otherwise.
    pub(crate) fn assign(&self, mark: Mark, is_set: bool) -> Result<(), Error> {
        if is_set {
            return self.set(mark);
        }
        self.clear(mark);
        Ok(())
    }

    /// Clears every mark except [`Mark::CannotOpen`], to forget what was done to the previous daemon.
    pub(crate) fn reset(&self) {
        let marks = FILES.iter().map(|(mark, _)| *mark);
        marks.filter(|mark| *mark != Mark::CannotOpen).for_each(|mark| self.clear(mark));
    }

    pub(crate) fn all(&self) -> BTreeSet<Mark> {
        FILES.iter().map(|(mark, _)| *mark).filter(|mark| self.has(*mark)).collect()
    }

    /// The time limit for a restart of the daemon, and for start phase 2. It is the timeout of the action `start`.
    pub(crate) fn start_limit(&self) -> Duration {
        let noted = fs::read_to_string(self.0.join(START_LIMIT)).ok();
        let noted = noted.and_then(|milliseconds| milliseconds.parse().ok());
        noted.map_or(Duration::from_secs(120), Duration::from_millis)
    }

    /// Saves the timeout of the action `start`, which Pacemaker does not pass to other actions or the supervisor.
    pub(crate) fn set_start_limit(&self, limit: Duration) {
        let _stays = fs::write(self.0.join(START_LIMIT), limit.as_millis().to_string());
    }

    fn path(&self, mark: Mark) -> PathBuf {
        let file = FILES.iter().find(|(other, _)| *other == mark);
        let name = file.expect("every mark is in the table").1;
        if mark == Mark::CannotOpen { self.beside(name) } else { self.0.join(name) }
    }

    /// Replaces a note, or removes it if `text` is `None`. The text of a [`Note::Failure`] gets a timestamp in front.
    pub(crate) fn note(&self, note: Note, text: Option<&str>) {
        let _lost = match (note, text) {
            (Note::Failure, Some(text)) => fs::write(
                self.note_path(note),
                format!("{} {text}", Local::now().format("%Y-%m-%dT%H:%M:%S%:z")),
            ),
            (_, Some(text)) => fs::write(self.note_path(note), text),
            (_, None) => fs::remove_file(self.note_path(note)),
        };
    }

    pub(crate) fn noted(&self, note: Note) -> Option<String> {
        files::read(&self.note_path(note)).ok()?
    }

    fn note_path(&self, note: Note) -> PathBuf {
        match note {
            Note::Failure => self.beside("failure"),
            Note::Warning => self.0.join("warning"),
        }
    }

    /// The path of a file beside the run directory, where `stop` does not remove it. The path cannot clash with another
    /// resource's directory, because no resource's name contains a colon.
    pub(crate) fn beside(&self, name: &str) -> PathBuf {
        format!("{}:{name}", self.0.display()).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_may_take_as_long_as_a_start() {
        let directory = tempfile::tempdir().unwrap();
        let marks = Marks::new(directory.path());
        assert_eq!(marks.start_limit(), Duration::from_secs(120));
        marks.set_start_limit(Duration::from_secs(600));
        marks.reset();
        assert_eq!(marks.start_limit(), Duration::from_secs(600));
    }

    #[test]
    fn released_marks_keep_their_meaning() {
        let directory = tempfile::tempdir().unwrap();
        for name in "active starting north-opening phase2 north-open silent ordered".split(' ') {
            fs::write(directory.path().join(name), "").unwrap();
        }
        fs::write(directory.path().join("start-limit"), "30000").unwrap();
        use Mark::{Active, Open, Opening, Ordered, Phase2, Silent, Starting};
        let marks = Marks::new(directory.path());
        assert_eq!(marks.all(), [Active, Starting, Opening, Phase2, Open, Silent, Ordered].into());
        assert_eq!(marks.start_limit(), Duration::from_secs(30));
    }
}
