//! `quorate top`: the quorum, nodes and links, on the full screen or as a series of tables.

mod full_screen;
mod summary;
mod terminal;

use std::io::{IsTerminal, stdout};
use std::time::Duration;

use anstyle::Style;
use clap::value_parser;
use serde_json::json;
use tokio::time::sleep;

use crate::commands::nodes::{missing_json, nodes_json};
use crate::model::state::State;
use crate::util::bytes::printable;
use crate::util::cluster::{Cluster, Target};
use crate::util::embedded::Demo;
use crate::util::ending::Ending;
use crate::util::failure::Failure;
use crate::util::node_table::{full_table, or_absent};
use crate::util::output::{BAD, now, stream, stream_styled};
use crate::util::seconds;

/// Monitors the quorum, nodes and links on the full screen.
///
/// Faults come first. The arrow keys, PgUp, PgDn, Home and End scroll, and q quits. It keeps running
/// while corosync restarts. The full screen hides the log that RUST_LOG selects; redirect standard
/// error to keep it.
///
/// Without a terminal, and with --count or --json, it prints one table after another.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The delay between refreshes.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, default_value = "1s")]
    interval: Duration,
    /// Exits after N tables.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    count: Option<u64>,
    #[command(flatten)]
    target: Target,
}

const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let mut ending = Ending::after(None)?;
    let show = async {
        if json || args.count.is_some() || !terminal::is_interactive() {
            print_tables(args, &cluster, json).await
        } else {
            full_screen::run(&cluster, args.interval).await
        }
    };
    tokio::select! {
        shown = ending.or(Box::pin(show)) => shown.unwrap_or(Ok(())),
        played = cluster.demonstrate(Demo::Repeated) => played,
    }
}

async fn print_tables(args: &Args, cluster: &Cluster, json: bool) -> Result<(), Failure> {
    for number in 1.. {
        let is_last = args.count == Some(number);
        let frame = match read(cluster).await {
            Ok(state) if json => as_json(&state),
            Ok(state) => as_text(&state),
            Err(failure) if is_last || !failure.is_not_there() => return Err(failure),
            Err(failure) if json => failure.with("time", now()).to_json().to_string(),
            Err(failure) => format!("{}\n{BAD}{}{BAD:#}\n", now(), printable(failure)),
        };
        if json {
            stream(frame).await?;
        } else {
            if stdout().is_terminal() {
                stream(CLEAR_SCREEN.into()).await?;
            }
            stream_styled(frame).await?;
        }
        if is_last {
            break;
        }
        sleep(args.interval).await;
    }
    Ok(())
}

async fn read(cluster: &Cluster) -> Result<State, Failure> {
    let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
    Ok(State::read(cluster, &client, Duration::ZERO).await?)
}

fn as_json(state: &State) -> String {
    let frame = json!({
        "time": now(),
        "quorum_state": state.quorum.quorate.as_str(),
        "ring_id": state.quorum.ring_id.to_string(),
        "nodes": nodes_json(state),
        "missing": missing_json(state),
    });
    frame.to_string()
}

fn as_text(state: &State) -> String {
    let State { quorum, config, .. } = state;
    let style = if state.is_quorate() { Style::new() } else { BAD };
    format!(
        "{}  cluster {}, config version {}, ring {}\n{style}Quorate: {}{style:#} ({})\n\n{}\n",
        now(),
        or_absent(config.cluster_name.as_ref()),
        or_absent(config.version),
        quorum.ring_id,
        quorum.quorate.as_str(),
        quorum.why_undecided().unwrap_or_else(|| quorum.votes()),
        full_table(state),
    )
}
