//! `quorate votes`: how many votes nodes have, and how many a complete cluster has.

mod read_back;

use std::time::Duration;

use quorate_codec::qb::CsError;
use votequorum::{Error, NodeId};

use self::read_back::{ReadBack, unreadable};
use crate::cluster::{Cluster, Target};
use crate::consequences::{Change, Refusal, predict};
use crate::failure::Failure;
use crate::node::NodeArg;
use crate::output::done;
use crate::state::{Observed, Running};
use crate::{explain, log};

/// Sets the votes of nodes, and the expected votes.
///
/// Changes apply to the whole cluster until corosync restarts or reloads corosync.conf. The command reads
/// the result back, and warns if corosync keeps another value, or if lower expected votes give no quorum.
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
    let observed = Box::pin(Observed::read(&cluster, Duration::ZERO)).await;
    let (reason, warnings) = consequences(observed.as_ref(), change);
    let is_tracking = observed.is_ok_and(|observed| observed.map.is_tracking());
    let read_back = ReadBack::start(&cluster, &client, is_tracking).await;

    let changed = match node {
        None => client.set_expected(votes).await,
        Some(NodeId::QDEVICE) => client.set_qdevice_votes(votes).await,
        Some(node) => client.set_votes(node, votes).await,
    };
    // After a change that only this node has applied, a repetition may no longer predict them.
    if changed.as_ref().err().is_none_or(Error::may_have_executed) {
        warn(warnings);
    }
    changed.map_err(|error| match (error.status(), reason) {
        (Some(CsError::InvalidParam), Some(reason)) => Failure::from(error).advise(reason),
        _ => error.into(),
    })?;

    let checked = match (read_back, node) {
        (Ok(read_back), None) => read_back.check_expected(votes).await,
        (Ok(read_back), Some(node)) => read_back.check_votes(node, votes).await,
        (Err(error), _) => Err(error),
    };
    warn(checked.unwrap_or_else(|error| Some(unreadable(&error))));
    done(json)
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

/// Returns why corosync would refuse the change, and what to warn of if it does not.
fn consequences(
    observed: Result<&Observed, &Error>,
    change: Change<'_>,
) -> (Option<String>, Vec<String>) {
    let unknown = |why: &str| {
        format!("whether two partitions can now be quorate (split brain) is unknown: {why}")
    };
    let observed = match observed {
        Ok(observed) => observed,
        Err(error) => return (None, vec![unknown(&explain::text(error))]),
    };
    let running = Running::from(observed);
    let consequences = predict(running, change);
    match &consequences.refusal {
        Refusal::Certain(reason) => {
            (Some(reason.clone()), vec![unknown("the votes have just changed")])
        }
        _ if consequences.was_quorate.is_none() => (None, vec![unknown("the quorum is undecided")]),
        _ => (None, consequences.costs(running)),
    }
}
