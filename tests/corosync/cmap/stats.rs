//! The statistics, and requests that must not hurt a daemon.

use std::time::Duration;

use quorate::cmap::{ChangeKind, Cleared, Client, CsError, Reconnect, Stats, StatsEvent, Value};
use quorate_fixtures::live::{Config, Signal};
use tokio::time::timeout;

use crate::cmap::LONG;
use quorate_tests::live::{Node, on_live_nodes, over_each_transport};

#[test]
fn they_are_read_and_cleared() {
    on_live_nodes(|node| {
        node.run(async || {
            let stats = Stats::connect().await.unwrap();
            assert!(stats.get::<u64>("stats.srp.operational_entered").await.unwrap() > 0);
            stats.clear(Cleared::All).await.unwrap();
            for what in [Cleared::Knet, Cleared::Ipc, Cleared::Totem, Cleared::SchedMiss] {
                stats.clear(what).await.unwrap();
            }
            let entered = stats.get::<u64>("stats.srp.operational_entered").await.unwrap();
            assert_eq!(entered, 0);
            let other = stats.get::<Value>("totem.version").await.unwrap_err();
            assert_eq!(other.status(), Some(CsError::NotExist));
        });
    });
}

/// Clients come and go, which is tracked while keys are listed.
#[test]
fn keys_are_watched() {
    on_live_nodes(|node| {
        node.run(async || {
            let stats = Stats::connect().await.unwrap();
            let mut watch = stats.watch_keys("stats.ipcs.").await.unwrap();
            let other = stats.watch("stats.srp.mcast_tx").await.unwrap();
            let keys = stats.keys("stats.ipcs.").await.unwrap().collect().await.unwrap();
            assert!(!keys.is_empty());
            let client = Client::connect().await.unwrap();
            let mut kinds = Vec::new();
            for kind in [ChangeKind::Add, ChangeKind::Delete] {
                while !kinds.contains(&kind) {
                    match timeout(LONG, watch.next()).await.expect("in time").unwrap().unwrap() {
                        StatsEvent::Changed { key, kind } => {
                            assert!(key.as_str().starts_with("stats.ipcs."), "{key}");
                            kinds.push(kind);
                        }
                        other => panic!("{other:?}"),
                    }
                }
                client.close().await.unwrap();
            }
            drop(other);
        });
    });
}

/// The map is chosen anew on each connection.
#[test]
fn they_survive_a_restart() {
    on_live_nodes(|node| {
        node.run(async || {
            let builder = Stats::builder().reconnect(Reconnect::default());
            let stats: Stats = builder.connect().await.unwrap();
            let mut watch = stats.watch_keys("stats.ipcs.").await.unwrap();
            let before = stats.keys("stats.pg.").await.unwrap().collect().await.unwrap();
            assert!(!before.is_empty());
            node.corosync().end(Signal::KILL);
            std::thread::scope(|scope| scope.spawn(|| node.restart()).join().unwrap());
            let restored = async {
                loop {
                    match watch.next().await.unwrap().unwrap() {
                        StatsEvent::Restored => return,
                        StatsEvent::Lost { .. } | StatsEvent::Changed { .. } => {}
                        other => panic!("{other:?}"),
                    }
                }
            };
            timeout(LONG, restored).await.expect("it comes back");
            let after = stats.entries("stats.pg.").await.unwrap();
            let after: Vec<_> = after.into_iter().map(|entry| entry.key).collect();
            assert_eq!(after, before);
        });
    });
}

/// A daemon that was paused has keys of which one request of the C library makes it crash.
#[test]
fn late_scheduling_is_read() {
    over_each_transport(|qb_ipc_type| {
        // It keeps a record of each pause that is longer than 0.8 of this.
        let config = Config::single(qb_ipc_type).token(Duration::from_millis(600));
        let node = Node::start(&config);
        node.corosync().signal(Signal::STOP);
        std::thread::sleep(Duration::from_secs(1));
        node.corosync().signal(Signal::CONT);
        node.run(async || {
            let stats = Stats::connect().await.unwrap();
            let late = async {
                loop {
                    let entries = stats.entries("stats.schedmiss.").await.unwrap();
                    if !entries.is_empty() {
                        return entries;
                    }
                    tokio::task::yield_now().await;
                }
            };
            let entries = timeout(LONG, late).await.expect("it is noticed");
            assert!(entries.iter().any(|entry| entry.key.as_str().ends_with(".delay")));
            assert!(stats.get::<u64>("stats.srp.operational_entered").await.is_ok());
        });
    });
}
