//! `quorate votes`: how many votes nodes have, and how many a complete cluster has.

use std::time::Duration;

use quorate_codec::qb::CsError;
use votequorum::NodeId;

use crate::cluster::{Cluster, Target};
use crate::consequences::{Change, Refusal, predict};
use crate::failure::Failure;
use crate::node::NodeArg;
use crate::output::done;
use crate::state::{Observed, Running};
use crate::{explain, log};

/// Sets the votes of nodes, and the expected votes.
///
/// Changes apply to the whole cluster until corosync restarts or reloads corosync.conf.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Sets the expected votes: those of a complete cluster. A quorum is more than half of them.
    ///
    /// With fewer than the configured votes, two partitions may be quorate at once. The command warns of
    /// that, but does not ask. First make sure that the missing nodes are off, and stay off.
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
    let (node, votes) = match &args.command {
        Command::SetExpected { votes } => (None, *votes),
        Command::SetQdevice { votes } => (Some(NodeId::QDEVICE), *votes),
        Command::Set { node, votes } => (Some(voter(node, &cluster).await?), *votes),
    };
    let client = cluster.votequorum().connect().await?;
    let change = node.map_or(Change::ExpectedVotes(votes), |node| Change::Votes(node, votes));
    let (reason, warnings) = Box::pin(consequences(&cluster, change)).await;
    let changed = match node {
        None => client.set_expected(votes).await,
        Some(NodeId::QDEVICE) => client.set_qdevice_votes(votes).await,
        Some(node) => client.set_votes(node, votes).await,
    };
    changed.map_err(|error| match (error.status(), reason) {
        (Some(CsError::InvalidParam), Some(reason)) => Failure::from(error).advise(reason),
        _ => error.into(),
    })?;
    for warning in warnings {
        log::warn(format_args!("warning: {warning}"));
    }
    done(json)
}

async fn voter(node: &NodeArg, cluster: &Cluster) -> Result<NodeId, Failure> {
    match node.id(cluster).await? {
        NodeId::QDEVICE => {
            Err(Failure::usage("node 0 is the quorum device: name a node, or use set-qdevice"))
        }
        node => Ok(node),
    }
}

/// Returns why corosync would refuse the change, and what to warn of if it does not.
async fn consequences(cluster: &Cluster, change: Change<'_>) -> (Option<String>, Vec<String>) {
    let unknown = |why: &str| {
        format!("whether two partitions can now be quorate (split brain) is unknown: {why}")
    };
    let observed = match Observed::read(cluster, Duration::ZERO).await {
        Ok(observed) => observed,
        Err(error) => return (None, vec![unknown(&explain::text(&error))]),
    };
    let running = Running::from(&observed);
    let consequences = predict(running, change);
    match &consequences.refusal {
        Refusal::Certain(reason) => {
            (Some(reason.clone()), vec![unknown("the votes have just changed")])
        }
        _ if consequences.was_quorate.is_none() => (None, vec![unknown("the quorum is undecided")]),
        _ => (None, consequences.costs(running)),
    }
}
