//! `quorate confd conformance`: checks what this project assumes against two scratch daemons.

mod checks;
mod commands;
mod data;
mod events;
mod member;
mod orders;
mod pair;
mod report;
mod silence;
mod start;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, ValueEnum};

use self::checks::Check;
use self::commands::Commands;
use self::pair::Pair;
use self::report::Report;
use super::daemon::Daemon;
use crate::ending::Ending;
use crate::failure::{Exit, Failure};
use crate::seconds;

/// Checks that two scratch daemons behave as the client and the Pacemaker agent assume.
///
/// Changes their roles and overwrites their databases. Daemons that have a role are refused, but
/// asking for the role already disconnects their controller and replaces their token.
///
/// The connection options select daemon 1; all but the address also apply to daemon 2.
///
/// A run that skips silent-secondary, which needs --write and --pause, fails unless --only excludes
/// that check. The script quorate-confd-conformance starts two daemons and supplies every command.
#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("peer").required(true))]
pub(crate) struct Args {
    /// Confirms that both databases may be overwritten.
    #[arg(long, required = true)]
    overwrite_databases: bool,
    /// The IPC address of daemon 2.
    #[arg(long, value_name = "HOST:PORT", group = "peer")]
    peer_addr: Option<String>,
    /// The unix socket of daemon 2.
    #[arg(long, value_name = "PATH", group = "peer")]
    peer_unix: Option<PathBuf>,
    /// The address at which daemon 2 reaches the HA port of daemon 1.
    #[arg(long, value_name = "IP")]
    ha_address: IpAddr,
    /// The address at which daemon 1 reaches the HA port of daemon 2.
    #[arg(long, value_name = "IP")]
    peer_ha_address: IpAddr,
    /// The tick timeout configured in both daemons; 0 if ticks are off, as for strict durability.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, default_value = "20")]
    tick: Duration,
    /// How long to wait for an event, a role, a synchronisation or a command.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, default_value = "30")]
    wait: Duration,
    /// Runs only these checks.
    #[arg(long, value_name = "CHECK", value_delimiter = ',')]
    only: Vec<Check>,
    #[command(flatten)]
    commands: Commands,
}

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    if daemon.fake.is_some() {
        return Err(Failure::usage("conformance needs two daemons and cannot use --embedded"));
    }
    let mut pair = Pair::connect(daemon.builder, args).await?;
    let mut ending = Ending::after(None)?;
    let checked = ending.or(check(&mut pair, args, json)).await;
    let reset = pair.reset().await;
    reset
        .map_err(|finding| Failure::without_code(Exit::Failed, finding).about("cleanup failed"))?;
    checked.unwrap_or_else(|| Err(Failure::without_code(Exit::Failed, "interrupted")))
}

async fn check(pair: &mut Pair<'_>, args: &Args, json: bool) -> Result<(), Failure> {
    let mut report = Report::start([&pair.one, &pair.two].map(|it| it.client.daemon()), json)?;
    let checks = if args.only.is_empty() { Check::value_variants() } else { &args.only };
    for check in checks {
        report.add(*check, &Box::pin(check.run(pair)).await)?;
    }
    report.finish()
}
