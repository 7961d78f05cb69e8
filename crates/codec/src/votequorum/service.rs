//! The service as a session sees it: its subscription, its state and its error hints.

use bytes::BytesMut;

use super::getinfo::GetInfo;
use super::trackstart::TrackStart;
use super::trackstop::TrackStop;
use super::{
    Event, ExpectedVotesNotification, NodelistNotification, QuorumNotification, Reply, Request,
    RequestId, RingId, SERVICE_NAME, TrackFlags,
};
use crate::DecodeError;
use crate::corosync::Memberships;
use crate::qb::service::{Answer, Answered, Class, Open, Route, Service, Snapshot, View};
use crate::qb::{CsError, read_reply};

/// corosync's votequorum service.
///
/// A connection has one subscription. If any reader tracks changes, the session requests both the
/// current state and changes, and filters them per reader. The context on the wire belongs to the
/// session, which uses it to distinguish successive subscriptions.
#[derive(Debug)]
pub enum Votequorum {}

impl Service for Votequorum {
    const NAME: &'static str = SERVICE_NAME;
    /// A quarter of libvotequorum's size. Messages are short; the room is for a flood of events.
    const MAX_MSG_SIZE: u32 = 256 * 1024;
    const SNAPSHOT: Snapshot = Snapshot::BeforeReply;
    // corosync serves votequorum while it waits for a quorum device. Under heavy cpg traffic, a device's
    // vote and a monitor's ping have to take the first gap.
    const WAITS_FOR_FLOW: bool = false;
    // corosync answers a registration through a pointer to the connection, even after freeing it.
    const AWAITS_LATE_REPLY: bool = true;

    type Request = Request;
    type Reply = Reply;
    type Event = Event;
    type Topic = TrackFlags;
    type Handle = ();
    type View = StateView;

    #[inline(always)]
    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Reply, DecodeError> {
        read_reply(id, message)
    }

    #[inline]
    fn decode_event(message: &mut BytesMut) -> Result<Event, DecodeError> {
        Event::decode(message)
    }

    #[inline]
    fn route(event: &Event) -> Route {
        event.context().map_or(Route::Any, Route::Instance)
    }

    #[inline]
    fn held_by(event: &Event) -> usize {
        match event {
            Event::Unknown(unknown) => unknown.body.len(),
            _ => 0,
        }
    }

    fn open(topic: &TrackFlags, instance: u64, answers: &[Answered<Self>]) -> Open<Self> {
        match answers.last() {
            None => {
                let flags =
                    if topic.follows_changes() { TrackFlags::CHANGES } else { TrackFlags::CURRENT };
                Open::Send(Request::TrackStart(TrackStart { context: instance, flags }))
            }
            Some(Ok(_)) => Open::Stands(()),
            Some(Err(CsError::TryAgain)) => Open::Pause,
            Some(Err(status)) => Open::Refused(*status),
        }
    }

    fn close(_topic: &TrackFlags, (): &()) -> Option<Request> {
        Some(Request::TrackStop(TrackStop))
    }

    fn is_once(topic: &TrackFlags) -> bool {
        !topic.follows_changes()
    }

    fn ping() -> Option<Request> {
        Some(Request::GetInfo(GetInfo { node: None }))
    }

    fn remedy(request: &'static str, status: CsError) -> Option<&'static str> {
        explain_status(request, status)
    }
}

impl crate::qb::service::Request<Votequorum> for Request {
    fn name(&self) -> &'static str {
        self.id().name().unwrap_or("request")
    }

    #[inline]
    fn class(&self) -> Class {
        let answer = Answer { id: self.expects().code(), max_len: self.max_reply_len() };
        match self {
            // The reply comes once the registration has been multicast, so later replies overtake it.
            Self::QdeviceRegister(_) => Class::Late(answer),
            _ => Class::Ordinary(answer),
        }
    }

    #[inline]
    fn encode(&self, out: &mut BytesMut) {
        Self::encode(self, out);
    }
}

/// The current state, as reported by notifications so far.
#[derive(Clone, Debug, Default)]
pub struct StateView {
    memberships: Memberships<NodelistNotification>,
    quorum: Option<QuorumNotification>,
    expected_votes: Option<ExpectedVotesNotification>,
    announcements: u64,
    updated: bool,
}

impl StateView {
    /// Returns the membership that [`quorum`](Self::quorum) is about.
    pub fn nodelist(&self) -> Option<&NodelistNotification> {
        self.memberships.decided()
    }

    /// Returns whether the partition is quorate, and all nodes ever seen.
    pub fn quorum(&self) -> Option<&QuorumNotification> {
        self.quorum.as_ref()
    }

    /// Returns the membership that is being formed: its quorum is not decided yet.
    pub fn forming(&self) -> Option<RingId> {
        self.memberships.forming().map(|forming| forming.ring_id)
    }

    /// Returns whether the quorum is still the one sent when tracking began.
    ///
    /// If corosync was deciding on a membership then, that snapshot has the new members and the
    /// quorum of the previous ones.
    pub fn is_snapshot(&self) -> bool {
        !self.updated
    }

    /// Returns the expected votes, if they have changed since tracking began.
    pub fn expected_votes(&self) -> Option<u32> {
        self.expected_votes.as_ref().map(|expected| expected.expected_votes)
    }

    /// Returns how many memberships were formed without this node since tracking began, as inferred
    /// from sequence numbers; see [`RingId::missed_since`].
    pub fn missed_rings(&self) -> u64 {
        self.memberships.missed()
    }

    /// Returns the number of notifications applied so far.
    pub fn announcements(&self) -> u64 {
        self.announcements
    }
}

impl View<Votequorum> for StateView {
    fn fold(&mut self, event: &Event) {
        self.announcements += 1;
        match event {
            Event::Nodelist(nodelist) => {
                self.memberships.announce(nodelist.ring_id, nodelist.clone());
            }
            Event::Quorum(quorum) => {
                self.updated = self.quorum.replace(quorum.clone()).is_some();
                self.memberships.decide();
            }
            Event::ExpectedVotes(expected) => self.expected_votes = Some(*expected),
            Event::QdeviceExtraInfo(_) | Event::Unknown(_) => {}
        }
    }

    /// Replays the notifications in the daemon's order.
    fn replay(&self) -> Vec<Event> {
        let mut events = Vec::new();
        events.extend(self.nodelist().cloned().map(Event::Nodelist));
        events.extend(self.quorum.clone().map(Event::Quorum));
        events.extend(self.memberships.forming().cloned().map(Event::Nodelist));
        events.extend(self.expected_votes.map(Event::ExpectedVotes));
        events
    }

    fn is_complete(&self, (): &()) -> bool {
        self.nodelist().is_some() && self.quorum.is_some()
    }
}

/// Returns what a status means for a request, as a clause of an error message.
fn explain_status(request: &'static str, status: CsError) -> Option<&'static str> {
    use RequestId as R;
    let request = R::KNOWN.iter().copied().find(|id| id.name() == Some(request))?;
    Some(match (request, status) {
        (R::GetInfo, CsError::NotExist) | (R::SetVotes, CsError::NameNotFound) => {
            "this daemon has not seen the node since it started"
        }
        (R::SetExpected, CsError::InvalidParam) => {
            "expected votes must not be below the votes present, nor so high that a quorate cluster \
             would lose its quorum"
        }
        (R::SetVotes, CsError::InvalidParam) => {
            "the resulting quorum would be less than half of the votes present, or more than all of \
             them"
        }
        (R::TrackStop, CsError::NotExist) => "nothing was tracked",
        (R::QdeviceRegister, CsError::Exist) => "a device of another name is registered",
        (R::QdeviceRegister, CsError::TryAgain) => {
            "another registration is in progress, or the cluster's message queue is full"
        }
        (R::QdeviceRegister, CsError::Timeout) => {
            "possible causes: a node has failed and corosync is forming a ring, or it is paused or \
             overloaded"
        }
        (
            R::QdeviceUnregister
            | R::QdeviceUpdate
            | R::QdevicePoll
            | R::QdeviceMasterWins
            | R::QdeviceSetExtraInfo,
            CsError::NotExist,
        ) => "no device is registered on this node",
        (
            R::QdeviceUnregister | R::QdeviceUpdate | R::QdevicePoll | R::QdeviceMasterWins,
            CsError::InvalidParam,
        ) => "the device that is registered has another name",
        (R::QdevicePoll, CsError::MessageError) => {
            "this is not the current ring id; take it from the latest nodelist notification"
        }
        (_, CsError::Access) => "the quorum device configuration of this daemon is not valid",
        (R::SetExpected | R::SetVotes, CsError::NoResources) => {
            "the cluster's message queue is full, so this node may have applied the change, but not \
             the others: repeat it"
        }
        (_, CsError::NoResources) => "the cluster's message queue is full; try again",
        _ => return None,
    })
}
