//! A daemon that is starting, slow or failing again and again, and secrets that change.

use std::assert_matches;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use confd_ha::role::{Goal, Holder, Reason, Report, State};
use confd_ha::{Client, ErrorCode, Node};
use quorate_codec::confd_ha::{Order, OrderNumber, Refusal};
use quorate_fixtures::confd::Reaction;
use tokio::time::sleep;

use super::{
    MOMENT, SECOND, SETTLED, assert_closed, fallen_back, holding, joins, n1, promotions, reach,
    until, with_primary,
};
use crate::common::Daemon;

fn refusal(code: ErrorCode) -> Option<Reaction> {
    Some(Reaction::Refuse(Refusal::new(code)))
}

fn write_secret(path: &Path, secret: &str) {
    let mut options = OpenOptions::new();
    let file = options.write(true).create(true).truncate(true).mode(0o600).open(path);
    file.unwrap().write_all(secret.as_bytes()).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_promotion_waits_for_a_daemon_that_is_starting() {
    for order in [OrderNumber::BeNone, OrderNumber::BePrimary] {
        let daemon = Daemon::on_stopped_clock(with_primary().phase0()).await;
        daemon.react_always(order, refusal(ErrorCode::BadState));
        let mut holder = Holder::spawn(daemon.builder(), "n2");
        holder.set_goal(Goal::Primary);
        sleep(SETTLED).await;
        daemon.leave_phase0();
        sleep(SETTLED).await;
        let now = holder.now();
        assert_eq!((now.goal, now.state), (Goal::Primary, State::MayTakeWrites));
        assert_matches!(now.last_error, Some(Reason::Failed(error)) if error.status() == Some(ErrorCode::BadState));
        assert_closed(&daemon);

        daemon.react_always(order, None);
        let now = until(&mut holder, Report::is_at_goal).await;
        assert_eq!(now.to_string(), "open as primary; the goal is primary");
    }
}

#[tokio::test(start_paused = true)]
async fn a_promotion_does_not_wait_for_the_next_run_of_the_daemon() {
    let mut daemon = Daemon::on_stopped_clock(with_primary().phase0()).await;
    let holder = Holder::spawn(daemon.builder(), "n2");
    holder.set_goal(Goal::Primary);
    sleep(SECOND + MOMENT).await;
    daemon.fake.restart().await.unwrap();
    daemon.leave_phase0();
    assert_matches!(fallen_back(&daemon, &holder).await, Reason::Disconnected);
    assert_eq!(promotions(&daemon), 0);
}

#[tokio::test(start_paused = true)]
async fn nso_has_30_seconds_for_a_change_of_role_unless_the_program_sets_a_timeout() {
    for (seconds, limit, state) in
        [(29, None, State::Open), (31, None, State::Closed), (3, Some(2), State::Closed)]
    {
        let daemon = Daemon::on_stopped_clock(with_primary()).await;
        daemon.react(OrderNumber::BePrimary, Reaction::Delay(seconds * SECOND));
        daemon.react(OrderNumber::BeNone, Reaction::Delay(seconds * SECOND));
        let mut nso = daemon.builder().nso();
        if let Some(limit) = limit {
            nso = nso.call_timeout(limit * SECOND);
        }
        let holder = Holder::spawn(nso, "n2");
        holder.set_goal(Goal::Primary);
        sleep(4 * SETTLED).await;
        assert_eq!(holder.now().state, state, "{seconds} s");
    }
}

#[tokio::test(start_paused = true)]
async fn refused_joins_back_off_and_a_block_after_a_restart_does_not() {
    let (mut daemon, holder) = holding(with_primary(), Goal::Closed).await;
    holder.set_goal(Goal::Secondary(Node::new("n3", "10.0.0.3")));
    sleep(2 * SETTLED).await;
    // After 0, 1, 3, 7 and 15 s, and then every 8 s.
    assert_eq!(joins(&daemon), 10);
    daemon.fake.restart().await.unwrap();
    sleep(SECOND / 4 + MOMENT).await;
    assert_closed(&daemon);
}

#[tokio::test(start_paused = true)]
async fn refused_commands_back_off_and_a_block_after_a_restart_does_not() {
    let mut daemon = Daemon::on_stopped_clock(with_primary()).await;
    daemon.react_always(OrderNumber::BeNone, refusal(ErrorCode::Internal));
    let holder = Holder::spawn(daemon.builder(), "n2");
    sleep(2 * SETTLED).await;
    let attempts = daemon.orders().iter().filter(|order| **order == Order::BeNone).count();
    assert!((10..15).contains(&attempts), "{attempts}");
    daemon.fake.restart().await.unwrap();
    sleep(SECOND / 4 + MOMENT).await;
    assert_closed(&daemon);
    assert_eq!(holder.now().state, State::Closed);
}

#[tokio::test(start_paused = true)]
async fn new_goals_open_no_more_connections_to_a_hung_daemon() {
    let (daemon, holder) = holding(with_primary(), Goal::Closed).await;
    daemon.hold_orders(true);
    let before = daemon.connections();
    for goal in [Goal::Primary, Goal::Closed].iter().cycle().take(100) {
        holder.set_goal(goal.clone());
        sleep(MOMENT).await;
    }
    assert_eq!(daemon.connections() - before, 1);
}

#[tokio::test(start_paused = true)]
async fn the_files_of_the_secrets_may_change_after_the_start() {
    let directory = tempfile::tempdir().unwrap();
    let [token, access] = ["token", "access"].map(|name| directory.path().join(name));
    write_secret(&token, "tok");
    write_secret(&access, "old");
    let mut daemon = Daemon::on_stopped_clock(with_primary().access_secret(b"old")).await;
    let mut holder = Holder::spawn(daemon.builder().token_file(&token).access_file(&access), "n2");
    fs::remove_file(&token).unwrap();
    write_secret(&access, "new");

    assert_eq!(reach(&mut holder, Goal::Primary).await.state, State::Open);
    daemon.fake.restart().await.unwrap();
    sleep(SECOND).await;
    assert_eq!(reach(&mut holder, Goal::Secondary(n1())).await.state, State::InSync);
    holder.close().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_daemon_that_restarts_with_a_new_access_secret_is_blocked() {
    let directory = tempfile::tempdir().unwrap();
    let [socket, access] = ["ipc", "access"].map(|name| directory.path().join(name));
    let start = async |secret: &str| {
        write_secret(&access, secret);
        with_primary().unix(&socket).access_secret(secret.as_bytes()).start().await.unwrap()
    };
    // The file does not exist yet.
    let confd = Client::builder().unix(&socket).token("tok").access_file(&access);
    let mut holder = Holder::spawn(confd, "n2");
    let fake = start("old").await;
    assert_eq!(reach(&mut holder, Goal::Primary).await.state, State::Open);
    fake.stop().await;
    let fake = start("new").await;
    sleep(SECOND / 4 + MOMENT).await;
    assert_closed(&fake);
    assert_eq!(holder.now().state, State::Closed);
}
