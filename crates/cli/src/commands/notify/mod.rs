//! `quorate notify`: has a command run, or keeps a file, at each change of quorum or membership.

mod action;
mod follow;
mod state;
mod systemd;

use std::ffi::OsString;
use std::future::pending;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::path::PathBuf;
use std::time::Duration;

use clap::ArgGroup;
use futures::FutureExt;
use sd_notify::NotifyState;
use serde_json::json;
use tokio::sync::watch::{self, Receiver};

use self::action::{Exec, TrackFile};
use self::follow::{Follower, Limits};
use self::state::{News, Quorum, State};
use self::systemd::Systemd;
use crate::util::cluster::Target;
use crate::util::embedded::Demo;
use crate::util::ending::{aborted, interrupted};
use crate::util::failure::Failure;
use crate::util::output::Timestamps;
use crate::util::{log, seconds};

/// Runs a command, or updates a file for keepalived, when the quorum or the membership changes.
///
/// It also acts at startup, even if corosync is not running, and reports an unknown quorum when it exits.
/// To test a command, use --embedded: a fake cluster loses and regains quorum.
#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("action").args(["exec", "file"]).required(true), after_help = HELP)]
pub(crate) struct Args {
    /// Runs this command, without a shell. All following arguments belong to it.
    ///
    /// Runs never overlap. If the state changes during a run, the next run gets the latest state.
    /// Processes that CMD leaves behind are killed, except daemons with a session of their own.
    #[arg(long, value_names = ["CMD", "ARGS"], num_args = 1.., allow_hyphen_values = true)]
    exec: Vec<OsString>,
    /// Kills CMD and its descendants after this duration.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, default_value = "60")]
    exec_timeout: Duration,
    /// Runs CMD once more before exiting, with QUORATE=unknown and REASON=exit. This is the default.
    #[arg(long, conflicts_with = "file")]
    exec_on_exit: bool,
    /// Exits without that run, so the last state that CMD has seen may be yes.
    #[arg(long, conflicts_with = "file", overrides_with = "exec_on_exit")]
    no_exec_on_exit: bool,
    /// Maintains a keepalived `track_file`: 0 if quorate, otherwise -254 (fault).
    ///
    /// It also holds -254 while the quorum is unknown, and after this program has exited or was killed.
    #[arg(long, value_name = "PATH")]
    file: Option<PathBuf>,
    /// Notifies systemd: READY=1 when the first state was acted on, STATUS=, and WATCHDOG=1 unless corosync
    /// is unresponsive.
    #[arg(long)]
    systemd: bool,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    timestamps: Timestamps,
    #[command(flatten)]
    target: Target,
}

const HELP: &str = "\
Quorum is not mutual exclusion: two partitions can both be quorate for a moment. Anything that must
not run twice also needs fencing.

The environment of CMD:
  QUORATE       yes, no, or unknown (treat it as no)
  REASON        start       the first run
                quorum      QUORATE has changed
                membership  the members have changed, or one has restarted
                missed      like membership, and ring numbers were skipped, as when the others went on
                            without this node, or a node that returns had formed rings of its own
                undecided   unknown: --max-undecided or --max-age has expired, or the partition cannot win
                lost        unknown: the connection to corosync was lost
                silent      unknown: --max-silence has expired
                exit        unknown: this program is exiting
  MEMBERS       the ids of the members, as `1 2 3`; empty if unknown
  MEMBER_NAMES  their names, in the same order
  RING_ID       the id of the membership, as `1.14`; empty if unknown
  NODE_ID       the id of this node; empty until corosync first answers
  NODE_NAME     its name";

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    log::detach();
    let cluster = args.target.open()?;
    let interrupted = interrupted()?;
    let aborted = aborted();
    let systemd = Systemd::new(args.systemd);
    let action = match &args.file {
        Some(path) => Action::File(Box::new(TrackFile::new(path.clone())?)),
        None => Action::Exec(Exec { words: args.exec.clone(), timeout: args.exec_timeout }),
    };
    let (latest, states) = watch::channel(State::default());
    let following = async {
        // Dropping the sender at the end of this block ends the notifier.
        let latest = latest;
        let follower = Follower { cluster: &cluster, limits: &args.limits, latest: &latest };
        tokio::select! {
            Err(error) = follower.run() => Err(error.into()),
            never = systemd.keep_watchdog_quiet(latest.subscribe()) => match never {},
            played = cluster.demonstrate(Demo::Repeated) => played,
            () = interrupted => Ok(()),
            failure = aborted => Err(failure),
        }
    };
    // However that ends, the notifier has to report it first.
    let following = AssertUnwindSafe(following).catch_unwind().map(Ok);
    let notifier = Notifier { action, systemd: &systemd, args, json };
    let (followed, ()) = tokio::try_join!(following, notifier.run(states))?;
    followed.unwrap_or_else(|panic| resume_unwind(panic))
}

enum Action {
    Exec(Exec),
    File(Box<TrackFile>),
}

/// Acts on state changes.
struct Notifier<'a> {
    action: Action,
    systemd: &'a Systemd,
    args: &'a Args,
    json: bool,
}

impl Notifier<'_> {
    async fn run(mut self, mut states: Receiver<State>) -> Result<(), Failure> {
        let mut last: Option<State> = None;
        while states.changed().await.is_ok() && states.has_changed().is_ok() {
            let state = states.borrow_and_update().clone();
            let Some(news) = state.since(last.as_ref()) else { continue };
            let mut later = states.clone();
            self.act(&news, async move { while later.changed().await.is_ok() {} }).await?;
            self.systemd.tell(NotifyState::Ready);
            last = Some(state);
        }
        let state = State { quorum: Quorum::Exiting, ..states.borrow().clone() };
        // No further signal cancels this run: timeout(1) and a closing terminal send two.
        match state.since(Some(&last.unwrap_or_default())) {
            Some(news) => self.act(&news, pending()).await,
            None => Ok(()),
        }
    }

    async fn act(
        &mut self,
        news: &News<'_>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<(), Failure> {
        let text = news.state.to_string();
        let json = self.json;
        let stamp = |line: String| self.args.timestamps.add(line, json);
        self.systemd.tell(NotifyState::Status(&text));
        log::line(stamp(if json { news.to_json().to_string() } else { text }));
        let is_exiting = matches!(news.state.quorum, Quorum::Exiting);
        let exec = match &mut self.action {
            Action::File(file) => return file.set(news.state.quorum.is_quorate()),
            Action::Exec(_) if is_exiting && self.args.no_exec_on_exit => return Ok(()),
            Action::Exec(exec) => exec,
        };
        if let Err(problem) = exec.run(news, cancelled).await {
            let command = exec.words[0].to_string_lossy();
            let problem = problem.to_string();
            if json {
                let event = json!({ "event": "failed", "command": command, "problem": problem });
                log::line(stamp(event.to_string()));
            } else {
                log::warn(stamp(format!("{command}: {problem}")));
            }
        }
        Ok(())
    }
}
