//! The events of a fake, which is a process of its own.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use quorate_codec::qb::auth::ConnectionType;
use quorate_codec::votequorum::{Event, ExpectedVotesNotification};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::Config;
use rustix::process::Pid;
use votequorum::{Builder, TrackFlags};

use crate::memory::Memory;
use crate::{alone, read_late};
use quorate_tests::thorough::{is_thorough, repetitions};

/// How many events thorough tests send.
const EVENTS: u32 = 1_000_000;

/// How many they send to a reader that keeps up, and how many of them at once: more than it queues.
const FLOOD: u32 = 3_000_000;
const FLOOD_BATCH: u32 = 3000;

/// How many are sent at once; the next follow when there was room for all of them.
const BATCH: u32 = 500;

/// Longer than a client needs to make room for them.
const STUCK: Duration = Duration::from_secs(30);

/// A line is written whenever this many were sent.
const STEP: u32 = 10_000;

const CAPACITY: usize = 1000;

/// Says to a process of ours that it is to be the daemon: with the service, the directory for shared
/// memory, and the transport.
const DAEMON: &str = "QUORATE_FAKE_DAEMON";

/// Over how long thorough tests spread the events; others send them as fast as they can.
const SPREAD: Duration = Duration::from_secs(60);

#[test]
fn events_unread_over_shm() {
    events_unread("shm");
}

#[test]
fn events_unread_over_sockets() {
    events_unread("socket");
}

fn events_unread(transport: &str) {
    let _alone = alone();
    let events = repetitions(EVENTS);
    let root = tempfile::Builder::new().prefix("qs-").tempdir().unwrap();
    let (mut daemon, options) = Daemon::with_options(root.path(), transport);
    let options = options.event_capacity(CAPACITY);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let (client, mut track) = runtime.block_on(async {
        let client = options.connect().await.unwrap();
        let track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
        (client, track)
    });
    let start = Instant::now();
    daemon.send_events();
    // The first of them bring memory to what it needs.
    for _ in 0..5 {
        daemon.wait_for_step();
    }
    let mut memory = Memory::of(daemon.pid());
    for _ in 5..events / STEP {
        daemon.wait_for_step();
        memory.look();
    }
    runtime.block_on(client.get_info(1)).unwrap();
    memory.look();
    println!("{events} events in {:?}", start.elapsed());
    memory.assert_flat();

    let (told, newest) = runtime.block_on(read_late(&mut track, events - 1));
    assert_eq!(told, events as usize);
    // Before the newest comes what those that were dropped told of the current state: the last one.
    assert!(newest.len() > CAPACITY, "{} events", newest.len());
    let first = events - u32::try_from(newest.len()).unwrap();
    assert!(newest.into_iter().eq(first..events), "they are the newest, and in order");
}

#[test]
fn a_reader_that_keeps_up_misses_nothing() {
    let _alone = alone();
    for transport in ["shm", "socket"] {
        use tokio::runtime::Builder as Runtime;
        for mut runtime in [Runtime::new_current_thread(), Runtime::new_multi_thread()] {
            let root = tempfile::Builder::new().prefix("qs-").tempdir().unwrap();
            let (mut daemon, options) = Daemon::with_options(root.path(), transport);
            let runtime = runtime.enable_all().build().unwrap();
            let reading = runtime.spawn(async move {
                let client = options.connect().await.unwrap();
                let mut track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
                daemon.flood();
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

/// A fake in a process of its own; ended when this is dropped.
struct Daemon {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Daemon {
    /// Starts one, and returns how to connect to it.
    fn with_options(root: &Path, transport: &str) -> (Self, Builder) {
        let service = root.file_name().unwrap().to_str().unwrap();
        let uid = rustix::process::geteuid().as_raw();
        let options = Builder::new().service(service).shm_root(root).server_uids([uid]);
        (Self::start(service, root.to_str().unwrap(), transport), options)
    }

    fn start(service: &str, root: &str, transport: &str) -> Self {
        let mut process = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "fake::the_daemon", "--nocapture", "--quiet"])
            .env(DAEMON, format!("{service} {root} {transport}"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("this program can be run");
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut daemon = Self { process, lines };
        daemon.wait_for("ready");
        daemon
    }

    fn pid(&self) -> Pid {
        Pid::from_child(&self.process)
    }

    fn send_events(&mut self) {
        writeln!(self.process.stdin.as_ref().unwrap(), "send").unwrap();
    }

    fn flood(&mut self) {
        writeln!(self.process.stdin.as_ref().unwrap(), "flood").unwrap();
    }

    fn wait_for_step(&mut self) {
        self.wait_for("step");
    }

    /// Skips what the test harness has to say.
    fn wait_for(&mut self, wanted: &str) {
        for line in self.lines.by_ref() {
            if line.unwrap() == wanted {
                return;
            }
        }
        panic!("the daemon ended before it said {wanted:?}");
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The process that is the daemon; on its own it does nothing.
#[test]
fn the_daemon() {
    let Ok(description) = std::env::var(DAEMON) else { return };
    let [service, root, transport] = description.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{description}")
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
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
    let (start, before) = (Instant::now(), fake.delivered());
    for number in 0..events {
        let event = ExpectedVotesNotification::new(0, number);
        fake.notify(&Event::ExpectedVotes(event));
        let sent = number + 1;
        if sent % batch == 0 {
            let deadline = Instant::now() + time + STUCK;
            while fake.delivered() - before < sent.into() || start.elapsed() < time * sent / events
            {
                assert!(Instant::now() < deadline, "the client takes nothing out");
                tokio::time::sleep(Duration::from_micros(50)).await;
            }
        }
        if sent % STEP == 0 {
            println!("step");
        }
    }
}
