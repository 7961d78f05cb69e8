//! A replica that receives arbitrary frames from its group.

use std::error::Error;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use bytes::{BufMut, Bytes};
use corosync_cpg::view::sans_io::{Census, Core, Protocol, Request, VERSION};
use corosync_cpg::view::{Event, StateMachine};
use corosync_cpg::{Address, Configuration, Delivered, Message, NodeId, RingId, TotemConfchg};

use crate::{Input, Memory, Target};

/// The first byte of an operation, and what follows it.
pub mod operation {
    /// A length and as many bytes: a message of the peer.
    pub const RAW: u8 = 0;
    /// A kind, a length and as many bytes: the peer's next frame in the current view.
    pub const FRAME: u8 = 1;
    /// A length and as many bytes: the peer's next payload.
    pub const PAYLOAD: u8 = 2;
    /// The peer repeats the replica's last proposal.
    pub const AGREE: u8 = 3;
    /// The stall timer expires.
    pub const TIMEOUT: u8 = 4;
    /// A command is submitted.
    pub const SUBMIT: u8 = 5;
}

/// Nothing that another member sends makes a replica panic, loop, or allocate what it only announces.
pub const FRAMES: Target = Target {
    name: "view_frames",
    check: run,
    decode: run,
    memory: Memory { per_byte: 512, beside: 16 * 1024 },
};

struct Blob(Vec<u8>);

impl StateMachine for Blob {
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

fn message(from: Address, frame: Bytes) -> corosync_cpg::Event {
    corosync_cpg::Event::Message(Message::new(from, frame, Delivered { view: 1, position: 0 }))
}

fn run(bytes: &[u8]) {
    let nodes = [1, 2].map(NodeId::new);
    let [us, peer] = nodes.map(|node| Address::new(node, 7));
    let (mut protocol, mut core) = (Protocol::new(400, 400), Core::new(Blob(Vec::new()), 1));
    protocol.set_version(VERSION);
    protocol.joined(us, false);
    protocol.handle_event(corosync_cpg::Event::Configuration(Configuration::new([us, peer])));
    let ring = TotemConfchg::new(RingId::new(nodes[0], 4), nodes);
    protocol.handle_event(corosync_cpg::Event::Ring(ring));
    let (mut input, mut now, mut replies) = (Input::new(bytes), Instant::now(), Vec::new());
    let (mut proposal, mut seq) = (Bytes::new(), 0);
    while !input.is_empty() {
        for turn in 0.. {
            assert!(turn < 1000 + bytes.len(), "it does not come to rest");
            while let Some(event) = protocol.poll_event() {
                let begins = matches!(event, Event::View(_));
                core.handle_event(event, &mut protocol);
                if begins {
                    seq = 0;
                    let census = Census { replicas: NonZeroU32::new(2), ..Census::default() };
                    core.handle_census(census, now, &mut protocol);
                }
            }
            core.flush(&mut protocol);
            let Some(frame) = protocol.poll_transmit() else { break };
            if frame[32] == 0 {
                proposal = frame.clone();
            }
            protocol.handle_event(message(us, frame));
        }
        let mut in_view = |kind: u8, body: &[u8]| {
            let mut frame = proposal[..24].to_vec();
            frame.put_u64(seq);
            seq += 1;
            Bytes::from([&frame, &[kind, 0][..], body].concat())
        };
        let frame = match input.byte() % 6 {
            operation::RAW => Bytes::copy_from_slice(input.bytes()),
            operation::FRAME => in_view(input.byte(), input.bytes()),
            operation::PAYLOAD => {
                let payload = input.bytes();
                in_view(1, &[&[1, 0, 0, 0, payload.len().to_le_bytes()[0]], payload].concat())
            }
            operation::AGREE => proposal.clone(),
            operation::TIMEOUT => {
                if let Some(due) = protocol.poll_timeout(now) {
                    now = due + Duration::from_millis(1);
                    protocol.handle_timeout(now);
                }
                continue;
            }
            _ => {
                let (request, reply) = Request::command(b"x", None);
                core.submit(request);
                replies.push(reply);
                continue;
            }
        };
        protocol.handle_event(message(peer, frame));
    }
}
