//! What a program sees of a holder: its stream, its reports and its log.

use std::assert_matches;

use confd_ha::role::{Goal, Holder, Reason, State};
use confd_ha::{ErrorCode, Node};
use futures::StreamExt;
use quorate_fixtures::confd::Greeting;
use quorate_tests::warnings::Warnings;
use tokio::time::{sleep, timeout};
use tracing::Level;

use super::{SETTLED, holding, joins, reach, until, with_primary};
use crate::common::Daemon;

#[tokio::test(start_paused = true)]
async fn the_stream_yields_each_change_and_ends_after_its_error() {
    let (daemon, mut holder) = holding(with_primary(), Goal::Primary).await;
    timeout(SETTLED, holder.next()).await.expect_err("the current report is no change");
    let reports = tokio::spawn(holder.clone().collect::<Vec<_>>());
    let _operator = daemon.client().await;
    let reports = timeout(SETTLED, reports).await.unwrap().unwrap();
    assert_matches!(&reports[..], [.., Ok(last), Err(Reason::Evicted)] if last.state == State::MayTakeWrites);
    assert_matches!(holder.next().await, Some(Ok(_)), "each clone sees the last report");
}

#[tokio::test(start_paused = true)]
async fn an_open_primary_reports_its_secondaries() {
    let (daemon, mut holder) = holding(with_primary(), Goal::Primary).await;
    let secondary = Node::new("n3", "10.0.0.3");
    daemon.arrive(secondary.clone());
    let now = until(&mut holder, |now| !now.secondaries.is_empty()).await;
    assert_eq!(now.secondaries, std::slice::from_ref(&secondary));
    daemon.lose_all(ErrorCode::HaClosed);
    assert_eq!(until(&mut holder, |now| now.secondaries.is_empty()).await.state, State::Open);

    daemon.arrive(secondary);
    until(&mut holder, |now| !now.secondaries.is_empty()).await;
    daemon.hang();
    assert_eq!(until(&mut holder, |now| now.state != State::Open).await.secondaries, []);
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_cannot_join_is_closed_or_copying() {
    let (daemon, mut holder) = holding(with_primary(), Goal::Closed).await;
    holder.set_goal(Goal::Secondary(Node::new("n3", "10.0.0.3")));
    let now = until(&mut holder, |now| now.last_error.is_some()).await;
    assert_matches!(now.last_error, Some(Reason::Failed(error)) if error.status() == Some(ErrorCode::HaConnect));
    timeout(SETTLED, holder.wait_for(|now| now.state == State::MayTakeWrites)).await.unwrap_err();
    assert!(joins(&daemon) > 3);
}

#[test]
fn a_reason_that_main_returns_is_readable() {
    assert_eq!(format!("{:?}", Reason::Unresponsive), "the daemon does not answer");
}

#[tokio::test(start_paused = true)]
async fn a_promotion_and_a_fallback_are_logged_and_no_subscription() {
    let log = Warnings::collect_levels(Level::WARN..=Level::INFO);
    let (mut daemon, mut holder) = holding(with_primary(), Goal::Closed).await;
    reach(&mut holder, Goal::Primary).await;
    daemon.fake.restart().await.unwrap();
    sleep(SETTLED).await;
    assert_eq!(log.containing("is at its goal report=open as primary").len(), 1);
    assert_eq!(log.containing("has fallen back").len(), 1);
    assert_eq!(log.containing("subscribed"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_repeats_is_logged_once() {
    let rejecting =
        [with_primary().access_secret(b"secret"), with_primary().greeting(Greeting::Close)];
    for fake in rejecting {
        let log = Warnings::collect();
        let daemon = Daemon::on_stopped_clock(fake).await;
        let holder = Holder::spawn(daemon.builder(), "n2");
        sleep(SETTLED).await;
        assert_eq!(log.containing("").len(), 1, "{:?}", log.containing(""));
        holder.detach().await;
    }
}
