//! What can be known while corosync has not decided on the quorum of a new membership.

use std::sync::Arc;

use bytes::BytesMut;
use qbipc::engine::{Begin, Item};
use quorate_codec::DecodeError;
use quorate_codec::qb::service::{self, Answered, Class, Open, Service, Snapshot};
use quorate_codec::quorum::trackstart::TrackStart;
use quorate_codec::quorum::{Event, Quorum, Reply, Request, V0Notification};
use tracing::debug;

use crate::{
    Client, Error, NodeId, NodeInfoFlags, NodeState, QuorumView, RingId, TrackFlags, Votequorum,
    sibling,
};

/// The last membership whose quorum corosync has decided.
#[derive(Clone, Debug)]
pub(crate) struct Decided(V0Notification);

impl Decided {
    /// Returns `None` if there is no quorum service, which only a fake may lack: one with a custom
    /// service name, or without a quorum device.
    pub(crate) async fn fetch(client: &Client, has_device: bool) -> Result<Option<Self>, Error> {
        let is_custom = client.inner.connect_options().service_name() != Votequorum::NAME;
        let ask = || async {
            let quorum = sibling::builder::<QuorumV0>(client).connect().await?;
            match quorum.subscribe((), Begin::Snapshot).await?.next().await.transpose()? {
                Some(Item::Event(Event::V0(decided))) => Ok(Self(decided)),
                _ => Err(Error::unexpected_reply("TRACKSTART")),
            }
        };
        match sibling::race(ask(), sibling::SUSPENDED, ask).await {
            Err(error) if sibling::is_absent(&error) && (is_custom || !has_device) => {
                debug!(%error, "cannot check whether the membership is decided");
                Ok(None)
            }
            decided => decided.map(Some),
        }
    }

    /// If `view` is of a later membership, marks that as forming and restores this one.
    pub(crate) fn correct(&self, view: &mut QuorumView) {
        let V0Notification { ring_seq, members, quorate, .. } = &self.0;
        if view.ring_id.seq <= *ring_seq {
            return;
        }
        view.forming.get_or_insert(view.ring_id);
        // A ring's representative is its lowest member.
        let representative = members.iter().min().unwrap_or(&view.ring_id.node);
        view.ring_id = RingId::new(*representative, *ring_seq);
        view.members = Arc::clone(members);
        view.quorate = *quorate;
        for node in &mut view.nodes {
            node.state =
                if members.contains(&node.id) { NodeState::Member } else { NodeState::Dead };
        }
    }
}

/// Whether `members` may have quorum if the quorum device votes for them; `true` if in doubt.
pub(crate) async fn is_attainable(client: &Client, members: &[NodeId]) -> Result<bool, Error> {
    // These can lower the quorum, or grant it without a majority.
    let exceptions = NodeInfoFlags::TWONODE
        | NodeInfoFlags::LAST_MAN_STANDING
        | NodeInfoFlags::ALLOW_DOWNSCALE
        | NodeInfoFlags::QDEVICE_MASTER_WINS;
    let local = client.local_info().await?;
    let mut votes = local.qdevice_votes;
    for id in members {
        let node = client.get_info(*id).await?;
        // The votes of a node that joins are unknown until it announces them.
        if node.state != NodeState::Member || node.flags.intersects(exceptions) {
            return Ok(true);
        }
        votes = votes.saturating_add(node.votes);
        if votes >= local.quorum {
            return Ok(true);
        }
    }
    Ok(local.flags.contains(NodeInfoFlags::AUTO_TIE_BREAKER) && votes >= local.expected_votes / 2)
}

/// One snapshot of the quorum service. Unlike [`Quorum`] it does not negotiate a model, since that
/// request aborts corosync 2.
#[derive(Debug)]
enum QuorumV0 {}

#[derive(Clone, Debug, Default)]
struct LastEvent(Option<Event>);

impl Service for QuorumV0 {
    const NAME: &'static str = Quorum::NAME;
    const SNAPSHOT: Snapshot = Snapshot::BeforeReply;

    type Request = TrackCurrent;
    type Reply = Reply;
    type Event = Event;
    type Topic = ();
    type Handle = ();
    type View = LastEvent;

    fn decode_reply(id: i32, message: &mut BytesMut) -> Result<Reply, DecodeError> {
        Quorum::decode_reply(id, message)
    }

    fn decode_event(message: &mut BytesMut) -> Result<Event, DecodeError> {
        Quorum::decode_event(message)
    }

    fn open((): &(), _instance: u64, answers: &[Answered<Self>]) -> Open<Self> {
        match answers.last() {
            None => Open::Send(TrackCurrent),
            Some(Ok(_)) => Open::Stands(()),
            Some(Err(crate::CsError::TryAgain)) => Open::Pause,
            Some(Err(status)) => Open::Refused(*status),
        }
    }

    fn is_once((): &()) -> bool {
        true
    }
}

#[derive(Clone, Debug)]
struct TrackCurrent;

const TRACK_CURRENT: Request = Request::TrackStart(TrackStart { flags: TrackFlags::CURRENT });

impl service::Request<QuorumV0> for TrackCurrent {
    fn name(&self) -> &'static str {
        TRACK_CURRENT.name()
    }

    fn class(&self) -> Class {
        TRACK_CURRENT.class()
    }

    fn encode(&self, out: &mut BytesMut) {
        TRACK_CURRENT.encode(out);
    }
}

impl service::View<QuorumV0> for LastEvent {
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
