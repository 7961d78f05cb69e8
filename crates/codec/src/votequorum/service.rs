use bytes::BytesMut;

use super::getinfo::GetInfo;
use super::trackstart::TrackStart;
use super::trackstop::TrackStop;
use super::{Event, Reply, Request, SERVICE_NAME, StateView, TrackFlags, remedy};
use crate::DecodeError;
use crate::qb::service::{Answer, Answered, Class, Open, Route, Service, Snapshot};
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
    const SNAPSHOT: Snapshot = Snapshot::BeforeReply;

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
        remedy::of(request, status)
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
            // Answered when the registration has gone round the cluster; later replies overtake it.
            Self::QdeviceRegister(_) => Class::Late(answer),
            _ => Class::Ordinary(answer),
        }
    }

    #[inline]
    fn encode(&self, out: &mut BytesMut) {
        Self::encode(self, out);
    }
}
