//! An append-only log on the view protocol, with states and messages of many chunks.
//!
//! - Members get the same states, and the same messages up to the last stable one.
//! - A member that cannot go on reports a stall, which names only members that are stopped or dead.
//! - Once the faults end, all members form a view and confirm their messages, whatever their limits.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::{Buf, BufMut, Bytes};
use corosync_cpg::Address;
use corosync_cpg::view::sans_io::Protocol;
use corosync_cpg::view::{Event, SendError, View, ViewId};
use fastrand::Rng;

use super::bus::{App, Bus, Link, index};

/// The cases that a schedule has reached.
#[derive(Clone, Copy, Debug, Default)]
pub struct Coverage {
    /// Two members of a view got different messages at one position, beyond the stable ones.
    pub diverged: bool,
    /// The last view excludes a process that a daemon still lists.
    pub ghost: bool,
    /// A stall was reported, and its names were checked.
    pub stalled: bool,
    /// A message was refused for another member's limit.
    pub refused: bool,
}

/// The lowest and the highest `max_payload`.
const LIMITS: [usize; 2] = [200_000, 400_000];

#[derive(Default)]
struct World {
    views: BTreeMap<(ViewId, Vec<Address>), Record>,
    /// The members named in stalls since time last passed.
    named: Vec<Address>,
    /// When each member was stopped. One that is resumed and stopped again before it has caught up
    /// keeps the earlier time.
    stopped: BTreeMap<Address, Instant>,
    /// The last time at which each member had been stopped for a whole timeout.
    guilty: BTreeMap<Address, Instant>,
    messages: u64,
    coverage: Coverage,
}

#[derive(Default)]
struct Record {
    states: Option<BTreeMap<Address, Bytes>>,
    received: BTreeMap<Address, Vec<u64>>,
}

#[derive(Default)]
struct Member {
    limit: usize,
    /// The length of its state.
    padding: usize,
    /// The view whose states it has.
    view: Option<(ViewId, Vec<Address>)>,
    /// The lengths of messages to send.
    todo: Vec<usize>,
    unconfirmed: usize,
}

fn key(view: &View) -> (ViewId, Vec<Address>) {
    (view.id, view.members.to_vec())
}

/// A number, the length, and filler that depends on the number.
fn payload(number: u64, len: usize) -> Bytes {
    let mut bytes = vec![number.to_le_bytes()[0]; len.max(16)];
    let mut head = &mut bytes[..16];
    head.put_u64(number);
    head.put_u64(len as u64);
    bytes.into()
}

fn number(bytes: &Bytes) -> u64 {
    let mut head = &bytes[..16];
    let number = head.get_u64();
    assert!(*bytes == payload(number, head.get_u64().try_into().unwrap()), "a damaged payload");
    number
}

impl Member {
    fn check_prefix(&self, us: Address, len: u64, world: &World) {
        let Some(view) = self.view.as_ref().filter(|_| len > 0) else { return };
        let received = &world.views[view].received;
        let prefix = &received[&us][..len.try_into().unwrap()];
        for member in &view.1 {
            let has_it = received.get(member).is_some_and(|log| log.starts_with(prefix));
            assert!(has_it, "{member} lacks stable messages of {us}");
        }
    }
}

impl App for Member {
    type World = World;

    fn handle(&mut self, event: Event, protocol: &mut Protocol, world: &mut World) {
        let us = protocol.address();
        match event {
            Event::View(view) => {
                protocol.share(view.id, payload(us.pid.into(), self.padding)).unwrap();
            }
            Event::States(view, states) => {
                assert!(states.keys().eq(view.members.iter()));
                assert!(
                    states.iter().all(|(member, state)| number(state) == u64::from(member.pid))
                );
                let record = world.views.entry(key(&view)).or_default();
                assert!(*record.states.get_or_insert_with(|| states.clone()) == states);
                self.view = Some(key(&view));
            }
            Event::Message(message) => {
                let record = world.views.get_mut(self.view.as_ref().unwrap()).unwrap();
                let (number, at) = (number(&message.payload), message.position.try_into().unwrap());
                let differs = |log: &Vec<u64>| log.get::<usize>(at).is_some_and(|it| *it != number);
                world.coverage.diverged |= record.received.values().any(differs);
                let log = record.received.entry(us).or_default();
                assert!(log.len() == at && !log.contains(&number));
                log.push(number);
            }
            Event::Confirmed { position, .. } => {
                self.check_prefix(us, position + 1, world);
                self.unconfirmed -= 1;
            }
            Event::Ended => (self.view, self.unconfirmed) = (None, 0),
            Event::Stalled(members) => world.named.extend(members),
            _ => {}
        }
    }

    fn idle(&mut self, protocol: &mut Protocol, world: &mut World, _: Instant) {
        self.check_prefix(protocol.address(), protocol.stable(), world);
        for len in self.todo.drain(..) {
            world.messages += 1;
            match protocol.send(payload(world.messages, len)) {
                Ok(()) => self.unconfirmed += 1,
                Err(SendError::TooLong { limit, .. }) => {
                    world.coverage.refused |= limit < self.limit;
                }
                Err(_) => {}
            }
        }
    }
}

fn start(bus: &mut Bus<Member>) {
    let limit = bus.random.choice(LIMITS).unwrap();
    let padding = bus.random.choice([0, 0, 0, 5000, 150_000]).unwrap();
    let node = bus.random.usize(..bus.daemons.len());
    bus.start(node, Protocol::new(limit, 1 << 20), Member { limit, padding, ..Member::default() });
}

/// Without loss, whoever is named has been stopped for the whole timeout, or is dead.
fn check_names(bus: &mut Bus<Member>, lossy: bool) {
    for process in &bus.processes {
        if let Some(since) = process.stopped {
            bus.world.stopped.entry(process.address).or_insert(since);
        } else if !process.has_work() {
            bus.world.stopped.remove(&process.address);
        }
        let since = bus.world.stopped.get(&process.address);
        if since.is_some_and(|since| bus.now - *since >= Duration::from_secs(2)) {
            bus.world.guilty.insert(process.address, bus.now);
        }
    }
    for named in std::mem::take(&mut bus.world.named).into_iter().filter(|_| !lossy) {
        let is_dead = bus.processes.iter().all(|process| process.address != named);
        let is_guilty = bus.world.guilty.get(&named) == Some(&bus.now);
        assert!(is_dead || is_guilty, "a stall names {named}, which is healthy");
        bus.world.coverage.stalled |= is_guilty;
    }
}

/// A member fills its window with a long state while its peer is slow, and is stopped. Returns whether
/// that was in the middle of the state.
///
/// # Panics
///
/// If the peer neither gets the state nor names the member.
pub fn stop_within_state(seed: u64) -> bool {
    let mut bus = Bus::new(Rng::with_seed(seed), 2, World::default());
    for (node, padding) in [(0, 0), (1, 3 << 20)] {
        bus.start(node, Protocol::new(4 << 20, 1), Member { padding, ..Member::default() });
    }
    (0..bus.random.usize(..60)).for_each(|_| _ = bus.step());
    bus.processes[0].stopped = Some(bus.now);
    while bus.step() {}
    bus.processes[1].stopped = Some(bus.now);
    bus.wake(0).stopped = None;
    bus.run_for(Duration::from_secs(10), |bus| check_names(bus, false));
    let (peer, sender) = (&bus.processes[0], bus.processes[1].address);
    assert!(peer.app.view.is_some() || peer.protocol.stalled() == [sender], "no stall is reported");
    peer.app.view.is_none() && peer.protocol.view().is_some()
}

/// Runs one schedule.
///
/// # Panics
///
/// If a property is violated.
pub fn run(seed: u64) -> Coverage {
    const LONG: Duration = Duration::from_secs(200);
    let mut random = Rng::with_seed(seed);
    let (nodes, lossy) = (random.usize(2..=4), random.bool());
    let mut bus = Bus::new(random, nodes, World::default());
    (0..3).for_each(|_| start(&mut bus));
    for _ in 0..bus.random.usize(..20) {
        for process in 0..bus.processes.len() {
            let len = bus.random.choice([0, 0, 0, 0, 0, 3000, 70_000, 300_000]).unwrap();
            bus.wake(process).app.todo.push(len);
        }
        (0..bus.random.usize(..30)).for_each(|_| _ = bus.step());
        let (process, now) = (bus.random.usize(..bus.processes.len()), bus.now);
        let is_spare = bus.processes.len() > 2;
        check_names(&mut bus, lossy);
        match bus.random.u8(..10) {
            0 => bus.partition(None),
            1 if is_spare => bus.partition(Some(process)),
            2 if is_spare => bus.kill(process),
            3 if bus.processes.len() < 6 => start(&mut bus),
            4 => bus.disconnect(process),
            5 if lossy => bus.loss = bus.random.choice([0, 10, 50]).unwrap(),
            6 | 7 => _ = bus.processes[process].stopped.get_or_insert(now),
            8 => bus.wake(process).stopped = None,
            _ => bus.heal(),
        }
        bus.run_briefly(|bus| check_names(bus, lossy));
    }

    bus.loss = 0;
    bus.run_for(LONG, |bus| check_names(bus, lossy));
    for process in bus.processes.iter().filter(|it| it.stopped.is_none() && it.link != Link::Down) {
        let is_done = process.app.view.is_some() && process.app.unconfirmed == 0;
        let is_stalled = !process.protocol.stalled().is_empty();
        assert!(is_done || is_stalled, "{} waits without saying so", process.address);
    }

    bus.heal();
    bus.run_for(LONG, |_| {});
    (0..bus.processes.len()).for_each(|process| bus.wake(process).app.todo = vec![70_000]);
    bus.run_for(LONG, |_| {});
    check_progress(&mut bus);
    bus.world.coverage
}

fn check_progress(bus: &mut Bus<Member>) {
    let mut live: Vec<_> = bus.processes.iter().map(|process| process.address).collect();
    live.sort_unstable();
    let listed = bus.daemons.iter().flat_map(|daemon| &daemon.listed);
    let ghost = listed.copied().find(|member| !live.contains(member));
    // Nobody can tell a ghost from a stopped process, unless it saw it die or its daemon knows better.
    let is_witness = |process: &super::bus::Process<Member>| {
        let daemon = &bus.daemons[index(process.address.node)];
        process.link != Link::Joined(daemon.ring)
            || ghost.is_none_or(|it| !daemon.listed.contains(&it))
    };
    let can_tell = bus.processes.iter().any(is_witness);
    for process in &bus.processes {
        if let Some((_, members)) = &process.app.view {
            assert_eq!((members, process.app.unconfirmed), (&live, 0));
            assert_eq!(process.protocol.stalled(), []);
            bus.world.coverage.ghost |= ghost.is_some();
        } else {
            assert!(!can_tell, "{} has no view, with the ghost {ghost:?}", process.address);
            assert_eq!(process.protocol.stalled(), ghost.as_slice());
        }
    }
}
