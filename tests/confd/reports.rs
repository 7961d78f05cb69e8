//! Whether a secondary counts as in sync, for each order of its reports and its primary's events.

use std::time::Duration;

use confd_ha::{CdbInitialized, HaEvent, HaState, Node, Status, Synchronised};
use quorate_fixtures::confd::{EventFault, FakeConfd};
use tokio::time::timeout;

use self::Step::{
    Arrives, Copied, Demoted, Dies, Evicted, HoldStatus, Joined, MissedEvent, MissedReport,
    OtherDies, Pass, Promoted, Refresh, Unlisted,
};
use crate::common::{Daemon, node0};

#[derive(Clone, Copy, Debug)]
enum Step {
    // The primary's events.
    Arrives,
    Dies,
    OtherDies,
    Demoted,
    Promoted,
    MissedEvent,
    // The secondary's reports.
    Copied,
    Joined,
    MissedReport,
    /// The primary's status no longer lists the secondary.
    Unlisted,
    /// The primary answers no query until the next `Refresh`.
    HoldStatus,
    Refresh,
    Evicted,
    /// So many seconds pass.
    Pass(u64),
}

async fn synchronised_after(steps: &[Step]) -> Synchronised {
    let primary = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let secondary = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = primary.client().await;
    client.be_primary("node1").await.unwrap();
    let mut watch = client.watch().await.unwrap().add_secondary("node0", secondary.events().await);
    primary.report(Some(Status::new(HaState::Primary, vec![node0()])));
    for step in steps {
        let mut pause = Duration::from_millis(100);
        match step {
            Arrives => primary.emit(HaEvent::SecondaryArrived(node0())),
            Dies => primary.emit(HaEvent::SecondaryDied(node0())),
            OtherDies => primary.emit(HaEvent::SecondaryDied(Node::new("node2", "192.0.2.2"))),
            Demoted => primary.emit(HaEvent::IsNone),
            Promoted => primary.emit(HaEvent::IsPrimary),
            MissedEvent => primary.inject_newest_subscriber(EventFault::WrongShape),
            Copied => secondary.emit(HaEvent::SecondaryInitialized(CdbInitialized::ByCopy)),
            Joined => secondary.emit(HaEvent::BeSecondaryResult(Ok(()))),
            MissedReport => secondary.inject_newest_subscriber(EventFault::WrongShape),
            Unlisted => primary.report(None),
            HoldStatus => primary.hold_orders(true),
            Refresh => {
                primary.hold_orders(false);
                watch.refresh().await.unwrap();
            }
            Evicted => {
                primary.close_ha_socket();
                client.lost().await;
            }
            Pass(seconds) => pause = Duration::from_secs(*seconds),
        }
        timeout(pause, watch.wait_for(|_| false)).await.expect_err("the watch goes on");
    }
    watch.now().known().unwrap().secondaries[0].synchronised
}

#[tokio::test(start_paused = true)]
async fn report_counts_only_for_the_connection_that_it_is_about() {
    let cases: [(&[Step], _); 10] = [
        (&[Arrives, Copied, OtherDies], Synchronised::Yes),
        (&[Arrives, Copied, HoldStatus, Copied], Synchronised::Yes),
        (&[Copied, HoldStatus, Joined, Arrives], Synchronised::Yes),
        (&[Evicted, Copied, Arrives], Synchronised::Yes),
        (&[HoldStatus, Copied, Pass(2), Refresh], Synchronised::Unknown),
        (&[Arrives, Copied, Dies, Arrives], Synchronised::No),
        (&[Arrives, Copied, MissedReport, Joined, Arrives], Synchronised::No),
        (&[Arrives, Copied, Unlisted, Copied, Joined], Synchronised::No),
        (&[Arrives, Copied, Demoted, Promoted, MissedEvent], Synchronised::No),
        (&[Copied, Dies, Pass(6), MissedEvent], Synchronised::No),
    ];
    for (steps, expected) in cases {
        assert_eq!(synchronised_after(steps).await, expected, "{steps:?}");
    }
}
