//! The latest membership whose quorum corosync has decided.
//!
//! During a membership change, votequorum gives a new client the new members with the previous quorum.
//! The quorum service instead reports the ring that its answer belongs to.

use std::time::Duration;

use bytes::BytesMut;
use qbipc::engine::{Begin, Builder, Client, Error, ErrorKind, Item};
use quorate_codec::DecodeError;
use quorate_codec::corosync::{RingId, TrackFlags};
use quorate_codec::qb::CsError;
use quorate_codec::qb::service::{Answered, Class, Open, Request, Service, Snapshot, View};
use quorate_codec::quorum::trackstart::TrackStart;
use quorate_codec::quorum::{self, Event, Quorum, Reply};

use super::on_new_connection;
use crate::cluster::Cluster;

/// Returns whether `ring` is quorate, or `None` unless it is the latest decided ring.
///
/// `reported` is votequorum's answer, which stands if a fake serves votequorum only.
pub(crate) async fn decision(
    cluster: &Cluster,
    ring: RingId,
    reported: bool,
) -> Result<Option<bool>, Error> {
    let builder: Builder<ModelV0, Client<ModelV0>> = cluster.configure(Builder::new());
    let ask = || async {
        let mut reader = builder.connect().await?.subscribe((), Begin::Snapshot).await?;
        match reader.next().await.transpose()? {
            Some(Item::Event(Event::V0(decided))) => Ok(decided),
            _ => Err(Error::unexpected_reply("TRACKSTART")),
        }
    };
    match on_new_connection(Duration::from_millis(250), ask).await {
        Ok(decided) => Ok((decided.ring_seq == ring.seq).then_some(decided.quorate)),
        Err(error) if error.kind() == ErrorKind::Unavailable && !cluster.is_corosync() => {
            Ok(Some(reported))
        }
        Err(error) => Err(error),
    }
}

/// The quorum service without model negotiation. Model 1 has no complete state until the decision is
/// made, and corosync 2 aborts when asked for it.
#[derive(Debug)]
enum ModelV0 {}

impl Service for ModelV0 {
    const NAME: &'static str = Quorum::NAME;
    const SNAPSHOT: Snapshot = Quorum::SNAPSHOT;

    type Request = quorum::Request;
    type Reply = Reply;
    type Event = Event;
    type Topic = ();
    type Handle = ();
    type View = Latest;

    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Reply, DecodeError> {
        Quorum::decode_reply(id, message)
    }

    fn decode_event(message: &mut BytesMut) -> Result<Event, DecodeError> {
        Quorum::decode_event(message)
    }

    fn open((): &(), _instance: u64, answers: &[Answered<Self>]) -> Open<Self> {
        match answers.last() {
            None => {
                Open::Send(quorum::Request::TrackStart(TrackStart { flags: TrackFlags::CURRENT }))
            }
            Some(Ok(_)) => Open::Stands(()),
            Some(Err(CsError::TryAgain)) => Open::Pause,
            Some(Err(status)) => Open::Refused(*status),
        }
    }

    fn is_once((): &()) -> bool {
        true
    }
}

impl Request<ModelV0> for quorum::Request {
    fn name(&self) -> &'static str {
        Request::<Quorum>::name(self)
    }

    fn class(&self) -> Class {
        Request::<Quorum>::class(self)
    }

    fn encode(&self, out: &mut BytesMut) {
        Self::encode(self, out);
    }
}

#[derive(Clone, Debug, Default)]
struct Latest(Option<Event>);

impl View<ModelV0> for Latest {
    fn fold(&mut self, event: &Event) {
        self.0 = Some(event.clone());
    }

    fn replay(&self) -> Vec<Event> {
        self.0.iter().cloned().collect()
    }

    fn is_complete(&self, (): &()) -> bool {
        self.0.is_some()
    }
}
