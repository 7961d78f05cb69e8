//! `quorate status`: the state of the cluster's quorum, as `corosync-quorumtool -s` shows it, and of its
//! nodes.

mod extra_info;
mod json;
mod text;

use std::io::stdout;

use quorate_codec::qb::CsError;
use rustix::termios::tcgetwinsize;

use crate::cluster::Target;
use crate::failure::{Exit, Failure};
use crate::node::NodeArg;
use crate::output::{print, print_styled};
use crate::state::State;

use self::extra_info::ExtraInfo;

/// Shows whether this partition is quorate, its votes, its members, and the links to all nodes.
///
/// During a membership change it waits up to --timeout for the quorum decision, then reports "undecided".
/// So does a node that has long been without the token.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node to show, by id, name or address; 0 is the local one.
    #[arg(long, value_name = "NODE", default_value = "0")]
    node: NodeArg,
    /// Exits with status 4 if this partition is not quorate, or the quorum is undecided.
    #[arg(long)]
    check: bool,
    /// Prints nothing but errors.
    #[arg(long, short)]
    quiet: bool,
    /// Confirms that this corosync is 3.0 or later (see `corosync -v`), and shows the extra information
    /// of quorum devices. corosync 2 aborts when it is asked for that.
    #[arg(long = "corosync-3")]
    corosync_3: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
    let node = args.node.id(&cluster).await?;
    let state = State::read(&cluster, &client, cluster.timeout).await?;
    let info = match (node.get(), state.quorum.node(node)) {
        (0, _) => state.quorum.local.clone(),
        (_, Some(info)) => info.clone(),
        // The daemon says why.
        (_, None) => client.get_info(node).await?,
    };
    // The library answers for the local node if no node has the id of its deprecated alias.
    if node.get() != 0 && info.node_id != node {
        let text = format!("the cluster has never seen node {node}");
        return Err(Failure::new(Exit::Failed, CsError::NotExist, text));
    }
    let extra_info = match args.corosync_3 {
        true => ExtraInfo::ask(&cluster, &state.quorum).await?,
        false => ExtraInfo::NotAsked,
    };
    match (args.quiet, json) {
        (true, _) => {}
        (false, true) => print(json::of(&state, &info, client.transport(), &extra_info))?,
        (false, false) => {
            let text = text::of(&state, &info, &extra_info);
            print_styled(text.trim_end())?;
            if scrolls_away(&text) {
                print_styled(format_args!("\n{}", text::verdict(&state)))?;
            }
            state.warn_if_incomplete();
        }
    }
    if args.check && !state.is_quorate() {
        return Err(Failure::silent(Exit::NotQuorate));
    }
    Ok(())
}

/// Whether standard output is a terminal with too few rows for `text` and the next prompt.
fn scrolls_away(text: &str) -> bool {
    tcgetwinsize(stdout())
        .is_ok_and(|size| (1..=text.lines().count()).contains(&size.ws_row.into()))
}
