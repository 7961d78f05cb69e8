//! `quorate confd`: the HA role of a ConfD or NSO daemon, and its HA events.

mod conformance;
mod daemon;
mod failure;
mod ids;
mod order;
mod run;
mod watch;

use crate::commands::confd::order::Order;
use crate::util::failure::Failure;

/// Sets the HA role of a ConfD or NSO daemon, and shows its HA events.
///
/// Ids of nodes are text, or typed: ipv4:10.0.0.2, ipv6:::1, int:7, hex:6e6f. term: takes an
/// Erlang term in hexadecimal, and text:int:7 is the text int:7.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: daemon::Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    #[command(flatten)]
    Order(Order),
    CheckRole(order::CheckRole),
    ReadOnly(order::ReadOnly),
    Run(run::Args),
    Watch(watch::Args),
    Conformance(Box<conformance::Args>),
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let token_lines = args.target.token_lines();
    let daemon = args.target.open(!matches!(args.command, Command::Watch(_))).await?;
    match &args.command {
        Command::Order(order) => order::run(daemon, order, json).await,
        Command::CheckRole(args) => order::check_role(daemon, args, json).await,
        Command::ReadOnly(args) => order::set_read_only(daemon, args, json).await,
        Command::Run(args) => run::run(daemon, args, token_lines).await,
        Command::Watch(args) => watch::run(daemon, args, json).await,
        Command::Conformance(args) => conformance::run(daemon, args, json).await,
    }
}
