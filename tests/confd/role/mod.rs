//! `role::Holder`, through each fault that it names.

mod ownership;
mod random;
mod reports;
mod slow;

use std::assert_matches;
use std::time::Duration;

use confd_ha::role::{Goal, Holder, Reason, Report, State};
use confd_ha::{Client, ErrorCode, ErrorKind, HaEvent, HaState, Node, Status};
use quorate_codec::confd_ha::{HaEventType, Order, OrderNumber, Refusal};
use quorate_fixtures::confd::{self, Cluster, FakeConfd, Greeting, Quirk, Reaction};
use quorate_tests::runtime::multi_thread;
use tokio::time::{Instant, sleep, timeout};

use crate::common::Daemon;

const SECOND: Duration = Duration::from_secs(1);
const MOMENT: Duration = Duration::from_millis(10);

/// Longer than any fault takes to be noticed.
const SETTLED: Duration = Duration::from_secs(30);

fn n1() -> Node {
    Node::new("n1", "10.0.0.1")
}

fn with_primary() -> confd::Builder {
    FakeConfd::builder().peer(n1())
}

async fn until(holder: &mut Holder, wanted: impl FnMut(&Report) -> bool) -> Report {
    match timeout(10 * SETTLED, holder.wait_for(wanted)).await {
        Ok(report) => report.unwrap(),
        Err(_) => panic!("it stays {}", holder.now()),
    }
}

async fn reach(holder: &mut Holder, goal: Goal) -> Report {
    holder.set_goal(goal);
    until(holder, Report::is_at_goal).await
}

async fn holding(fake: confd::Builder, goal: Goal) -> (Daemon, Holder) {
    let daemon = Daemon::on_stopped_clock(fake).await;
    let mut holder = Holder::spawn(daemon.builder(), "n2");
    assert_eq!(reach(&mut holder, goal.clone()).await.goal, goal);
    (daemon, holder)
}

fn promotions(fake: &FakeConfd) -> usize {
    fake.orders().iter().filter(|order| matches!(order, Order::BePrimary(_))).count()
}

fn joins(fake: &FakeConfd) -> usize {
    fake.orders().iter().filter(|order| matches!(order, Order::BeSecondary(_))).count()
}

#[track_caller]
fn assert_closed(fake: &FakeConfd) {
    assert_eq!(fake.status().state, HaState::None);
    assert_eq!(fake.write("key", "value"), Err(ErrorCode::NotWritable));
}

/// Checks that the goal has fallen back for good, and returns why.
async fn fallen_back(fake: &FakeConfd, holder: &Holder) -> Reason {
    let before = promotions(fake);
    sleep(SETTLED).await;
    let now = holder.now();
    assert_eq!((&now.goal, now.state, promotions(fake)), (&Goal::Closed, State::Closed, before));
    assert_closed(fake);
    now.fell_back.unwrap()
}

#[tokio::test(start_paused = true)]
async fn each_goal_is_reached_from_each_other() {
    let goals = [Goal::Closed, Goal::Primary, Goal::Secondary(n1())];
    let roles = [HaState::None, HaState::Primary, HaState::Secondary];
    let states = [State::Closed, State::Open, State::InSync];
    for from in &goals {
        for ((to, role), state) in goals.iter().zip(roles).zip(states) {
            let fake = with_primary().quirk(Quirk::RoleChangeClearsReadOnly);
            let (daemon, mut holder) = holding(fake, from.clone()).await;
            assert_eq!(reach(&mut holder, to.clone()).await.state, state);
            assert_eq!(
                (daemon.status().state, daemon.is_read_only()),
                (role, state != State::Open)
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_goal_changes_nothing() {
    let (daemon, mut holder) = holding(with_primary(), Goal::Primary).await;
    holder.set_goal(Goal::Primary);
    timeout(SETTLED, holder.changed()).await.unwrap_err();
    assert_eq!(promotions(&daemon), 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_goal_ends_the_state_of_the_previous_one_at_once() {
    let (_daemon, holder) = holding(with_primary(), Goal::Secondary(n1())).await;
    holder.set_goal(Goal::Secondary(Node::new("n3", "10.0.0.3")));
    assert_eq!(holder.now().to_string(), "may take writes; the goal is secondary of n3");
}

#[tokio::test(start_paused = true)]
async fn a_primary_falls_back_after_a_restart() {
    let (mut daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.fake.restart().await.unwrap();
    sleep(MOMENT).await;
    assert_closed(&daemon);
    assert_matches!(fallen_back(&daemon, &holder).await, Reason::Disconnected);
    let text = "closed; the goal is closed, because the daemon is disconnected";
    assert_eq!(holder.now().to_string(), text);
}

#[tokio::test(start_paused = true)]
async fn a_primary_falls_back_when_an_event_or_its_status_ends_the_role() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.emit(HaEvent::IsNone);
    assert_matches!(fallen_back(&daemon, &holder).await, Reason::LostRole);

    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.report(Some(Status::new(HaState::None, Vec::new())));
    assert_matches!(fallen_back(&daemon, &holder).await, Reason::LostRole);
}

#[tokio::test(start_paused = true)]
async fn a_hung_primary_may_take_writes_until_it_answers() {
    for (heartbeat, noticed) in [(10 * SECOND, 15 * SECOND), (2 * SECOND, 3 * SECOND)] {
        let daemon = Daemon::on_stopped_clock(with_primary()).await;
        let mut holder = Holder::builder(daemon.builder(), "n2").heartbeat(heartbeat).spawn();
        reach(&mut holder, Goal::Primary).await;
        daemon.hang();
        daemon.hold_orders(true);
        sleep(noticed + MOMENT).await;
        assert_eq!((holder.now().goal, holder.now().state), (Goal::Closed, State::MayTakeWrites));
        sleep(SETTLED).await;
        assert_eq!(holder.now().state, State::MayTakeWrites);
        daemon.recover();
        daemon.hold_orders(false);
        assert_matches!(fallen_back(&daemon, &holder).await, Reason::Unresponsive);
    }
}

#[tokio::test(start_paused = true)]
async fn a_promotion_that_is_not_confirmed_opens_nothing() {
    let refuse: fn(&FakeConfd) = |fake| {
        fake.react(OrderNumber::BePrimary, Reaction::Refuse(Refusal::new(ErrorCode::HaBind)));
    };
    let delay: fn(&FakeConfd) =
        |fake| fake.react(OrderNumber::BePrimary, Reaction::Delay(7 * SECOND));
    let deny: fn(&FakeConfd) = |fake| fake.report(Some(Status::new(HaState::None, Vec::new())));
    for (fault, reason) in
        [(refuse, "HA_BIND"), (delay, "does not answer"), (deny, "lost its role")]
    {
        let (daemon, holder) = holding(with_primary(), Goal::Closed).await;
        fault(&daemon);
        holder.set_goal(Goal::Primary);
        for _ in 0..1000 {
            sleep(MOMENT).await;
            assert!(daemon.is_read_only());
        }
        let text = fallen_back(&daemon, &holder).await.to_string();
        assert!(text.contains(reason), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_daemon_that_was_reached_counts_as_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ipc");
    let mut holder = Holder::spawn(Client::builder().unix(&path).token("tok"), "n2");
    holder.set_goal(Goal::Primary);
    sleep(SETTLED).await;
    assert_eq!((holder.now().goal, holder.now().state), (Goal::Closed, State::MayTakeWrites));

    let fake = with_primary().unix(&path).start().await.unwrap();
    assert_matches!(fallen_back(&fake, &holder).await, Reason::Failed(error) if error.is_not_listening());
    fake.stop().await;
    until(&mut holder, |now| now.state == State::Stopped).await;

    let _starting = with_primary().unix(&path).greeting(Greeting::Silent).start().await.unwrap();
    sleep(SECOND).await;
    assert_eq!(holder.now().state, State::MayTakeWrites);
}

#[tokio::test(start_paused = true)]
async fn a_mistake_in_the_settings_is_reported() {
    let daemon = Daemon::on_stopped_clock(with_primary()).await;
    let without_token = Client::builder().unix(daemon.unix_path().unwrap());
    let mut holder = Holder::spawn(without_token, "n2");
    let now = until(&mut holder, |now| now.last_error.is_some()).await;
    assert_eq!(now.state, State::MayTakeWrites);
    assert_matches!(now.last_error, Some(Reason::Failed(error)) if error.kind() == ErrorKind::InvalidInput);
    timeout(SETTLED, holder.changed()).await.expect_err("the same error is no change");
}

#[tokio::test(start_paused = true)]
async fn a_read_only_mode_that_an_operator_has_set_stays() {
    let (daemon, _holder) = holding(with_primary(), Goal::Primary).await;
    daemon.builder().set_read_only(true).await.unwrap();
    sleep(SETTLED).await;
    assert!(daemon.is_read_only());
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_needs_the_mode_off_misses_no_write_after_a_takeover() {
    let cluster = Cluster::new();
    let [(primary, _leader), (secondary, evicted)] =
        pair(&cluster, Quirk::ReadOnlyStopsReplication, false).await;
    let mut holder = Holder::builder(secondary.builder(), "n2").read_only_secondary(false).spawn();
    reach(&mut holder, Goal::Secondary(n1())).await;
    drop(evicted);
    for round in 0..100 {
        primary.commit("key", &round.to_string()).await.unwrap();
        assert_eq!(secondary.data(), primary.data());
        sleep(10 * MOMENT).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_primary_opens_only_after_an_earlier_block_has_ended() {
    let (daemon, mut holder) = holding(with_primary(), Goal::Closed).await;
    daemon.delay_read_only(true, 2 * SECOND);
    holder.set_goal(Goal::Secondary(n1()));
    sleep(MOMENT).await;
    assert_eq!(reach(&mut holder, Goal::Primary).await.state, State::Open);
    sleep(SETTLED).await;
    assert_eq!(daemon.write("key", "value"), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_daemon_is_closed_only_after_an_earlier_opening_has_ended() {
    let (daemon, holder) = holding(with_primary(), Goal::Closed).await;
    daemon.delay_read_only(false, 2 * SECOND);
    holder.set_goal(Goal::Primary);
    sleep(MOMENT).await;
    // Only a block of its own can close the daemon while this command waits.
    daemon.react(OrderNumber::BeNone, Reaction::Delay(3 * SECOND));
    holder.set_goal(Goal::Closed);
    sleep(2 * SECOND + MOMENT).await;
    assert!(daemon.is_read_only());
    assert_eq!(holder.now().state, State::MayTakeWrites);
    sleep(SETTLED).await;
    assert_closed(&daemon);
}

#[tokio::test(start_paused = true)]
async fn a_promotion_is_announced_before_and_blocked_after() {
    let fake = with_primary().quirk(Quirk::RoleChangeClearsReadOnly);
    let (daemon, holder) = holding(fake, Goal::Closed).await;
    daemon.react(OrderNumber::BePrimary, Reaction::Delay(SECOND));
    daemon.react(OrderNumber::Status, Reaction::Delay(2 * SECOND));
    holder.set_goal(Goal::Primary);
    sleep(SECOND / 2).await;
    assert_eq!((promotions(&daemon), holder.now().state), (1, State::MayTakeWrites));
    sleep(SECOND).await;
    assert_eq!((daemon.status().state, daemon.is_read_only()), (HaState::Primary, true));
}

#[tokio::test(start_paused = true)]
async fn a_primary_falls_back_when_only_its_heartbeats_stop() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.hang();
    sleep(15 * SECOND + MOMENT).await;
    assert_closed(&daemon);
    daemon.recover();
    assert_matches!(fallen_back(&daemon, &holder).await, Reason::Unresponsive);
}

#[tokio::test(start_paused = true)]
async fn a_secondary_joins_again_after_each_fault() {
    for quirk in [Quirk::JoinReportsLeaving, Quirk::RoleChangeClearsReadOnly, Quirk::StaysSecondary]
    {
        let (mut daemon, mut holder) =
            holding(with_primary().quirk(quirk), Goal::Secondary(n1())).await;
        timeout(SETTLED, holder.changed()).await.expect_err("a healthy secondary stays");

        daemon.lose_primary(ErrorCode::HaNoTick);
        let now = until(&mut holder, |now| now.state == State::Closed).await;
        assert_matches!(now.last_error, Some(Reason::LostRole));
        assert_closed(&daemon);
        assert_matches!(until(&mut holder, Report::is_at_goal).await.last_error, None);

        daemon.fake.restart().await.unwrap();
        sleep(SETTLED).await;
        assert_eq!(
            (holder.now().state, daemon.status().state),
            (State::InSync, HaState::Secondary)
        );
        assert!(daemon.is_read_only());
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_copy_is_in_sync_only_at_its_end() {
    let quirks = [Quirk::EarlyJoinResult, Quirk::JoinDelaysStatus, Quirk::SecondaryDuringCopy];
    for first in quirks {
        for second in quirks {
            let fake = with_primary().quirk(first).quirk(second).sync_delay(4 * SETTLED);
            let start = Instant::now();
            let (daemon, _holder) = holding(fake, Goal::Secondary(n1())).await;
            assert!(!daemon.is_copying(), "{first:?}, {second:?}");
            assert_eq!(start.elapsed().as_secs(), 4 * SETTLED.as_secs(), "{first:?}, {second:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_fails_in_silence_is_tried_again() {
    let silent = [Quirk::EarlyJoinResult, Quirk::OmitsEvent(HaEventType::BeSecondaryResult)];
    for first in silent {
        for second in [first, Quirk::SecondaryDuringCopy] {
            let fake = with_primary().quirk(first).quirk(second).sync_delay(5 * SECOND);
            let (daemon, mut holder) = holding(fake, Goal::Closed).await;
            holder.set_goal(Goal::Secondary(n1()));
            sleep(SECOND).await;
            daemon.lose_primary(ErrorCode::HaClosed);
            assert_eq!(until(&mut holder, Report::is_at_goal).await.state, State::InSync);
            assert_eq!((joins(&daemon), daemon.is_copying()), (2, false), "{first:?}, {second:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_ends_at_the_sync_timeout() {
    let daemon = Daemon::on_stopped_clock(with_primary().sync_delay(SETTLED)).await;
    let mut holder = Holder::spawn(daemon.builder().sync_timeout(5 * SECOND), "n2");
    holder.set_goal(Goal::Secondary(n1()));
    let now = until(&mut holder, |now| now.state == State::Closed).await;
    assert_matches!(now.last_error, Some(Reason::Unresponsive));
    assert!(!daemon.is_copying());
}

#[tokio::test(start_paused = true)]
async fn a_new_goal_cancels_a_copy() {
    let (daemon, holder) = holding(with_primary().sync_delay(SETTLED), Goal::Closed).await;
    holder.set_goal(Goal::Secondary(n1()));
    sleep(SECOND).await;
    assert_eq!((holder.now().state, daemon.is_copying()), (State::Copying, true));
    holder.set_goal(Goal::Closed);
    sleep(MOMENT).await;
    assert_eq!((holder.now().state, daemon.is_copying()), (State::Closed, false));
}

/// Starts the primary `n1` and its secondary `n2`.
async fn pair(cluster: &Cluster, quirk: Quirk, is_read_only: bool) -> [(Daemon, Holder); 2] {
    let start = async |name: &str, address: &str, goal| {
        let fake = FakeConfd::builder().cluster(cluster).ha_address(address).quirk(quirk);
        let daemon = Daemon::on_stopped_clock(fake).await;
        let holder = Holder::builder(daemon.builder(), name).read_only_secondary(is_read_only);
        let mut holder = holder.spawn();
        reach(&mut holder, goal).await;
        (daemon, holder)
    };
    [
        start("n1", "10.0.0.1", Goal::Primary).await,
        start("n2", "10.0.0.2", Goal::Secondary(n1())).await,
    ]
}

#[tokio::test(start_paused = true)]
async fn one_setting_serves_a_daemon_that_does_not_replicate_while_read_only() {
    for is_read_only in [true, false] {
        let cluster = Cluster::new();
        let [(primary, leader), (secondary, _follower)] =
            pair(&cluster, Quirk::ReadOnlyStopsReplication, is_read_only).await;
        primary.commit("key", "value").await.unwrap();
        assert_eq!(secondary.data().contains_key("key"), !is_read_only);
        leader.close().await.unwrap();
        sleep(MOMENT).await;
        assert_closed(&secondary);
    }
}

#[tokio::test(start_paused = true)]
async fn the_program_can_release_a_commit_that_waits_for_a_dead_secondary() {
    let cluster = Cluster::new();
    let [(primary, leader), (secondary, follower)] =
        pair(&cluster, Quirk::JoinReportsLeaving, true).await;
    cluster.partition([&secondary.fake]);
    let release = async {
        sleep(SECOND).await;
        leader.secondary_dead("n2").await.unwrap();
    };
    let start = Instant::now();
    tokio::join!(primary.commit("key", "value"), release).0.unwrap();
    assert_eq!((start.elapsed().as_secs(), leader.now().state), (1, State::Open));
    let refusal = Refusal::new(ErrorCode::BadState);
    secondary.react(OrderNumber::SecondaryDead, Reaction::Refuse(refusal));
    let refused = follower.secondary_dead("n1").await.unwrap_err();
    assert_matches!(refused, Reason::Failed(error) if error.status() == Some(ErrorCode::BadState));
}

#[tokio::test(start_paused = true)]
async fn closing_leaves_the_daemon_read_only_and_ends_every_clone() {
    let fake = with_primary().quirk(Quirk::RoleChangeClearsReadOnly);
    let (daemon, holder) = holding(fake, Goal::Primary).await;
    let mut clone = holder.clone();
    holder.close().await.unwrap();
    assert_closed(&daemon);
    timeout(MOMENT, daemon.wait_for_ha_socket(false)).await.unwrap();

    clone.set_goal(Goal::Primary);
    let last = clone.changed().await.unwrap();
    assert_eq!((last.goal, last.state), (Goal::Closed, State::MayTakeWrites));
    assert_matches!(clone.changed().await, Err(Reason::Ended));
    assert_matches!(clone.close().await, Err(Reason::Ended));
}

#[tokio::test(start_paused = true)]
async fn closing_blocks_writes_before_it_ends_the_role() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.react(OrderNumber::BeNone, Reaction::Delay(2 * SECOND));
    let closing = tokio::spawn(holder.close());
    sleep(SECOND).await;
    assert_eq!((daemon.status().state, daemon.is_read_only()), (HaState::Primary, true));
    closing.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn closing_succeeds_only_if_the_daemon_answers_or_has_stopped() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    daemon.hold_orders(true);
    assert_matches!(holder.close().await, Err(Reason::Unresponsive));

    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    let confd = daemon.builder();
    daemon.fake.stop().await;
    holder.close().await.unwrap();

    let never_reached = Holder::spawn(confd, "n2").close().await;
    assert_matches!(never_reached, Err(Reason::Failed(error)) if error.is_not_listening());
}

#[tokio::test(start_paused = true)]
async fn a_daemon_whose_socket_the_client_has_ended_is_not_known_to_be_stopped() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    // The client closes its HA socket after this reply, and finds no socket file afterwards.
    daemon.react(OrderNumber::Status, Reaction::HugeLength);
    std::fs::remove_file(daemon.unix_path().unwrap()).unwrap();
    sleep(SETTLED).await;
    assert_eq!(daemon.write("key", "value"), Ok(()));
    assert_eq!(holder.now().state, State::MayTakeWrites);
    assert_matches!(holder.now().fell_back, Some(Reason::Failed(error)) if error.kind() == ErrorKind::Protocol);
    assert_matches!(holder.close().await, Err(Reason::Failed(error)) if error.is_not_listening());
}

#[tokio::test(start_paused = true)]
async fn dropping_the_last_clone_closes_the_daemon() {
    let (daemon, holder) = holding(with_primary(), Goal::Primary).await;
    drop(holder);
    sleep(MOMENT).await;
    assert_closed(&daemon);
}

#[test]
fn a_holder_whose_runtime_has_shut_down_knows_nothing() {
    let home = multi_thread(1);
    let daemon = home.block_on(Daemon::start(with_primary()));
    let runtime = multi_thread(1);
    let mut holder = runtime.block_on(async { Holder::spawn(daemon.builder(), "n2") });
    assert_eq!(home.block_on(reach(&mut holder, Goal::Primary)).state, State::Open);
    drop(runtime);
    assert_eq!(holder.now().state, State::MayTakeWrites);
    assert_matches!(home.block_on(holder.wait_for(Report::is_at_goal)), Err(Reason::Ended));
}

/// The task runs beside the program, which a `current_thread` runtime would hide.
#[test]
fn a_goal_that_was_reached_holds_while_goals_change_on_another_thread() {
    multi_thread(2).block_on(async {
        let daemon = Daemon::start(with_primary()).await;
        let mut holder = Holder::spawn(daemon.builder(), "n2");
        for round in 0..100 {
            holder.set_goal(Goal::Primary);
            std::thread::sleep(Duration::from_micros(30 * round));
            assert_eq!(reach(&mut holder, Goal::Closed).await.state, State::Closed);
            for _ in 0..3 {
                let is_writable = !daemon.is_read_only();
                assert!(!is_writable, "{}", holder.now());
                std::thread::sleep(Duration::from_micros(200));
            }
        }
    });
}
