//! The events of a fake, which is a process of its own.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_codec::qb::auth::ConnectionType;
use quorate_codec::votequorum::{Event, ExpectedVotesNotification};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::Config;
use quorate_tests::process::{Running, run_only};
use quorate_tests::runtime::{block_on, current_thread, multi_thread};
use quorate_tests::thorough::{is_thorough, repetitions};
use votequorum::{Builder, TrackFlags};

use crate::memory::Memory;
use crate::{alone, read_late};

/// How many events thorough tests send.
const EVENTS: u32 = 1_000_000;

/// How many they send to a reader that keeps up, and how many of them at once: more than it queues.
const FLOOD: u32 = 3_000_000;
const FLOOD_BATCH: u32 = 3000;

/// The events of a batch. The next batch is sent once the ring has taken this one.
const BATCH: u32 = 500;

/// How long a client may take to drain a batch.
const STUCK: Duration = Duration::from_secs(30);

/// A line is written whenever this many were sent.
const STEP: u32 = 10_000;

const CAPACITY: usize = 1000;

/// The environment variable that marks the daemon's process: `SERVICE SHM_ROOT TRANSPORT`.
const DAEMON: &str = "QUORATE_FAKE_DAEMON";

/// Over how long thorough tests spread the events; others send them as fast as they can.
const SPREAD: Duration = Duration::from_secs(60);

#[test]
fn unread_events_do_not_grow_memory_over_shm() {
    events_unread("shm");
}

#[test]
#[ignore = "slow"]
fn unread_events_do_not_grow_memory_over_sockets() {
    events_unread("socket");
}

fn events_unread(transport: &str) {
    let _alone = alone();
    let events = repetitions(EVENTS);
    let root = tempfile::Builder::new().prefix("qs-").tempdir().unwrap();
    let (mut daemon, options) = start_daemon(root.path(), transport);
    let options = options.event_capacity(CAPACITY);
    let runtime = multi_thread(2);
    let (client, mut track) = runtime.block_on(async {
        let client = options.connect().await.unwrap();
        let track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
        (client, track)
    });
    let start = Instant::now();
    daemon.write_line("send");
    // The first events warm up the buffers.
    for _ in 0..5 {
        daemon.skip_to("step");
    }
    let mut memory = Memory::of(daemon.pid());
    for _ in 5..events / STEP {
        daemon.skip_to("step");
        memory.look();
    }
    runtime.block_on(client.get_info(1)).unwrap();
    memory.look();
    println!("{events} events in {:?}", start.elapsed());
    memory.assert_flat();

    let (total, newest) = runtime.block_on(read_late(&mut track, events - 1));
    assert_eq!(total, events as usize);
    // The last dropped event is kept as the current state, before the newest ones.
    assert!(newest.len() > CAPACITY, "{} events", newest.len());
    let first = events - u32::try_from(newest.len()).unwrap();
    assert!(newest.into_iter().eq(first..events), "they are the newest, and in order");
}

#[test]
#[ignore = "slow"]
fn a_reader_that_keeps_up_misses_nothing() {
    let _alone = alone();
    for transport in ["shm", "socket"] {
        for runtime in [current_thread(), multi_thread(2)] {
            let root = tempfile::Builder::new().prefix("qs-").tempdir().unwrap();
            let (mut daemon, options) = start_daemon(root.path(), transport);
            let reading = runtime.spawn(async move {
                let client = options.connect().await.unwrap();
                let mut track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
                daemon.write_line("flood");
                for number in 0..repetitions(FLOOD) {
                    let event = track.next().await.unwrap().unwrap();
                    let is_next = matches!(&event,
                        votequorum::Event::ExpectedVotes(event) if event.expected_votes == number);
                    assert!(is_next, "{event:?} in place of {number} over {transport}");
                }
            });
            runtime.block_on(reading).unwrap();
        }
    }
}

/// Starts a fake in a process of its own, and returns it with a builder for its clients.
fn start_daemon(root: &Path, transport: &str) -> (Running, Builder) {
    let service = root.file_name().unwrap().to_str().unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    run_only(&mut command, "fake::child_body_sends_events_on_request");
    command.env(DAEMON, format!("{service} {} {transport}", root.display()));
    let mut daemon = Running::start(command.stdin(Stdio::piped()));
    daemon.skip_to("ready");
    let uid = rustix::process::geteuid().as_raw();
    (daemon, Builder::new().service(service).shm_root(root).server_uids([uid]))
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_sends_events_on_request() {
    let Ok(description) = std::env::var(DAEMON) else { return };
    let [service, root, transport] = description.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{description}")
    };
    block_on(async {
        let fake = FakeCorosync::builder(Config::new([1]))
            .service(service)
            .shm_root(root)
            .connection_type(match transport {
                "socket" => ConnectionType::Socket,
                _ => ConnectionType::Shm,
            })
            .start()
            .unwrap();
        println!("ready");
        if next_line().await.trim() == "flood" {
            send_events(&fake, FLOOD, FLOOD_BATCH, Duration::ZERO).await;
        } else {
            let time = if is_thorough() { SPREAD } else { Duration::ZERO };
            send_events(&fake, EVENTS, BATCH, time).await;
        }
        // Until it is killed, or its parent is gone.
        next_line().await;
    });
}

async fn next_line() -> String {
    let line = tokio::task::spawn_blocking(|| std::io::stdin().lines().next());
    line.await.unwrap().transpose().unwrap().unwrap_or_default()
}

async fn send_events(fake: &FakeCorosync, events: u32, batch: u32, time: Duration) {
    let events = repetitions(events);
    let start = Instant::now();
    let before = fake.delivered();
    for number in 0..events {
        let event = ExpectedVotesNotification::new(0, number);
        fake.notify(&Event::ExpectedVotes(event));
        let sent = number + 1;
        if sent % batch == 0 {
            let deadline = Instant::now() + time + STUCK;
            while fake.delivered() - before < sent.into() || start.elapsed() < time * sent / events
            {
                assert!(Instant::now() < deadline, "the client does not drain its ring");
                tokio::time::sleep(Duration::from_micros(50)).await;
            }
        }
        if sent % STEP == 0 {
            println!("step");
        }
    }
}
