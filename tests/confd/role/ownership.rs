//! One holder follows another: keeping, detaching and evicting.

use std::assert_matches;

use confd_ha::role::{Goal, Holder, Reason, Report, State};
use confd_ha::{ErrorCode, HaState};
use quorate_codec::confd_ha::{Order, OrderNumber};
use quorate_fixtures::confd::{Cluster, Greeting, Quirk, Reaction};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use super::{
    MOMENT, SECOND, SETTLED, assert_closed, holding, n1, pair, promotions, reach, until,
    with_primary,
};
use crate::common::Daemon;

fn keeper(daemon: &Daemon) -> Holder {
    Holder::builder(daemon.builder(), "n1").keep_primary(true).spawn()
}

async fn end_of(holder: &mut Holder) -> Reason {
    timeout(SETTLED, holder.wait_for(|_| false)).await.unwrap().unwrap_err()
}

#[tokio::test(start_paused = true)]
async fn a_primary_takes_every_write_while_its_holder_is_replaced() {
    for detaches in [true, false] {
        let cluster = Cluster::new();
        let [(primary, old), (_secondary, follower)] =
            pair(&cluster, Quirk::RepeatedOrderDisconnects, true).await;
        let before = primary.orders().len();
        let replace = async {
            if detaches {
                old.clone().detach().await;
            }
            let mut new = keeper(&primary);
            until(&mut new, Report::is_at_goal).await;
            new
        };
        let write = async {
            loop {
                assert_eq!(primary.commit("key", "value").await.unwrap().secondaries, 1);
                yield_now().await;
            }
        };
        let new = tokio::select! { new = replace => new, () = write => unreachable!() };
        drop(old);
        sleep(SETTLED).await;
        assert_eq!(new.now().to_string(), "open as primary of n2 at 10.0.0.2; the goal is primary");
        assert_eq!(primary.commit("key", "value").await.unwrap().secondaries, 1);
        assert_eq!(follower.now().state, State::InSync);
        assert!(primary.orders()[before..].iter().all(|order| *order == Order::Status));
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_holder_closes_a_primary_by_default() {
    let (daemon, old) = holding(with_primary(), Goal::Primary).await;
    old.detach().await;
    timeout(MOMENT, daemon.wait_for_ha_socket(false)).await.unwrap();
    let mut new = Holder::spawn(daemon.builder(), "n2");
    assert_eq!(until(&mut new, Report::is_at_goal).await.state, State::Closed);
    assert_closed(&daemon);
}

#[tokio::test(start_paused = true)]
async fn keeping_closes_any_other_role() {
    for goal in [Goal::Closed, Goal::Secondary(n1())] {
        let (daemon, old) = holding(with_primary(), goal).await;
        old.detach().await;
        let now = until(&mut keeper(&daemon), Report::is_at_goal).await;
        assert_eq!(now.to_string(), "closed; the goal is closed");
        assert_closed(&daemon);
        assert_eq!(promotions(&daemon), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_goal_that_is_set_before_the_role_is_read_decides() {
    for (goal, state) in [(Goal::Closed, State::Closed), (Goal::Primary, State::Open)] {
        let (daemon, old) = holding(with_primary(), Goal::Primary).await;
        old.detach().await;
        daemon.react(OrderNumber::Status, Reaction::Delay(SECOND));
        let mut new = keeper(&daemon);
        sleep(MOMENT).await;
        new.set_goal(goal);
        sleep(MOMENT).await;
        assert_eq!(daemon.is_read_only(), state == State::Closed);
        assert_eq!(until(&mut new, Report::is_at_goal).await.state, state);
        assert_eq!(promotions(&daemon), 1);
    }

    let daemon = Daemon::on_stopped_clock(with_primary()).await;
    assert_eq!(reach(&mut keeper(&daemon), Goal::Primary).await.state, State::Open);
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_cannot_be_asked_at_first_is_not_kept_later() {
    let (daemon, old) = holding(with_primary(), Goal::Primary).await;
    old.detach().await;
    daemon.greet(Greeting::Close);
    let mut new = keeper(&daemon);
    sleep(SECOND).await;
    daemon.greet(Greeting::Accept);
    assert_eq!(until(&mut new, Report::is_at_goal).await.state, State::Closed);
}

#[tokio::test(start_paused = true)]
async fn detaching_waits_for_a_request_that_could_undo_the_next_holders_work() {
    for (is_block, next) in [(true, Goal::Primary), (false, Goal::Closed)] {
        let (daemon, old) = holding(with_primary(), Goal::Closed).await;
        daemon.delay_read_only(is_block, 2 * SECOND);
        old.set_goal(Goal::Primary);
        sleep(MOMENT).await;
        old.detach().await;
        let mut new = Holder::spawn(daemon.builder(), "n2");
        reach(&mut new, next).await;
        sleep(3 * SECOND).await;
        assert_eq!(daemon.is_read_only(), !is_block);
    }
}

#[tokio::test(start_paused = true)]
async fn an_evicted_holder_changes_nothing_and_ends() {
    for goal in [Goal::Closed, Goal::Primary, Goal::Secondary(n1())] {
        let (daemon, mut holder) = holding(with_primary(), goal.clone()).await;
        let role = daemon.status().state;
        let operator = daemon.client().await;
        sleep(MOMENT).await;
        assert_eq!(holder.now().state, State::MayTakeWrites);
        daemon.builder().set_read_only(false).await.unwrap();

        assert_matches!(end_of(&mut holder).await, Reason::Evicted);
        holder.set_goal(Goal::Primary);
        let last = holder.now();
        assert_eq!((last.goal, last.state), (Goal::Closed, State::MayTakeWrites));
        assert_eq!(matches!(last.fell_back, Some(Reason::Evicted)), goal != Goal::Closed);
        holder.clone().detach().await;
        assert_matches!(holder.close().await, Err(Reason::Evicted));
        sleep(SETTLED).await;
        assert_eq!((operator.status().await.unwrap().state, daemon.is_read_only()), (role, false));
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_has_not_recognized_its_eviction_yet_closes_nothing() {
    let ends: [fn(Holder); 3] = [
        drop,
        |holder| drop(tokio::spawn(holder.close())),
        |holder| {
            holder.set_goal(Goal::Closed);
            tokio::spawn(async move { end_of(&mut holder.clone()).await });
        },
    ];
    for end in ends {
        let (daemon, old) = holding(with_primary(), Goal::Primary).await;
        let mut new = keeper(&daemon);
        until(&mut new, Report::is_at_goal).await;
        end(old);
        sleep(SETTLED).await;
        assert_eq!((new.now().state, daemon.write("key", "value")), (State::Open, Ok(())));
    }
}

/// The old holder has decided on a request, and is evicted while it opens the connection for it.
#[tokio::test(start_paused = true)]
async fn a_request_is_not_sent_after_an_eviction() {
    let (daemon, old) = holding(with_primary(), Goal::Primary).await;
    daemon.greet(Greeting::Delay(2 * SECOND));
    let closing = tokio::spawn(old.close());
    sleep(MOMENT).await;
    daemon.greet(Greeting::Accept);
    let new = keeper(&daemon);
    assert_matches!(closing.await.unwrap(), Err(Reason::Evicted));
    assert_eq!((new.now().state, daemon.write("key", "value")), (State::Open, Ok(())));

    let (daemon, old) = holding(with_primary(), Goal::Closed).await;
    daemon.react(OrderNumber::Status, Reaction::Delay(SECOND));
    old.set_goal(Goal::Primary);
    sleep(MOMENT).await;
    daemon.greet(Greeting::Delay(2 * SECOND));
    sleep(SECOND).await;
    daemon.greet(Greeting::Accept);
    let mut new = Holder::spawn(daemon.builder(), "n2");
    until(&mut new, Report::is_at_goal).await;
    sleep(3 * SECOND).await;
    assert_closed(&daemon);
}

/// This is a limit: no request reads the mode, and none can be withdrawn.
#[tokio::test(start_paused = true)]
async fn a_block_that_was_sent_before_the_eviction_can_close_the_next_primary_unseen() {
    let (daemon, old) = holding(with_primary(), Goal::Primary).await;
    daemon.delay_read_only(true, 2 * SECOND);
    old.set_goal(Goal::Closed);
    sleep(MOMENT).await;
    let new = keeper(&daemon);
    sleep(SETTLED).await;
    assert_eq!(new.now().state, State::Open);
    assert_eq!(daemon.write("key", "value"), Err(ErrorCode::NotWritable));
}

#[tokio::test(start_paused = true)]
async fn a_primary_whose_successor_ends_its_role_names_the_eviction() {
    let (daemon, evicted) = holding(with_primary(), Goal::Primary).await;
    let _successor = Holder::spawn(daemon.builder(), "n2");
    sleep(SETTLED).await;
    assert_matches!(evicted.now().fell_back, Some(Reason::Evicted));
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_ends_after_a_restart_blocks_writes_and_leaves_the_socket() {
    for is_dropped in [true, false] {
        let directory = tempfile::tempdir().unwrap();
        let fake = with_primary().unix(directory.path().join("ipc"));
        let daemon = Daemon::from(fake.clone().start().await.unwrap());
        let mut old = Holder::spawn(daemon.builder(), "n2");
        reach(&mut old, Goal::Primary).await;
        daemon.fake.stop().await;
        until(&mut old, |now| now.state == State::Stopped).await;
        sleep(MOMENT).await;

        let daemon = Daemon::from(fake.start().await.unwrap());
        let successor = daemon.client().await;
        if is_dropped {
            drop(old);
        } else {
            assert_matches!(old.close().await, Err(Reason::Disconnected));
        }
        sleep(SETTLED).await;
        assert_closed(&daemon);
        assert_eq!(successor.status().await.unwrap().state, HaState::None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_is_closed_at_once_still_ends_the_role() {
    let (daemon, old) = holding(with_primary(), Goal::Primary).await;
    old.detach().await;
    keeper(&daemon).close().await.unwrap();
    assert_closed(&daemon);
}

#[tokio::test(start_paused = true)]
async fn a_restart_at_any_step_of_connecting_is_no_eviction() {
    for steps in 0..80 {
        let mut daemon = Daemon::on_stopped_clock(with_primary()).await;
        let holder = Holder::spawn(daemon.builder(), "n2");
        for _ in 0..steps {
            yield_now().await;
        }
        daemon.fake.restart().await.unwrap();
        sleep(SECOND / 2).await;
        assert_eq!(holder.now().state, State::Closed, "after {steps} steps: {}", holder.now());
        assert_closed(&daemon);
    }
}

#[tokio::test(start_paused = true)]
async fn a_daemon_that_stops_slowly_is_closed_after_its_restart() {
    for greeting in [Greeting::Close, Greeting::Unavailable, Greeting::Silent] {
        let (mut daemon, holder) = holding(with_primary(), Goal::Primary).await;
        daemon.greet(greeting);
        daemon.close_ha_socket();
        sleep(5 * SECOND).await;
        daemon.fake.restart().await.unwrap();
        daemon.greet(Greeting::Accept);
        sleep(SECOND / 2).await;
        assert_closed(&daemon);
        assert_matches!(holder.now().fell_back, Some(Reason::Disconnected));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_status_does_not_keep_a_daemon_open() {
    let daemon = Daemon::on_stopped_clock(with_primary()).await;
    daemon.react_always(OrderNumber::Status, Some(Reaction::Silent));
    let _holder = keeper(&daemon);
    sleep(3 * SECOND).await;
    assert!(daemon.is_read_only());
}

#[tokio::test(start_paused = true)]
async fn a_daemon_that_admits_nobody_for_a_while_does_not_hide_an_eviction() {
    for greeting in [Greeting::Close, Greeting::Silent] {
        let (daemon, mut old) = holding(with_primary(), Goal::Primary).await;
        let mut new = keeper(&daemon);
        until(&mut new, Report::is_at_goal).await;
        daemon.greet(greeting);
        sleep(3 * SECOND).await;
        assert_eq!(old.now().state, State::MayTakeWrites);
        daemon.greet(Greeting::Accept);
        assert_matches!(end_of(&mut old).await, Reason::Evicted);
        assert_eq!((new.now().state, daemon.write("key", "value")), (State::Open, Ok(())));
    }
}
