use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use votequorum::{
    Client, Error, Event, NodeId, NodeInfo, NodeInfoFlags, NodeState, RingId, TrackFlags,
};

use super::{decision, pipelined};
use crate::cluster::Cluster;

/// Whether a partition has quorum.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Quorate {
    Yes,
    No,
    /// The membership has changed and corosync has not decided yet. To be treated as `No`.
    Undecided,
}

impl Quorate {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::Undecided => "undecided",
        }
    }
}

/// The votes and the quorum of one membership.
#[derive(Debug)]
pub(crate) struct Quorum {
    pub(crate) quorate: Quorate,
    pub(crate) ring_id: RingId,
    /// The node that answers.
    pub(crate) local: NodeInfo,
    pub(crate) members: Arc<[NodeId]>,
    /// Every node that was a member since the daemon was started, by id.
    pub(crate) nodes: Vec<NodeInfo>,
}

impl Quorum {
    /// Reads the current state. `decided` is a ring already known to be decided, which saves a connection.
    pub(crate) async fn read(
        cluster: &Cluster,
        client: &Client,
        decided: Option<RingId>,
    ) -> Result<Self, Error> {
        let mut track = client.track(TrackFlags::CHANGES, 0).await?;
        let (mut ring_id, mut members, mut seen) = (RingId::default(), Arc::default(), Vec::new());
        let mut events = track.try_take_all()?;
        loop {
            for event in events {
                match event {
                    Event::Nodelist(list) => (ring_id, members) = (list.ring_id, list.nodes),
                    Event::Quorum(quorum) => seen = quorum.nodes().map(|node| node.id).collect(),
                    _ => {}
                }
            }
            seen.sort_unstable();
            // Before the votes, so that they are no older than the decision.
            let is_decided =
                decided == Some(ring_id) || decision(cluster, ring_id, true).await?.is_some();
            let mut local = client.local_info().await?;
            let mut nodes = pipelined(seen.clone(), |id| client.get_info(id)).await?;
            events = track.try_take_all()?;
            if events.iter().any(|event| matches!(event, Event::Nodelist(_) | Event::Lost { .. })) {
                continue;
            }
            let quorate = match (is_decided, local.flags.contains(NodeInfoFlags::QUORATE)) {
                (true, true) => Quorate::Yes,
                (true, false) => Quorate::No,
                (false, _) => Quorate::Undecided,
            };
            for node in nodes.iter_mut().chain([&mut local]) {
                node.flags.set(NodeInfoFlags::QUORATE, quorate == Quorate::Yes);
            }
            return Ok(Self { quorate, ring_id, local, members, nodes });
        }
    }

    /// Reads the state, waiting up to `patience` for a decision.
    pub(crate) async fn settled(
        cluster: &Cluster,
        client: &Client,
        patience: Duration,
    ) -> Result<Self, Error> {
        let start = Instant::now();
        loop {
            let quorum = Self::read(cluster, client, None).await?;
            if quorum.quorate != Quorate::Undecided || start.elapsed() >= patience {
                return Ok(quorum);
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// The ring, unless it is undecided.
    pub(crate) fn decided(&self) -> Option<RingId> {
        (self.quorate != Quorate::Undecided).then_some(self.ring_id)
    }

    /// Whether these members may have quorum if the quorum device votes for them; `true` if in doubt.
    pub(crate) fn is_attainable(&self) -> bool {
        // These can lower the quorum, or grant it without a majority.
        let exceptions = NodeInfoFlags::TWONODE
            | NodeInfoFlags::LAST_MAN_STANDING
            | NodeInfoFlags::ALLOW_DOWNSCALE
            | NodeInfoFlags::QDEVICE_MASTER_WINS;
        let mut votes = self.local.qdevice_votes;
        for id in &*self.members {
            // The votes of a node that joins are unknown until it announces them.
            match self.node(*id).filter(|node| node.state == NodeState::Member) {
                Some(node) if !node.flags.intersects(exceptions) => {
                    votes = votes.saturating_add(node.votes);
                }
                _ => return true,
            }
        }
        let has_tie_breaker = self.local.flags.contains(NodeInfoFlags::AUTO_TIE_BREAKER);
        votes >= self.local.quorum || (has_tie_breaker && votes >= self.local.expected_votes / 2)
    }

    /// The state of the quorum device on each member; empty if none is configured.
    pub(crate) fn devices(&self) -> impl Iterator<Item = (NodeId, Device)> {
        let members = self.members().filter(|_| self.local.qdevice_votes > 0);
        members.map(|member| (member.node_id, Device::of(member.flags)))
    }

    /// The votes, in words.
    pub(crate) fn votes(&self) -> String {
        let NodeInfo { total_votes, expected_votes, quorum, .. } = &self.local;
        format!("{total_votes} of {expected_votes} votes are present, {quorum} are needed")
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<&NodeInfo> {
        self.nodes.get(self.nodes.binary_search_by_key(&id, |node| node.node_id).ok()?)
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &NodeInfo> {
        self.members.iter().filter_map(|id| self.node(*id))
    }
}

/// The votes of a node's quorum device that count: none while it does not vote.
pub(crate) fn counted_device_votes(node: &NodeInfo) -> u32 {
    let votes = node.flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE);
    if votes { node.qdevice_votes } else { 0 }
}

/// The state of a node's quorum device.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Device {
    Voting,
    NotVoting,
    /// Registered, but it has stopped polling corosync.
    NotAlive,
    Unregistered,
}

impl Device {
    pub(crate) const ALL: [Self; 4] =
        [Self::Voting, Self::NotVoting, Self::NotAlive, Self::Unregistered];

    fn of(flags: NodeInfoFlags) -> Self {
        if !flags.contains(NodeInfoFlags::QDEVICE_REGISTERED) {
            Self::Unregistered
        } else if flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE) {
            Self::Voting
        } else if flags.contains(NodeInfoFlags::QDEVICE_ALIVE) {
            Self::NotVoting
        } else {
            Self::NotAlive
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Voting => "voting",
            Self::NotVoting => "not_voting",
            Self::NotAlive => "not_alive",
            Self::Unregistered => "unregistered",
        }
    }
}
