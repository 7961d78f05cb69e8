use bytes::BytesMut;

use super::iter::{IterFinalize, IterHandle, IterNext};
use super::set_current_map::SetCurrentMap;
use super::track::{TrackAdd, TrackDelete, TrackHandle};
use super::{
    ChangeKinds, Event, Map, Reply, Request, RequestId, SERVICE_NAME, Target, Untrackable, Value,
};
use crate::DecodeError;
use crate::qb::service::{
    Answer, Answered, Class, Multiplicity, Open, Overflow, Route, Service, Snapshot,
};
use crate::qb::{CsError, read_reply};

/// corosync's cmap service.
///
/// A connection can track many targets. Each subscription's instance is sent to the daemon, and
/// identifies its notifications.
#[derive(Debug)]
pub enum Cmap {}

/// The map, keys and kinds of change that a subscription tracks.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Topic {
    map: Map,
    target: Target,
    kinds: ChangeKinds,
}

impl Topic {
    /// Creates a topic. All subscriptions and requests of a connection must use the same map.
    ///
    /// # Errors
    ///
    /// Fails if tracking the target would corrupt the daemon's memory.
    pub fn new(map: Map, target: Target, kinds: ChangeKinds) -> Result<Self, Untrackable> {
        target.check()?;
        Ok(Self { map, target, kinds })
    }

    /// Returns the tracked key or prefix.
    pub fn target(&self) -> &Target {
        &self.target
    }

    /// Returns the tracked kinds of change.
    pub fn kinds(&self) -> ChangeKinds {
        self.kinds
    }
}

impl Service for Cmap {
    const NAME: &'static str = SERVICE_NAME;
    /// The largest message, a change of a value of 16 385 bytes, has 33 106 bytes. The rest is room
    /// for replies, which are as long as the buffer offered for the value.
    const MAX_MSG_SIZE: u32 = 256 * 1024;
    const SUBSCRIPTIONS: Multiplicity = Multiplicity::Many;
    const SNAPSHOT: Snapshot = Snapshot::None;
    const OVERFLOW: Overflow = Overflow::Lag;

    type Request = Request;
    type Reply = Reply;
    type Event = Event;
    type Topic = Topic;
    type Handle = TrackHandle;
    type View = ();

    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Reply, DecodeError> {
        read_reply(id, message)
    }

    fn decode_event(message: &mut BytesMut) -> Result<Event, DecodeError> {
        Event::decode(message)
    }

    fn route(event: &Event) -> Route {
        match event {
            Event::Notify(notify) => Route::Instance(notify.instance),
            // It belongs to no subscription: instances are 1 and up.
            Event::Unknown(_) => Route::Instance(0),
        }
    }

    fn held_by(event: &Event) -> usize {
        match event {
            Event::Notify(notify) => {
                [&notify.new, &notify.old].into_iter().flatten().map(Value::len).sum()
            }
            Event::Unknown(unknown) => unknown.body.len(),
        }
    }

    fn open(topic: &Topic, instance: u64, answers: &[Answered<Self>]) -> Open<Self> {
        // A map can only be chosen while nothing is tracked. All that a connection tracks is in the
        // same map, so that "busy" means that it was chosen before.
        let chosen = match (topic.map, answers) {
            (Map::Icmap, answers) => answers,
            (map, []) => return Open::Send(Request::SetCurrentMap(SetCurrentMap { map })),
            (_, [Ok(_) | Err(CsError::Busy), answers @ ..]) => answers,
            (_, [answer, ..]) => std::slice::from_ref(answer),
        };
        match chosen {
            [] => Open::Send(Request::TrackAdd(TrackAdd::new(topic, instance))),
            [Ok(Reply::TrackAdd(added)), ..] => Open::Stands(added.handle),
            [Err(CsError::TryAgain), ..] => Open::Pause,
            [Err(status), ..] => Open::Refused(*status),
            [Ok(_), ..] => Open::Refused(CsError::Library),
        }
    }

    fn close(_topic: &Topic, handle: &TrackHandle) -> Option<Request> {
        Some(Request::TrackDelete(TrackDelete { handle: *handle }))
    }

    /// The daemon keeps an iteration until it is finalized.
    fn undo(reply: &Reply) -> Option<Request> {
        match reply {
            Reply::IterInit(iteration) => {
                Some(Request::IterFinalize(IterFinalize { handle: iteration.handle }))
            }
            _ => None,
        }
    }

    fn next_item(opened: &Reply) -> Option<Request> {
        match opened {
            Reply::IterInit(iteration) => {
                Some(Request::IterNext(IterNext { handle: iteration.handle }))
            }
            _ => None,
        }
    }

    /// Advances a nonexistent iteration, which the daemon rejects immediately.
    fn ping() -> Option<Request> {
        Some(Request::IterNext(IterNext { handle: IterHandle(0) }))
    }

    fn remedy(request: &'static str, status: CsError) -> Option<&'static str> {
        use RequestId as R;
        let request = R::KNOWN.iter().copied().find(|id| id.name() == Some(request))?;
        Some(match (request, status) {
            (R::Get | R::Delete | R::AdjustInt, CsError::NotExist) => "there is no such key",
            (R::Set | R::Delete | R::AdjustInt, CsError::Access) => {
                "the daemon keeps this key for itself"
            }
            (R::AdjustInt, CsError::InvalidParam) => "its value is not an integer",
            _ => return None,
        })
    }
}

impl crate::qb::service::Request<Cmap> for Request {
    fn name(&self) -> &'static str {
        self.id().name().unwrap_or("request")
    }

    fn class(&self) -> Class {
        Class::Ordinary(Answer { id: self.expects().code(), max_len: self.max_reply_len() })
    }

    fn encode(&self, out: &mut BytesMut) {
        Self::encode(self, out);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::cmap::set_current_map::CurrentMapSet;
    use crate::cmap::track::TrackAdded;
    use crate::cmap::{ChangeKind, Key, Notify, Prefix};

    #[test]
    fn statistics_are_chosen_before_they_are_tracked() {
        let target = Target::Prefix(Prefix::all());
        let topic = |map| Topic::new(map, target.clone(), ChangeKinds::all()).unwrap();
        let added = || Ok(Reply::TrackAdd(TrackAdded { handle: TrackHandle(9) }));
        let chosen = || Ok(Reply::SetCurrentMap(CurrentMapSet));
        let open = |map, answers: &[Answered<Cmap>]| Cmap::open(&topic(map), 7, answers);
        assert_matches!(open(Map::Icmap, &[]), Open::Send(Request::TrackAdd(_)));
        assert_matches!(open(Map::Icmap, &[added()]), Open::Stands(TrackHandle(9)));
        assert_matches!(open(Map::Stats, &[]), Open::Send(Request::SetCurrentMap(_)));
        for first in [chosen(), Err(CsError::Busy)] {
            let next = open(Map::Stats, std::slice::from_ref(&first));
            assert_matches!(next, Open::Send(Request::TrackAdd(_)));
            let next = open(Map::Stats, &[first, added()]);
            assert_matches!(next, Open::Stands(TrackHandle(9)));
        }
        let refused = open(Map::Stats, &[Err(CsError::NotExist)]);
        assert_matches!(refused, Open::Refused(CsError::NotExist));
    }

    /// corosync copies the text to where there is room for a number.
    #[test]
    fn text_among_the_statistics_is_not_tracked() {
        let topic = |target| Topic::new(Map::Stats, target, ChangeKinds::MODIFY);
        let key = |name: &str| topic(Target::Key(Key::new(name).unwrap()));
        let client = "stats.ipcs.service3.4711.0x5581";
        assert_eq!(key(&format!("{client}.procname")), Err(Untrackable));
        let prefix = Prefix::new(&format!("{client}.procname")).unwrap();
        assert_eq!(topic(Target::Prefix(prefix)), Err(Untrackable));
        for name in [&format!("{client}.queued"), "stats.srp.mcast_tx", "example.procname"] {
            assert!(key(name).is_ok(), "{name}");
        }
    }

    #[test]
    fn the_largest_messages_fit() {
        let key = Key::new("abc").unwrap();
        let value = Value::from(bytes::Bytes::from(vec![0; 16_385]));
        let kind = ChangeKind::Modify;
        let notify = Notify::new(1, key, kind, Some(value.clone()), Some(value));
        let mut out = BytesMut::new();
        Event::Notify(notify).encode(&mut out);
        assert_eq!(out.len(), 33_106);
    }

    #[test]
    fn what_a_change_holds_are_its_values() {
        let key = Key::new("abc").unwrap();
        let value = |len| Some(Value::from(bytes::Bytes::from(vec![0; len])));
        let notify = Notify::new(1, key, ChangeKind::Modify, value(1000), value(200));
        assert_eq!(Cmap::held_by(&Event::Notify(notify)), 1200);
    }
}
