//! Checks of subscriptions.

use std::pin::pin;
use std::time::Duration;

use confd_ha::{Event, HaEvent, HaState, Wait};
use quorate_codec::confd_ha::HaEventType;

use super::observer::{find, of_type};
use super::pair::Pair;
use super::report::{Finding, Outcome, ensure};

/// How long an acknowledgement is withheld: long enough for a slow daemon to change its role.
const HOLD: Duration = Duration::from_secs(3);

pub(super) async fn be_secondary_result(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let mut events = two.observe().await?;
    two.follow(one, Wait::No).await?;
    let HaEvent::BeSecondaryResult(Err(code)) =
        events.expect(HaEventType::BeSecondaryResult).await?
    else {
        return Err(Finding::Failed("following a node without a role succeeded".into()));
    };
    one.be_primary().await?;
    two.follow(one, Wait::No).await?;
    if let HaEvent::BeSecondaryResult(Err(code)) =
        events.expect(HaEventType::BeSecondaryResult).await?
    {
        return Err(Finding::Failed(format!("following the primary failed: {code}")));
    }
    two.reaches(HaState::Secondary, Some(one)).await?;
    Ok(Some(format!("without a primary: {code}")))
}

pub(super) async fn heartbeat(Pair { one, args, .. }: &Pair<'_>) -> Outcome {
    let interval = Duration::from_secs(1);
    let mut beats = one.client.events().heartbeat(interval).subscribe().await?;
    let mut checks = one.client.events().health_check(interval).subscribe().await?;
    let limit = args.wait.saturating_add(interval);
    let (beat, check) = tokio::try_join!(
        find(&mut beats, limit, |event| matches!(event, Event::Heartbeat).then_some(())),
        find(&mut checks, limit, |event| matches!(event, Event::HealthCheck).then_some(())),
    )?;
    ensure(beat.is_some(), "no heartbeat arrived")?;
    ensure(check.is_some(), "no health check arrived")?;
    Ok(None)
}

pub(super) async fn sync(Pair { one, args, .. }: &Pair<'_>) -> Outcome {
    let mut events = one.client.events().sync().subscribe().await?;
    let client = one.client.with_timeout(args.wait.saturating_add(HOLD));
    // The daemon may hold back the reply to either order.
    let mut orders = pin!(async {
        client.be_primary(one.node.id.clone()).await?;
        client.be_none().await
    });
    let hold = async {
        let guard = find(&mut events, args.wait, |event| match event {
            Event::Ha { ack, .. } => ack,
            _ => None,
        });
        let guard = guard.await?;
        tokio::time::sleep(HOLD).await;
        ensure(guard.is_some(), "no event arrived")
    };
    tokio::select! {
        biased;
        done = &mut orders => {
            done?;
            return Err(Finding::Failed("the role changed before the acknowledgement".into()));
        }
        held = hold => held?,
    }
    let (done, event) =
        tokio::join!(orders, find(&mut events, args.wait, of_type(HaEventType::IsNone)));
    done?;
    ensure(event?.is_some(), "no event followed the acknowledgement")?;
    Ok(None)
}
