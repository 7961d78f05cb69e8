//! `quorate votes`: how many votes nodes have, and how many a complete cluster has.

use votequorum::NodeId;

use crate::cluster::{Cluster, Target};
use crate::failure::Failure;
use crate::log;
use crate::node::NodeArg;
use crate::output::done;
use crate::state::{Ballot, Config};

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
    let connect = async || cluster.votequorum().connect().await;
    match &args.command {
        Command::SetExpected { votes } => {
            let client = connect().await?;
            let before = client.local_info().await?;
            client.set_expected(*votes).await?;
            let configured = match Config::fetch(&cluster).await {
                Ok(config) if !config.nodes.is_empty() => {
                    Ballot::configured(&config, before.qdevice_votes).total()
                }
                _ => before.expected_votes.into(),
            };
            if u64::from(*votes) < configured {
                warn(&format!(
                    "the expected votes are now {votes}, but all nodes have {configured}"
                ));
            }
        }
        Command::SetQdevice { votes } => {
            let client = connect().await?;
            let before = client.local_info().await?.qdevice_votes;
            client.set_qdevice_votes(*votes).await?;
            if *votes > before {
                warn_if_nodes_are_missing(&cluster, None, *votes).await;
            }
        }
        Command::Set { node, votes } => {
            let node = node.id(&cluster).await?;
            if node.get() == 0 {
                let text = "node 0 is the quorum device: name a node, or use set-qdevice";
                return Err(Failure::usage(text));
            }
            connect().await?.set_votes(node, *votes).await?;
            warn_if_nodes_are_missing(&cluster, Some(node), *votes).await;
        }
    }
    done(json)
}

/// Missing nodes do not learn of additional votes. `node` is `None` for the quorum device.
async fn warn_if_nodes_are_missing(cluster: &Cluster, node: Option<NodeId>, votes: u32) {
    let Ok(Config { nodes, .. }) = Config::fetch(cluster).await else { return };
    let configured = node.and_then(|id| nodes.get(id)).map_or(0, |node| node.votes.unwrap_or(1));
    if votes > configured && nodes.iter().any(|node| !node.is_member()) {
        warn("nodes that are not members do not know of the additional votes");
    }
}

fn warn(cause: &str) {
    log::warn(format_args!(
        "warning: {cause}, so two partitions may be quorate at once (split brain). Keep the missing \
         nodes off until they can join this partition; `quorate reload` undoes the change"
    ));
}
