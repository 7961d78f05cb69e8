//! A key-value store on `Replica`'s logic: its calls are linearizable, and once the faults end, all
//! replicas serve and are equal.
//!
//! State is in memory, so a schedule never removes the last replica that has a confirmed command. Half
//! of the schedules restart any node. The others overlap the replicas of one node in every way.

use std::num::NonZeroU32;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use corosync_cpg::view::Event;
use corosync_cpg::view::SubmitError;
use corosync_cpg::view::sans_io::{Answer, Census, Core, Deadlines, Protocol, Request, VERSION};
use fastrand::Rng;
use tokio::sync::oneshot;

use super::bus::{App, Bus, Link, index};
use super::{History, Store};

/// Longer than a real replica's, to save time.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct World {
    /// What the daemon of each node says.
    pub(super) censuses: Vec<Census>,
    /// The time at which the clocks read zero.
    start: Option<Instant>,
    pub(super) history: History,
    /// The longest log that a client has seen.
    confirmed: Vec<u64>,
}

impl World {
    pub(super) fn new(censuses: Vec<Census>) -> Self {
        Self { censuses, start: None, history: History::default(), confirmed: Vec::new() }
    }
}

pub(super) struct Member {
    pub(super) core: Core<Store>,
    /// The last census that the core was given.
    census: Census,
    census_time: Instant,
    now: Instant,
    /// The last counts of confirmed commands and of resets that a watch has shown.
    shown: (u64, u64),
    deadlines: Deadlines<Store>,
    calls: Vec<Pending>,
}

struct Pending {
    call: usize,
    reply: oneshot::Receiver<Result<Answer<(u64, usize)>, SubmitError>>,
    read: Option<mpsc::Receiver<(u64, usize)>>,
}

impl Member {
    fn take_census(&mut self, protocol: &mut Protocol, world: &World) {
        self.census = world.censuses[index(protocol.address().node)].clone();
        self.census_time = self.now;
        self.core.handle_census(self.census.clone(), self.now, protocol);
    }

    fn check_watch(&mut self, protocol: &Protocol) {
        let state = self.core.state(protocol);
        let (confirmed, resets) = self.shown;
        assert!(state.confirmed >= confirmed || state.resets > resets, "the count goes back alone");
        self.shown = (state.confirmed, state.resets);
    }

    fn collect(&mut self, world: &mut World) {
        self.calls.retain_mut(|Pending { call, reply, read }| {
            let Ok(outcome) = reply.try_recv() else { return true };
            let outcome = outcome.map(|answer| match answer {
                Answer::Output(output) => output,
                Answer::Read => read.as_ref().unwrap().try_recv().unwrap(),
            });
            let len = outcome.as_ref().map_or(0, |(_, at)| at + usize::from(read.is_none()));
            if len > world.confirmed.len() {
                world.confirmed = self.core.machine.log[..len].to_vec();
            }
            world.history.complete(*call, outcome);
            false
        });
    }
}

impl App for Member {
    type World = World;

    fn handle(&mut self, event: Event, protocol: &mut Protocol, world: &mut World) {
        let (begins, confirms) =
            (matches!(event, Event::View(_)), matches!(event, Event::Confirmed { .. }));
        self.core.handle_event(event, protocol);
        if begins {
            self.take_census(protocol, world);
        }
        if confirms && self.core.status(protocol).is_serving() {
            assert!(protocol.view().is_none_or(|view| view.quorate), "it serves without quorum");
        }
        self.check_watch(protocol);
        self.collect(world);
    }

    fn idle(&mut self, protocol: &mut Protocol, world: &mut World, now: Instant) {
        protocol.set_time(now - *world.start.get_or_insert(now));
        self.now = now;
        // cmap announces a reload, but other changes are seen only by polling.
        let is_reloaded =
            || self.census.config != world.censuses[index(protocol.address().node)].config;
        let is_due = self.due(protocol).is_some_and(|due| due <= now);
        if protocol.view().is_some() && (is_due || is_reloaded()) {
            self.take_census(protocol, world);
        }
        if self.deadlines.poll_timeout().is_some_and(|due| due <= now) {
            self.deadlines.handle_timeout(now, &self.core.status(protocol));
        }
        self.core.flush(protocol);
        self.collect(world);
    }

    fn due(&self, protocol: &Protocol) -> Option<Instant> {
        let is_polling = protocol.view().is_some() && self.core.needs_polling();
        is_polling.then(|| self.census_time + POLL_INTERVAL)
    }
}

pub(super) fn start(bus: &mut Bus<Member>, node: usize) {
    let core = Core::new(Store::default(), bus.random.u64(..));
    // Snapshots take several pieces with the lower limit, and calls wait for room with the lower buffer.
    let (limit, buffer) = (bus.random.choice([1024, 1 << 20]), bus.random.choice([1, 1 << 20]));
    let mut protocol = Protocol::new(limit.unwrap(), buffer.unwrap());
    protocol.set_version(VERSION);
    let now = bus.now;
    bus.start(
        node,
        protocol,
        Member {
            core,
            census: Census::default(),
            census_time: now,
            now,
            shown: (0, 0),
            deadlines: Deadlines::default(),
            calls: Vec::new(),
        },
    );
}

pub(super) fn call(bus: &mut Bus<Member>, process: usize, timeout: Option<Duration>) -> usize {
    let (call, operation) = bus.world.history.invoke(&mut bus.random);
    let deadline = timeout.map(|timeout| bus.now + timeout);
    let ((request, reply), read) = if let Some(command) = operation.command() {
        (Request::command(&command, deadline), None)
    } else {
        let (sender, read) = mpsc::channel();
        let query = move |store: &Store| _ = sender.send(store.get(operation.key()));
        (Request::read(Box::new(query), deadline), Some(read))
    };
    let member = &mut bus.wake(process).app;
    member.deadlines.insert(&request);
    member.core.submit(request);
    member.calls.push(Pending { call, reply, read });
    call
}

pub(super) fn on_node(bus: &Bus<Member>, node: usize) -> Vec<usize> {
    (0..bus.processes.len()).filter(|it| index(bus.processes[*it].address.node) == node).collect()
}

/// Restarts a node's replicas, one of which may become a ghost, or disconnects a single replica.
fn restart(bus: &mut Bus<Member>) {
    let node = bus.random.usize(..bus.daemons.len());
    let mut others = bus.processes.iter().filter(|it| index(it.address.node) != node);
    let survives = others.any(|it| it.app.core.machine.log.starts_with(&bus.world.confirmed));
    match (&on_node(bus, node)[..], bus.random.u8(..4)) {
        (&[only], 0) => bus.disconnect(only),
        (all, kind) if survives => {
            if kind == 1 {
                bus.partition(all.first().copied());
            }
            on_node(bus, node).into_iter().rev().for_each(|process| bus.kill(process));
            (0..bus.random.choice([0, 1, 1, 1, 2]).unwrap()).for_each(|_| start(bus, node));
        }
        _ => {}
    }
}

/// Starts, kills, disconnects and reconnects the replicas of the last node independently.
fn overlap(bus: &mut Bus<Member>) {
    let node = bus.daemons.len() - 1;
    let all = on_node(bus, node);
    match (bus.random.choice(&all), bus.random.u8(..8)) {
        (Some(&process), 0) => bus.kill(process),
        (Some(&process), 1 | 2) => bus.disconnect(process),
        _ if all.len() < 2 => start(bus, node),
        _ => {
            for process in all {
                match bus.processes[process].link {
                    Link::Down => bus.rejoin(process),
                    _ => bus.disconnect(process),
                }
            }
        }
    }
}

/// Replaces the last node's replica and splits the cluster at a random point of that. Then the node
/// changes sides, and its old replica comes back.
fn hand_over(bus: &mut Bus<Member>) {
    const MOMENT: Duration = Duration::from_millis(100);
    // The first call often fails with the view that the split has ended.
    let call_twice = |bus: &mut Bus<Member>, process| {
        for _ in 0..2 {
            call(bus, process, None);
            bus.run_for(MOMENT, |_| {});
        }
    };
    let node = bus.daemons.len() - 1;
    on_node(bus, node).into_iter().rev().for_each(|process| bus.kill(process));
    let (old, new) = (bus.processes.len(), bus.processes.len() + 1);
    start(bus, node);
    bus.heal();
    bus.run_for(MOMENT, |_| {});
    if bus.random.bool() {
        bus.disconnect(old);
    }
    start(bus, node);
    // The new replica has joined after 125 to 300 steps.
    (0..bus.random.usize(..300)).for_each(|_| _ = bus.step());
    bus.disconnect(old);
    let (first, second): (Vec<_>, Vec<_>) = (0..node).partition(|_| bus.random.bool());
    bus.split(&first, None);
    call_twice(bus, new);
    bus.disconnect(new);
    bus.split(&second, None);
    bus.rejoin(old);
    call_twice(bus, old);
}

/// Runs one schedule. Returns how many calls succeeded.
///
/// # Panics
///
/// If a property is violated.
pub fn run(seed: u64) -> usize {
    let mut random = Rng::with_seed(seed);
    let overlaps = random.bool();
    let nodes = random.choice([3, 3, 3, 3, if overlaps { 3 } else { 2 }, 4, 5]).unwrap();
    let mut bus = start_all(random, nodes);
    for _ in 0..40 {
        for process in 0..bus.processes.len() {
            let timeout = bus.random.choice([None, Some(Duration::from_secs(1))]).unwrap();
            call(&mut bus, process, timeout);
        }
        (0..bus.random.usize(..30)).for_each(|_| _ = bus.step());
        let (process, now) = (bus.random.usize(..bus.processes.len()), bus.now);
        match bus.random.u8(..16) {
            0..=4 => bus.partition(None),
            5 => bus.loss = bus.random.choice([0, 10, 50]).unwrap(),
            6 => bus.processes[process].stopped = Some(now),
            7 => (0..bus.processes.len()).for_each(|process| bus.wake(process).stopped = None),
            8 | 9 => bus.heal(),
            10 if overlaps => hand_over(&mut bus),
            _ if overlaps => overlap(&mut bus),
            10..=13 => restart(&mut bus),
            _ => {}
        }
        bus.run_briefly(|_| {});
    }
    heal_and_check(bus)
}

/// Like [`run`], but the only fault is a replica that is replaced just as the cluster splits. Few
/// moments of that are critical, so it is repeated often.
///
/// # Panics
///
/// If a property is violated.
pub fn run_hand_overs(seed: u64) -> usize {
    let mut bus = start_all(Rng::with_seed(seed), 3);
    (0..50).for_each(|_| hand_over(&mut bus));
    heal_and_check(bus)
}

fn start_all(random: Rng, nodes: u32) -> Bus<Member> {
    let census = Census { replicas: NonZeroU32::new(nodes), ..Census::default() };
    let world = World::new(vec![census; nodes as usize]);
    let mut bus = Bus::new(random, nodes as usize, world);
    (0..bus.daemons.len()).for_each(|node| start(&mut bus, node));
    bus
}

fn heal_and_check(mut bus: Bus<Member>) -> usize {
    const LONG: Duration = Duration::from_secs(200);
    bus.heal();
    for node in 0..bus.daemons.len() {
        if on_node(&bus, node).is_empty() {
            start(&mut bus, node);
        }
    }
    bus.run_for(LONG, |_| {});
    let last: Vec<_> = (0..bus.processes.len()).map(|it| call(&mut bus, it, None)).collect();
    bus.run_for(LONG, |_| {});
    let (history, store) = (&bus.world.history, &bus.processes[0].app.core.machine);
    for (process, call) in bus.processes.iter().zip(last) {
        let Member { core, calls, .. } = &process.app;
        let has_served = matches!(history.calls[call].returned, Some((_, Ok(_))));
        assert!(has_served && calls.is_empty(), "{} does not serve: {core:?}", process.address);
        assert!(core.machine == *store, "the replicas differ");
    }
    history.check(store).unwrap();
    history.calls.iter().filter(|call| matches!(call.returned, Some((_, Ok(_))))).count()
}
