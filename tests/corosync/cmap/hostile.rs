//! What is read while the daemon, or another client, does its worst.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use quorate::cmap::{
    Change, Changes, Client, Event, Key, NodesState, Reconnect, Stats, Value, Watched,
};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::Signal;
use tokio::time::{sleep, timeout};

use crate::cmap::LONG;
use quorate_tests::fake::on_fakes;
use quorate_tests::live::on_live_nodes;

/// What a watch has reported, put together.
#[derive(Debug, Default)]
struct Known(BTreeMap<Key, Value>);

impl Known {
    fn fold(&mut self, event: Event) {
        match event {
            Event::Changed(Change { key, new: Some(new), .. }) => drop(self.0.insert(key, new)),
            Event::Changed(Change { key, .. }) => drop(self.0.remove(&key)),
            Event::Lagged { now, .. } | Event::Restored { now } => {
                self.0 = now.into_iter().map(|entry| (entry.key, entry.value)).collect();
            }
            _ => {}
        }
    }

    /// Takes events in until a key has a value.
    async fn until(&mut self, watch: &mut Changes, key: &str, value: &Value) {
        let come = async {
            while self.0.get(key) != Some(value) {
                self.fold(watch.next().await.expect("not the end").unwrap());
            }
        };
        timeout(LONG, come).await.unwrap_or_else(|_| panic!("{key} is not {value:?}"));
    }
}

/// 10 000 keys, of which every other one is deleted meanwhile, and values of every size.
#[test]
fn lists_are_whole_while_keys_go() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            let sizes = [0, 511, 512, 513, 16_384];
            for number in 0..10_000u32 {
                let key = format!("many.{number:05}");
                if number % 500 == 0 {
                    let size = sizes[number as usize / 500 % sizes.len()];
                    client.set(key, Bytes::from(vec![1; size])).await.unwrap();
                } else {
                    client.set(key, number).await.unwrap();
                }
            }
            let all = client.entries("many.").await.unwrap();
            assert_eq!(all.len(), 10_000);
            let deleting = tokio::spawn({
                let client = client.clone();
                async move {
                    for number in (1..10_000u32).step_by(2) {
                        client.delete(format!("many.{number:05}")).await.unwrap();
                    }
                }
            });
            while !deleting.is_finished() {
                let some = client.entries("many.").await.unwrap();
                let even = |key: &Key| key.as_str().ends_with(['0', '2', '4', '6', '8']);
                assert_eq!(some.iter().filter(|entry| even(&entry.key)).count(), 5000);
                let mut keys: Vec<_> = some.iter().map(|entry| &entry.key).collect();
                keys.dedup();
                assert_eq!(keys.len(), some.len());
                assert!(keys.is_sorted());
            }
            deleting.await.unwrap();
            assert_eq!(client.entries("many.").await.unwrap().len(), 5000);
        });
    });
}

/// Another task's requests come between the first of a list and the second. corosync reads the prefix
/// where they lie by then.
#[test]
fn other_requests_do_not_change_what_is_listed() {
    on_live_nodes(|node| {
        node.run(async || {
            let client = Client::connect().await.unwrap();
            for number in 0..5u32 {
                client.set(format!("many.{number}"), number).await.unwrap();
            }
            let list = async |between: &[Bytes]| {
                let keys = client.keys("many.").await.unwrap();
                for value in between {
                    client.set("other.key", value.clone()).await.unwrap();
                }
                keys.collect().await.unwrap()
            };
            let expected = list(&[]).await;
            assert_eq!(expected.len(), 5);
            assert_eq!(list(&[Bytes::from_static(b"1")]).await, expected);
            // More than a ring holds.
            assert_eq!(list(&vec![Bytes::from(vec![1; 16_000]); 200]).await, expected);
            let stats = Stats::connect().await.unwrap();
            let keys = stats.keys("stats.knet.").await.unwrap();
            stats.get::<Value>("stats.ipcs.global.active").await.unwrap();
            let keys = keys.collect().await.unwrap();
            assert!(
                keys.iter().all(|key| key.as_str().starts_with("stats.knet.")) && keys.len() > 5
            );
        });
    });
}

/// A reader that takes longer for a key than a call may.
#[tokio::test(start_paused = true)]
async fn keys_wait_for_a_slow_reader() {
    on_fakes(Config::new([1]), async |fake| {
        let builder = Client::builder().service(fake.name_of(ServiceName::Cmap));
        let builder = builder.server_uids([fake.uid()]).call_timeout(Duration::from_secs(1));
        let client = builder.connect().await.unwrap();
        let all = client.keys("").await.unwrap().collect().await.unwrap();
        let (mut keys, mut slowly) = (client.keys("").await.unwrap(), Vec::new());
        while let Some(key) = keys.next().await {
            slowly.push(key.unwrap().key);
            // For longer than as many keys as are asked for at once.
            if slowly.len() < 40 {
                sleep(Duration::from_secs(2)).await;
            }
        }
        assert_eq!(slowly, all);
    })
    .await;
}

/// corosync is killed again and again while keys change.
#[test]
fn a_watch_knows_what_is_there_after_every_kill() {
    on_live_nodes(|node| {
        node.run(async || {
            let client: Client =
                Client::builder().reconnect(Reconnect::default()).connect().await.unwrap();
            let mut watch = client.watch(Watched::prefix("kept.").unwrap()).await.unwrap();
            let mut known = Known::default();
            for round in 0..3u32 {
                for number in 0..20u32 {
                    let key = format!("kept.{}", round * 7 + number);
                    client.set(key, number).await.unwrap();
                }
                client.set("kept.last", round).await.unwrap();
                known.until(&mut watch, "kept.last", &round.into()).await;
                let there = client.entries("kept.").await.unwrap();
                let there: BTreeMap<_, _> =
                    there.into_iter().map(|entry| (entry.key, entry.value)).collect();
                assert_eq!(known.0, there, "round {round}");
                // Changes that are never read, and then the end of the daemon.
                client.set("kept.unread", round).await.unwrap();
                node.corosync().end(Signal::KILL);
                node.restart();
                let lost = async {
                    loop {
                        let event = watch.next().await.unwrap().unwrap();
                        let restored = matches!(event, Event::Restored { .. });
                        known.fold(event);
                        if restored {
                            break;
                        }
                    }
                };
                timeout(LONG, lost).await.expect("it is restored");
                assert!(known.0.is_empty(), "a daemon that restarts has none: {known:?}");
            }
        });
    });
}

/// Whatever a daemon does while values are read again, a watch ends only with its client.
#[tokio::test]
#[ignore = "slow"]
async fn what_goes_wrong_while_values_are_read_again() {
    on_fakes(Config::new([1, 2, 3]), async |fake| {
        for fault in [
            Fault::DropReplies(3),
            Fault::CloseOnRequest,
            Fault::BadResponseId,
            Fault::Garbage,
            Fault::Unasked,
            Fault::BadLength,
            Fault::ShortEvent,
            Fault::UnknownNotification,
        ] {
            println!("{fault:?}");
            let builder = Client::builder().service(fake.name_of(ServiceName::Cmap));
            let builder = builder.server_uids([fake.uid()]).call_timeout(Duration::from_secs(1));
            let client = builder.reconnect(Reconnect::default()).connect().await.unwrap();
            let mut nodes = client.watch_nodes().await.unwrap();
            let mut watch =
                client.watch(Watched::prefix("runtime.members.").unwrap()).await.unwrap();
            fake.leave(3).unwrap();
            fake.inject(fault.clone());
            fake.join(3).unwrap();
            fake.leave(3).unwrap();
            let is_member =
                |state: &NodesState| state.known().map(|nodes| nodes.get(3).unwrap().is_member());
            let left = async {
                while is_member(nodes.last()) != Some(false) {
                    nodes.changed().await.unwrap_or_else(|error| panic!("{fault:?}: {error}"));
                }
            };
            timeout(LONG, left).await.unwrap_or_else(|_| panic!("{fault:?}: no news"));
            fake.join(3).unwrap();
            let mut known = Known::default();
            known.until(&mut watch, "runtime.members.3.status", &"joined".into()).await;
            let back = async {
                while is_member(nodes.last()) != Some(true) {
                    nodes.changed().await.unwrap_or_else(|error| panic!("{fault:?}: {error}"));
                }
            };
            timeout(LONG, back).await.unwrap_or_else(|_| panic!("{fault:?}: no news"));
        }
    })
    .await;
}
