//! Replicas have to read and write the bytes in the `released*.hex` files, as 0.3.0 does.

use std::collections::BTreeSet;
use std::error::Error;
use std::time::{Duration, Instant};

use quorate_codec::votequorum::NodeInfo;

use super::{Census, Core, NodeConfig, Request, StateMachine, VERSION};
use crate::view::Event;
use crate::view::protocol::Protocol;
use crate::{Address, Configuration, Delivered, Message, NodeId, RingId, TotemConfchg};

/// Holds the last command.
struct Register(Vec<u8>);

impl StateMachine for Register {
    type Output = ();

    fn apply(&mut self, command: &[u8]) {
        self.0 = command.to_vec();
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Box<dyn Error + Send + Sync>> {
        self.0 = snapshot.to_vec();
        Ok(())
    }
}

/// The replicas of nodes 1 and 2, and every report and message that they have exchanged.
struct Pair {
    replicas: Vec<(Protocol, Core<Register>)>,
    census: Census,
    payloads: BTreeSet<Vec<u8>>,
}

fn replica(node: u32, id: u64) -> (Protocol, Core<Register>) {
    // The limit splits the initial snapshot in two.
    let mut protocol = Protocol::new(160, 1 << 20);
    protocol.set_version(VERSION);
    protocol.set_time(Duration::from_secs(0x6000_0000));
    protocol.joined(Address::new(NodeId::new(node), 7), false);
    (protocol, Core::new(Register(vec![0xab; 161]), id))
}

/// Returns what a daemon says that lists these nodes and votes, and expects all of them.
fn listing(nodes: &[(u32, u32)]) -> Census {
    let mut info = NodeInfo::default();
    info.votes = 1;
    info.highest_expected = nodes.iter().map(|(_, votes)| votes).sum();
    let nodes = nodes.iter().map(|(node, votes)| (NodeId::new(*node), *votes)).collect();
    let config = NodeConfig { nodes, ..NodeConfig::default() };
    Census { info: Some(info), config: Some(config), ..Census::default() }
}

impl Pair {
    fn new(census: Census) -> Self {
        let replicas = vec![replica(1, 0x0a01), replica(2, 0x0a02)];
        Self { replicas, census, payloads: BTreeSet::new() }
    }

    fn announce_members(&mut self) {
        let members = Vec::from_iter(self.replicas.iter().map(|(protocol, _)| protocol.address()));
        for (protocol, _) in &mut self.replicas {
            protocol.handle_event(crate::Event::Configuration(Configuration::new(&*members)));
        }
    }

    fn form_ring(&mut self, seq: u64, nodes: &[u32]) {
        let nodes = Vec::from_iter(nodes.iter().copied().map(NodeId::new));
        for (protocol, _) in &mut self.replicas {
            let ring = TotemConfchg::new(RingId::new(nodes[0], seq), nodes.clone());
            protocol.handle_event(crate::Event::Ring(ring));
        }
        self.run_until_idle();
    }

    fn assert_has_sent(&self, stored: &str) {
        for line in stored.lines().filter(|line| !line.starts_with('#')) {
            let payload = hex::decode(line.replace(' ', "")).unwrap();
            assert!(self.payloads.contains(&payload), "{line} is not in {:02x?}", self.payloads);
        }
    }

    fn run_until_idle(&mut self) {
        loop {
            self.handle_events();
            let next = self.replicas.iter_mut().find_map(|(protocol, core)| {
                core.flush(protocol);
                Some((protocol.address(), protocol.poll_transmit()?))
            });
            let Some((from, frame)) = next else { return };
            let message = Message::new(from, frame, Delivered { view: 1, position: 0 });
            for (protocol, _) in &mut self.replicas {
                protocol.handle_event(crate::Event::Message(message.clone()));
            }
        }
    }

    fn handle_events(&mut self) {
        for (protocol, core) in &mut self.replicas {
            while let Some(event) = protocol.poll_event() {
                match &event {
                    Event::States(_, reports) => {
                        self.payloads.extend(reports.values().map(|report| report.to_vec()));
                    }
                    Event::Message(message) => _ = self.payloads.insert(message.payload.to_vec()),
                    _ => {}
                }
                let begins = matches!(event, Event::View(_));
                core.handle_event(event, protocol);
                if begins {
                    core.handle_census(self.census.clone(), Instant::now(), protocol);
                }
            }
        }
    }
}

#[test]
fn messages_are_unchanged() {
    let mut pair = Pair::new(Census::default());
    pair.announce_members();
    pair.form_ring(2, &[1, 2]);
    pair.census = listing(&[(1, 1), (2, 1)]);
    pair.form_ring(4, &[1, 2]);
    let (command, _output) = Request::command(b"set", None);
    let (read, _value) = Request::read(Box::new(|_| {}), None);
    pair.replicas[1].1.submit(command);
    pair.replicas[1].1.submit(read);
    pair.run_until_idle();
    pair.form_ring(8, &[1, 2]);

    // Node 1 reboots.
    pair.replicas[0] = replica(1, 0x0b01);
    pair.announce_members();
    pair.form_ring(12, &[1, 2]);

    pair.assert_has_sent(include_str!("released.hex"));
    for (protocol, core) in &pair.replicas {
        assert!(core.status(protocol).is_serving());
        assert_eq!(core.machine.0, b"set");
    }
}

#[test]
fn reports_are_unchanged() {
    let mut pair = Pair::new(listing(&[(1, 1), (2, 1)]));
    pair.announce_members();
    pair.form_ring(4, &[1, 2]);
    let (command, _output) = Request::command(b"set", None);
    pair.replicas[1].1.submit(command);
    pair.run_until_idle();

    // The program of node 1 restarts within the ring.
    pair.replicas[0] = replica(1, 0x0b01);
    pair.announce_members();
    let nodes = [1, 2].map(NodeId::new);
    let ring = TotemConfchg::new(RingId::new(nodes[0], 4), nodes);
    pair.replicas[0].0.handle_event(crate::Event::Ring(ring));
    pair.run_until_idle();
    assert_eq!(pair.replicas[0].1.machine.0, b"set");

    // A node enters the ring, and has no replica yet.
    pair.census = listing(&[(1, 1), (2, 1), (3, 1)]);
    pair.form_ring(8, &[1, 2, 3]);

    pair.assert_has_sent(include_str!("released_0_1_2.hex"));
}
