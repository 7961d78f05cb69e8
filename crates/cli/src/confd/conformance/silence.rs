//! Checks with a daemon that stops responding while its connections stay open.

use std::time::{Duration, Instant};

use confd_ha::{ErrorCode, HaEvent, HaState};
use quorate_codec::confd_ha::HaEventType;

use super::Args;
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
    Ok(Some(format!("gave up after {elapsed:.1?}")))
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
