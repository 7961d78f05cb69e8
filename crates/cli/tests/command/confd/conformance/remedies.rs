//! What the manual advises if a check fails, on a daemon that fails it.

use std::sync::Arc;
use std::time::Duration;

use confd_ha::{
    Builder, Client, ErrorKind, Event, HaEvent, HaState, Monitor, Node, Reconnect, Status, Wait,
    Watch, WatchState,
};
use quorate_codec::confd_ha::HaEventType;
use quorate_fixtures::confd::Quirk;
use quorate_tests::loopback::confd_at;
use quorate_tests::runtime;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::front::{Admission, Habits, Socket};
use super::scratch::{Pair, Scratch, concurrently};

const PATIENCE: Duration = Duration::from_secs(60);

fn builder(daemon: &Scratch) -> Builder {
    confd_at(daemon.ipc()).token("t").connect_timeout(PATIENCE).call_timeout(PATIENCE)
}

/// Runs a test with the clients of daemon 1, which is primary, and of daemon 2.
fn with_clients(pair: &Pair, test: impl AsyncFnOnce(Client, Client, Node)) {
    let [one, two] = &pair.daemons;
    let run = async {
        let primary = builder(one).connect().await.unwrap();
        let other = builder(two).connect().await.unwrap();
        primary.be_primary("n1").await.unwrap();
        test(primary, other, Node::new("n1", one.control.ip())).await;
    };
    runtime::block_on(async { timeout(PATIENCE, Box::pin(run)).await.unwrap() });
}

fn with_quirk(quirk: Quirk) -> Pair {
    Pair::restarting(Some(quirk), Habits::default())
}

fn has_role(role: HaState) -> impl Fn(&WatchState) -> bool {
    move |state| state.known().is_some_and(|view| view.role == role)
}

fn refreshing(mut watch: Watch) -> Watch {
    watch.set_refresh_interval(Duration::from_millis(200));
    watch
}

#[test]
#[ignore = "slow"]
fn reconnect_call_restores_a_client_that_took_a_restart_for_an_eviction() {
    let cases = [
        (Habits::closing_late(Socket::Events), true),
        (Habits::starting(Admission::CloseHaAfterHandshake), true),
        (Habits::closing_late(Socket::Listener), false),
    ];
    concurrently(cases, |(habits, reconnects)| {
        let pair = Pair::restarting(None, habits);
        with_clients(&pair, async |mut client, _, _| {
            if reconnects {
                let schedule = Reconnect::new().longest_pause(Duration::from_millis(50));
                client = builder(&pair.daemons[0]).reconnect(schedule).connect().await.unwrap();
                pair.daemons[0].fake.wait_for_subscribers(1).await;
                client.status().await.unwrap();
            }
            let front = Arc::clone(pair.daemons[0].front.as_ref().unwrap());
            let restart = move || {
                front.stop();
                front.start();
            };
            spawn_blocking(restart).await.unwrap();
            assert_eq!(client.status().await.unwrap_err().kind(), ErrorKind::Evicted);
            client.reconnect().await.unwrap();
            client.status().await.unwrap();
        });
    });
}

#[test]
fn client_without_reconnection_stays_evicted_if_event_sockets_close_too() {
    let pair = with_quirk(Quirk::EvictionClosesEvents);
    with_clients(&pair, async |evicted, _, _| {
        let controller = builder(&pair.daemons[0]).connect().await.unwrap();
        assert_eq!(evicted.lost().await.kind(), ErrorKind::Evicted);
        evicted.restored().await.unwrap_err();
        controller.status().await.unwrap();
    });
}

#[test]
fn waiting_for_the_copy_keeps_a_monitor_unknown_whatever_the_status_would_say() {
    let shows = Quirk::StatusDuringJoin;
    concurrently(
        [shows(HaState::Primary), shows(HaState::Secondary), Quirk::JoinDelaysStatus],
        |quirk| {
            let pair = with_quirk(quirk);
            let [one, two] = &pair.daemons;
            one.fake.write("key", "value").unwrap();
            two.fake.set_sync_delay(Duration::from_secs(1));
            with_clients(&pair, async |_, client, primary| {
                client.be_primary("n2").await.unwrap();
                let mut monitor = Monitor::spawn(client.watch().await.unwrap());
                let watched = async {
                    one.fake.wait_for_status(|status| !status.nodes.is_empty()).await;
                    let state = monitor.wait_for(|state| state.known().is_some()).await.unwrap();
                    assert_eq!(two.fake.data(), one.fake.data(), "{state} during the copy");
                    assert!(has_role(HaState::Secondary)(&state), "{state}");
                };
                let (joined, ()) =
                    tokio::join!(client.be_secondary("n2", primary, Wait::ForSync), watched);
                joined.unwrap();
            });
        },
    );
}

#[test]
fn be_none_makes_a_repeated_join_report_its_result() {
    with_clients(&with_quirk(Quirk::RepeatedJoinIsSilent), async |other, client, primary| {
        for _ in 0..2 {
            client.be_none().await.unwrap();
            // Until the primary has dropped the old connection, it refuses the id as a duplicate.
            while !other.status().await.unwrap().nodes.is_empty() {
                sleep(Duration::from_millis(10)).await;
            }
            client.be_secondary_joined("n2", primary.clone()).await.unwrap();
        }
    });
}

#[test]
fn status_tells_the_end_of_the_old_role_from_that_of_the_new_one() {
    with_clients(&with_quirk(Quirk::JoinReportsLeaving), async |other, client, primary| {
        client.be_primary("n2").await.unwrap();
        let mut events = client.events().subscribe().await.unwrap();
        let mut role_at_next_end = async || loop {
            let event = events.next().await.unwrap().unwrap();
            if let Event::Ha { event: HaEvent::IsNone | HaEvent::NoPrimary { .. }, .. } = event {
                return client.status().await.unwrap().state;
            }
        };
        client.be_secondary("n2", primary, Wait::ForSync).await.unwrap();
        assert_eq!(role_at_next_end().await, HaState::Secondary);
        other.be_none().await.unwrap();
        assert_eq!(role_at_next_end().await, HaState::None);
    });
}

#[test]
fn refresh_interval_corrects_a_missed_promotion() {
    for quirk in [Quirk::PromotionLosesPrimary, Quirk::OmitsEvent(HaEventType::IsPrimary)] {
        with_clients(&with_quirk(quirk), async |_, client, primary| {
            client.be_secondary("n2", primary, Wait::ForSync).await.unwrap();
            let mut watch = client.watch().await.unwrap();
            client.be_primary("n2").await.unwrap();
            if quirk == Quirk::PromotionLosesPrimary {
                watch.wait_for(has_role(HaState::None)).await.unwrap();
            }
            refreshing(watch).wait_for(has_role(HaState::Primary)).await.unwrap();
        });
    }
}

#[test]
fn refresh_interval_corrects_a_status_that_lagged() {
    let pair = Pair::restarting(None, Habits::default());
    let fake = &pair.daemons[0].fake;
    with_clients(&pair, async |client, _, _| {
        fake.report(Some(Status::new(HaState::Primary, Vec::new())));
        client.be_none().await.unwrap();
        let mut watch = refreshing(client.watch().await.unwrap());
        assert!(has_role(HaState::Primary)(&watch.now()));
        fake.report(None);
        watch.wait_for(has_role(HaState::None)).await.unwrap();
    });
}
