//! `quorate votes`: how many votes nodes have, and how many a complete cluster has.

mod read_back;

use std::time::Duration;

use quorate_codec::qb::CsError;
use votequorum::{Error, NodeId, TrackFlags};

use crate::model::consequences::{Change, Refusal, predict};
use crate::model::state::{Observed, Quorate, Running};
use crate::util::cluster::{Cluster, Target};
use crate::util::failure::Failure;
use crate::util::node::NodeArg;
use crate::util::output::done;
use crate::util::{explain, log};

/// "Restoring the quorum" of `docs/operations/command.md`, which only the Debian package installs.
const PROCEDURE: &str = include_str!("procedure.txt").trim_ascii_end();

/// Sets the votes of nodes, and the expected votes.
///
/// Changes apply to all members, and do not change corosync.conf. A reload or a restart can undo them, but
/// does not always. The command warns if one can split the cluster, or makes corosync-qdevice exit.
///
/// `quorate votes set-expected --help` has the steps to restore a lost quorum, and the way back.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Sets the expected votes: those of a complete cluster. A quorum is normally more than half of them.
    ///
    /// With fewer than the configured votes, two partitions may be quorate at once. The command warns of
    /// that, but does not ask. First make sure that the missing nodes are off, and stay off.
    ///
    /// It also warns if corosync keeps another value, or if this node is not quorate afterwards.
    #[command(after_long_help = PROCEDURE)]
    SetExpected { votes: u32 },
    /// Sets the votes of a node.
    Set {
        /// Its id, name or address.
        node: NodeArg,
        votes: u32,
    },
    /// Sets the votes of the quorum device.
    SetQdevice { votes: u32 },
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    match &args.command {
        Command::SetExpected { votes } => set_expected(&cluster, *votes).await?,
        Command::SetQdevice { votes } => set_votes(&cluster, NodeId::QDEVICE, *votes).await?,
        Command::Set { node, votes } => {
            set_votes(&cluster, voter(node, &cluster).await?, *votes).await?;
        }
    }
    done(json)
}

async fn set_expected(cluster: &Cluster, votes: u32) -> Result<(), Failure> {
    let client = cluster.votequorum().connect().await?;
    let proposal = Proposal::new(cluster, Change::ExpectedVotes(votes)).await;
    let track = client.track(TrackFlags::CHANGES_ONLY, 0).await;
    client.set_expected(votes).await.map_err(|error| proposal.fail(error))?;

    match read_back::quorum_after(cluster, &client, track, votes).await {
        Ok(quorum) => {
            let is_tracking = proposal.before.as_ref().is_ok_and(|before| before.map.is_tracking());
            warn(proposal.warnings(Some(quorum.quorate == Quorate::Yes)));
            warn(read_back::warning(&quorum, votes, is_tracking));
        }
        Err(why) => {
            warn(proposal.warnings(None));
            warn([format!(
                "whether the change has worked is unknown: {why}. Check `quorate status`"
            )]);
        }
    }
    Ok(())
}

async fn set_votes(cluster: &Cluster, voter: NodeId, votes: u32) -> Result<(), Failure> {
    let client = cluster.votequorum().connect().await?;
    let proposal = Proposal::new(cluster, Change::Votes(voter, votes)).await;
    let changed = match voter {
        NodeId::QDEVICE => client.set_qdevice_votes(votes).await,
        node => client.set_votes(node, votes).await,
    };
    changed.map_err(|error| proposal.fail(error))?;
    warn(proposal.warnings(None));
    Ok(())
}

fn warn(warnings: impl IntoIterator<Item = String>) {
    for warning in warnings {
        log::warn(format_args!("warning: {warning}"));
    }
}

async fn voter(node: &NodeArg, cluster: &Cluster) -> Result<NodeId, Failure> {
    match node.id(cluster).await? {
        NodeId::QDEVICE => {
            Err(Failure::usage("node 0 is the quorum device: name a node, or use set-qdevice"))
        }
        node => Ok(node),
    }
}

/// A change, and the state of the cluster before it.
struct Proposal {
    change: Change<'static>,
    before: Result<Observed, Error>,
}

impl Proposal {
    async fn new(cluster: &Cluster, change: Change<'static>) -> Self {
        Self { change, before: Box::pin(Observed::read(cluster, Duration::ZERO)).await }
    }

    /// Explains a refusal, and warns of a change that may have been applied all the same.
    fn fail(&self, error: Error) -> Failure {
        // Once this node has applied it, a repetition may no longer predict the harm.
        if error.may_have_executed() {
            warn(self.warnings(None));
        }
        let refusal =
            self.before.as_ref().map(|before| predict(before.into(), self.change).refusal);
        match (error.status(), refusal) {
            (Some(CsError::InvalidParam), Ok(Refusal::Certain(reason))) => {
                Failure::from(error).advise(reason)
            }
            _ => error.into(),
        }
    }

    /// Describes the harm of the change. `is_quorate` is its result, if that was read back.
    fn warnings(&self, is_quorate: Option<bool>) -> Vec<String> {
        let unknown = |why: &str| {
            format!("whether two partitions can now be quorate (split brain) is unknown: {why}")
        };
        let running = match &self.before {
            Ok(before) => Running::from(before),
            Err(error) => return vec![unknown(&explain::text(error))],
        };
        let mut consequences = predict(running, self.change);
        if let Some(is_quorate) = is_quorate {
            consequences.correct(is_quorate);
        }
        let costs = match consequences.refusal {
            Refusal::Certain(_) => vec![unknown("corosync was expected to refuse this change")],
            _ if consequences.was_quorate.is_none() => vec![unknown("the quorum is undecided")],
            _ => consequences.costs(running),
        };
        consequences.device_exit_text().into_iter().chain(costs).collect()
    }
}
