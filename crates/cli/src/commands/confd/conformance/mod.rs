//! `quorate confd conformance`: checks what this project assumes against two scratch daemons.

mod args;
mod checks;
mod disconnection;
mod pair;
#[cfg(feature = "fake")]
mod record;
mod report;
mod transitions;

use confd_ha::Builder;
use tokio::sync::Mutex;

use self::checks::Check;
use self::pair::Pair;
use self::report::Report;
use super::daemon::Daemon;
use crate::util::ending::interrupted;
use crate::util::failure::{Exit, Failure};
use crate::util::log;

pub(crate) use self::args::Args;

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    if daemon.fake.is_some() {
        return Err(Failure::usage("conformance needs two daemons and cannot use --embedded"));
    }
    daemon.announce_eviction("conformance");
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
    let start_lock = Mutex::new(());
    let mut pair = Pair::connect(builders, args, &start_lock).await?;
    let signal = interrupted()?;
    let interruption = async {
        signal.await;
        // Killing a start halfway would leave a daemon that cannot be reset.
        if start_lock.try_lock().is_err() {
            log::warn("waiting for --restart or --start-phase2 to end");
            drop(start_lock.lock().await);
        }
    };
    let checked = tokio::select! {
        biased;
        () = interruption => Err(Failure::without_code(Exit::Failed, "interrupted")),
        checked = check(&mut pair, args, json) => checked,
    };
    let reset = pair.reset().await;
    reset
        .map_err(|finding| Failure::without_code(Exit::Failed, finding).about("cleanup failed"))?;
    checked
}

async fn check(pair: &mut Pair<'_>, args: &Args, json: bool) -> Result<(), Failure> {
    let mut report =
        Report::start([&pair.one, &pair.two].map(|member| member.client.daemon()), json)?;
    for check in Check::selected(args) {
        report.add(check, &Box::pin(check.run(pair)).await)?;
    }
    report.finish()
}
