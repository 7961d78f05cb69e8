//! The options of `quorate confd conformance`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::ArgGroup;
use confd_ha::Builder;

use super::checks::Check;
use super::commands::Commands;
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
    pub(super) peer_addr: Option<String>,
    /// The unix socket of daemon 2.
    #[arg(long, value_name = "PATH", group = "peer")]
    pub(super) peer_unix: Option<PathBuf>,
    /// The address at which daemon 2 reaches the HA port of daemon 1.
    #[arg(long, value_name = "IP")]
    pub(super) ha_address: IpAddr,
    /// The address at which daemon 1 reaches the HA port of daemon 2.
    #[arg(long, value_name = "IP")]
    pub(super) peer_ha_address: IpAddr,
    /// The tick timeout configured in both daemons; 0 if ticks are off, as for strict durability.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, default_value = "20")]
    pub(super) tick: Duration,
    /// How long to wait for an event, a role, a synchronisation or a command.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, default_value = "30")]
    pub(super) wait: Duration,
    /// Runs only these checks.
    #[arg(long, value_name = "CHECK", value_delimiter = ',')]
    pub(super) only: Vec<Check>,
    /// Writes the whole run's traffic to this file, without the token and the access check's secret.
    #[cfg(feature = "fake")]
    #[arg(long, value_name = "FILE")]
    pub(super) record: Option<PathBuf>,
    #[command(flatten)]
    pub(super) commands: Commands,
}

impl Args {
    /// Returns how to connect to both daemons, given the connection options of the first.
    pub(super) fn builders(&self, first: Builder) -> [Builder; 2] {
        let first = first.sync_timeout(self.wait);
        let second = match &self.peer_unix {
            Some(path) => first.clone().unix(path),
            None => first.clone().tcp(self.peer_addr.as_deref().unwrap_or_default()),
        };
        [first, second]
    }
}
