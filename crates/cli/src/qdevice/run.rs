//! `quorate qdevice run`: a whole quorum device.

use std::cell::Cell;
use std::ffi::OsString;
use std::future::Future;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::time::Duration;

use clap::ArgGroup;
use serde_json::{Value, json};
use tokio::time::sleep;
use votequorum::{Client, CsError, QuorumDevice, Vote};

use super::check::{Check, Verdict};
use super::name::Name;
use crate::bytes::printable;
use crate::cluster::Cluster;
use crate::ending::interrupted;
use crate::failure::{Exit, Failure};
use crate::output::Timestamps;
use crate::{log, seconds};

/// Runs a quorum device whose vote is decided by a command or a file.
///
/// It votes on every membership change, and three times per quorum.device.timeout. It waits for corosync
/// to start, and unregisters on exit.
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
    /// Defaults to a third of quorum.device.timeout.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive)]
    exec_timeout: Option<Duration>,
    /// Votes yes while this file exists.
    #[arg(long, value_name = "PATH")]
    file: Option<PathBuf>,
    #[command(flatten)]
    timestamps: Timestamps,
}

/// How long to wait before corosync is looked for again.
const PAUSE: Duration = Duration::from_millis(500);

const NOT_CONFIGURED: &str = "\
corosync has no votes for a quorum device. In corosync.conf of every node, the section `quorum` needs
  device {
    model: net
    votes: 1
  }
and no `two_node`; `quorate reload` loads it";

pub(super) async fn run(args: &Args, cluster: &Cluster, json: bool) -> Result<(), Failure> {
    log::detach();
    let (interrupted, is_over) = (interrupted()?, Cell::new(false));
    let mut shutdown = pin!(async {
        interrupted.await;
        is_over.set(true);
    });
    let mut last = String::new();
    loop {
        match args.serve(cluster, json, shutdown.as_mut()).await {
            Err(failure) if failure.is_not_there() && !is_over.get() => {
                let problem = failure.to_string();
                if problem != last {
                    log::warn(format_args!("{problem}; waiting for it"));
                    last = problem;
                }
                sleep(PAUSE).await;
            }
            ended => return ended,
        }
    }
}

impl Args {
    /// Serves one run of corosync, until that or `shutdown`.
    async fn serve(
        &self,
        cluster: &Cluster,
        json: bool,
        mut shutdown: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), Failure> {
        let name = self.name.as_str().ok_or_else(|| Failure::usage("NAME is not UTF-8"))?;
        let (client, timeout) = tokio::select! {
            found = find(cluster) => found?,
            () = shutdown.as_mut() => return Ok(()),
        };
        let check = match &self.file {
            Some(path) => Check::File(path.clone()),
            None => Check::Command {
                words: self.exec.clone(),
                timeout: self.exec_timeout.unwrap_or(timeout / 3),
            },
        };
        let voter = Voter { check, last: Cell::new(None), timestamps: self.timestamps, json };
        let device = QuorumDevice::new(name).timeout(timeout);
        Ok(device.run(&client, shutdown, |_| voter.vote()).await?)
    }
}

/// Finds a corosync that takes a quorum device, and how long that may be silent.
async fn find(cluster: &Cluster) -> Result<(Client, Duration), Failure> {
    let client = cluster.votequorum().connect().await?;
    if client.local_info().await?.qdevice_votes == 0 {
        return Err(Failure::new(Exit::Failed, CsError::Access, NOT_CONFIGURED));
    }
    let timeout = cluster.cmap().connect().await?.find("quorum.device.timeout").await?;
    let timeout = timeout.map_or(QuorumDevice::DEFAULT_TIMEOUT, Duration::from_millis);
    Ok((client, timeout))
}

/// Votes as a check says, and shows each vote that is another than the last one.
struct Voter {
    check: Check,
    last: Cell<Option<Vote>>,
    timestamps: Timestamps,
    json: bool,
}

impl Voter {
    async fn vote(&self) -> Vote {
        let verdict = self.check.verdict().await;
        if self.last.replace(Some(verdict.vote)) != Some(verdict.vote) {
            let line = if self.json { to_json(&verdict).to_string() } else { to_text(&verdict) };
            log::line(self.timestamps.add(line, self.json));
        }
        verdict.vote
    }
}

fn to_json(Verdict { vote, reason, output }: &Verdict) -> Value {
    json!({ "event": "vote", "vote": vote.to_string(), "reason": reason, "output": output })
}

fn to_text(Verdict { vote, reason, output }: &Verdict) -> String {
    let output = output.as_ref().map_or_else(String::new, |output| format!(": {output}"));
    printable(format_args!("votes {vote} ({reason}){output}"))
}
