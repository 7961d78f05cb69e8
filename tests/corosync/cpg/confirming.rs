//! Confirmations of equal messages, some of which the daemon drops.

use std::time::Duration;

use corosync_cpg::{ErrorKind, Member};
use futures::StreamExt;
use futures::future::join_all;
use quorate_tests::testbed::{THREE, Testbed};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

const PAYLOADS: [&str; 3] = ["", "x", "inc"];

/// Joins on node 1, and reads the events in another task.
async fn reading_member(bed: &Testbed) -> Member {
    let (member, events) = bed.join(1, "g", |builder| builder).await.unwrap();
    tokio::spawn(events.count());
    member
}

#[test]
fn a_dropped_message_is_not_confirmed_by_an_equal_one() {
    for payload in PAYLOADS {
        for later in [1, 5] {
            THREE.on_fake(async |bed| {
                let member = reading_member(bed).await;
                bed.fake().lose_cpg(1, 1, 1).unwrap();
                let send_more =
                    async { (0..later).for_each(|_| member.try_send(payload).unwrap()) };
                let (lost, ()) = tokio::join!(biased; member.send_confirmed(payload), send_more);
                assert_eq!(lost.unwrap_err().kind(), ErrorKind::Protocol);
                assert_eq!(member.send_confirmed(payload).await.unwrap().position, later);
            });
        }
    }
}

#[test]
fn messages_are_confirmed_after_an_equal_one_was_dropped() {
    for payload in PAYLOADS {
        for was_confirmed in [false, true] {
            THREE.on_fake(async |bed| {
                let member = reading_member(bed).await;
                bed.fake().lose_cpg(1, 1, 1).unwrap();
                if was_confirmed {
                    assert!(member.send_confirmed(payload).await.unwrap_err().is_timeout());
                } else {
                    member.send(payload).await.unwrap();
                    sleep(2 * SECOND).await;
                }
                for position in 0..3 {
                    assert_eq!(member.send_confirmed(payload).await.unwrap().position, position);
                }
            });
        }
    }
}

/// Either of the two may be the one that has arrived.
#[test]
fn a_message_right_behind_an_equal_dropped_one_fails_once_and_does_not_time_out() {
    THREE.on_fake(async |bed| {
        let member = reading_member(bed).await;
        bed.fake().lose_cpg(1, 1, 1).unwrap();
        member.send("inc").await.unwrap();
        let error = member.send_confirmed("inc").await.unwrap_err();
        assert!(error.kind() == ErrorKind::Protocol && error.may_have_executed(), "{error:#?}");
        assert_eq!(member.send_confirmed("inc").await.unwrap().position, 1);
    });
}

#[test]
fn a_message_is_confirmed_right_behind_a_different_dropped_one() {
    THREE.on_fake(async |bed| {
        let member = reading_member(bed).await;
        bed.fake().lose_cpg(1, 1, 1).unwrap();
        member.send("lost").await.unwrap();
        assert_eq!(member.send_confirmed("next").await.unwrap().position, 0);
    });
}

#[test]
fn equal_messages_are_confirmed_at_once_and_amid_a_stream() {
    THREE.on_both(async |bed| {
        let member = reading_member(bed).await;
        let confirmed = join_all((0..20).map(|_| member.send_confirmed("same"))).await;
        assert!(confirmed.into_iter().map(|at| at.unwrap().position).eq(0..20));

        let stream = async {
            loop {
                (0..3).for_each(|_| drop(member.try_send("same")));
                sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            biased;
            at = member.send_confirmed("same") => assert_eq!(at.unwrap().position, 20),
            () = stream => {}
        }
    });
}
