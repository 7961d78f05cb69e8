//! `quorate bench`: how fast it is here, against corosync or against a fake.

mod calls;
mod cpg;
mod drain;
mod meter;

use crate::cluster::Target;
use crate::failure::Failure;

/// Measures calls, connections, notifications and messages; prints a line of JSON for each.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Uses the multi-threaded runtime.
    #[arg(long, global = true)]
    pub(crate) multi_thread: bool,
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Rtt(calls::Rtt),
    Pipeline(calls::Pipeline),
    Connect(calls::Connect),
    Drain(drain::Args),
    Cpg(cpg::Args),
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    match &args.command {
        Command::Rtt(args) => args.run(&cluster).await,
        Command::Pipeline(args) => args.run(&cluster).await,
        Command::Connect(args) => args.run(&cluster).await,
        Command::Drain(args) => drain::run(args, &cluster).await,
        Command::Cpg(args) => cpg::run(args, &cluster).await,
    }
}
