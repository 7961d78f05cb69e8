//! Daemons and their members, on a network that loses, delays and partitions.
//!
//! Work takes no time, and is interleaved at random. Time passes only when nothing can run.

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use bytes::Bytes;
use corosync_cpg::view::Event;
use corosync_cpg::view::sans_io::Protocol;
use corosync_cpg::{
    Address, Configuration, Delivered, Error, Message, NodeId, Reason, RingId, TotemConfchg,
};
use fastrand::Rng;

/// What runs on a member.
pub(super) trait App {
    /// What all members record for the checks.
    type World;

    fn handle(&mut self, event: Event, protocol: &mut Protocol, world: &mut Self::World);

    /// Called whenever the member has no event.
    fn idle(&mut self, protocol: &mut Protocol, world: &mut Self::World, now: Instant);

    /// Returns when to call [`idle`](Self::idle) at the latest.
    fn due(&self, _protocol: &Protocol) -> Option<Instant> {
        None
    }
}

pub(super) struct Process<A> {
    pub(super) address: Address,
    pub(super) protocol: Protocol,
    pub(super) app: A,
    pub(super) link: Link,
    /// When it was stopped, as by SIGSTOP.
    pub(super) stopped: Option<Instant>,
    inbox: VecDeque<Input>,
    /// How many lost connections it has yet to notice. Its frames go nowhere meanwhile.
    unnoticed: u32,
    is_awake: bool,
    due: Option<Instant>,
}

impl<A> Process<A> {
    pub(super) fn has_work(&self) -> bool {
        self.is_awake || !self.inbox.is_empty()
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Link {
    Down,
    Joining,
    /// With the ring in which it joined.
    Joined(RingId),
}

#[derive(Clone)]
enum Input {
    Joined,
    Cpg(corosync_cpg::Event),
    Quorum(u64, bool),
    Lost,
}

#[derive(Clone)]
enum Packet {
    Join(Address),
    Leave(Address, Reason),
    Frame(Address, Bytes),
}

#[derive(Default)]
pub(super) struct Daemon {
    pub(super) ring: RingId,
    pub(super) listed: BTreeSet<Address>,
    quorate: bool,
    outgoing: VecDeque<Packet>,
}

pub(super) struct Bus<A: App> {
    pub(super) random: Rng,
    pub(super) now: Instant,
    pub(super) world: A::World,
    pub(super) processes: Vec<Process<A>>,
    /// Index 0 is node 1.
    pub(super) daemons: Vec<Daemon>,
    /// How many of a thousand frames each other node loses.
    pub(super) loss: u32,
    rings: u64,
    pids: u32,
}

pub(super) fn index(node: NodeId) -> usize {
    node.get() as usize - 1
}

fn id(index: usize) -> NodeId {
    NodeId::new(u32::try_from(index).unwrap() + 1)
}

impl<A: App> Bus<A> {
    pub(super) fn new(random: Rng, nodes: usize, world: A::World) -> Self {
        let daemons = (0..nodes).map(|_| Daemon::default()).collect();
        let (now, processes) = (Instant::now(), Vec::new());
        let mut bus = Self { random, now, world, processes, daemons, loss: 0, rings: 0, pids: 0 };
        bus.form(&(0..nodes).collect::<Vec<_>>(), None);
        bus
    }

    pub(super) fn start(&mut self, node: usize, protocol: Protocol, app: A) {
        self.pids += 1;
        self.processes.push(Process {
            address: Address::new(id(node), self.pids),
            protocol,
            app,
            link: Link::Down,
            stopped: None,
            inbox: VecDeque::new(),
            unnoticed: 0,
            is_awake: false,
            due: None,
        });
        self.rejoin(self.processes.len() - 1);
    }

    pub(super) fn rejoin(&mut self, process: usize) {
        let Process { address, link, .. } = &mut self.processes[process];
        if *link == Link::Down {
            *link = Link::Joining;
            self.daemons[index(address.node)].outgoing.push_back(Packet::Join(*address));
        }
    }

    /// Disconnects a process without killing it.
    pub(super) fn disconnect(&mut self, process: usize) {
        let process = &mut self.processes[process];
        if let Link::Joined(_) = process.link {
            (process.link, process.unnoticed) = (Link::Down, process.unnoticed + 1);
            process.inbox.push_back(Input::Lost);
            let leave = Packet::Leave(process.address, Reason::ProcDown);
            self.daemons[index(process.address.node)].outgoing.push_back(leave);
        }
    }

    pub(super) fn kill(&mut self, process: usize) {
        self.exit(process, Reason::ProcDown);
    }

    pub(super) fn exit(&mut self, process: usize, reason: Reason) {
        let address = self.processes.remove(process).address;
        self.daemons[index(address.node)].outgoing.push_back(Packet::Leave(address, reason));
    }

    pub(super) fn wake(&mut self, process: usize) -> &mut Process<A> {
        self.processes[process].is_awake = true;
        &mut self.processes[process]
    }

    /// Gives a member an event before any that its daemon has queued.
    pub(super) fn tell_process(&mut self, process: usize, event: corosync_cpg::Event) {
        let process = &mut self.processes[process];
        if let Link::Joined(_) = process.link {
            process.inbox.push_front(Input::Cpg(event));
        }
    }

    /// Splits the nodes at random, in two or not at all. A `ghost` exits while its new ring synchronizes.
    pub(super) fn partition(&mut self, ghost: Option<usize>) {
        let is_joined = |it: &usize| matches!(self.processes[*it].link, Link::Joined(_));
        let ghost = ghost.filter(is_joined).map(|ghost| self.processes.remove(ghost).address);
        let left: Vec<_> = (0..self.daemons.len()).filter(|_| self.random.bool()).collect();
        self.split(&left, ghost);
    }

    /// Separates these nodes from the rest.
    pub(super) fn split(&mut self, nodes: &[usize], ghost: Option<Address>) {
        let (left, right): (Vec<_>, Vec<_>) =
            (0..self.daemons.len()).partition(|it| nodes.contains(it));
        for side in [&left, &right] {
            // What was in flight reaches only its sender's side, in an order of that side.
            for _ in 0..self.random.usize(..8) {
                let Some(&node) = self.random.choice(side) else { break };
                if let Some(Packet::Frame(..)) = self.daemons[node].outgoing.front() {
                    self.multicast(node, |other| side.contains(&other));
                }
            }
        }
        self.form(&left, ghost);
        self.form(&right, ghost);
    }

    /// Ends all faults. A ring that has every node stays, and with it its ghosts.
    pub(super) fn heal(&mut self) {
        self.loss = 0;
        for process in 0..self.processes.len() {
            self.wake(process).stopped = None;
            self.rejoin(process);
        }
        if self.daemons.iter().any(|daemon| daemon.ring != self.daemons[0].ring) {
            self.form(&(0..self.daemons.len()).collect::<Vec<_>>(), None);
        }
    }

    fn form(&mut self, side: &[usize], ghost: Option<Address>) {
        let Some(&first) = side.first() else { return };
        self.rings += 4;
        let ring = RingId::new(id(first), self.rings);
        // A quorum device, or the lack of a provider, can make any side quorate.
        let quorate = 2 * side.len() > self.daemons.len() || self.random.u8(..3) == 0;
        self.form_ring(side, ring, |_| quorate, ghost);
    }

    /// Takes a node out of its ring, and disconnects its processes.
    pub(super) fn isolate(&mut self, node: usize) {
        for process in 0..self.processes.len() {
            if self.processes[process].address.node == id(node) {
                self.disconnect(process);
            }
        }
        self.form_ring(&[node], RingId::new(id(node), 0), |_| false, None);
    }

    /// Changes the quorum of a node within its ring.
    pub(super) fn set_quorate(&mut self, node: usize, quorate: bool) {
        if std::mem::replace(&mut self.daemons[node].quorate, quorate) != quorate {
            self.tell(node, &Input::Quorum(self.daemons[node].ring.seq, quorate));
        }
    }

    /// Synchronizes a new ring, as corosync's cpg service does.
    pub(super) fn form_ring(
        &mut self,
        side: &[usize],
        ring: RingId,
        is_quorate: impl Fn(usize) -> bool,
        ghost: Option<Address>,
    ) {
        let before: Vec<_> = self.daemons.iter().map(|daemon| daemon.ring).collect();
        let own =
            |&node: &usize| self.daemons[node].listed.iter().filter(move |it| it.node == id(node));
        let reported: BTreeSet<_> = side.iter().flat_map(own).copied().collect();
        for &node in side {
            if let Some(ghost) = ghost.filter(|ghost| side.contains(&index(ghost.node))) {
                self.change(node, &[], &[ghost], Reason::ProcDown);
            }
            let stayed = |other| side.contains(&other) && before[other] == before[node];
            let listed = self.daemons[node].listed.iter().copied();
            let gone: Vec<_> = listed.filter(|it| !stayed(index(it.node))).collect();
            self.change(node, &[], &gone, Reason::NodeDown);
            let listed = &self.daemons[node].listed;
            let came = reported.difference(listed).filter(|it| it.node != id(node));
            let came: Vec<_> = came.copied().collect();
            let zombies: Vec<_> = listed.difference(&reported).copied().collect();
            self.change(node, &came, &[], Reason::NodeUp);
            self.change(node, &[], &zombies, Reason::ProcDown);
            self.daemons[node].ring = ring;
            self.daemons[node].quorate = is_quorate(node);
        }
        for &node in side {
            self.ring_inputs(node).iter().for_each(|input| self.tell(node, input));
        }
    }

    fn ring_inputs(&self, node: usize) -> [Input; 2] {
        let Daemon { ring, quorate, .. } = self.daemons[node];
        let nodes = (0..self.daemons.len()).filter(|other| self.daemons[*other].ring == ring);
        let event = TotemConfchg::new(ring, nodes.map(id).collect::<Vec<_>>());
        [Input::Cpg(corosync_cpg::Event::Ring(event)), Input::Quorum(ring.seq, quorate)]
    }

    fn change(&mut self, node: usize, joined: &[Address], left: &[Address], reason: Reason) {
        if joined.is_empty() && left.is_empty() {
            return;
        }
        let listed = &mut self.daemons[node].listed;
        listed.retain(|member| !left.contains(member));
        listed.extend(joined);
        let mut now = Configuration::new(listed.iter().copied().collect::<Vec<_>>());
        [now.joined, now.left] =
            [joined, left].map(|all| all.iter().map(|it| (*it, reason)).collect());
        self.tell(node, &Input::Cpg(corosync_cpg::Event::Configuration(now)));
    }

    fn tell(&mut self, node: usize, input: &Input) {
        for process in &mut self.processes {
            if process.address.node == id(node) && matches!(process.link, Link::Joined(_)) {
                process.inbox.push_back(input.clone());
            }
        }
    }

    fn multicast(&mut self, sender: usize, reaches: impl Fn(usize) -> bool) {
        let Some(packet) = self.daemons[sender].outgoing.pop_front() else { return };
        let ring = self.daemons[sender].ring;
        for node in 0..self.daemons.len() {
            if self.daemons[node].ring != ring || !reaches(node) {
                continue;
            }
            match packet.clone() {
                Packet::Frame(..) if node != sender && self.random.u32(..1000) < self.loss => {}
                Packet::Frame(from, frame) => {
                    let message = Message::new(from, frame, Delivered { view: 0, position: 0 });
                    self.tell(node, &Input::Cpg(corosync_cpg::Event::Message(message)));
                }
                Packet::Leave(member, reason) if self.daemons[node].listed.contains(&member) => {
                    self.change(node, &[], &[member], reason);
                }
                Packet::Join(member) if !self.daemons[node].listed.contains(&member) => {
                    let is_joiner = |it: &Process<A>| it.address == member && node == sender;
                    let joiner = self.processes.iter().position(is_joiner);
                    if let Some(joiner) = joiner {
                        self.processes[joiner].link = Link::Joined(ring);
                        self.processes[joiner].inbox.push_back(Input::Joined);
                    }
                    self.change(node, &[member], &[], Reason::Join);
                    if let Some(joiner) = joiner {
                        let inputs = self.ring_inputs(node);
                        self.processes[joiner].inbox.extend(inputs);
                    }
                }
                Packet::Join(_) | Packet::Leave(..) => {}
            }
        }
    }

    /// Lets one process or daemon do one thing. Returns whether any could.
    pub(super) fn step(&mut self) -> bool {
        let (processes, now) = (self.processes.len(), self.now);
        let all = processes + self.daemons.len();
        let first = self.random.usize(..all);
        let can_run = |actor: &usize| match self.processes.get(*actor) {
            Some(it) => {
                let is_due = it.due.is_some_and(|due| due <= now);
                it.stopped.is_none() && (is_due || it.has_work())
            }
            None => !self.daemons[actor - processes].outgoing.is_empty(),
        };
        match (first..all).chain(0..first).find(can_run) {
            Some(actor) if actor < processes => self.poll(actor),
            Some(actor) => self.multicast(actor - processes, |_| true),
            None => return false,
        }
        true
    }

    /// One turn of `Group`'s loop, and the events that result.
    fn poll(&mut self, process: usize) {
        let Process { address, protocol, app, inbox, unnoticed, is_awake, due, .. } =
            &mut self.processes[process];
        app.idle(protocol, &mut self.world, self.now);
        // The application may have ended the view.
        while let Some(event) = protocol.poll_event() {
            app.handle(event, protocol, &mut self.world);
        }
        let frame = protocol.poll_transmit();
        *is_awake = frame.is_some() || !inbox.is_empty();
        let outgoing = &mut self.daemons[index(address.node)].outgoing;
        outgoing.extend(frame.filter(|_| *unnoticed == 0).map(|it| Packet::Frame(*address, it)));
        let mut lost = None;
        match inbox.pop_front() {
            Some(Input::Joined) => protocol.joined(*address, true),
            Some(Input::Cpg(event)) => protocol.handle_event(event),
            Some(Input::Quorum(ring_seq, quorate)) => protocol.handle_quorum(ring_seq, quorate),
            Some(Input::Lost) => {
                *unnoticed -= 1;
                protocol.disconnected();
                lost = Some(Event::Disconnected(Error::missed("the connection was lost")));
            }
            None if *is_awake => {}
            None => {
                let is_stalled = |protocol: &Protocol| {
                    protocol.is_ring_broken() || !protocol.stalled().is_empty()
                };
                let was_stalled = is_stalled(protocol);
                let timeout = protocol.poll_timeout(self.now);
                *due = timeout.into_iter().chain(app.due(protocol)).min();
                *is_awake = was_stalled && !is_stalled(protocol);
                if timeout.is_some_and(|timeout| timeout <= self.now) {
                    protocol.handle_timeout(self.now);
                    *is_awake = true;
                }
            }
        }
        while let Some(event) = protocol.poll_event().or_else(|| lost.take()) {
            app.handle(event, protocol, &mut self.world);
        }
    }

    /// Runs for a few steps, or until nothing can run and some time has passed.
    pub(super) fn run_briefly(&mut self, check: impl FnMut(&mut Self)) {
        match self.random.choice([0, 0, 0, 0, 1, 600, 1900, 7000]).unwrap() {
            0 => _ = (0..self.random.usize(..150)).all(|_| self.step()),
            millis => self.run_for(Duration::from_millis(millis), check),
        }
    }

    /// Calls `check` whenever time is about to pass.
    pub(super) fn run_for(&mut self, duration: Duration, mut check: impl FnMut(&mut Self)) {
        let end = self.now + duration;
        while self.now < end {
            // Heavy loss can end every view at once, so it has to stop some time.
            if (0..20_000).all(|_| self.step()) {
                self.loss = 0;
                assert!(!(0..200_000).all(|_| self.step()), "the members never come to rest");
            }
            check(self);
            let running = self.processes.iter().filter(|process| process.stopped.is_none());
            self.now = running.filter_map(|process| process.due).fold(end, Instant::min);
        }
        while self.step() {}
        check(self);
    }
}
