//! `quorate nodes`: the nodes of the cluster, and the links to them.

pub(crate) mod json;
pub(crate) mod table;

use std::time::Duration;

use serde_json::json;

use crate::cluster::Target;
use crate::failure::Failure;
use crate::output::{print, print_styled};
use crate::state::State;

/// Shows every node with its name, votes and state, and the links to it.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
    let state = State::read(&cluster, &client, Duration::ZERO).await?;
    if json {
        return print(json!({ "nodes": json::nodes(&state), "missing": json::missing(&state) }));
    }
    print_styled(table::fitted(&state))?;
    state.warn_if_incomplete();
    Ok(())
}
