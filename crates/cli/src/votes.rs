//! `quorate votes`: how many votes nodes have, and how many a complete cluster has.

use crate::cluster::Target;
use crate::failure::Failure;
use crate::node::NodeArg;
use crate::output::done;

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
        Command::SetExpected { votes } => connect().await?.set_expected(*votes).await?,
        Command::SetQdevice { votes } => connect().await?.set_qdevice_votes(*votes).await?,
        Command::Set { node, votes } => {
            let node = node.id(&cluster).await?;
            if node.get() == 0 {
                let text = "node 0 is the quorum device: name a node, or use set-qdevice";
                return Err(Failure::usage(text));
            }
            connect().await?.set_votes(node, *votes).await?;
        }
    }
    done(json)
}
