//! The votes and the quorum of the local partition.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use votequorum::{
    Client, Error, Event, Monitor, NodeId, NodeInfo, NodeInfoFlags, Reason, RingId, TrackFlags,
    Verdict,
};

use super::split::{Partition, configured_votes};
use super::{Config, pipelined};
use crate::util::cluster::Cluster;
use crate::util::{explain, log};

/// Longer than a monitor takes to reconnect, or to correct its first estimate of the token's age.
const MONITOR_LAG: Duration = Duration::from_secs(2);

/// Whether a partition has quorum.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Quorate {
    Yes,
    No,
    /// corosync answers, but has no current decision. To be treated as `No`.
    Undecided(Reason),
}

impl Quorate {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::Undecided(_) => "undecided",
        }
    }
}

/// The votes and the quorum of one membership.
#[derive(Debug)]
pub(crate) struct Quorum {
    pub(crate) quorate: Quorate,
    /// votequorum's own answer, which may be out of date.
    pub(crate) reports_quorum: bool,
    pub(crate) ring_id: RingId,
    /// The node that answers.
    pub(crate) local: NodeInfo,
    pub(crate) members: Arc<[NodeId]>,
    /// Every node that was a member since the daemon was started, by id.
    pub(crate) nodes: Vec<NodeInfo>,
    /// An upper bound on the time since this node received the token.
    pub(crate) token_age: Option<Duration>,
    pub(crate) max_token_age: Duration,
    /// Why the token's age cannot be read.
    pub(crate) token_error: Option<Error>,
}

impl Quorum {
    /// Reads the current votes, and takes the verdict on them from `monitor`.
    pub(crate) async fn read(client: &Client, monitor: &mut Monitor) -> Result<Self, Error> {
        let quorum = Self::read_votes(client, Some(monitor)).await?;
        Ok(Self {
            token_age: monitor.token_age(),
            max_token_age: monitor.max_age(),
            token_error: monitor.last_error(),
            ..quorum
        })
    }

    /// Reads the current votes, but not the token's age. Without a monitor, the quorum is undecided.
    pub(crate) async fn read_votes(
        client: &Client,
        mut monitor: Option<&mut Monitor>,
    ) -> Result<Self, Error> {
        let mut track = client.track(TrackFlags::CHANGES, 0).await?;
        let mut ring_id = RingId::default();
        let mut members = Arc::default();
        let mut seen = Vec::new();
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
            // Read the verdict first, so that the votes are no older than it.
            let verdict = match &mut monitor {
                Some(monitor) => reachable_verdict(monitor).await?,
                None => Verdict::Unknown(Reason::Disconnected),
            };
            let mut local = client.local_info().await?;
            let mut nodes = pipelined(seen.clone(), |id| client.get_info(id)).await?;
            events = track.try_take_all()?;
            if events.iter().any(|event| matches!(event, Event::Nodelist(_) | Event::Lost { .. })) {
                continue;
            }
            let reports_quorum = local.flags.contains(NodeInfoFlags::QUORATE);
            let quorate = match verdict {
                Verdict::Unknown(reason) => Quorate::Undecided(reason),
                Verdict::Yes(view) | Verdict::No(view)
                    if view.forming.is_some() || view.ring_id != ring_id =>
                {
                    Quorate::Undecided(Reason::Undecided)
                }
                _ if reports_quorum => Quorate::Yes,
                _ => Quorate::No,
            };
            for node in nodes.iter_mut().chain([&mut local]) {
                node.flags.set(NodeInfoFlags::QUORATE, quorate == Quorate::Yes);
            }
            return Ok(Self {
                quorate,
                reports_quorum,
                ring_id,
                local,
                members,
                nodes,
                token_age: None,
                max_token_age: Duration::ZERO,
                token_error: None,
            });
        }
    }

    /// Reads the state, waiting up to `max_wait` for a decision.
    pub(crate) async fn settled(
        client: &Client,
        monitor: &mut Monitor,
        max_wait: Duration,
    ) -> Result<Self, Error> {
        let start = Instant::now();
        loop {
            let quorum = Self::read(client, monitor).await?;
            let is_stuck = quorum.token_age > Some(quorum.max_token_age + MONITOR_LAG);
            if quorum.undecided().is_none() || is_stuck || start.elapsed() >= max_wait {
                return Ok(quorum);
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Connects, and waits up to `max_wait` for a decision.
    pub(crate) async fn fetch(cluster: &Cluster, max_wait: Duration) -> Result<Self, Error> {
        let client = cluster.votequorum().connect().await?;
        Self::settled(&client, &mut cluster.monitor().start().await, max_wait).await
    }

    /// Whether corosync has counted no token, as on an idle ring after its statistics were cleared.
    pub(crate) fn has_counted_no_token(&self) -> bool {
        self.undecided() == Some(Reason::NoToken) && self.token_age.is_none()
    }

    pub(crate) fn undecided(&self) -> Option<Reason> {
        match self.quorate {
            Quorate::Undecided(reason) => Some(reason),
            Quorate::Yes | Quorate::No => None,
        }
    }

    /// Whether corosync is synchronizing a new membership, and so suspends most connections.
    pub(crate) fn is_synchronizing(&self) -> bool {
        self.undecided() == Some(Reason::Undecided)
    }

    /// Why the quorum is undecided, in words.
    pub(crate) fn why_undecided(&self) -> Option<String> {
        let cause = match (self.undecided()?, self.token_age) {
            (Reason::Undecided, _) => String::new(),
            (Reason::NoToken, Some(age)) => {
                format!(": this node has had no token for about {}s", age.as_secs())
            }
            (Reason::NoToken, None) => {
                ": corosync has counted no token since it started, or its statistics were cleared"
                    .into()
            }
            (reason, _) => format!(": {reason}"),
        };
        Some(format!("the quorum of ring {} is undecided{cause}", self.ring_id))
    }

    /// The state of the quorum device on each member; empty if none is configured.
    pub(crate) fn devices(&self) -> impl Iterator<Item = (NodeId, Device)> {
        let members = self.members().filter(|_| self.local.qdevice_votes > 0);
        members.map(|member| (member.node_id, Device::of(member.flags)))
    }

    /// The votes, in words.
    pub(crate) fn votes(&self) -> String {
        let NodeInfo { total_votes, expected_votes, quorum, flags, .. } = &self.local;
        let verb = |count: &u32| if *count == 1 { "is" } else { "are" };
        let present = match expected_votes {
            1 => format!("{total_votes} of 1 vote is present"),
            _ => format!("{total_votes} of {expected_votes} votes {} present", verb(total_votes)),
        };
        // corosync waits anew whenever it has lost the quorum.
        let waits_for_all =
            self.quorate == Quorate::No && flags.contains(NodeInfoFlags::WAIT_FOR_ALL);
        match self.exception() {
            Some(option) => format!("{present}, which suffices by `{option}`"),
            None if waits_for_all => format!("{present}, and `wait_for_all` is on"),
            None => format!("{present}, {quorum} {} needed", verb(quorum)),
        }
    }

    /// The option that makes this partition quorate with fewer votes than the quorum.
    pub(crate) fn exception(&self) -> Option<&'static str> {
        let NodeInfo { total_votes, quorum, flags, .. } = &self.local;
        let has_master = |node: &NodeInfo| node.flags.contains(NodeInfoFlags::QDEVICE_MASTER_WINS);
        if self.quorate != Quorate::Yes || total_votes >= quorum {
            None
        } else if flags.contains(NodeInfoFlags::AUTO_TIE_BREAKER) {
            Some("auto_tie_breaker")
        } else {
            self.members().any(has_master).then_some("master_wins")
        }
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<&NodeInfo> {
        self.nodes.get(self.nodes.binary_search_by_key(&id, |node| node.node_id).ok()?)
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &NodeInfo> {
        self.members.iter().filter_map(|id| self.node(*id))
    }

    /// The option that may have made corosync lower the expected votes.
    pub(crate) fn lowered_by(&self) -> Option<&'static str> {
        let has = |flag| self.local.flags.contains(flag);
        // Only a tie breaker takes the last step, from two nodes to one.
        let is_reachable = self.local.expected_votes > 1 || has(NodeInfoFlags::AUTO_TIE_BREAKER);
        if has(NodeInfoFlags::LAST_MAN_STANDING) && is_reachable {
            Some("last_man_standing")
        } else {
            has(NodeInfoFlags::ALLOW_DOWNSCALE).then_some("allow_downscale")
        }
    }

    /// Whether the current quorum is so low that two partitions can reach it.
    pub(crate) fn is_too_low(&self, config: &Config) -> bool {
        self.partition().is_too_low(&configured_votes(config))
    }

    pub(crate) fn partition(&self) -> Partition {
        let has = |flag| self.local.flags.contains(flag);
        Partition {
            votes: self.members().map(|member| (member.node_id, member.votes.into())).collect(),
            device_votes: self.local.qdevice_votes.into(),
            has_device_vote: has(NodeInfoFlags::QDEVICE_CAST_VOTE),
            quorum: self.local.quorum.into(),
            is_quorate: self.quorate == Quorate::Yes,
            two_node: has(NodeInfoFlags::TWONODE),
            dropped_nodes_wait: self.lowered_by().is_some() && has(NodeInfoFlags::WAIT_FOR_ALL),
        }
    }
}

/// Waits for the monitor to reach a daemon that has just answered on another connection.
async fn reachable_verdict(monitor: &mut Monitor) -> Result<Verdict, Error> {
    let verdict = monitor
        .wait_for(|now| !matches!(now, Verdict::Unknown(Reason::Disconnected | Reason::Silent)));
    let verdict = timeout(MONITOR_LAG, verdict).await;
    verdict.unwrap_or_else(|_| {
        Err(monitor
            .last_error()
            .unwrap_or_else(|| Error::not_answered("GETINFO", Some(MONITOR_LAG))))
    })
}

pub(crate) fn warn_of_unknown_age(error: Option<&Error>) {
    if let Some(error) = error {
        log::warn(format_args!(
            "the token's age is unknown, so the quorum may be out of date: {}",
            explain::text(error)
        ));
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

    pub(crate) fn of(flags: NodeInfoFlags) -> Self {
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
