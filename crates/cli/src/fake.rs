//! `quorate fake`: daemons to try clients on.

use quorate_codec::qb::CsError;
use quorate_fixtures::commands::{fake_confd, fake_corosync, with_causes};

use crate::failure::{Exit, Failure};

/// Simulates corosync or ConfD, for testing clients.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Daemon {
    Corosync(fake_corosync::Args),
    Confd(fake_confd::Args),
}

/// Serves until it is interrupted.
pub(crate) async fn run(daemon: Daemon) -> Result<(), Failure> {
    let served = match daemon {
        Daemon::Corosync(args) => fake_corosync::run(&args).await,
        Daemon::Confd(args) => fake_confd::run(args).await,
    };
    served.map_err(|error| Failure::new(Exit::Failed, CsError::Library, with_causes(&*error)))
}
