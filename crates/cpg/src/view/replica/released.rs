//! Replicas of every version have to read and write the bytes in `released.hex`.

use std::collections::BTreeSet;
use std::error::Error;
use std::num::NonZeroU32;

use super::{Census, Core, Request, StateMachine};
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

/// Two replicas, and every report and message that they have exchanged.
struct Pair {
    replicas: [(Protocol, Core<Register>); 2],
    payloads: BTreeSet<Vec<u8>>,
}

impl Pair {
    fn new() -> Self {
        let addresses = [1, 2].map(|node| Address::new(NodeId::new(node), 7));
        let replicas = addresses.map(|us| {
            // The limit splits the snapshot in two.
            let mut protocol = Protocol::new(80, 1 << 20);
            protocol.joined(us, false);
            protocol.handle_event(crate::Event::Configuration(Configuration::new(addresses)));
            (protocol, Core::new(Register(vec![0xab; 81]), 0x0a00 + u64::from(us.node.get())))
        });
        Self { replicas, payloads: BTreeSet::new() }
    }

    fn form_ring(&mut self, seq: u64) {
        let nodes = [1, 2].map(NodeId::new);
        for (protocol, _) in &mut self.replicas {
            let ring = TotemConfchg::new(RingId::new(nodes[0], seq), nodes);
            protocol.handle_event(crate::Event::Ring(ring));
        }
        self.run_until_idle();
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
                    let census = Census { replicas: NonZeroU32::new(2), ..Census::default() };
                    core.handle_census(census, protocol);
                }
            }
        }
    }
}

#[test]
fn released_reports_and_messages_are_unchanged() {
    let mut pair = Pair::new();
    pair.form_ring(4);
    let (command, _output) = Request::command(b"set", None);
    let (read, _value) = Request::read(Box::new(|_| {}), None);
    pair.replicas[1].1.submit(command);
    pair.replicas[1].1.submit(read);
    pair.run_until_idle();
    pair.form_ring(8);

    for line in include_str!("released.hex").lines().filter(|line| !line.starts_with('#')) {
        let digits = line.replace(' ', "");
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let payload: Vec<_> = (0..digits.len()).step_by(2).map(byte).collect();
        assert!(pair.payloads.contains(&payload), "{line} is not in {:02x?}", pair.payloads);
    }
    for (protocol, core) in &pair.replicas {
        assert!(core.status(protocol).is_serving());
        assert_eq!(core.machine.0, b"set");
    }
}
