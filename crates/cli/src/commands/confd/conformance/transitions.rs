//! The checks of what the status and the events show while a role changes.

use std::time::{Duration, Instant};

use confd_ha::{ErrorKind, Event, HaEvent, HaState, Wait};
use quorate_codec::confd_ha::HaEventType;
use tokio::time::sleep;

use super::args::Action;
use super::pair::{Member, Observer, POLL_INTERVAL, Pair, QUIET, find};
use super::report::{Finding, Outcome, ensure, unless_skipped};

/// How far a status has to be from both ends of a copy to be inside it. Replies and events travel
/// separately, so a smaller distance shows nothing.
const MARGIN: Duration = Duration::from_millis(100);

/// No event marks the start of a join, so a watch believes the first status after it. The agent
/// takes a secondary for in sync if it has not ordered the join itself.
pub(super) async fn join_status(Pair { one, two, args }: &mut Pair<'_>) -> Outcome {
    args.commands.require(Action::Pause)?;
    // A new value forces a copy.
    let value = one.write().await?;
    let setup = async {
        one.be_primary().await?;
        two.be_primary().await?;
        two.reaches(HaState::Primary, None).await?;
        Ok((one.observe().await?, two.observe().await?))
    };
    let (mut primary, mut secondary) = setup.await.map_err(Finding::in_setup)?;
    one.pause().await?;
    two.follow(one, Wait::No).await?;
    status_while_held(two, &mut secondary).await?;

    // The copy can be over before the command has returned.
    let copy = status_during_copy(two, &value, &mut primary, &mut secondary);
    let (resumed, outcome) = tokio::join!(one.resume(), copy);
    resumed.and(outcome)
}

async fn status_while_held(member: &Member<'_>, events: &mut Observer) -> Result<(), Finding> {
    const STAGE: &str = "while the join was held";
    let start = Instant::now();
    while start.elapsed() < QUIET {
        let role = role_at(member, STAGE).await?;
        if role != HaState::None {
            if end_of_copy(events, QUIET).await?.is_some() {
                let text = "the join ended although the primary was paused; check --pause";
                return Err(Finding::Inconclusive(text.into()));
            }
            return Err(Finding::Failed(format!("{STAGE}, the status said {role}")));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn status_during_copy(
    member: &Member<'_>,
    value: &str,
    primary: &mut Observer,
    secondary: &mut Observer,
) -> Outcome {
    const STAGE: &str = "during the copy";
    // `--resume` runs meanwhile, and has a limit of its own.
    let limit = secondary.limit.saturating_mul(2);
    primary.limit = limit;
    let mut without_role = Vec::new();
    let became_secondary = async {
        let start = Instant::now();
        loop {
            let asked = Instant::now();
            let role = role_at(member, STAGE).await?;
            let answered = Instant::now();
            match role {
                HaState::None => without_role.push((asked, answered)),
                HaState::Secondary => {
                    let has_data = unless_skipped(member.run(Action::Verify(value)).await)?;
                    return Ok((asked, answered, has_data));
                }
                _ => return Err(Finding::Failed(format!("{STAGE}, the status said {role}"))),
            }
            ensure(start.elapsed() < limit, "the status never said secondary")?;
            sleep(POLL_INTERVAL).await;
        }
    };
    let ended = async {
        let time = end_of_copy(secondary, limit).await?;
        time.ok_or_else(|| secondary.missing(HaEventType::SecondaryInitialized))
    };
    let began = primary.time_of(HaEventType::SecondaryArrived);
    let (began, ended, (asked, answered, has_data)) =
        tokio::try_join!(began, ended, became_secondary)?;

    let lead = ended - answered;
    ensure(lead < MARGIN, format!("the status said secondary {lead:.1?} before the copy ended"))?;
    ensure(has_data != Some(false), "the status said secondary while the data were missing")?;
    // A longer copy would make this status time out.
    let wait = answered.min(ended) - asked;
    ensure(wait < QUIET, format!("the status waited {wait:.1?} for the copy to end"))?;

    let length = ended - began;
    let is_inside = |(asked, answered): &&(Instant, Instant)| {
        began + MARGIN <= *asked && *answered + MARGIN <= ended
    };
    match without_role.iter().filter(is_inside).count() {
        0 => Err(Finding::Skipped(format!(
            "none while held, but no status was answered well inside the copy of {length:.1?}; \
             repeat the check with a large database"
        ))),
        count => Ok(Some(format!(
            "none while held, and in {count} of {count} answers during a copy of {length:.1?}"
        ))),
    }
}

/// Returns when a join's copy ended, if it does within the limit. A join that fails shows nothing.
async fn end_of_copy(events: &mut Observer, limit: Duration) -> Result<Option<Instant>, Finding> {
    let end = find(&mut events.events, limit, |event| match event {
        Event::Ha { event: HaEvent::SecondaryInitialized(_), .. } => Some(Ok(Instant::now())),
        Event::Ha { event: HaEvent::BeSecondaryResult(Err(code)), .. } => Some(Err(code)),
        _ => None,
    });
    end.await?.transpose().map_err(|code| Finding::Inconclusive(format!("the join failed: {code}")))
}

/// Asks for the role once. `stage` says when, in case the daemon does not tell.
async fn role_at(member: &Member<'_>, stage: &str) -> Result<HaState, Finding> {
    match member.client.status().await {
        Ok(status) => Ok(status.state),
        Err(error) if error.is_timeout() => {
            Err(Finding::Failed(format!("{stage}, the status got no answer within --timeout")))
        }
        Err(error) => Err(Finding::Failed(format!("{stage}, {}", Finding::from(error)))),
    }
}

/// A program that follows a primary takes either event for the end of its new role.
pub(super) async fn join_events(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    one.be_primary().await.map_err(|error| Finding::from(error).in_setup())?;
    let mut events = two.observe().await?;
    // Discards a late event of the reset.
    events.collect().await?;
    two.follow(one, Wait::ForSync).await?;
    keeps_role(&mut events, "a node without a role joined").await?;

    // With two daemons, only another id makes a secondary leave its primary for a new join.
    let renamed = two.client.be_secondary("conformance3", one.node.clone(), Wait::ForSync).await;
    let refusal = match renamed {
        Ok(()) => keeps_role(&mut events, "a secondary joined anew").await.map(|()| None)?,
        Err(error) => Some(error.status().ok_or(error)?),
    };

    let setup = async {
        two.be_primary().await?;
        one.reaches(HaState::Primary, None).await?;
        events.collect().await
    };
    setup.await.map_err(Finding::in_setup)?;
    two.follow(one, Wait::ForSync).await?;
    keeps_role(&mut events, "a primary joined").await?;
    match refusal {
        None => Ok(None),
        Some(code) => Err(Finding::Skipped(format!(
            "unknown for a secondary, whose join with a new id was refused: {code}"
        ))),
    }
}

pub(super) async fn promotion(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    let mut events = two.observe().await?;
    two.be_primary().await?;
    events.expect(HaEventType::IsPrimary).await?;
    // The previous primary may close their connection only now.
    one.client.be_none().await?;
    keeps_role(&mut events, "it had sent IS_PRIMARY").await?;
    two.reaches(HaState::Primary, None).await?;
    Ok(None)
}

/// Fails if daemon 2 has sent, or soon sends, an event that ends a role.
async fn keeps_role(events: &mut Observer, occasion: &str) -> Result<(), Finding> {
    let kinds = events.collect().await?;
    let ends_role =
        |kind: &HaEventType| matches!(kind, HaEventType::IsNone | HaEventType::NoPrimary);
    let Some(kind) = kinds.into_iter().find(ends_role) else { return Ok(()) };
    let name = kind.name().unwrap_or_default();
    Err(Finding::Failed(format!("daemon 2 sent {name} when {occasion}")))
}

pub(super) async fn repeated_join(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let join = || two.client.be_secondary_joined(two.node.id.clone(), one.node.clone());
    let setup = async {
        one.be_primary().await?;
        join().await?;
        two.reaches(HaState::Secondary, Some(one)).await
    };
    setup.await.map_err(Finding::in_setup)?;
    match join().await {
        Err(error) if error.kind() == ErrorKind::Timeout => {
            return Err(Finding::Failed("the repeated join got no BESECONDARY_RESULT".into()));
        }
        result => result?,
    }
    two.reaches(HaState::Secondary, Some(one)).await?;
    Ok(None)
}

/// A watch keeps a status until the next event, so one that lags would stay.
pub(super) async fn status_order(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let shows = async |member: &Member<'_>, expected: HaState, stage: &str| {
        let role = role_at(member, stage).await?;
        ensure(role == expected, format!("{stage}, the status said {role}"))
    };
    let mut events = two.observe().await?;
    one.be_primary().await?;
    shows(one, HaState::Primary, "after the reply to be-primary").await?;
    two.follow(one, Wait::ForSync).await?;
    shows(two, HaState::Secondary, "after the reply to be-secondary").await?;
    events.expect(HaEventType::SecondaryInitialized).await?;

    one.client.be_none().await?;
    shows(one, HaState::None, "after the reply to be-none").await?;
    events.expect(HaEventType::NoPrimary).await?;
    shows(two, HaState::None, "after NOPRIMARY").await?;

    one.be_primary().await?;
    two.client.be_secondary_joined(two.node.id.clone(), one.node.clone()).await?;
    shows(two, HaState::Secondary, "after BESECONDARY_RESULT").await?;
    Ok(None)
}
