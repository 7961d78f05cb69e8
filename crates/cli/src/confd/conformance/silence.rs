//! Checks with a daemon that stops responding while its connections stay open.

use std::pin::pin;
use std::time::{Duration, Instant};

use confd_ha::{ErrorCode, HaEvent, HaState};
use quorate_codec::confd_ha::HaEventType;
use tokio::time::timeout;

use super::args::Args;
use super::commands::{Action, fresh_value};
use super::pair::Pair;
use super::report::{Finding, Outcome, ensure};

/// How long a daemon may take to give up a silent peer.
fn limit(args: &Args) -> Duration {
    args.tick.saturating_mul(4).saturating_add(args.wait)
}

fn still_linked() -> Finding {
    Finding::Inconclusive("the nodes are still linked; check --pause and --tick".into())
}

pub(super) async fn primary(pair: &mut Pair<'_>) -> Outcome {
    if pair.args.tick.is_zero() {
        return Err(Finding::Skipped("needs ticks".into()));
    }
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let mut events = two.observe().await?;
    events.limit = limit(args);
    let start = Instant::now();
    one.pause().await?;
    let event = events.expect(HaEventType::NoPrimary).await;
    let elapsed = start.elapsed();
    if event.is_err() && !two.client.status().await?.nodes.is_empty() {
        return Err(still_linked());
    }
    if let HaEvent::NoPrimary { reason } = event? {
        ensure(reason == ErrorCode::HaNoTick, format!("the reason is {reason}"))?;
    }
    two.reaches(HaState::None, None).await?;
    Ok(Some(format!("dropped after {elapsed:.1?}")))
}

pub(super) async fn secondary(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let mut events = one.observe().await?;
    events.limit = limit(args);
    let before = Instant::now();
    one.write().await?;
    let start = Instant::now();
    two.pause().await?;
    // Otherwise a slow command could pass for a commit that waits.
    if before.elapsed() > args.tick {
        let text = "--write and --pause take longer than a tick; configure a longer tick timeout";
        return Err(Finding::Inconclusive(text.into()));
    }
    let write = async {
        let committed = args.commands.run(Action::Write(&fresh_value()), 1, limit(args)).await?;
        Ok::<_, Finding>((committed, start.elapsed()))
    };
    let death = async { events.expect(HaEventType::SecondaryDied).await.map(|_| start.elapsed()) };
    let (write, dropped) = tokio::join!(write, death);
    if dropped.is_err() && !one.client.status().await?.nodes.is_empty() {
        return Err(still_linked());
    }
    let ((committed, ended), dropped) = (write?, dropped?);
    let verb = if committed { "succeeded" } else { "failed" };
    let times = format!(
        "the commit {verb} after {ended:.1?}; the secondary was dropped after {dropped:.1?}"
    );
    // The event and the command's exit travel separately, so allow half a tick between them.
    let waited =
        ended >= args.tick.saturating_mul(2) && dropped.saturating_sub(ended) <= args.tick / 2;
    match (waited, committed) {
        (true, _) => Ok(Some(times)),
        (false, true) => Err(Finding::Failed(times)),
        (false, false) => Err(Finding::Inconclusive(times)),
    }
}

/// What strict durability relies on: only the controller releases the commit.
pub(super) async fn secondary_without_ticks(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let before = Instant::now();
    one.write().await?;
    // Otherwise a slow command could pass for a commit that waits.
    if before.elapsed() > args.wait / 2 {
        return Err(Finding::Inconclusive("--write takes over half of --wait".into()));
    }
    two.pause().await?;
    let (start, value) = (Instant::now(), fresh_value());
    let mut write = pin!(args.commands.run(Action::Write(&value), 1, Duration::MAX));
    if let Ok(committed) = timeout(args.wait, &mut write).await {
        let early = format!("after {:.1?}, before secondary-dead", start.elapsed());
        return Err(match committed? {
            true => Finding::Failed(format!("the commit succeeded {early}")),
            false => Finding::Inconclusive(format!("the commit failed {early}")),
        });
    }
    one.client.secondary_dead(two.node.id.clone()).await?;
    let released = timeout(args.wait, write).await;
    let committed = released
        .map_err(|_| Finding::Failed("secondary-dead did not release the commit".into()))??;
    let verb = if committed { "succeeded" } else { "failed" };
    Ok(Some(format!("the commit waited {:.1?}, and {verb} after secondary-dead", args.wait)))
}
