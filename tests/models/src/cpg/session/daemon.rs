//! The daemon's end of a connection.

use std::collections::{BTreeSet, VecDeque};

use bytes::{BufMut, Bytes, BytesMut};
use quorate_codec::corosync::{NodeId, RingId};
use quorate_codec::cpg::{
    Address, Confchg, Event, FragmentType, MAX_PAYLOAD, Membership, Reason, Reply, Request,
    RequestId, ResponseId, TotemConfchg,
};
use quorate_codec::qb::CsError;
use quorate_codec::qb::header::{RESPONSE_LEN, ResponseHeader};

/// This process.
pub(super) const US: Address = Address { node: NodeId::new(1), pid: 7 };

/// The group, as events name it.
pub(super) const GROUP: Bytes = Bytes::from_static(b"group");

#[derive(Debug)]
pub(super) struct Daemon {
    /// Requests that were not read yet.
    inbox: VecDeque<Asked>,
    responses: VecDeque<BytesMut>,
    pub(super) events: VecDeque<BytesMut>,
    phase: Phase,
    others: BTreeSet<Address>,
    views: u64,
    /// The value of [`views`](Self::views) at the first part of the current message.
    began: u64,
    /// The message that is being received in parts, and its length so far.
    parts: Option<(u64, usize)>,
    /// The messages of this process in the order in which all members get them.
    pub(super) delivered: Vec<u64>,
    /// Whether the daemon has followed the protocol.
    pub(super) is_honest: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Phase {
    Out,
    In,
    Leaving,
}

/// A request.
#[derive(Clone, Copy, Debug)]
pub(super) enum Asked {
    /// A message.
    Mcast(u64),
    /// A part of one.
    Part { number: u64, kind: FragmentType, len: usize, total: usize },
    /// Any other request.
    Other(RequestId),
}

/// How a request is answered.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Mood {
    Willing,
    /// With "try again", without processing the request.
    Busy,
}

impl Daemon {
    pub(super) fn new() -> Self {
        Self {
            inbox: VecDeque::new(),
            responses: VecDeque::new(),
            events: VecDeque::new(),
            phase: Phase::Out,
            others: BTreeSet::new(),
            views: 0,
            began: 0,
            parts: None,
            delivered: Vec::new(),
            is_honest: true,
        }
    }

    /// Queues a request, and asserts that it is well-formed.
    pub(super) fn receive(&mut self, head: &[u8], body: &[u8]) -> Asked {
        let id = RequestId::from(i32::from_ne_bytes(word(head, 0).to_ne_bytes()));
        assert_eq!(word(head, 8) as usize, head.len() + body.len(), "the size of {id:?}");
        let asked = match id {
            RequestId::Mcast => {
                assert_eq!((head.len(), word(head, 32) as usize), (40, body.len()));
                assert!(body.len() <= MAX_PAYLOAD);
                Asked::Mcast(u64::from(word(body, 0)))
            }
            RequestId::PartialMcast => {
                assert_eq!((head.len(), word(head, 40) as usize), (56, body.len()));
                let (total, kind) = (word(head, 32) as usize, FragmentType::from(word(head, 48)));
                // The length of its last part identifies a long message.
                let number = (total % MAX_PAYLOAD) as u64;
                Asked::Part { number, kind, len: body.len(), total }
            }
            id => {
                let message = Bytes::from([head, body].concat());
                assert_eq!(Request::decode(&message).map(|request| request.id()), Ok(id));
                Asked::Other(id)
            }
        };
        self.inbox.push_back(asked);
        asked
    }

    /// Reads the next request.
    pub(super) fn serve(&mut self, mood: Mood) {
        match self.inbox.pop_front() {
            Some(Asked::Mcast(number)) if self.phase == Phase::In => self.delivered.push(number),
            Some(Asked::Mcast(_)) | None => {}
            Some(_) if mood == Mood::Busy => self.refuse(0, CsError::TryAgain),
            Some(Asked::Part { number, kind, len, total }) => {
                let outcome = self.take_part(number, kind, len, total);
                match outcome {
                    Ok(()) => self.reply(&Reply::Status(ResponseId::PartialMcast)),
                    Err(error) => self.refuse(ResponseId::PartialMcast.code(), error),
                }
            }
            Some(Asked::Other(id)) => self.answer(id),
        }
    }

    fn take_part(
        &mut self,
        number: u64,
        kind: FragmentType,
        len: usize,
        total: usize,
    ) -> Result<(), CsError> {
        if self.phase != Phase::In {
            return Err(CsError::NotExist);
        }
        if kind == FragmentType::First {
            (self.began, self.parts) = (self.views, Some((number, 0)));
        }
        if self.began != self.views {
            return Err(CsError::Interrupt);
        }
        let Some((_, before)) = self.parts.filter(|(other, _)| *other == number) else {
            assert!(!self.is_honest, "a part of {number} without its first");
            return Err(CsError::NotExist);
        };
        let now = before + len;
        self.parts = Some((number, now));
        if kind == FragmentType::Last {
            assert!(now == total || !self.is_honest, "{now} of {total} bytes have come");
            self.parts = None;
            self.delivered.push(number);
        }
        Ok(())
    }

    fn answer(&mut self, id: RequestId) {
        match id {
            RequestId::LocalGet => self.reply(&Reply::LocalGet(US.node)),
            RequestId::Join if self.phase == Phase::Out => {
                self.phase = Phase::In;
                self.reply(&Reply::Status(ResponseId::Join));
                self.change(&[(US, Reason::Join)], &[]);
            }
            RequestId::Join => self.refuse(ResponseId::Join.code(), CsError::Exist),
            RequestId::Leave if self.phase == Phase::In => {
                self.phase = Phase::Leaving;
                self.reply(&Reply::Status(ResponseId::Leave));
                self.change(&[], &[(US, Reason::Leave)]);
            }
            RequestId::Leave => self.refuse(ResponseId::Leave.code(), CsError::NotExist),
            RequestId::Membership => {
                let members = self.members().into();
                self.reply(&Reply::Membership(Membership { members }));
            }
            id => panic!("{id:?} is never asked"),
        }
    }

    /// A process of another node joins the group, or leaves it.
    pub(super) fn toggle(&mut self, process: Address) {
        if self.others.remove(&process) {
            self.change(&[], &[(process, Reason::ProcDown)]);
        } else {
            self.others.insert(process);
            self.change(&[(process, Reason::NodeUp)], &[]);
        }
    }

    pub(super) fn tell(&mut self, event: &Event) {
        if self.phase != Phase::Out {
            let mut message = BytesMut::new();
            event.encode(&mut message);
            self.events.push_back(message);
        }
    }

    fn change(&mut self, joined: &[(Address, Reason)], left: &[(Address, Reason)]) {
        self.views += 1;
        let members = self.members().into();
        let (joined, left) = (joined.into(), left.into());
        self.tell(&Event::Confchg(Confchg { group: GROUP, members, joined, left }));
        let ring_id = RingId::new(US.node, self.views);
        self.tell(&Event::TotemConfchg(TotemConfchg::new(ring_id, [US.node])));
    }

    fn members(&self) -> Vec<Address> {
        let us = (self.phase == Phase::In).then_some(US);
        us.into_iter().chain(self.others.iter().copied()).collect()
    }

    fn reply(&mut self, reply: &Reply) {
        let mut message = BytesMut::new();
        reply.encode(&mut message);
        self.responses.push_back(message);
    }

    fn refuse(&mut self, id: i32, error: CsError) {
        let mut message = BytesMut::new();
        message.put_slice(&ResponseHeader { id, error }.to_bytes(RESPONSE_LEN));
        self.responses.push_back(message);
    }

    pub(super) fn response(&mut self) -> Option<BytesMut> {
        self.responses.pop_front()
    }

    /// How many replies the client waits for.
    pub(super) fn owed(&self) -> usize {
        let is_owed = |asked: &&Asked| !matches!(asked, Asked::Mcast(_));
        self.inbox.iter().filter(is_owed).count() + self.responses.len()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.inbox.is_empty() && self.responses.is_empty() && self.events.is_empty()
    }

    /// The client took an injected response for the next real one.
    pub(super) fn forget_owed(&mut self) {
        self.is_honest = false;
        if self.responses.pop_front().is_none() {
            let is_owed = |asked: &Asked| !matches!(asked, Asked::Mcast(_));
            let next = self.inbox.iter().position(is_owed);
            next.and_then(|at| self.inbox.remove(at)).expect("it was owed");
        }
    }
}

/// Reads a word of a message, which must be long enough.
pub(super) fn word(message: &[u8], at: usize) -> u32 {
    let bytes = message.get(at..at + 4).and_then(|bytes| bytes.try_into().ok());
    u32::from_ne_bytes(bytes.expect("the message is long enough"))
}
