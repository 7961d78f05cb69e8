//! Clients that wait for corosync: they say so, and outlast a daemon that stops while they connect.

use std::cell::Cell;
use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine;
use quorate_fixtures::live::{Config, QbIpcType, Signal, wait_until};
use quorate_tests::live::{Node, for_both_transports, has_corosync, skip_unless, time_shared};
use quorate_tests::testbed::simulate;
use quorate_tests::warnings::Warnings;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};
use votequorum::{ConnectOptions, ErrorKind, Monitor, Reconnect};

use crate::votequorum::support::{TIMEOUT, wait_until_clean};

fn patient() -> Reconnect {
    Reconnect::new().including_first().longest_pause(Duration::from_millis(50))
}

#[test]
fn each_outage_is_warned_of_once_with_its_cause() {
    simulate(engine::Config::new([1]), ConnectionType::Shm, async |bed| {
        let warnings = Warnings::collect();
        let outage = async |number| {
            warnings.wait_for(number, "corosync is not running").await;
            // Time for many more attempts.
            sleep(Duration::from_secs(1)).await;
            assert_eq!(warnings.containing("").len(), number);
            bed.start(1);
        };
        bed.signal(1, Signal::KILL);
        let builder = bed.votequorum(1).reconnect(patient());
        let (client, ()) = tokio::join!(builder.connect(), outage(1));
        let client = client.unwrap();
        bed.signal(1, Signal::KILL);
        outage(2).await;
        client.local_info().await.unwrap();
    });
}

/// corosync has accepted the clients, and is gone before they open its files and sockets.
#[test]
fn daemon_that_stops_during_the_handshake_is_unavailable() {
    skip_unless!(has_corosync());
    // A killed daemon leaves its shared memory behind, so that a client still connects.
    for (transport, signal) in [
        (QbIpcType::Shm, Signal::TERM),
        (QbIpcType::Socket, Signal::TERM),
        (QbIpcType::Socket, Signal::KILL),
    ] {
        let node = Node::start(&Config::single(transport));
        wait_until_clean(&node);
        node.with_options(async |options| {
            let once = options.connect_timeout(TIMEOUT);
            let waiting = once.clone().reconnect(patient());
            let monitor =
                Monitor::builder().connect_options(ConnectOptions::default().timeout(TIMEOUT));
            node.signal(Signal::STOP);
            // The clients run only while this yields.
            let restart = async {
                for _ in 0..10 {
                    yield_now().await;
                }
                node.signal(Signal::CONT);
                wait_until("the clients are accepted", || node.shm_dirs().len() == 3);
                // corosync serves this only after it has answered them.
                node.wait_for_members(1);
                node.end(signal);
                node.restart();
            };
            let all = async {
                tokio::join!(once.connect(), waiting.connect(), monitor.connect(), restart)
            };
            let (once, waiting, monitor, ()) = timeout(2 * TIMEOUT, Box::pin(all)).await.unwrap();
            let error = once.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Unavailable, "{transport:?}, {signal:?}: {error}");
            waiting.unwrap().local_info().await.unwrap();
            assert!(monitor.unwrap().node_id().is_some());
        });
    }
}

#[test]
#[ignore = "slow"]
fn connecting_never_fails_through_many_restarts() {
    skip_unless!(has_corosync());
    for_both_transports(|transport| {
        let node = Node::start(&time_shared(Config::single(transport)));
        let builder = node.options().reconnect(patient());
        std::thread::scope(|scope| {
            let restarts = scope.spawn(|| {
                for signal in [Signal::TERM, Signal::KILL].repeat(8) {
                    node.end(signal);
                    node.restart();
                }
            });
            node.run(async || {
                let connections = Cell::new(0);
                let keep_connecting = async || {
                    while !restarts.is_finished() {
                        builder.connect().await.unwrap();
                        connections.set(connections.get() + 1);
                    }
                };
                tokio::join!(keep_connecting(), keep_connecting());
                assert!(connections.get() > 16, "{connections:?}");
            });
        });
    });
}
