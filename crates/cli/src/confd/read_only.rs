//! `quorate confd read-only`.

use serde_json::json;

use super::daemon::Daemon;
use crate::failure::Failure;
use crate::output::print;

/// Turns read-only mode on or off.
///
/// A read-only daemon refuses new write transactions, whatever its role. Needs no token and does not
/// disconnect the controller.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Whether to refuse writes.
    mode: Mode,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Mode {
    On,
    Off,
}

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    let result = daemon.builder.set_read_only(args.mode == Mode::On).await;
    result.map_err(|error| Failure::from(error).with("order", "read-only"))?;
    if json { print(json!({ "order": "read-only", "ok": true })) } else { Ok(()) }
}
