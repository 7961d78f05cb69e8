//! `quorate`: corosync and ConfD HA from a shell, without their libraries.

#![forbid(unsafe_code)]
// These macros panic on a closed pipe. Use `output` or `log`.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod cli;
mod commands;
mod help;
mod model;
mod util;

use std::process::ExitCode;

use clap::Parser;

use crate::cli::Cli;
use crate::commands::doctor;
use crate::util::failure::{Failure, in_one_line};
use crate::util::{hook, log};

fn main() -> ExitCode {
    if let Some(status) = hook::supervisor::run_if_requested() {
        return status;
    }
    #[cfg(feature = "fake")]
    if let Some(status) = commands::fake::holder::run_if_requested() {
        return status;
    }
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        // Help is an "error" too, which goes to standard output.
        Err(error) if error.use_stderr() && std::env::args_os().any(|word| word == "--json") => {
            return end(Err(Failure::usage(in_one_line(&error))), true);
        }
        Err(error) if error.use_stderr() && std::env::args_os().any(|word| word == "--nagios") => {
            return end(doctor::nagios::unknown(in_one_line(&error)), false);
        }
        // Parsed again, because only the help needs the groups and the examples.
        Err(error) => help::for_terminal().try_get_matches().err().unwrap_or(error).exit(),
    };
    let json = cli.json;
    let status = end(cli.run(), json);
    log::flush();
    status
}

/// An error goes to standard output as JSON, or to standard error as text.
fn end(outcome: Result<(), Failure>, as_json: bool) -> ExitCode {
    let Err(failure) = outcome else { return ExitCode::SUCCESS };
    let text = failure.to_string();
    if !text.is_empty() && (!as_json || !log::line(failure.to_json())) {
        log::warn(text);
    }
    failure.exit_code()
}
