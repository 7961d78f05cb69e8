//! `quorate confd conformance`: checks what this project assumes against two scratch daemons.
//!
//! `silent-secondary` matters most. This check pauses the secondary and commits on the primary. It
//! passes if the commit meets both conditions:
//!
//! - The commit ends at least two ticks after the pause began.
//! - The commit ends no earlier than half a tick before the primary reports the secondary dead.
//!
//! With `--tick 0`, the setting for strict durability, the commit must instead stay blocked for all
//! of `--wait`, and end after `secondary-dead`. `silent-primary` is then skipped.
//!
//! `be-secondary-result` writes a value on the primary, so that the joining secondary has to copy
//! the database. A join produces two events: its result and `SECONDARY_INITIALIZED`. The check
//! reports their order and the time between them, and runs `--verify` when the result arrives. The
//! check fails if the result comes first, or if the value is missing. Without `--write` and
//! `--verify`, only the order is checked, and the report mentions the omission.
//!
//! To replay a file of `--record`, let `capture replay` play both daemons. Then run the checks with
//! the recorded HA addresses and the same `--only`:
//!
//! ```sh
//! capture replay run.json --verify --listen 127.0.0.1:14565 --listen 127.0.0.1:14566 &
//! CONFD_HA_TOKEN=any quorate confd conformance --overwrite-databases --addr 127.0.0.1:14565 --peer-addr 127.0.0.1:14566 \
//!     --ha-address 10.0.0.1 --peer-ha-address 10.0.0.2
//! ```
//!
//! The report is the same as in the recorded run. The file does not hold the results of `--write`
//! and the other shell commands. If you want to replay a run, record it without those options.

mod args;
mod checks;
mod pair;
#[cfg(feature = "fake")]
mod record;
mod report;

use clap::ValueEnum;
use confd_ha::Builder;

use self::checks::Check;
use self::pair::Pair;
use self::report::Report;
use super::daemon::Daemon;
use crate::ending::Ending;
use crate::failure::{Exit, Failure};

pub(crate) use self::args::Args;

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    if daemon.fake.is_some() {
        return Err(Failure::usage("conformance needs two daemons and cannot use --embedded"));
    }
    let builders = args.builders(daemon.builder);
    #[cfg(feature = "fake")]
    if let Some(file) = &args.record {
        let (recorder, builders) = record::Recorder::start(file, builders).await?;
        // The traffic of a run that fails is worth the most.
        let checked = Box::pin(check_and_reset(builders, args, json)).await;
        return recorder.finish().and(checked);
    }
    Box::pin(check_and_reset(builders, args, json)).await
}

async fn check_and_reset(builders: [Builder; 2], args: &Args, json: bool) -> Result<(), Failure> {
    let mut pair = Pair::connect(builders, args).await?;
    let mut ending = Ending::after(None)?;
    let checked = ending.or(check(&mut pair, args, json)).await;
    let reset = pair.reset().await;
    reset
        .map_err(|finding| Failure::without_code(Exit::Failed, finding).about("cleanup failed"))?;
    checked.unwrap_or_else(|| Err(Failure::without_code(Exit::Failed, "interrupted")))
}

async fn check(pair: &mut Pair<'_>, args: &Args, json: bool) -> Result<(), Failure> {
    let mut report =
        Report::start([&pair.one, &pair.two].map(|member| member.client.daemon()), json)?;
    let checks = if args.only.is_empty() { Check::value_variants() } else { &args.only };
    for check in checks {
        report.add(*check, &Box::pin(check.run(pair)).await)?;
    }
    report.finish()
}
