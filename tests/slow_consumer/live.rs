//! The events of a real corosync.

use quorate_fixtures::live::{Config, QbIpcType};
use quorate_tests::live::{Node, has_corosync, skip_unless};
use tokio::task::JoinSet;
use votequorum::{Builder, Client, Event, Track, TrackFlags};

use crate::memory::Memory;
use crate::{alone, read_late};

/// How often the expected votes are set; each time, every client that tracks is notified.
const CHANGES: u32 = 30_000;

const CAPACITY: usize = 64;

/// Expected votes that are set once, before all others.
const FIRST: u32 = 17;

/// Expected votes that are set once, after all others.
const LAST: u32 = 18;

#[test]
fn unread_events_do_not_grow_memory_over_shm() {
    events_unread(QbIpcType::Shm);
}

#[test]
fn unread_events_do_not_grow_memory_over_sockets() {
    events_unread(QbIpcType::Socket);
}

fn events_unread(qb_ipc_type: QbIpcType) {
    skip_unless!(has_corosync());
    let _alone = alone();
    let node = Node::start(&Config::single(qb_ipc_type));
    node.with_options(async |options: Builder| {
        let slow = options.clone().event_capacity(CAPACITY).connect().await.unwrap();
        let mut unread = slow.track(TrackFlags::CHANGES_ONLY, 1).await.unwrap();
        // Another client reads everything, and knows how much there was.
        let attentive = options.clone().event_capacity(1 << 20).connect().await.unwrap();
        let mut read = attentive.track(TrackFlags::CHANGES_ONLY, 2).await.unwrap();
        let changing = options.connect().await.unwrap();
        // So that it is quorate whatever is expected of it below.
        changing.set_votes(1, 10).await.unwrap();
        // The daemon answers before a change takes effect: both count from the same one on.
        changing.set_expected(FIRST).await.unwrap();
        for track in [&mut read, &mut unread] {
            while next(track).await != FIRST {}
        }

        let mut seen = Vec::new();
        // The first events warm up the buffers.
        change(&changing, CHANGES / 10).await;
        collect(&mut read, &mut seen);
        seen.reserve_exact(2 * CHANGES as usize);
        let mut memory = Memory::of(node.pid());
        for _ in 1..10 {
            change(&changing, CHANGES / 10).await;
            collect(&mut read, &mut seen);
            memory.look();
        }
        changing.set_expected(LAST).await.unwrap();
        while seen.last() != Some(&LAST) {
            seen.push(next(&mut read).await);
        }
        slow.get_info(1).await.unwrap();
        memory.assert_flat();

        let (total, newest) = read_late(&mut unread, LAST).await;
        println!("{} events, of which {} were read", seen.len(), newest.len());
        assert!(seen.len() >= CHANGES as usize, "{} events", seen.len());
        assert_eq!(total, seen.len());
        // The last dropped event is kept as the current state, before the newest ones.
        assert!(newest.len() > CAPACITY, "{} events", newest.len());
        assert!(seen.ends_with(&newest), "they are the newest, and in order");
    });
}

/// Sets the expected votes `times` times, to values that differ.
async fn change(client: &Client, times: u32) {
    for batch in 0..times / 50 {
        let mut calls = JoinSet::new();
        for number in 0..50 {
            let client = client.clone();
            let votes = 10 + (batch + number) % 7;
            calls.spawn(async move { client.set_expected(votes).await });
        }
        while let Some(call) = calls.join_next().await {
            call.unwrap().unwrap();
        }
    }
}

/// Returns the expected votes of the next event.
async fn next(track: &mut Track) -> u32 {
    votes(track.next().await.unwrap().unwrap())
}

/// Takes the queued events.
fn collect(track: &mut Track, seen: &mut Vec<u32>) {
    seen.extend(track.try_take_all().unwrap().into_iter().map(votes));
}

fn votes(event: Event) -> u32 {
    match event {
        Event::ExpectedVotes(expected) => expected.expected_votes,
        other => panic!("{other:?}"),
    }
}
