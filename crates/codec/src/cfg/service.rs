use std::time::Instant;

use bytes::BytesMut;

use super::local_get::LocalGet;
use super::track::{TrackStart, TrackStop};
use super::{Event, PendingQuestion, Received, Reply, Request, RequestId, SERVICE_NAME};
use crate::DecodeError;
use crate::qb::service::{Answer, Answered, Class, Epoch, Open, Service};
use crate::qb::{CsError, read_reply};

/// corosync's cfg service. Its only subscription is to shutdown requests.
#[derive(Debug)]
pub enum Cfg {}

impl Service for Cfg {
    const NAME: &'static str = SERVICE_NAME;

    type Request = Request;
    type Reply = Reply;
    type Event = Event;
    type Topic = ();
    type Handle = ();
    type View = PendingQuestion;

    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Reply, DecodeError> {
        read_reply(id, message)
    }

    fn decode_event(message: &mut BytesMut) -> Result<Event, DecodeError> {
        Event::decode(message)
    }

    fn held_by(event: &Event) -> usize {
        match event {
            Event::Unknown(unknown) => unknown.body.len(),
            Event::TestShutdown(_) => 0,
        }
    }

    fn open((): &(), _instance: u64, answers: &[Answered<Self>]) -> Open<Self> {
        match answers {
            [] => Open::Send(Request::TrackStart(TrackStart { flags: TRACK_CHANGES })),
            [.., Ok(_)] => Open::Stands(()),
            [.., Err(CsError::TryAgain)] => Open::Pause,
            [.., Err(status)] => Open::Refused(*status),
        }
    }

    fn close((): &(), (): &()) -> Option<Request> {
        Some(Request::TrackStop(TrackStop))
    }

    fn ping() -> Option<Request> {
        Some(Request::LocalGet(LocalGet))
    }

    fn received(event: &mut Event, epoch: Epoch, now: Instant) {
        if let Event::TestShutdown(question) = event {
            question.received = Some(Received::new(epoch, now));
        }
    }

    fn remedy(request: &'static str, status: CsError) -> Option<&'static str> {
        use RequestId as R;
        let request = R::KNOWN.iter().copied().find(|id| id.name() == Some(request))?;
        Some(match (request, status) {
            (R::KillNode, CsError::NotExist) => "the node is not a member now",
            (R::GetNodeAddrs, CsError::NotExist) | (R::NodeStatusGet, CsError::FailedOperation) => {
                "there is no such node in this daemon's running configuration"
            }
            (R::TryShutdown, CsError::Busy) => "a listener refused, or did not answer in time",
            (R::TryShutdown, CsError::Exist) => "another shutdown is pending",
            (R::TryShutdown, CsError::Timeout) => {
                "possible causes: corosync is still waiting for its listeners (see \
                 cfg.shutdown_timeout in cmap) or for a new ring, or is paused"
            }
            (R::ReloadConfig, CsError::InvalidParam | CsError::Library) => {
                "this node rejected its corosync.conf; see corosync's log, or \
                 config.reload_error_message in cmap (corosync 3.1.9 and later)"
            }
            (R::ReplyToShutdown, CsError::Access) => "no shutdown is pending",
            (_, CsError::TryAgain) => {
                "possible causes: corosync is forming a ring or waiting for a quorum device, or its \
                 queue is full; try again"
            }
            _ => return None,
        })
    }
}

/// `CS_TRACK_CHANGES`.
const TRACK_CHANGES: u8 = 2;

impl crate::qb::service::Request<Cfg> for Request {
    fn name(&self) -> &'static str {
        self.id().name().unwrap_or("request")
    }

    fn class(&self) -> Class {
        let answer = Answer { id: self.expects().code(), max_len: self.max_reply_len() };
        match self {
            Self::TryShutdown(_) | Self::ReloadConfig(_) => Class::Late(answer),
            _ => Class::Ordinary(answer),
        }
    }

    fn encode(&self, out: &mut BytesMut) {
        Self::encode(self, out);
    }
}
