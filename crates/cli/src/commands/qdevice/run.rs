//! `quorate qdevice run`: a quorum device whose vote depends on a command or a file.

use std::cell::Cell;
use std::ffi::OsString;
use std::future::{Future, pending};
use std::io;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::time::Duration;

use clap::ArgGroup;
use futures::FutureExt;
use serde_json::{Value, json};
use tokio::net::unix::pipe::Receiver;
use tokio::process::Command;
use tokio::sync::SetOnce;
use tokio::time::sleep;
use votequorum::{Client, CsError, Error, NodeInfo, QuorumDevice, Vote};

use super::signals::{Stop, stopped, until_second_signal};
use super::{Name, VOTE, connect_engine, holder, risks};
use crate::util::bytes::printable;
use crate::util::cluster::Cluster;
use crate::util::consent::{Consent, Judgement, harmless};
use crate::util::failure::{Exit, Failure};
use crate::util::hook::{self, Problem};
use crate::util::output::Timestamps;
use crate::util::{log, seconds};

/// The delay between attempts to connect to corosync.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The default capacity of a pipe on Linux, so that one read empties it.
const PIPE_CAPACITY: usize = 64 * 1024;

/// How many bytes of output a [`Tail`] keeps.
const TAIL_LEN: usize = 1024;

const NOT_CONFIGURED: &str = "\
corosync has no votes for a quorum device. In corosync.conf of every node, the section `quorum` needs
  device {
    model: net
    votes: 1
  }
and no `two_node`; `quorate reload` loads it";

/// Runs a quorum device whose vote is decided by a command or a file.
///
/// It votes on every membership change, and three times per quorum.device.timeout, but at least every
/// 3.3 s. It follows a reloaded timeout, waits for corosync to start, and unregisters on exit.
/// After SIGUSR2 it exits without unregistering, so that its vote lasts through a restart.
///
/// Asks for confirmation if corosync-qdevice holds the device, and leaves such a device registered. If it is
/// unknown whether corosync-qdevice runs, a device named Qdevice counts as held.
///
/// If corosync has deferred the registration because a node has just failed, exiting waits for it for up
/// to 80 s. A second signal ends the command at once.
#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("check").args(["exec", "file"]).required(true))]
pub(super) struct Args {
    /// The name of the device: the same on every node.
    name: Name,
    /// Runs this command for each vote, which is yes if it exits with status 0. All following
    /// arguments belong to it.
    #[arg(long, value_names = ["CMD", "ARGS"], num_args = 1.., allow_hyphen_values = true)]
    exec: Vec<OsString>,
    /// Kills CMD and its descendants after this duration, and votes no.
    /// Defaults to a third of quorum.device.timeout, as of connecting to corosync: a reload does not
    /// change it.
    ///
    /// Keep it below two thirds of quorum.device.timeout. During a longer check the previous vote can
    /// expire, and the node can lose its quorum; the device then logs a warning.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive)]
    exec_timeout: Option<Duration>,
    /// Votes yes while this file exists.
    #[arg(long, value_name = "PATH")]
    file: Option<PathBuf>,
    #[command(flatten)]
    timestamps: Timestamps,
    #[command(flatten)]
    consent: Consent,
}

pub(super) async fn run(args: &Args, cluster: &Cluster, json: bool) -> Result<(), Failure> {
    log::detach();
    let stopped = stopped()?;
    let is_interrupted = Cell::new(false);
    let mut shutdown = pin!(async {
        let stop = stopped.await;
        is_interrupted.set(true);
        stop
    });
    let mut last_problem = String::new();
    loop {
        match args.serve(cluster, json, shutdown.as_mut()).await {
            Err(failure) if failure.is_not_there() && !is_interrupted.get() => {
                let problem = failure.to_string();
                if problem != last_problem {
                    log::warn(format_args!("{problem}; waiting for it"));
                    last_problem = problem;
                }
                sleep(RETRY_DELAY).await;
            }
            ended => return ended,
        }
    }
}

impl Args {
    /// Runs the device until corosync exits or `shutdown` completes.
    async fn serve(
        &self,
        cluster: &Cluster,
        json: bool,
        mut shutdown: Pin<&mut impl Future<Output = Stop>>,
    ) -> Result<(), Failure> {
        let name = self.name.as_str().ok_or_else(|| Failure::usage("NAME is not UTF-8"))?;
        let prepare = async {
            let connection = connect_engine(cluster).await?;
            let local = Client::from(connection.clone()).local_info().await?;
            let timeout = device_timeout(cluster, &local).await?;
            let risks = risks::of_voting(cluster, &local, name.as_bytes()).await;
            let permit =
                self.consent.permit_in_background(Judgement::predicted(risks), VOTE).await?;
            Ok::<_, Failure>((connection, timeout, permit))
        };
        let (connection, timeout, permit) = tokio::select! {
            prepared = Box::pin(prepare) => prepared?,
            _ = shutdown.as_mut() => return Ok(()),
        };
        let check = match &self.file {
            Some(path) => Check::File(path.clone()),
            None => Check::Command {
                words: self.exec.clone(),
                timeout: self.exec_timeout.unwrap_or(timeout / 3),
            },
        };
        let voter = Voter { check, last: Cell::new(None), timestamps: self.timestamps, json };
        let client = Client::from(connection.clone());
        let unregister = SetOnce::new();
        let voting = permit.run_device(name, &client, unregister.wait().map(drop), || voter.vote());
        // corosync-qdevice exits if its device is unregistered, and may have started after this command.
        let leave_registered = async {
            if shutdown.await == Stop::ForGood && !holder::holds(cluster, name.as_bytes()).await {
                let _ = unregister.set(());
                pending::<()>().await;
            }
        };
        until_second_signal(async {
            tokio::select! {
                biased;
                () = Box::pin(leave_registered) => {}
                outcome = voting => return outcome.map_err(explain_other_device),
            }
            Ok(harmless::wait_for_replies(&connection).await?)
        })
        .await
    }
}

/// Reads the device's timeout. Fails unless the node that `local` describes is configured for a device.
async fn device_timeout(cluster: &Cluster, local: &NodeInfo) -> Result<Duration, Failure> {
    if local.qdevice_votes == 0 {
        return Err(Failure::new(Exit::Failed, CsError::Access, NOT_CONFIGURED));
    }
    let timeout = cluster.cmap().connect().await?.find("quorum.device.timeout").await?;
    Ok(timeout.map_or(QuorumDevice::DEFAULT_TIMEOUT, Duration::from_millis))
}

/// A device stays registered after a crash or SIGUSR2, and then keeps out a device of another name.
fn explain_other_device(error: Error) -> Failure {
    match error.status() {
        Some(CsError::Exist) => Failure::from(error).advise(
            "if no program uses that device, run `quorate qdevice unregister` on each node",
        ),
        _ => error.into(),
    }
}

/// Votes by the result of a check, and logs each change of the vote. A check that the sandbox kills is
/// logged even if the vote was already no.
struct Voter {
    check: Check,
    /// The last verdict's `vote` and `is_sigsys`.
    last: Cell<Option<(Vote, bool)>>,
    timestamps: Timestamps,
    json: bool,
}

impl Voter {
    async fn vote(&self) -> Vote {
        let verdict = self.check.verdict().await;
        let current = Some((verdict.vote, verdict.is_sigsys));
        if self.last.replace(current) != current {
            let line =
                if self.json { verdict_json(&verdict).to_string() } else { verdict_text(&verdict) };
            log::line(self.timestamps.add(line, self.json));
        }
        verdict.vote
    }
}

fn verdict_json(Verdict { vote, reason, output, .. }: &Verdict) -> Value {
    json!({ "event": "vote", "vote": vote.to_string(), "reason": reason, "output": output })
}

fn verdict_text(Verdict { vote, reason, output, .. }: &Verdict) -> String {
    let output = output.as_ref().map_or_else(String::new, |output| format!(": {output}"));
    printable(format_args!("votes {vote} ({reason}){output}"))
}

/// The check that decides the vote.
#[derive(Debug)]
enum Check {
    /// Votes yes when it exits with status 0.
    Command { words: Vec<OsString>, timeout: Duration },
    /// Votes yes while it exists.
    File(PathBuf),
}

/// A vote and its reason.
struct Verdict {
    vote: Vote,
    reason: String,
    /// The last line that the command has printed.
    output: Option<String>,
    is_sigsys: bool,
}

impl Check {
    async fn verdict(&self) -> Verdict {
        match self {
            Self::File(path) => {
                let (vote, exists) = if path.exists() {
                    (Vote::Yes, "exists")
                } else {
                    (Vote::No, "does not exist")
                };
                let reason = format!("{} {exists}", path.display());
                Verdict { vote, reason, output: None, is_sigsys: false }
            }
            Self::Command { words, timeout } => {
                let (outcome, output) = run_command(words, *timeout).await;
                let is_sigsys = outcome.as_ref().is_err_and(Problem::is_sigsys);
                let (vote, reason) = match outcome {
                    Ok(()) => (Vote::Yes, "success".to_owned()),
                    Err(problem) => (Vote::No, problem.to_string()),
                };
                let reason = format!("{}: {reason}", words[0].to_string_lossy());
                Verdict { vote, reason, output, is_sigsys }
            }
        }
    }
}

/// Runs a command. Also returns the last line of its output.
async fn run_command(
    words: &[OsString],
    timeout: Duration,
) -> (Result<(), Problem>, Option<String>) {
    let mut command = hook::command(words);
    let mut tail = match Tail::capture(&mut command) {
        Ok(tail) => tail,
        Err(error) => return (Err(Problem::NotRun(error)), None),
    };
    let outcome = tokio::select! {
        outcome = hook::run(command, sleep(timeout)) => outcome,
        never = tail.read() => match never {},
    };
    (outcome, tail.last_line())
}

/// Drains a command's output, so that the command never blocks, and keeps the end of it.
struct Tail {
    pipe: Receiver,
    buffer: Vec<u8>,
    kept: Vec<u8>,
}

impl Tail {
    /// Captures the standard output and standard error of a command before it is spawned.
    fn capture(command: &mut Command) -> io::Result<Self> {
        let pipe = hook::capture(command)?;
        Ok(Self { pipe, buffer: vec![0; PIPE_CAPACITY], kept: Vec::new() })
    }

    /// Reads the output. Never returns, even at its end.
    async fn read(&mut self) -> ! {
        while self.pipe.readable().await.is_ok() && self.read_available() != Some(0) {}
        pending().await
    }

    /// Returns the last non-blank line, after the command has exited.
    fn last_line(mut self) -> Option<String> {
        self.read_available();
        let text = String::from_utf8_lossy(&self.kept);
        let mut lines = text.split(['\n', '\r']).map(str::trim);
        lines.rfind(|line| !line.is_empty()).map(str::to_owned)
    }

    /// Empties the pipe, and returns the number of bytes; `None` if the read would block.
    fn read_available(&mut self) -> Option<usize> {
        let read = self.pipe.try_read(&mut self.buffer).ok()?;
        self.kept.extend_from_slice(&self.buffer[..read]);
        self.kept.drain(..self.kept.len().saturating_sub(TAIL_LEN));
        Some(read)
    }
}
