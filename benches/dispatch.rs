//! Events, calls and monitors of votequorum and ConfD, through the public clients, against fakes in this
//! process.
//!
//! Criterion's `elem/s` is events or calls per second. Clients run on a `current_thread` runtime, with
//! default settings except in `park`. A missed event or a failed call panics.
//!
//! The times include the fakes, so they show how our code changes. `benches/peers` compares it with
//! other clients.

mod monitors;
mod support;

use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::BytesMut;
use confd_ha::Events;
use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, Criterion, SamplingMode, Throughput};
use quorate_codec::confd_ha::{HaEvent, Node, Notification};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::timeout;
use votequorum::{Track, TrackFlags};

use crate::support::{Daemon, Socket};

/// Events per iteration.
const FLOOD: u32 = 10_000;

/// Events per iteration if each is acknowledged, which takes a round trip.
const ACKNOWLEDGED: u32 = 1000;

/// Concurrent calls.
const IN_FLIGHT: u64 = 64;

/// An event that has not arrived by then counts as missed.
const DEADLINE: Duration = Duration::from_secs(30);

fn main() {
    let mut criterion = Criterion::default().sample_size(20).configure_from_args();
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("cannot build a runtime");
    for (name, transport) in [("shm", ConnectionType::Shm), ("socket", ConnectionType::Socket)] {
        let daemon = Daemon::corosync(transport);
        let mut group = criterion.benchmark_group(format!("votequorum/{name}"));
        group.sampling_mode(SamplingMode::Flat);
        votequorum_events(&mut group, &runtime, &daemon);
        votequorum_calls(&mut group, &runtime, &daemon);
    }
    for (name, socket) in [("tcp", Socket::Tcp), ("unix", Socket::Unix)] {
        let daemon = Daemon::confd(socket);
        let mut group = criterion.benchmark_group(format!("confd/{name}"));
        group.sampling_mode(SamplingMode::Flat);
        confd_events(&mut group, &runtime, &daemon);
        confd_acknowledged_events(&mut group, &runtime, &daemon);
        confd_status(&mut group, &runtime, &daemon);
    }
    monitors::bench(&mut criterion);
    criterion.final_summary();
}

type Group<'a> = BenchmarkGroup<'a, WallTime>;

fn votequorum_events(group: &mut Group<'_>, runtime: &Runtime, daemon: &Daemon<FakeCorosync>) {
    let client = runtime.block_on(daemon.client().connect()).expect("cannot connect");
    let mut track =
        runtime.block_on(client.track(TrackFlags::CHANGES_ONLY, 1)).expect("cannot track");
    group.throughput(Throughput::Elements(FLOOD.into()));
    group.bench_function("events", |bencher| {
        bencher.iter(|| {
            daemon.fake.inject(Fault::Flood(FLOOD));
            within_deadline(runtime, receive_flood(&mut track));
        });
    });
}

/// The fake numbers the events of a flood in their expected votes.
async fn receive_flood(track: &mut Track) {
    for number in 0..FLOOD {
        match track.next().await {
            Some(Ok(votequorum::Event::ExpectedVotes(event))) if event.expected_votes == number => {
            }
            other => panic!("expected event {number}, got {other:?}"),
        }
    }
}

fn votequorum_calls(group: &mut Group<'_>, runtime: &Runtime, daemon: &Daemon<FakeCorosync>) {
    let [spinning, parking] = [daemon.client(), daemon.client().spin(Duration::ZERO)]
        .map(|builder| runtime.block_on(builder.connect()).expect("cannot connect"));
    group.throughput(Throughput::Elements(1));
    for (name, client) in [("spin", &spinning), ("park", &parking)] {
        group.bench_function(format!("get_info/{name}"), |bencher| {
            bencher.iter(|| runtime.block_on(client.local_info()).expect("a call failed"));
        });
    }
    group.throughput(Throughput::Elements(IN_FLIGHT));
    group.bench_function(format!("get_info/{IN_FLIGHT} in flight"), |bencher| {
        bencher.iter(|| runtime.block_on(call_concurrently(&spinning)));
    });
}

async fn call_concurrently(client: &votequorum::Client) {
    let mut calls = JoinSet::new();
    for _ in 0..IN_FLIGHT {
        let client = client.clone();
        calls.spawn(async move { client.local_info().await });
    }
    while let Some(call) = calls.join_next().await {
        call.expect("a call panicked").expect("a call failed");
    }
}

/// The events are encoded in advance and written together, so that the client sets the pace.
fn confd_events(group: &mut Group<'_>, runtime: &Runtime, daemon: &Daemon<FakeConfd>) {
    let builder = daemon.client().events().expect("invalid settings");
    let mut events = runtime.block_on(builder.subscribe()).expect("cannot subscribe");
    let sent = distinct_ha_events(FLOOD);
    let mut frames = BytesMut::new();
    for event in &sent {
        Notification::HaInfo(event.clone()).encode(&mut frames);
    }
    group.throughput(Throughput::Elements(FLOOD.into()));
    group.bench_function("events", |bencher| {
        bencher.iter(|| {
            daemon.fake.send_to_subscribers(&frames);
            within_deadline(runtime, receive_ha_events(&mut events, &sent));
        });
    });
}

/// The fake holds each event back until the previous one is acknowledged.
fn confd_acknowledged_events(group: &mut Group<'_>, runtime: &Runtime, daemon: &Daemon<FakeConfd>) {
    let builder = daemon.client().events().expect("invalid settings");
    let mut events = runtime.block_on(builder.sync().subscribe()).expect("cannot subscribe");
    let sent = distinct_ha_events(ACKNOWLEDGED);
    let mut total = 0;
    group.throughput(Throughput::Elements(ACKNOWLEDGED.into()));
    group.bench_function("acknowledged events", |bencher| {
        bencher.iter(|| {
            for event in &sent {
                daemon.fake.emit(event.clone());
            }
            total += u64::from(ACKNOWLEDGED);
            within_deadline(runtime, async {
                receive_ha_events(&mut events, &sent).await;
                daemon.fake.wait_for_sync(|account| account.acknowledged == total).await;
            });
        });
    });
}

fn distinct_ha_events(count: u32) -> Vec<HaEvent> {
    let event = |number| HaEvent::SecondaryArrived(Node::new("node2", Ipv4Addr::from_bits(number)));
    (0..count).map(event).collect()
}

/// Dropping an event acknowledges it, if the subscription asks for that.
async fn receive_ha_events(events: &mut Events, sent: &[HaEvent]) {
    for expected in sent {
        match events.next().await {
            Some(Ok(confd_ha::Event::Ha { event, .. })) if event == *expected => {}
            other => panic!("expected {expected:?}, got {other:?}"),
        }
    }
}

fn confd_status(group: &mut Group<'_>, runtime: &Runtime, daemon: &Daemon<FakeConfd>) {
    let client = runtime.block_on(daemon.client().connect()).expect("cannot connect");
    group.throughput(Throughput::Elements(1));
    group.bench_function("status", |bencher| {
        bencher.iter(|| runtime.block_on(client.status()).expect("a call failed"));
    });
}

fn within_deadline(runtime: &Runtime, receive: impl Future<Output = ()>) {
    let received = runtime.block_on(async { timeout(DEADLINE, receive).await });
    received.expect("an event or its acknowledgement is missing");
}
