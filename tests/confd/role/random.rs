//! Random goals, restarts, hangs, cancellations and changes of holder, with each quirk of the fake.

use std::time::Duration;

use confd_ha::role::{Goal, Holder, HolderBuilder, Reason, State};
use confd_ha::{Client, ErrorCode, HaState, Node};
use fastrand::Rng;
use quorate_codec::confd_ha::{HaEventType, Order, OrderNumber};
use quorate_fixtures::confd::{self, FakeConfd, Quirk, Reaction};
use quorate_tests::runtime::paused;
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::thorough::scaled;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use super::{SECOND, SETTLED, n1, promotions, with_primary};

const QUIRKS: [Quirk; 26] = [
    Quirk::OmitsEvent(HaEventType::IsPrimary),
    Quirk::OmitsEvent(HaEventType::IsNone),
    Quirk::OmitsEvent(HaEventType::NoPrimary),
    Quirk::OmitsEvent(HaEventType::BeSecondaryResult),
    Quirk::AsyncReplication,
    Quirk::StaysSecondary,
    Quirk::RepeatedOrderDisconnects,
    Quirk::IgnoresToken,
    Quirk::KeepsController,
    Quirk::ControllerResetsRole,
    Quirk::IgnoresSyncSubscribers,
    Quirk::WritableSecondary,
    Quirk::SkipsCopy,
    Quirk::IgnoresReadOnly,
    Quirk::RoleChangeClearsReadOnly,
    Quirk::ReadOnlyStopsReplication,
    Quirk::EarlyJoinResult,
    Quirk::ChecksVersionFirst,
    Quirk::EvictionClosesEvents,
    Quirk::StatusDuringJoin(HaState::Secondary),
    Quirk::StatusDuringJoin(HaState::Primary),
    Quirk::JoinDelaysStatus,
    Quirk::JoinReportsLeaving,
    Quirk::RepeatedJoinIsSilent,
    Quirk::PromotionLosesPrimary,
    Quirk::SecondaryDuringCopy,
];

/// How long the holder takes to notice a daemon that has started: its interval of attempts, and a timer's tick.
const NOTICE: Duration = Duration::from_millis(260);

struct Run<'a> {
    rng: Rng,
    tally: &'a Tally,
    quirk: Quirk,
    builder: confd::Builder,
    /// `None` while the daemon is stopped.
    fake: Option<FakeConfd>,
    settings: HolderBuilder,
    holder: Holder,
    is_hung: bool,
    /// The daemon has become writable by itself, and the holder has had no time to notice.
    is_unnoticed: bool,
    /// How many answers of this daemon were to be delayed.
    delays: usize,
    /// How many promotions the program has asked for that no daemon before this one has received.
    elections: usize,
}

impl Run<'_> {
    async fn step(&mut self) {
        match (self.rng.u32(..14), &self.fake) {
            (0..=4, _) => {
                let goal = self.goal();
                self.set_goal(goal);
            }
            (5, Some(_)) => self.stop().await,
            (5 | 6, _) => {
                self.stop().await;
                self.start().await;
            }
            (7, Some(_)) => self.set_hung(!self.is_hung),
            (8, Some(fake)) if fake.status().state == HaState::Secondary => {
                fake.lose_primary(ErrorCode::HaNoTick);
                self.is_unnoticed = true;
            }
            (9, Some(fake)) => {
                let orders = [OrderNumber::BePrimary, OrderNumber::BeNone, OrderNumber::Status];
                let order = self.rng.choice(orders).unwrap();
                fake.react(order, Reaction::Delay(self.rng.u32(..8) * SECOND));
                self.delays += 1;
            }
            (10, Some(fake)) => fake.set_sync_delay(self.rng.u32(..4) * self.rng.u32(..8) * SECOND),
            (11, _) => self.detach().await,
            (12, Some(_)) if !self.is_hung && self.can_evict() => self.evict().await,
            _ => drop(timeout(Duration::ZERO, self.holder.changed()).await),
        }
        // The next step often interrupts the holder between two messages.
        for _ in 0..self.rng.u32(..40) {
            self.check(false);
            yield_now().await;
        }
        if self.rng.bool() {
            for _ in 0..self.rng.u32(1..8) {
                sleep(NOTICE * 2_u32.pow(self.rng.u32(..6))).await;
                self.is_unnoticed &= self.is_hung;
                self.check(true);
            }
        }
    }

    fn goal(&mut self) -> Goal {
        let absent = Node::new("n3", "10.0.0.3");
        let goals = [Goal::Closed, Goal::Primary, Goal::Secondary(n1()), Goal::Secondary(absent)];
        self.rng.choice(goals).unwrap()
    }

    fn set_goal(&mut self, goal: Goal) {
        let now = self.holder.now();
        self.elections += usize::from(goal == Goal::Primary && now.goal != goal);
        self.tally.count("a copy is cancelled", now.state == State::Copying && now.goal != goal);
        self.holder.set_goal(goal);
    }

    async fn stop(&mut self) {
        let Some(fake) = self.fake.take() else { return };
        self.elections -= promotions(&fake);
        fake.stop().await;
        self.is_hung = false;
        self.delays = 0;
    }

    /// Detaches the holder at whatever step it is, and spawns the next.
    async fn detach(&mut self) {
        let was_open = self.is_open_and_undisturbed();
        self.holder.clone().detach().await;
        self.tally.count("a primary is detached", was_open);
        let keeps = self.rng.u32(..4) > 0;
        self.holder = self.settings.clone().keep_primary(keeps).spawn();
        if was_open && keeps {
            self.assert_kept().await;
        }
    }

    /// With these quirks, a holder cannot tell that it is evicted.
    fn can_evict(&self) -> bool {
        !matches!(self.quirk, Quirk::KeepsController | Quirk::EvictionClosesEvents)
    }

    /// Spawns the next holder while the previous one runs.
    async fn evict(&mut self) {
        // A holder that has yet to connect would evict its successor.
        sleep(SETTLED).await;
        let was_open = self.is_open_and_undisturbed();
        let keeps = self.rng.u32(..4) > 0;
        let successor = self.settings.clone().keep_primary(keeps).spawn();
        let mut evicted = std::mem::replace(&mut self.holder, successor);
        if was_open && keeps {
            self.assert_kept().await;
        }
        let end = timeout(SETTLED, evicted.wait_for(|_| false)).await;
        assert!(matches!(end, Ok(Err(Reason::Evicted))), "{:?}: {end:?}", self.quirk);
        assert_eq!(evicted.now().state, State::MayTakeWrites);
        self.tally.count("a primary is evicted", was_open);
    }

    fn is_open_and_undisturbed(&self) -> bool {
        let is_disturbed = self.is_hung || self.is_unnoticed || self.fake.is_none();
        self.holder.now().state == State::Open
            && !is_disturbed
            && self.quirk != Quirk::ControllerResetsRole
    }

    /// Checks that a new holder reports the primary as open, and that no write is refused until then.
    async fn assert_kept(&self) {
        let fake = self.fake.as_ref().unwrap();
        let before = fake.orders().len();
        for _ in 0..200 {
            assert_eq!(fake.write("key", "value"), Ok(()), "{:?}", self.quirk);
            yield_now().await;
        }
        if self.delays == 0 {
            sleep(NOTICE).await;
            assert_eq!(self.holder.now().state, State::Open, "{:?}", self.quirk);
            assert!(fake.orders()[before..].iter().all(|order| *order == Order::Status));
            self.tally.count("a primary is kept", true);
        }
    }

    async fn start(&mut self) {
        self.fake = Some(self.builder.clone().start().await.unwrap());
        self.is_unnoticed = true;
    }

    fn set_hung(&mut self, is_hung: bool) {
        let Some(fake) = &self.fake else { return };
        fake.hold_orders(is_hung);
        if is_hung {
            fake.hang();
        } else {
            fake.recover();
        }
        self.is_hung = is_hung;
    }

    /// `is_at_rest` is whether the holder has handled every message that the daemon has sent.
    fn check(&self, is_at_rest: bool) {
        let Some(fake) = &self.fake else { return };
        assert!(promotions(fake) <= self.elections, "the holder has promoted by itself");
        let now = self.holder.now();
        // This daemon becomes writable when a join fails, and can only be blocked again afterwards.
        let may_have_cleared = self.quirk == Quirk::RoleChangeClearsReadOnly
            && now.state == State::Copying
            && (!is_at_rest || self.is_hung);
        if self.is_unnoticed || may_have_cleared {
            return;
        }
        // No client can tell that a daemon ignores the mode, so there only the mode counts.
        let is_ignored = self.quirk == Quirk::IgnoresReadOnly && fake.is_read_only();
        let is_writable = fake.write("key", "value").is_ok() && !is_ignored;
        match now.state {
            State::MayTakeWrites => {}
            State::Open => assert!(is_writable && fake.status().state == HaState::Primary),
            State::Stopped => panic!("the daemon runs"),
            _ => assert!(!is_writable, "{:?} is writable: {now}", self.quirk),
        }
        assert!(now.state != State::InSync || !fake.is_copying(), "{:?}", self.quirk);
        self.tally.reach([now.state]);
    }

    /// Without further faults, the holder reaches any goal, and then closes.
    async fn finish(mut self) {
        if self.fake.is_none() {
            self.start().await;
        }
        self.set_hung(false);
        self.set_goal(Goal::Closed);
        let fake = self.fake.take().unwrap();
        fake.set_sync_delay(SECOND);
        // Uses up the delays that are left.
        for goal in [Goal::Primary, Goal::Closed].iter().cycle().take(2 * self.delays) {
            self.holder.set_goal(goal.clone());
            sleep(SETTLED).await;
        }
        let goal = if self.rng.bool() { Goal::Primary } else { Goal::Secondary(n1()) };
        sleep(SETTLED).await;
        self.holder.set_goal(goal.clone());
        sleep(SETTLED).await;
        let now = self.holder.now();
        assert!(now.goal == goal && now.is_at_goal(), "{:?}: {now}", self.quirk);
        self.holder.close().await.unwrap();
        assert!(fake.is_read_only());
    }
}

async fn run(seed: u64, quirk: Quirk, tally: &Tally) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ipc");
    let settings = Holder::builder(Client::builder().unix(&path).token("tok"), "n2");
    let settings = settings.read_only_secondary(quirk != Quirk::ReadOnlyStopsReplication);
    let mut run = Run {
        rng: Rng::with_seed(seed),
        tally,
        quirk,
        builder: with_primary().unix(&path).quirk(quirk),
        fake: None,
        holder: settings.clone().spawn(),
        settings,
        is_hung: false,
        is_unnoticed: false,
        delays: 0,
        elections: 0,
    };
    run.start().await;
    for _ in 0..40 {
        run.step().await;
    }
    run.finish().await;
}

#[test]
fn the_daemon_is_never_writable_while_the_holder_says_otherwise() {
    let states = [State::Open, State::Copying, State::InSync, State::Closed];
    let seeds = Seeds::histories(scaled(1, 4) * u32::try_from(QUIRKS.len()).unwrap());
    let changes = ["a primary is detached", "a primary is evicted", "a primary is kept"];
    seeds.require(states).require(["a copy is cancelled"]).require(changes).run(|seed, tally| {
        paused().block_on(run(seed, QUIRKS[usize::try_from(seed).unwrap() % QUIRKS.len()], tally));
    });
}

#[test]
fn every_quirk_is_tried() {
    let source = include_str!("../../../crates/fixtures/src/confd/fault.rs");
    let (_, declaration) = source.split_once("pub enum Quirk {").unwrap();
    let lines = declaration.lines().map(str::trim).take_while(|line| *line != "}");
    let names: Vec<_> = lines
        .filter(|line| line.starts_with(char::is_uppercase))
        .map(|line| line.split(['(', ',']).next().unwrap())
        .collect();
    assert!(names.len() > 20);
    for name in names {
        assert!(QUIRKS.iter().any(|quirk| format!("{quirk:?}").starts_with(name)), "{name}");
    }
}
