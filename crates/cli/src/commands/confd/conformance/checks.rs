//! The assumptions about a daemon, and the checks of its commands and its database.
//!
//! A failing `--write` counts as a refusal only after it has succeeded on the same daemon.

use std::pin::pin;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use confd_ha::{ErrorCode, Event, HaEvent, HaState, Wait};
use quorate_codec::confd_ha::HaEventType;
use tokio::time::timeout;

use super::args::{Action, Args, fresh_value};
use super::pair::{Observer, Pair, find, link, of_type, verdict_limit};
use super::report::{Finding, Outcome, ensure, unless_skipped};
use super::{disconnection, transitions};

/// How long an acknowledgement is withheld: long enough for a slow daemon to change its role.
const HOLD: Duration = Duration::from_secs(3);

/// An assumption. The doc comments of the variants appear in `--help` and in the report.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Check {
    /// be-primary makes a primary and sends IS_PRIMARY.
    BePrimary,
    /// be-secondary links the nodes and sends SECONDARY_ARRIVED and SECONDARY_INITIALIZED.
    BeSecondary,
    /// be-secondary without waiting reports failure and success as BESECONDARY_RESULT, and success
    /// only after the copy has ended.
    BeSecondaryResult,
    /// be-secondary without waiting is executed even if a new HA socket is opened at once.
    BeSecondaryReconnect,
    /// be-none unlinks a secondary and sends IS_NONE and SECONDARY_DIED.
    BeNone,
    /// be-relay makes a relay, where the release supports it.
    BeRelay,
    /// secondary-dead disconnects the secondary.
    SecondaryDead,
    /// A secondary that loses its primary sends NOPRIMARY and has no role.
    PrimaryLost,
    /// Primary and secondary can swap roles without a restart.
    Switchover,
    /// A repeated command succeeds and keeps the nodes linked.
    RepeatedOrder,
    /// A secondary with another token is refused.
    WrongToken,
    /// A new controller evicts the previous one, and the role stays.
    NewController,
    /// Heartbeats and health checks arrive.
    Heartbeat,
    /// An unacknowledged event holds back the next change of role.
    SyncEvent,
    /// A secondary refuses writes until it loses its primary.
    SecondaryWrites,
    /// A secondary receives the primary's database and each later commit.
    Replication,
    /// A secondary drops an unresponsive primary with HA_NOTICK.
    SilentPrimary,
    /// A commit waits until an unresponsive secondary is dropped: at least two ticks or, without ticks,
    /// until secondary-dead.
    SilentSecondary,
    /// The request for read-only mode is accepted.
    ReadOnlyRequest,
    /// Read-only mode stops writes until it is turned off.
    ReadOnly,
    /// Read-only mode survives losing the primary and being promoted.
    ReadOnlyRoles,
    /// A read-only secondary still replicates.
    ReadOnlyReplication,
    /// Roles can be assigned in start phase 1, send their events, and survive phase 2.
    StartRoles,
    /// Read-only mode can be set in start phase 1, and survives phase 2.
    StartReadOnly,
    /// An eviction leaves event sockets and the listener open, so the evicted client stays away.
    Eviction,
    /// A client with reconnection, and its monitor, come back after a restart.
    RestartReconnect,
    /// A client without reconnection does not take a stop for an eviction.
    RestartLost,
    /// The status answers with the role none while a join is held, and while it copies.
    JoinStatus,
    /// A join sends neither IS_NONE nor NOPRIMARY as it leaves the previous role.
    JoinEvents,
    /// A repeated be-secondary without waiting sends BESECONDARY_RESULT too.
    RepeatedJoin,
    /// Promoting a secondary sends IS_PRIMARY, and neither NOPRIMARY nor IS_NONE after it.
    Promotion,
    /// The status shows a change of role as soon as a reply or an event has reported it.
    StatusOrder,
    /// Nothing. A recording of 0.1.15 or earlier has a reset of the daemons under this name.
    #[value(hide = true)]
    SecondaryReady,
}

impl Check {
    /// The assumption on which every guarantee of the agent rests.
    pub(super) const DECISIVE: Self = Self::SilentSecondary;

    /// Returns the checks to run, in their order.
    pub(super) fn selected(args: &Args) -> Vec<Self> {
        let all = Self::value_variants().iter().copied();
        let all = all.filter(|check| *check != Self::SecondaryReady);
        let mut checks = if args.only.is_empty() { all.collect() } else { args.only.clone() };
        // `--pause` may use a pid from before the restart.
        let has_both = args.commands.has(Action::Pause) && args.commands.has(Action::Restart);
        if let Some(first_restart) = checks.iter().position(Self::restarts).filter(|_| has_both) {
            checks[first_restart..].sort_by_key(|check| !check.pauses());
        }
        checks
    }

    fn pauses(&self) -> bool {
        matches!(self, Self::SilentPrimary | Self::SilentSecondary | Self::JoinStatus)
    }

    fn restarts(&self) -> bool {
        matches!(
            self,
            Self::StartRoles | Self::StartReadOnly | Self::RestartReconnect | Self::RestartLost
        )
    }

    /// Resets both daemons, and checks the assumption on them.
    pub(super) async fn run(self, pair: &mut Pair<'_>) -> Outcome {
        pair.reset().await.map_err(Finding::in_setup)?;
        match self {
            Self::BePrimary => be_primary(pair).await,
            Self::BeSecondary => be_secondary(pair).await,
            Self::BeSecondaryResult => be_secondary_result(pair).await,
            Self::BeSecondaryReconnect => be_secondary_reconnect(pair).await,
            Self::BeNone => be_none(pair).await,
            Self::BeRelay => be_relay(pair).await,
            Self::SecondaryDead => secondary_dead(pair).await,
            Self::PrimaryLost => primary_lost(pair).await,
            Self::Switchover => switchover(pair).await,
            Self::RepeatedOrder => repeated_order(pair).await,
            Self::WrongToken => wrong_token(pair).await,
            Self::NewController => new_controller(pair).await,
            Self::Heartbeat => heartbeat(pair).await,
            Self::SyncEvent => sync_event(pair).await,
            Self::SecondaryWrites => secondary_writes(pair).await,
            Self::Replication => replication(pair, false).await,
            Self::ReadOnlyRequest => read_only_request(pair).await,
            Self::ReadOnly => read_only(pair).await,
            Self::ReadOnlyRoles => read_only_roles(pair).await,
            Self::ReadOnlyReplication => replication(pair, true).await,
            Self::StartRoles => start_roles(pair).await,
            Self::StartReadOnly => start_read_only(pair).await,
            Self::SilentPrimary => silent_primary(pair).await,
            Self::SilentSecondary if pair.args.tick.is_zero() => {
                silent_secondary_without_ticks(pair).await
            }
            Self::SilentSecondary => silent_secondary(pair).await,
            Self::Eviction => disconnection::eviction(pair).await,
            Self::RestartReconnect => disconnection::restart_reconnect(pair).await,
            Self::RestartLost => disconnection::restart_lost(pair).await,
            Self::JoinStatus => transitions::join_status(pair).await,
            Self::JoinEvents => transitions::join_events(pair).await,
            Self::RepeatedJoin => transitions::repeated_join(pair).await,
            Self::Promotion => transitions::promotion(pair).await,
            Self::StatusOrder => transitions::status_order(pair).await,
            Self::SecondaryReady => Err(Finding::Skipped("this check was removed".into())),
        }
    }
}

async fn be_primary(Pair { one, .. }: &Pair<'_>) -> Outcome {
    let mut events = one.observe().await?;
    one.be_primary().await?;
    one.reaches(HaState::Primary, None).await?;
    events.expect(HaEventType::IsPrimary).await?;
    Ok(None)
}

async fn be_secondary(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let mut primary = one.observe().await?;
    let mut secondary = two.observe().await?;
    link(one, two).await?;
    let event = primary.expect(HaEventType::SecondaryArrived).await?;
    let is_named = matches!(event, HaEvent::SecondaryArrived(node) if node.id == two.node.id);
    ensure(is_named, "SECONDARY_ARRIVED names another node")?;
    secondary.expect(HaEventType::SecondaryInitialized).await?;
    Ok(None)
}

/// A daemon closes the previous HA socket, perhaps before it has read the order there.
async fn be_secondary_reconnect(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    /// The race is repeated, because a daemon may lose it only sometimes.
    const ROUNDS: usize = 5;
    one.be_primary().await?;
    for _ in 0..ROUNDS {
        two.follow(one, Wait::No).await?;
        two.client = two.builder.clone().connect().await?;
        two.reaches(HaState::Secondary, Some(one)).await?;
        two.reset().await?;
        one.reaches(HaState::Primary, None).await?;
    }
    Ok(None)
}

async fn be_none(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    let mut primary = one.observe().await?;
    let mut secondary = two.observe().await?;
    two.client.be_none().await?;
    two.reaches(HaState::None, None).await?;
    one.reaches(HaState::Primary, None).await?;
    secondary.expect(HaEventType::IsNone).await?;
    let event = primary.expect(HaEventType::SecondaryDied).await?;
    let is_named = matches!(event, HaEvent::SecondaryDied(node) if node.id == two.node.id);
    ensure(is_named, "SECONDARY_DIED names another node")?;
    Ok(None)
}

async fn be_relay(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    /// The protocol of NSO 6.7.
    const WITHOUT_RELAYS: u16 = 87;
    if two.client.daemon().protocol.0 >= WITHOUT_RELAYS {
        return Err(Finding::Skipped("this release has no relays".into()));
    }
    pair.link().await?;
    two.client.be_relay().await?;
    two.reaches(HaState::SecondaryRelay, Some(one)).await?;
    Ok(None)
}

async fn secondary_dead(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    one.client.secondary_dead(two.node.id.clone()).await?;
    one.reaches(HaState::Primary, None).await?;
    two.reaches(HaState::None, None).await?;
    Ok(None)
}

async fn primary_lost(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    pair.link().await?;
    let mut events = two.observe().await?;
    one.client.be_none().await?;
    events.expect(HaEventType::NoPrimary).await?;
    two.reaches(HaState::None, None).await?;
    let follows = events.arrives_soon(HaEventType::IsNone).await?;
    Ok(Some(if follows { "IS_NONE follows" } else { "no IS_NONE follows" }.into()))
}

async fn switchover(pair: &Pair<'_>) -> Outcome {
    pair.link().await?;
    link(&pair.two, &pair.one).await?;
    Ok(None)
}

async fn repeated_order(pair @ Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    one.client.be_none().await?;
    pair.link().await?;
    let mut primary = one.observe().await?;
    let mut secondary = two.observe().await?;
    one.be_primary().await?;
    one.reaches(HaState::Primary, Some(two)).await?;
    link(one, two).await?;
    let unlinked = tokio::try_join!(
        primary.arrives_soon(HaEventType::SecondaryDied),
        secondary.arrives_soon(HaEventType::NoPrimary),
    )?;
    ensure(unlinked == (false, false), "the secondary was disconnected")?;
    Ok(None)
}

async fn wrong_token(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.be_primary().await?;
    two.client = two.builder.clone().token(fresh_value()).connect().await?;
    let code = match two.follow(one, Wait::ForSync).await {
        Ok(()) => return Err(Finding::Failed("the secondary was admitted".into())),
        Err(error) => error.status().ok_or(error)?,
    };
    two.reaches(HaState::None, None).await?;
    if code == ErrorCode::HaBadToken {
        return Ok(None);
    }

    // NSO may use another code. Only a join with the right token shows that the token was the cause.
    let join = async {
        two.client = two.builder.clone().connect().await?;
        two.follow(one, Wait::ForSync).await?;
        two.reaches(HaState::Secondary, Some(one)).await
    };
    match join.await {
        Ok(()) => Ok(Some(format!("refused with {code}, and admitted with the right token"))),
        Err(cause) => {
            Err(Finding::Failed(format!("refused with {code}; with the right token, {cause}")))
        }
    }
}

async fn new_controller(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let previous = std::mem::replace(&mut one.client, one.builder.clone().connect().await?);
    let closed = timeout(verdict_limit(args), previous.lost()).await;
    ensure(closed.is_ok(), "the previous controller stays connected")?;
    one.reaches(HaState::Primary, Some(two)).await?;
    Ok(None)
}

async fn be_secondary_result(Pair { one, two, .. }: &Pair<'_>) -> Outcome {
    let mut events = two.observe().await?;
    two.follow(one, Wait::No).await?;
    let HaEvent::BeSecondaryResult(Err(code)) =
        events.expect(HaEventType::BeSecondaryResult).await?
    else {
        return Err(Finding::Failed("following a node without a role succeeded".into()));
    };
    // A new value forces a copy.
    let value = unless_skipped(one.write().await)?;
    one.be_primary().await?;
    two.follow(one, Wait::No).await?;
    let order = join_order(&mut events, async || match &value {
        Some(value) => unless_skipped(two.run(Action::Verify(value)).await),
        None => Ok(None),
    });
    let order = order.await?;
    two.reaches(HaState::Secondary, Some(one)).await?;
    Ok(Some(format!("without a primary: {code}; {order}")))
}

/// Follows a join to its end, and describes the order of its two events. Fails if the result comes
/// first, or if `has_data`, which is called when the result arrives, returns `false`.
async fn join_order(
    events: &mut Observer,
    has_data: impl AsyncFn() -> Result<Option<bool>, Finding>,
) -> Result<String, Finding> {
    let mut initialized_at = None;
    let result = find(&mut events.events, events.limit, |event| match event {
        Event::Ha { event: HaEvent::BeSecondaryResult(result), .. } => Some(result),
        Event::Ha { event: HaEvent::SecondaryInitialized(_), .. } => {
            initialized_at = Some(Instant::now());
            None
        }
        _ => None,
    });
    result
        .await?
        .ok_or_else(|| events.missing(HaEventType::BeSecondaryResult))?
        .map_err(|code| Finding::Failed(format!("following the primary failed: {code}")))?;
    let result_at = Instant::now();
    let initialized = async {
        match initialized_at {
            Some(time) => Ok(time),
            None => events.time_of(HaEventType::SecondaryInitialized).await,
        }
    };
    let (initialized, has_data) = tokio::try_join!(initialized, has_data())?;
    let data = match has_data {
        Some(true) => "the data were there",
        Some(false) => "the data were missing",
        None => "a copy is not checked without --write and --verify",
    };
    if initialized_at.is_none() {
        let gap = initialized - result_at;
        let text = format!("the result came {gap:.1?} before SECONDARY_INITIALIZED; {data}");
        return Err(Finding::Failed(text));
    }
    let gap = (result_at - initialized).as_secs() + 1;
    let text = format!("the result came within {gap} s after SECONDARY_INITIALIZED; {data}");
    ensure(has_data != Some(false), &text)?;
    Ok(text)
}

async fn heartbeat(Pair { one, args, .. }: &Pair<'_>) -> Outcome {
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

async fn sync_event(Pair { one, args, .. }: &Pair<'_>) -> Outcome {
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

async fn secondary_writes(pair: &Pair<'_>) -> Outcome {
    pair.two.write().await?;
    pair.link().await?;
    ensure(!pair.two.is_writable().await?, "the secondary accepted a write")?;
    pair.orphan().await?;
    ensure(pair.two.is_writable().await?, "it still refuses writes without a primary")?;
    Ok(None)
}

async fn replication(pair: &mut Pair<'_>, read_only: bool) -> Outcome {
    let copied = pair.one.write().await?;
    let discarded = pair.two.write().await?;
    pair.two.require("--verify", Action::Verify(&discarded)).await?;
    if pair.two.run(Action::Verify(&copied)).await? {
        return Err(Finding::Inconclusive(
            "--verify finds a value that daemon 2 cannot have".into(),
        ));
    }
    if read_only {
        pair.two.set_read_only(true).await?;
    }
    pair.link().await?;
    let has = async |value: &str| pair.two.run(Action::Verify(value)).await;
    ensure(has(&copied).await?, "the database was not copied")?;
    ensure(!has(&discarded).await?, "the secondary kept its own data")?;
    ensure(has(&pair.one.write().await?).await?, "an acknowledged commit is missing")?;
    Ok(None)
}

async fn read_only_request(Pair { one, .. }: &mut Pair<'_>) -> Outcome {
    for read_only in [true, true, false, false] {
        one.set_read_only(read_only).await?;
    }
    Ok(None)
}

async fn read_only(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.be_primary().await?;
    for (member, name) in [(one, "the primary"), (two, "a node without a role")] {
        member.write().await?;
        member.set_read_only(true).await?;
        ensure(!member.is_writable().await?, format!("{name} accepted a write"))?;
        member.set_read_only(false).await?;
        ensure(member.is_writable().await?, format!("{name} stayed read-only"))?;
    }
    Ok(None)
}

async fn read_only_roles(pair: &mut Pair<'_>) -> Outcome {
    pair.two.write().await?;
    pair.link().await?;
    pair.two.set_read_only(true).await?;
    pair.orphan().await?;
    ensure(!pair.two.is_writable().await?, "it accepted a write after losing its primary")?;
    pair.two.be_primary().await?;
    ensure(!pair.two.is_writable().await?, "it accepted a write after its promotion")?;
    Ok(None)
}

async fn start_roles(Pair { one, two, .. }: &mut Pair<'_>) -> Outcome {
    one.restart().await?;
    let mut events = one.observe().await?;
    one.be_primary().await?;
    events.expect(HaEventType::IsPrimary).await?;
    one.finish_start().await?;
    one.reaches(HaState::Primary, None).await?;

    two.restart().await?;
    let mut events = two.observe().await?;
    two.follow(one, Wait::No).await?;
    events.expect(HaEventType::SecondaryInitialized).await?;
    two.finish_start().await?;
    two.reaches(HaState::Secondary, Some(one)).await?;
    one.reaches(HaState::Primary, Some(two)).await?;
    Ok(None)
}

async fn start_read_only(Pair { one, .. }: &mut Pair<'_>) -> Outcome {
    one.write().await?;
    one.restart().await?;
    one.set_read_only(true).await?;
    one.finish_start().await?;
    ensure(!one.is_writable().await?, "it accepted a write in phase 2")?;
    one.set_read_only(false).await?;
    ensure(one.is_writable().await?, "it stayed read-only")?;
    Ok(None)
}

async fn silent_primary(pair: &mut Pair<'_>) -> Outcome {
    if pair.args.tick.is_zero() {
        return Err(Finding::Skipped("needs ticks".into()));
    }
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let mut events = two.observe().await?;
    events.limit = silence_limit(args);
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

async fn silent_secondary(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let mut events = one.observe().await?;
    events.limit = silence_limit(args);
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
        let committed =
            args.commands.run(Action::Write(&fresh_value()), 1, silence_limit(args)).await?;
        Ok::<_, Finding>((committed, start.elapsed()))
    };
    let death = async { events.expect(HaEventType::SecondaryDied).await.map(|_| start.elapsed()) };
    let (write, dropped) = tokio::join!(write, death);
    if dropped.is_err() && !one.client.status().await?.nodes.is_empty() {
        return Err(still_linked());
    }
    let (committed, ended) = write?;
    let dropped = dropped?;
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

/// Strict durability relies on this: only the controller releases the commit.
async fn silent_secondary_without_ticks(pair: &mut Pair<'_>) -> Outcome {
    pair.link().await?;
    let Pair { one, two, args } = pair;
    let before = Instant::now();
    one.write().await?;
    // Otherwise a slow command could pass for a commit that waits.
    if before.elapsed() > args.wait / 2 {
        return Err(Finding::Inconclusive("--write takes over half of --wait".into()));
    }
    two.pause().await?;
    let start = Instant::now();
    let value = fresh_value();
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

/// How long a daemon may take to drop a silent peer.
fn silence_limit(args: &Args) -> Duration {
    args.tick.saturating_mul(4).saturating_add(args.wait)
}

fn still_linked() -> Finding {
    Finding::Inconclusive("the nodes are still linked; check --pause and --tick".into())
}
