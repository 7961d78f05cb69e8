//! Leaving a group while a new ring forms. The daemon accepts the request, but cannot deliver it.

use std::future::ready;
use std::time::Duration;

use corosync_cpg::{Error, Events, Member, Reason};
use futures::TryStreamExt;
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::{Setup, THREE, Testbed};
use tokio::time::{sleep, timeout};

use crate::cpg::support::{next_configuration, next_message};
use crate::cpg::views::settle;

const SECOND: Duration = Duration::from_secs(1);

/// A new ring takes more than ten seconds.
const SLOW_RING: Setup = Setup { token: Duration::from_secs(5), ..THREE };

/// Joins on node 1, and sends a message after node 3 has crashed.
async fn send_into_broken_ring(bed: &Testbed) -> (Member, Events) {
    let (member, mut events) = bed.join(1, "g", |builder| builder).await.unwrap();
    next_configuration(&mut events).await;
    bed.signal(3, Signal::KILL);
    // An idle ring's token rests on one node. Each message makes it move on, until it is lost.
    loop {
        member.send("last").await.unwrap();
        if timeout(SECOND / 2, next_message(&mut events)).await.is_err() {
            return (member, events);
        }
    }
}

async fn end_of(events: Events) -> Result<(), Error> {
    events.try_for_each(|_| ready(Ok(()))).await
}

async fn kill_own_daemon_soon(bed: &Testbed) {
    sleep(SECOND).await;
    bed.signal(1, Signal::KILL);
}

#[test]
fn a_leave_fails_if_the_daemon_exits_before_it_takes_effect() {
    SLOW_RING.on_both(async |bed: &Testbed| {
        let (member, events) = send_into_broken_ring(bed).await;
        let (left, ended, ()) =
            tokio::join!(member.leave(), end_of(events), kill_own_daemon_soon(bed));
        let error = left.unwrap_err();
        assert!(error.is_closed() && error.may_have_executed(), "{error}");
        assert!(ended.unwrap_err().is_closed());
    });
}

#[test]
fn a_leave_times_out_if_it_has_not_taken_effect() {
    SLOW_RING.on_both(async |bed: &Testbed| {
        let (member, events) = send_into_broken_ring(bed).await;
        let error = member.with_timeout(SECOND).leave().await.unwrap_err();
        assert!(error.is_timeout() && error.may_have_executed(), "{error}");
        assert!(member.is_closed());
        let error = end_of(events).await.unwrap_err();
        assert!(error.is_closed() && error.to_string().contains("LEAVE"), "{error}");
    });
}

#[test]
fn a_leave_waits_for_the_new_ring() {
    THREE.on_both(async |bed| {
        let (_other, mut others) = bed.join(2, "g", |builder| builder).await.unwrap();
        let (member, events) = bed.join(1, "g", |builder| builder).await.unwrap();
        let us = member.address();
        bed.signal(3, Signal::KILL);
        member.send("last").await.unwrap();
        member.leave().await.unwrap();
        end_of(events).await.unwrap();
        assert_eq!(next_message(&mut others).await.payload, "last");
        assert_eq!(*next_configuration(&mut others).await.left, [(us, Reason::Leave)]);
    });
}

#[test]
fn events_end_without_an_error_after_a_cancelled_leave() {
    SLOW_RING.on_fake(async |bed| {
        let (member, events) = send_into_broken_ring(bed).await;
        timeout(SECOND, member.leave()).await.unwrap_err();
        end_of(events).await.unwrap();
    });
}

#[test]
fn a_group_without_unconfirmed_messages_leaves_without_an_error() {
    for daemon_exits in [false, true] {
        SLOW_RING.on_fake(async |bed| {
            let builder = bed.group(1).cpg(bed.cpg(1).call_timeout(2 * SECOND));
            let mut group = builder.join("g").await.unwrap();
            settle(&mut group, 1).await;
            bed.signal(3, Signal::KILL);
            let leaving = tokio::spawn(group.leave());
            if daemon_exits {
                kill_own_daemon_soon(bed).await;
            }
            leaving.await.unwrap().unwrap();
        });
    }
}
