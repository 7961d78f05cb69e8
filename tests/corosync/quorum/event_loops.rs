//! Event loops on `event_fd` that read a quorum `Watch`, of the quorum service and of votequorum.
//!
//! Snoozes ignore the paused clock, so a test that may have caused one blocks in real time.

use std::os::fd::OwnedFd;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use quorate::quorum::{self, EventFd, Reconnect, TrackFlags};
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::{QbIpcType, Signal};
use quorate_tests::fake::{self, Fake};
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::testbed::{Setup, THREE, Testbed};
use quorate_tests::thorough::scaled;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::{unconstrained, yield_now};
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

/// Longer than the cluster, the keep-alive and a reconnection take to settle.
const QUIET: Duration = Duration::from_secs(15);

/// More turns than any burst of spurious wake-ups takes, whatever its jitter.
pub(super) const MAX_TURNS: usize = 2000;

/// Whether the cluster is quorate and how many members it has, or `None` if that is unknown.
type Belief = Option<(bool, usize)>;

const WHOLE: Belief = Some((true, 3));
const ALONE: Belief = Some((false, 1));

enum Client {
    Quorum(quorum::Client),
    Votes(votequorum::Client),
}

#[expect(clippy::large_enum_variant, reason = "a test has two")]
enum Watch {
    Quorum(quorum::Watch),
    Votes(votequorum::Watch),
}

enum Track {
    Quorum(quorum::Track),
    Votes(votequorum::Track),
}

impl Client {
    async fn connect(bed: &Testbed, is_votequorum: bool) -> Self {
        if is_votequorum {
            let builder = bed.votequorum(1).keep_alive(SECOND).reconnect(Reconnect::new());
            Self::Votes(builder.connect().await.unwrap())
        } else {
            let builder = bed.quorum(1).keep_alive(SECOND).reconnect(Reconnect::new());
            Self::Quorum(builder.connect().await.unwrap())
        }
    }

    fn event_fd(&self) -> EventFd {
        match self {
            Self::Quorum(client) => client.event_fd().unwrap(),
            Self::Votes(client) => client.event_fd().unwrap(),
        }
    }

    fn is_closed(&self) -> bool {
        match self {
            Self::Quorum(client) => client.is_closed(),
            Self::Votes(client) => client.is_closed(),
        }
    }

    async fn watch(&self) -> Watch {
        match self {
            Self::Quorum(client) => Watch::Quorum(client.watch().await.unwrap()),
            Self::Votes(client) => Watch::Votes(client.watch().await.unwrap()),
        }
    }

    /// Returns a clone of `watch` if the service has clones, and otherwise a new watch.
    async fn clone_watch(&self, watch: &Watch) -> Watch {
        match watch {
            Watch::Quorum(_) => self.watch().await,
            Watch::Votes(watch) => Watch::Votes(watch.clone()),
        }
    }

    async fn track(&self) -> Track {
        match self {
            Self::Quorum(client) => Track::Quorum(client.track(TrackFlags::CHANGES).await.unwrap()),
            Self::Votes(client) => {
                Track::Votes(client.track(TrackFlags::CHANGES, 0).await.unwrap())
            }
        }
    }
}

fn quorum_belief(state: &quorum::QuorumState) -> Belief {
    state.known().map(|view| (view.quorate, view.members.len()))
}

fn votes_belief(state: &votequorum::QuorumState) -> Belief {
    state.known().map(|view| (view.quorate, view.members.len()))
}

impl Watch {
    fn now(&self) -> Belief {
        match self {
            Self::Quorum(watch) => quorum_belief(&watch.now()),
            Self::Votes(watch) => votes_belief(&watch.now()),
        }
    }

    /// Polls `changed` once.
    fn try_changed(&mut self) -> Option<Belief> {
        Some(match self {
            Self::Quorum(watch) => quorum_belief(&watch.changed().now_or_never()?.unwrap()),
            Self::Votes(watch) => votes_belief(&watch.changed().now_or_never()?.unwrap()),
        })
    }

    async fn changed(&mut self) -> Result<(), quorum::Error> {
        match self {
            Self::Quorum(watch) => watch.changed().await.map(drop),
            Self::Votes(watch) => watch.changed().await.map(drop),
        }
    }

    /// Polls for a change once, as a task does that has other work too.
    async fn poll_as_task(&mut self) {
        match self {
            Self::Quorum(watch) => _ = futures::poll!(watch.next()),
            Self::Votes(watch) => _ = futures::poll!(watch.next()),
        }
    }

    async fn wait_for_quorum(&mut self) {
        match self {
            Self::Quorum(watch) => _ = watch.wait_for(|state| state.is_quorate()).await.unwrap(),
            Self::Votes(watch) => _ = watch.wait_for(|state| state.is_quorate()).await.unwrap(),
        }
    }

    fn follow_in_task(self) {
        match self {
            Self::Quorum(watch) => tokio::spawn(watch.count()),
            Self::Votes(watch) => tokio::spawn(watch.count()),
        };
    }
}

impl Track {
    fn empty(&mut self) {
        match self {
            Self::Quorum(track) => drop(track.try_take_all().unwrap()),
            Self::Votes(track) => drop(track.try_take_all().unwrap()),
        }
    }
}

/// An epoll instance, like that of an event loop. The runtime runs while it waits.
struct Poller(AsyncFd<OwnedFd>);

impl Poller {
    fn new(fd: &EventFd, is_edge_triggered: bool) -> Self {
        let trigger = if is_edge_triggered { EventFlags::ET } else { EventFlags::empty() };
        let epoll = epoll::create(CreateFlags::CLOEXEC).unwrap();
        epoll::add(&epoll, fd, EventData::new_u64(0), EventFlags::IN | trigger).unwrap();
        #[expect(deprecated, reason = "it owns the descriptor, and its successor is unsafe")]
        let epoll = AsyncFd::with_interest(epoll, Interest::READABLE).unwrap();
        Self(epoll)
    }

    fn is_ready(&self) -> bool {
        self.block(Duration::ZERO)
    }

    /// Returns whether the loop is woken within `limit` of real time, without the runtime.
    fn block(&self, limit: Duration) -> bool {
        let mut events = Vec::with_capacity(1);
        let buffer = rustix::buffer::spare_capacity(&mut events);
        let limit = Timespec::try_from(limit).unwrap();
        epoll::wait(&self.0, buffer, Some(&limit)).unwrap() > 0
    }

    /// Returns whether the loop is woken within `limit`.
    async fn wait(&self, limit: Duration) -> bool {
        let woken = async {
            while !self.is_ready() {
                self.0.readable().await.unwrap().clear_ready();
            }
        };
        timeout(limit, woken).await.is_ok()
    }

    /// Runs the turns of a level-triggered loop until the descriptor is not readable, and counts them.
    async fn run_burst(&self, mut turn: impl AsyncFnMut()) -> usize {
        let mut turns = 0;
        while self.is_ready() {
            turn().await;
            turns += 1;
            assert!(turns < MAX_TURNS, "the loop spins");
            // The runtime shares this thread.
            yield_now().await;
        }
        turns
    }
}

/// One call in a turn of the loop.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Call {
    Now,
    /// Polls `changed` once.
    Changed,
    /// Polls `changed` until it is pending.
    AllChanges,
    EmptyTrack(usize),
    /// Serves so many requests, and calls `now` before each. The loop's belief does not change.
    Serve(usize),
    /// The same, with `now` of the second watch.
    ServeWithOther(usize),
}

impl Call {
    fn serves_requests(self) -> bool {
        matches!(self, Self::Serve(_) | Self::ServeWithOther(_))
    }

    fn reads(self) -> usize {
        match self {
            Self::Now | Self::Changed | Self::EmptyTrack(_) => 1,
            Self::AllChanges => 2,
            Self::Serve(requests) | Self::ServeWithOther(requests) => requests,
        }
    }
}

fn draw_requests(random: &mut fastrand::Rng) -> usize {
    if random.bool() { 1 } else { random.usize(1..=200) }
}

/// What becomes of a second watch of the loop's client.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Other {
    Dropped,
    Unread,
    ReadInLoop,
    ReadInTask,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    Loss,
    Regain,
    Hang,
    Resume,
    Stop,
    Start,
}

/// The state of node 1, whose daemon the loop uses.
#[derive(Default)]
struct Node {
    is_isolated: bool,
    /// The event that ends the daemon's outage.
    recovery: Option<Event>,
}

impl Node {
    fn apply_random_event(&mut self, bed: &Testbed, random: &mut fastrand::Rng) -> Event {
        let partition = if self.is_isolated { Event::Regain } else { Event::Loss };
        let possible = [partition, partition, Event::Hang, Event::Stop];
        let event = self.recovery.take().or_else(|| random.choice(possible)).unwrap();
        match event {
            Event::Loss => bed.isolate(1),
            Event::Regain => bed.merge(),
            Event::Hang => bed.signal(1, Signal::STOP),
            Event::Resume => bed.signal(1, Signal::CONT),
            Event::Stop => bed.signal(1, Signal::KILL),
            Event::Start => bed.start(1),
        }
        match event {
            Event::Loss | Event::Regain => self.is_isolated = event == Event::Loss,
            Event::Hang => self.recovery = Some(Event::Resume),
            Event::Stop => self.recovery = Some(Event::Start),
            Event::Resume | Event::Start => {}
        }
        event
    }

    fn truth(&self) -> Belief {
        match self.recovery {
            Some(_) => None,
            None if self.is_isolated => ALONE,
            None => WHOLE,
        }
    }
}

struct EventLoop {
    calls: Vec<Call>,
    /// It only serves requests in a turn in which the descriptor was not reported.
    reads_only_if_reported: bool,
    watch: Watch,
    other: Option<Watch>,
    tracks: Vec<Track>,
    belief: Belief,
}

impl EventLoop {
    async fn draw(client: &Client, random: &mut fastrand::Rng, tally: &Tally) -> Self {
        let track_count = random.choice([0, 0, 1, 1, 2, 20]).unwrap();
        let mut calls: Vec<_> = (0..track_count).map(Call::EmptyTrack).collect();
        let mut tracks = Vec::new();
        for _ in 0..track_count {
            tracks.push(client.track().await);
        }
        if calls.is_empty() || random.u8(..8) > 0 {
            calls.extend(random.choice([Call::Now, Call::Now, Call::Changed, Call::AllChanges]));
        }

        let watch = client.watch().await;
        let second =
            if random.bool() { client.watch().await } else { client.clone_watch(&watch).await };
        let fate = [Other::Dropped, Other::Unread, Other::ReadInLoop, Other::ReadInTask];
        let fate = random.choice(fate).unwrap();
        let mut other = None;
        match fate {
            Other::Dropped => {}
            Other::Unread | Other::ReadInLoop => other = Some(second),
            Other::ReadInTask => second.follow_in_task(),
        }
        if fate == Other::ReadInLoop {
            calls.push(Call::ServeWithOther(draw_requests(random)));
        }
        if random.bool() {
            calls.push(Call::Serve(draw_requests(random)));
        }
        random.shuffle(&mut calls);
        let reads_only_if_reported = random.bool();
        println!("{calls:?}, second watch: {fate:?}, only if reported: {reads_only_if_reported}");
        tally.reach([format!("{track_count} tracks"), format!("{fate:?}")]);
        let belief = watch.now();
        Self { calls, reads_only_if_reported, watch, other, tracks, belief }
    }

    /// Returns the position of the call that reads the watch, if the loop reads it.
    fn read_position(&self) -> Option<usize> {
        let is_read = |call: &Call| matches!(call, Call::Now | Call::Changed | Call::AllChanges);
        self.calls.iter().position(is_read)
    }

    fn is_out_of_date(&self, node: &Node) -> bool {
        self.read_position().is_some() && self.belief != node.truth()
    }

    /// Whether one turn, and a few polls of a task, can make the 16 reads that a snooze needs.
    fn can_cause_a_snooze(&self) -> bool {
        self.calls.iter().map(|call| call.reads()).sum::<usize>() > 8
    }

    /// Counts the batches that follow an event which has arrived after the read.
    fn tally_batches_after(&self, position: usize, tally: &Tally) {
        for call in &self.calls[position + 1..] {
            match call {
                Call::Serve(32..) => tally.reach(["a batch on the loop's watch"]),
                Call::ServeWithOther(32..) => tally.reach(["a batch on another watch"]),
                _ => {}
            }
        }
    }

    fn call(&mut self, position: usize, is_reported: bool) {
        let call = self.calls[position];
        if self.reads_only_if_reported && !is_reported && !call.serves_requests() {
            return;
        }
        match call {
            Call::Now => self.belief = self.watch.now(),
            Call::Changed => self.belief = self.watch.try_changed().unwrap_or(self.belief),
            Call::AllChanges => {
                while let Some(belief) = self.watch.try_changed() {
                    self.belief = belief;
                }
            }
            Call::EmptyTrack(index) => self.tracks[index].empty(),
            Call::Serve(requests) => (0..requests).for_each(|_| _ = self.watch.now()),
            Call::ServeWithOther(requests) => {
                (0..requests).for_each(|_| _ = self.other.as_ref().unwrap().now());
            }
        }
    }
}

/// Lets the runtime and the cluster run, as they do while the loop is busy.
async fn be_busy(random: &mut fastrand::Rng) {
    match random.choice([0, 0, 0, 5, 5, 3000]).unwrap() {
        0 => {
            for _ in 0..random.u8(..8) {
                yield_now().await;
            }
        }
        millis => sleep(Duration::from_millis(millis)).await,
    }
}

/// Makes a watch of votequorum check each new connection, although the device then stays silent.
async fn show_a_device(
    client: &votequorum::Client,
    draw: impl AsyncFnOnce() -> EventLoop,
) -> EventLoop {
    client.qdevice_register("Q").await.unwrap();
    let event_loop = draw().await;
    client.qdevice_unregister("Q").await.unwrap();
    event_loop
}

async fn run_generated_loop(
    bed: &Testbed,
    setup: Setup,
    random: &mut fastrand::Rng,
    tally: &Tally,
) {
    let is_votequorum = setup.device || random.bool();
    let client = Client::connect(bed, is_votequorum).await;
    let mut draw = async || EventLoop::draw(&client, random, tally).await;
    let mut event_loop = match &client {
        Client::Votes(client) if setup.device => show_a_device(client, draw).await,
        _ => draw().await,
    };
    let is_edge_triggered = random.bool();
    let fd = client.event_fd();
    let poller = Poller::new(&fd, is_edge_triggered);
    println!("{setup:?}, votequorum: {is_votequorum}, edge-triggered: {is_edge_triggered}");

    let read_position = event_loop.read_position();
    let mut node = Node::default();
    for _ in 0..8 {
        // The first event finds the loop between turns. A second one can arrive anywhere in a turn.
        let mut events = vec![node.apply_random_event(bed, random)];
        let mut arrival =
            random.bool().then(|| (random.usize(..3), random.usize(..event_loop.calls.len())));
        let turns_for_requests = random.choice([0, 0, 1, 4]).unwrap();
        let mut turns = 0;
        loop {
            let mut is_reported = true;
            if turns < turns_for_requests {
                is_reported = poller.is_ready();
                tally.count(
                    "a turn without a read",
                    event_loop.reads_only_if_reported && !is_reported,
                );
            } else if !poller.wait(QUIET).await {
                if !event_loop.is_out_of_date(&node) {
                    break;
                }
                assert!(event_loop.can_cause_a_snooze(), "the loop is late after {events:?}");
                assert!(poller.block(QUIET), "the loop sleeps after {events:?}");
            }
            for position in 0..event_loop.calls.len() {
                event_loop.call(position, is_reported);
                if arrival.take_if(|arrival| *arrival == (turns, position)).is_some() {
                    events.push(node.apply_random_event(bed, random));
                    let is_late = read_position.is_some_and(|read| read <= position);
                    tally.reach([if is_late { "after the read" } else { "before the read" }]);
                    if is_late {
                        event_loop.tally_batches_after(position, tally);
                    }
                    be_busy(random).await;
                } else if random.usize(..2 * event_loop.calls.len()) == 0 {
                    be_busy(random).await;
                }
            }
            turns += 1;
            assert!(turns < MAX_TURNS, "the loop spins after {events:?}");
        }
        println!("{events:?} took {turns} turns");
        let Some(read_position) = read_position else {
            tally.reach(["never read"]);
            continue;
        };
        let read = event_loop.calls[read_position];
        let last_event = events.last().unwrap();
        tally.reach([case(is_votequorum, is_edge_triggered, read == Call::Now, *last_event)]);
        tally.count("a restart with a device", setup.device && *last_event == Event::Start);
    }
}

fn case(is_votequorum: bool, is_edge_triggered: bool, calls_now: bool, event: Event) -> String {
    let service = if is_votequorum { "votequorum" } else { "quorum" };
    let trigger = if is_edge_triggered { "edge" } else { "level" };
    let read = if calls_now { "now" } else { "changed" };
    format!("{service}, {trigger}, {read}, {event:?}")
}

#[test]
fn generated_loops_neither_spin_nor_sleep_on_an_old_state() {
    let mut seeds = Seeds::new(scaled(24, 150))
        .require(["before the read", "after the read", "never read", "a restart with a device"])
        .require(["0 tracks", "1 tracks", "20 tracks"])
        .require([
            "a batch on the loop's watch",
            "a batch on another watch",
            "a turn without a read",
        ])
        .require(["Dropped", "Unread", "ReadInLoop", "ReadInTask"]);
    let all = [Event::Loss, Event::Regain, Event::Hang, Event::Resume, Event::Stop, Event::Start];
    for &event in scaled(&all[..1], &all) {
        let kinds = (0..8).map(|bits| case(bits & 1 > 0, bits & 2 > 0, bits & 4 > 0, event));
        seeds = seeds.require(kinds);
    }
    seeds.run(|seed, tally| {
        let mut random = fastrand::Rng::with_seed(seed);
        let transport = random.choice([QbIpcType::Shm, QbIpcType::Socket]).unwrap();
        let setup = Setup { device: random.u8(..3) == 0, transport, ..THREE };
        setup.on_fake(async |bed| run_generated_loop(bed, setup, &mut random, tally).await);
    });
}

#[test]
#[ignore = "slow"]
fn loop_wakes_when_the_check_for_a_quorum_device_ends() {
    // The daemon has settled when the client reconnects, so no event follows the check.
    let reconnect = Reconnect::new().first_pause(2 * SECOND);
    Setup { nodes: 1, device: true, ..THREE }.on_both(async |bed| {
        let builder = bed.votequorum(1).reconnect(reconnect);
        let client = bed.spawn(1, async move { builder.connect().await }).await.unwrap().unwrap();
        client.qdevice_register("Q").await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
        let watching = client.clone();
        let watch = bed.spawn(1, async move { watching.watch().await }).await.unwrap().unwrap();
        let poller = Poller::new(&client.event_fd().unwrap(), true);
        for _ in 0..3 {
            bed.signal(1, Signal::TERM);
            bed.start(1);
            for is_known in [false, true] {
                loop {
                    assert!(poller.wait(QUIET).await, "the loop sleeps, on {:?}", watch.now());
                    track.try_take_all().unwrap();
                    if watch.now().known().is_some() == is_known {
                        break;
                    }
                }
            }
        }
    });
}

#[test]
fn reads_of_another_watch_do_not_hide_a_change() {
    for is_votequorum in [false, true] {
        for calls_now in [false, true] {
            THREE.on_fake(async |bed| {
                let client = Client::connect(bed, is_votequorum).await;
                let mut watch = client.watch().await;
                let mut other = client.watch().await;
                let mut clone = client.clone_watch(&watch).await;
                let poller = Poller::new(&client.event_fd(), false);
                let mut read = || if calls_now { Some(watch.now()) } else { watch.try_changed() };
                read();
                bed.isolate(1);
                sleep(QUIET).await;
                for _ in 0..100 {
                    assert_eq!(other.now(), ALONE);
                    other.try_changed();
                    assert_eq!(clone.now(), ALONE);
                    clone.poll_as_task().await;
                }
                drop((other, clone));
                assert!(poller.block(QUIET));
                assert_eq!(read(), Some(ALONE));
            });
        }
    }
}

#[test]
fn calls_of_now_do_not_hide_a_change_from_a_loop_on_changed() {
    for is_votequorum in [false, true] {
        THREE.on_fake(async |bed| {
            let client = Client::connect(bed, is_votequorum).await;
            let mut watch = client.watch().await;
            let poller = Poller::new(&client.event_fd(), false);
            assert_eq!(watch.try_changed(), None);
            bed.isolate(1);
            sleep(QUIET).await;
            (0..100).for_each(|_| assert_eq!(watch.now(), ALONE));
            assert!(poller.block(QUIET));
            assert_eq!(watch.try_changed(), Some(ALONE));
        });
    }
}

/// The reads may be those of a batch of requests, or of workers that share the loop's watch.
#[test]
fn calls_of_now_do_not_hide_a_change_from_a_loop_on_now() {
    for is_votequorum in [false, true] {
        for is_edge_triggered in [false, true] {
            THREE.on_fake(async |bed| {
                let client = Client::connect(bed, is_votequorum).await;
                let watch = client.watch().await;
                let fd = client.event_fd();
                let poller = Poller::new(&fd, is_edge_triggered);
                assert!(poller.is_ready(), "the initial state");
                assert_eq!(watch.now(), WHOLE);
                bed.isolate(1);
                sleep(QUIET).await;
                Poller::new(&fd, false).run_burst(async || assert_eq!(watch.now(), ALONE)).await;
                assert!(poller.block(QUIET));
            });
        }
    }
}

#[test]
fn other_reads_do_not_hide_a_change_from_a_watch_that_was_read_before_event_fd() {
    for is_votequorum in [false, true] {
        THREE.on_fake(async |bed| {
            let client = Client::connect(bed, is_votequorum).await;
            let watch = client.watch().await;
            let mut other = client.watch().await;
            assert_eq!(watch.now(), WHOLE);
            let poller = Poller::new(&client.event_fd(), false);
            bed.isolate(1);
            sleep(QUIET).await;
            poller.run_burst(async || other.poll_as_task().await).await;
            assert!(poller.block(QUIET));
        });
    }
}

#[test]
fn loop_that_leaves_a_change_pending_backs_off() {
    for is_votequorum in [false, true] {
        for has_track in [false, true] {
            THREE.on_fake(async |bed| {
                let client = Client::connect(bed, is_votequorum).await;
                let poller = Poller::new(&client.event_fd(), false);
                let mut watch = client.watch().await;
                let mut track = if has_track { Some(client.track().await) } else { None };
                bed.isolate(1);
                sleep(QUIET).await;
                bed.merge();
                watch.wait_for_quorum().await;
                bed.signal(3, Signal::TERM);
                sleep(QUIET).await;

                let mut turn = async || match &mut track {
                    Some(track) => track.empty(),
                    None => assert_eq!(watch.now(), Some((true, 2))),
                };
                let mut bursts = 0;
                while poller.block(SECOND / 6) {
                    poller.run_burst(&mut turn).await;
                    bursts += 1;
                    assert!(bursts < 10, "the snoozes do not grow");
                }
                assert!(poller.block(QUIET), "the change is still pending");
            });
        }
    }
}

#[test]
fn loop_on_changed_does_not_spin_beside_a_clone_that_is_no_longer_read() {
    THREE.on_fake(async |bed| {
        let client = Client::connect(bed, true).await;
        let mut watch = client.watch().await;
        let poller = Poller::new(&client.event_fd(), false);
        let mut clones = [client.clone_watch(&watch).await, client.clone_watch(&watch).await];
        assert_eq!(clones[0].now(), WHOLE);
        clones[1].poll_as_task().await;
        bed.isolate(1);
        sleep(QUIET).await;
        let mut belief = WHOLE;
        poller.run_burst(async || belief = watch.try_changed().unwrap_or(belief)).await;
        assert_eq!(belief, ALONE);
    });
}

#[test]
fn loop_with_a_real_waker_does_not_spin_beside_a_clone_that_is_no_longer_read() {
    for watch_count in [1, 2, 17] {
        THREE.on_fake(async |bed| {
            let client = Client::connect(bed, true).await;
            let poller = Poller::new(&client.event_fd(), false);
            let mut watches = Vec::new();
            let mut clones = Vec::new();
            for _ in 0..watch_count {
                let watch = client.watch().await;
                let mut pair = [client.clone_watch(&watch).await, client.clone_watch(&watch).await];
                assert_eq!(pair[0].now(), WHOLE);
                pair[1].poll_as_task().await;
                watches.push(watch);
                clones.push(pair);
            }
            bed.isolate(1);
            sleep(QUIET).await;
            for _ in 0..3 {
                assert!(poller.block(QUIET));
                let turn = async || {
                    for watch in &mut watches {
                        watch.poll_as_task().await;
                        assert_eq!(watch.now(), ALONE);
                    }
                };
                poller.run_burst(turn).await;
            }
            drop(clones);
            // The watches still wait for replies, each of which is a change.
            for _ in 0..3 {
                sleep(SECOND).await;
                for watch in &mut watches {
                    watch.poll_as_task().await;
                }
            }
            assert!(!poller.block(SECOND / 4), "every change has been taken");
        });
    }
}

#[test]
fn polls_of_a_clone_in_a_task_never_hide_a_change() {
    for is_edge_triggered in [false, true] {
        THREE.on_fake(async |bed| {
            let client = Client::connect(bed, true).await;
            let fd = client.event_fd();
            let watch = client.watch().await;
            let mut clone = client.clone_watch(&watch).await;
            assert_eq!(watch.now(), WHOLE);
            bed.isolate(1);
            sleep(QUIET).await;
            for polls in 1..40 {
                clone.poll_as_task().await;
                yield_now().await;
                let poller = Poller::new(&fd, is_edge_triggered);
                assert!(poller.block(QUIET), "the loop sleeps after {polls} polls");
            }
        });
    }
}

#[test]
fn idle_clones_do_not_add_to_the_wake_ups() {
    THREE.on_fake(async |bed| {
        let client = bed.votequorum(1).connect().await.unwrap();
        let watch = client.watch().await.unwrap();
        let _idle = vec![watch.clone(); 1000];
        let poller = Poller::new(&client.event_fd().unwrap(), false);
        bed.isolate(1);
        sleep(QUIET).await;
        let turns = poller.run_burst(async || assert!(!watch.now().is_quorate())).await;
        assert!((1..100).contains(&turns), "{turns} turns");
    });
}

/// Runs the loop of `EventFd`'s example inside `block_on`, where it never yields. A node leaves and
/// joins 300 times in all, which exceeds tokio's cooperative budget, and then the daemon stops.
fn run_advised_loop(connect: impl AsyncFnOnce(&Testbed) -> Client + Send) {
    let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2, 3]))));
    bed.block_on_multi_thread(async || {
        let client = connect(&bed).await;
        let mut watch = client.watch().await;
        let fd = client.event_fd();
        let limit = Timespec::try_from(super::LONG).unwrap();
        let mut changes = 0;
        let mut turns_after_end = 0;
        loop {
            let change = unconstrained(watch.changed()).now_or_never();
            let belief = watch.now();
            if let Some(Err(error)) = change {
                assert_eq!((changes, belief), (301, None), "{error}");
                break;
            }
            if belief == Some((true, 3 - changes % 2)) {
                match changes {
                    300 => bed.signal(1, Signal::KILL),
                    _ if changes % 2 == 0 => bed.signal(3, Signal::TERM),
                    _ => bed.start(3),
                }
                changes += 1;
            }
            turns_after_end += usize::from(client.is_closed());
            assert!(turns_after_end < MAX_TURNS, "the loop spins");
            let mut fds = [PollFd::new(&fd, PollFlags::IN)];
            let ready = rustix::io::retry_on_intr(|| poll(&mut fds, Some(&limit)));
            assert_eq!(ready, Ok(1), "the loop sleeps through change {changes}");
        }
    });
}

#[test]
fn advised_loop_on_the_quorum_service_ends_with_the_daemon() {
    run_advised_loop(async |bed| Client::Quorum(bed.quorum(1).connect().await.unwrap()));
}

#[test]
fn advised_loop_on_votequorum_ends_with_the_daemon() {
    run_advised_loop(async |bed| Client::Votes(bed.votequorum(1).connect().await.unwrap()));
}
