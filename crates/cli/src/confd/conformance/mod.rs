//! `quorate confd conformance`: checks what this project assumes against two scratch daemons.

mod args;
mod checks;
mod commands;
mod data;
mod events;
mod member;
mod observer;
mod orders;
mod pair;
#[cfg(feature = "fake")]
mod record;
mod report;
mod silence;
mod start;

use clap::ValueEnum;
use confd_ha::Builder;

pub(crate) use self::args::Args;
use self::checks::Check;
use self::pair::Pair;
use self::report::{Finding, Outcome, Report};
use super::daemon::Daemon;
use crate::ending::Ending;
use crate::failure::{Exit, Failure};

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
        report.add(*check, &Box::pin(run_check(*check, pair)).await)?;
    }
    report.finish()
}

async fn run_check(check: Check, pair: &mut Pair<'_>) -> Outcome {
    pair.reset().await.map_err(Finding::in_setup)?;
    match check {
        Check::BePrimary => orders::be_primary(pair).await,
        Check::BeSecondary => orders::be_secondary(pair).await,
        Check::BeSecondaryResult => events::be_secondary_result(pair).await,
        Check::BeSecondaryReconnect => orders::be_secondary_reconnect(pair).await,
        Check::BeNone => orders::be_none(pair).await,
        Check::BeRelay => orders::be_relay(pair).await,
        Check::SecondaryDead => orders::secondary_dead(pair).await,
        Check::PrimaryLost => orders::primary_lost(pair).await,
        Check::Switchover => orders::switchover(pair).await,
        Check::RepeatedOrder => orders::repeated(pair).await,
        Check::WrongToken => orders::wrong_token(pair).await,
        Check::NewController => orders::new_controller(pair).await,
        Check::Heartbeat => events::heartbeat(pair).await,
        Check::SyncEvent => events::sync(pair).await,
        Check::SecondaryWrites => data::secondary_writes(pair).await,
        Check::Replication => data::replication(pair, false).await,
        Check::ReadOnlyRequest => data::read_only_request(pair).await,
        Check::ReadOnly => data::read_only(pair).await,
        Check::ReadOnlyRoles => data::read_only_roles(pair).await,
        Check::ReadOnlyReplication => data::replication(pair, true).await,
        Check::StartRoles => start::roles(pair).await,
        Check::StartReadOnly => start::read_only(pair).await,
        Check::SilentPrimary => silence::primary(pair).await,
        Check::SilentSecondary if pair.args.tick.is_zero() => {
            silence::secondary_without_ticks(pair).await
        }
        Check::SilentSecondary => silence::secondary(pair).await,
    }
}
