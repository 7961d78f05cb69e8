//! The subcommands.

use std::time::Duration;

use clap::{CommandFactory, Parser, Subcommand};
use tokio::runtime::Builder;

use crate::commands::{
    admin, bench, cmap, completions, confd, cpg, doctor, exporter, man, nodes, notify, qdevice,
    reload, status, top, votes, wait, watch,
};
use crate::util::failure::Failure;
use crate::util::log;

/// corosync and ConfD HA from a shell: quorum, nodes, configuration, messages, roles.
///
/// Exit status: 0 success, 1 refused or failed, 2 usage error, 3 corosync or ConfD is unavailable or
/// unresponsive, 4 not quorate (`status --check`, `wait`).
///
/// A DURATION is a number of seconds, or a number with a unit: 5, 1.5s, 500ms, 2min.
///
/// A NODE is an id (16, 0x10), a name as printed or in another case, or an address. The decimal id
/// of a configured node takes precedence over a name, and an ambiguous name is an error.
///
/// RUST_LOG selects a log on standard error, as in RUST_LOG=qbipc=debug,confd_ha=trace.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, propagate_version = true)]
pub(crate) struct Cli {
    /// Prints JSON: one object, or one per line for streams of events.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(subcommand)]
    command: Command,
}

// `help::GROUPS` sets their order in the help.
// Building the arguments of all would take longer than most of them run.
#[derive(Debug, Subcommand)]
#[command(defer = true)]
enum Command {
    Status(status::Args),
    Watch(watch::Args),
    Nodes(nodes::Args),
    Top(top::Args),
    Wait(wait::Args),
    Doctor(doctor::Args),
    Cmap(cmap::Args),
    Cpg(cpg::Args),
    Votes(votes::Args),
    Reload(reload::Args),
    #[command(flatten)]
    Admin(admin::Command),
    Qdevice(qdevice::Args),
    Exporter(exporter::Args),
    Notify(notify::Args),
    Confd(confd::Args),
    #[cfg(feature = "fake")]
    #[command(subcommand)]
    Fake(crate::commands::fake::Daemon),
    Bench(bench::Args),
    Completions(completions::Args),
    Man(man::Args),
}

impl Cli {
    /// Runs the command to its end.
    pub(crate) fn run(self) -> Result<(), Failure> {
        let is_device = matches!(self.command, Command::Qdevice(_));
        log::subscribe(is_device.then_some("votequorum::qdevice"));
        let mut runtime = match &self.command {
            Command::Bench(args) if args.multi_thread => Builder::new_multi_thread(),
            _ => Builder::new_current_thread(),
        };
        let runtime = runtime.enable_all().build()?;
        let outcome = runtime.block_on(Box::pin(self.command.run(self.json)));
        // A thread may wait for a reader of the output, which need not come.
        runtime.shutdown_timeout(Duration::from_secs(1));
        outcome
    }
}

impl Command {
    async fn run(self, json: bool) -> Result<(), Failure> {
        match self {
            Self::Status(args) => status::run(&args, json).await,
            Self::Watch(args) => watch::run(&args, json).await,
            Self::Nodes(args) => nodes::run(&args, json).await,
            Self::Top(args) => top::run(&args, json).await,
            Self::Wait(args) => wait::run(&args, json).await,
            Self::Reload(args) => reload::run(&args, json).await,
            Self::Admin(command) => admin::run(&command, json).await,
            Self::Doctor(args) => doctor::run(&args, json).await,
            Self::Cmap(args) => cmap::run(&args, json).await,
            Self::Cpg(args) => cpg::run(&args, json).await,
            Self::Votes(args) => votes::run(&args, json).await,
            Self::Qdevice(args) => qdevice::run(&args, json).await,
            Self::Exporter(args) => exporter::run(&args, json).await,
            Self::Notify(args) => notify::run(&args, json).await,
            Self::Confd(args) => confd::run(&args, json).await,
            #[cfg(feature = "fake")]
            Self::Fake(daemon) => crate::commands::fake::run(daemon).await,
            Self::Bench(args) => bench::run(&args).await,
            Self::Completions(args) => completions::run(&args, Cli::command()),
            Self::Man(args) => man::run(&args),
        }
    }
}
