//! `quorate fake`: simulated daemons for testing clients.
//!
//! libqb's socket names are fixed, and belong to a network namespace. So each node that runs a program
//! gets a namespace, in which a [`holder`] process creates sockets for the fake. `exec` receives that
//! namespace from the [`control`] socket, enters it, and becomes the program.

mod client;
mod control;
mod exec;
pub(crate) mod holder;
mod message;
mod step;

use std::error::Error;

use quorate_codec::qb::CsError;
use quorate_fixtures::commands::{fake_confd, fake_corosync, with_causes};
use quorate_fixtures::corosync::engine::FileError;

use self::control::Control;
use crate::util::failure::{Exit, Failure};

/// Simulates corosync or ConfD, for testing clients.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Daemon {
    Corosync(fake_corosync::Args),
    Exec(exec::Args),
    Step(step::Args),
    Confd(fake_confd::Args),
}

pub(crate) async fn run(daemon: Daemon) -> Result<(), Failure> {
    let served = match daemon {
        Daemon::Corosync(args) => corosync(&args).await,
        Daemon::Exec(args) => return Err(exec::run(&args)),
        Daemon::Step(args) => return step::run(&args),
        Daemon::Confd(args) => fake_confd::run(args).await,
    };
    served.map_err(|error| match error.is::<FileError>() {
        true => Failure::usage(error),
        false => Failure::new(Exit::Failed, CsError::Library, with_causes(&*error)),
    })
}

async fn corosync(args: &fake_corosync::Args) -> Result<(), Box<dyn Error>> {
    let server = fake_corosync::Server::start(args)?;
    let Some(control) = Control::bind(&server)? else { return server.run().await };
    tokio::select! {
        // The script's first steps come before any request.
        biased;
        ended = server.run() => ended,
        never = control.serve() => match never {},
    }
}
