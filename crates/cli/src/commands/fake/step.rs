//! `quorate fake step`.

use std::time::Duration;

use quorate_fixtures::commands::fake_corosync::SCRIPT_HELP;
use quorate_fixtures::corosync::Step;

use super::client::Fake;
use crate::util::bytes::quoted_excerpt;
use crate::util::failure::Failure;
use crate::util::seconds;

/// Partitions, heals, crashes or pauses a fake corosync, and waits until its cluster has settled.
///
/// The cluster has settled when every failure has been detected and every ring has synchronized. Its
/// clients may not have handled their notifications yet.
#[derive(Debug, clap::Args)]
#[command(after_help = SCRIPT_HELP)]
pub(crate) struct Args {
    /// Any step of a script except repeat, such as: partition 1,2 / 3
    #[arg(value_name = "STEP", required = true)]
    words: Vec<String>,
    /// Fails if the cluster has not settled after this time. By default, there is no limit.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive)]
    max_wait: Option<Duration>,
    #[command(flatten)]
    fake: Fake,
}

pub(super) fn run(args: &Args) -> Result<(), Failure> {
    let text = args.words.join(" ");
    let text = text.trim();
    let problem = match text.parse() {
        Ok(Step::Repeat) => "only a script can repeat",
        Ok(_) => return args.fake.call(&format!("step {text}"), args.max_wait).map(drop),
        Err(problem) => problem,
    };
    let failure = Failure::usage(problem).about(quoted_excerpt(text.as_bytes()));
    Err(failure.advise("--help lists the steps"))
}
