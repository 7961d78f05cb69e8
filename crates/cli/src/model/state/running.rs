//! A view of everything that a prediction starts from.

use quorate_codec::cmap::conf::default_ip_version;
use votequorum::{NodeId, NodeInfo, Reason};

use super::{Ballot, Config, Links, Map, Observed, Quorate, Quorum};
use crate::util::output::join;

/// The state that the local corosync reports.
#[derive(Clone, Copy)]
pub(crate) struct Running<'a> {
    pub(crate) map: &'a Map,
    pub(crate) config: &'a Config,
    pub(crate) quorum: Option<&'a Quorum>,
    pub(crate) links: Option<&'a Links>,
    /// Whether corosync-qdevice runs with that algorithm, which a reload does not change.
    pub(crate) uses_ffsplit: Option<bool>,
}

impl<'a> From<&'a Observed> for Running<'a> {
    fn from(observed: &'a Observed) -> Self {
        let Observed { map, config, quorum, links, uses_ffsplit } = observed;
        Self {
            map,
            config,
            quorum: quorum.as_ref(),
            links: links.as_ref(),
            uses_ffsplit: *uses_ffsplit,
        }
    }
}

impl Running<'_> {
    pub(crate) fn members(&self) -> Vec<NodeId> {
        match self.quorum {
            Some(quorum) => quorum.members.to_vec(),
            None => {
                let members = self.config.nodes.iter().filter(|node| node.is_member());
                members.map(|node| node.id).collect()
            }
        }
    }

    pub(crate) fn local(&self) -> Option<NodeId> {
        self.quorum.map(|quorum| quorum.local.node_id).or_else(|| Some(self.links?.local))
    }

    pub(crate) fn is_quorate(&self) -> Option<bool> {
        let quorum = self.quorum?;
        match quorum.quorate {
            Quorate::Yes => Some(true),
            Quorate::No => Some(false),
            // The token's age is unknown, so votequorum's own answer is the best evidence.
            Quorate::Undecided(Reason::NoToken | Reason::TokenUnreadable)
                if quorum.token_age.is_none() =>
            {
                Some(quorum.reports_quorum)
            }
            Quorate::Undecided(_) => None,
        }
    }

    /// Whether corosync is known to be 3.1.1 or later, the first version that reports its links.
    pub(crate) fn is_recent(&self) -> bool {
        self.links.is_some()
    }

    pub(crate) fn transport(&self) -> &str {
        self.config.transport.as_deref().unwrap_or("knet")
    }

    pub(crate) fn ip_version(&self) -> &str {
        self.map.text("totem.ip_version").unwrap_or_else(|| default_ip_version(self.transport()))
    }

    pub(crate) fn names(&self, nodes: &[NodeId]) -> String {
        join(nodes.iter().map(|node| self.config.name(*node)), ", ")
    }

    /// Describes votes that this node's configuration does not explain.
    ///
    /// Each member announces the votes in its own file, and the highest expected votes prevail. So
    /// a member may run another file, an operator may have changed the votes, or a rolling restart may
    /// have kept those of an earlier file.
    pub(crate) fn foreign_votes(&self) -> Option<ForeignVotes> {
        // A refused reload may have deleted votes from cmap.
        let quorum = self.quorum.filter(|_| !self.config.has_reload_failed)?;
        let listed = |node| Some(self.config.nodes.get(node)?.votes.unwrap_or(1));
        let NodeInfo { node_id: local, votes, .. } = quorum.local;
        let own = listed(local).filter(|listed| *listed != votes);
        let own = own.map(|listed| ForeignVotes::Own { votes, listed });
        let of_peer = quorum.members().filter(|member| member.node_id != local).find_map(|peer| {
            let (node, listed) = (peer.node_id, listed(peer.node_id)?);
            (peer.votes != listed).then_some(ForeignVotes::Node { node, votes: peer.votes, listed })
        });
        let expected = u64::from(quorum.local.expected_votes);
        let total = Ballot::running(self.config, quorum).total();
        let is_explained = quorum.members.len() < 2
            || self.config.nodes.is_empty()
            || self.map.is_tracking()
            || self.map.get("quorum.expected_votes") == Some(expected);
        let of_all = ForeignVotes::Expected { expected, total };
        of_peer.or(own).or_else(|| (expected > total && !is_explained).then_some(of_all))
    }

    /// Returns `true` if the members have announced different values of `config_version`.
    pub(crate) fn has_several_versions(&self) -> bool {
        let members = self.config.nodes.iter().filter(|node| node.is_member());
        let mut versions = members.map(|node| node.config_version.unwrap_or(0));
        versions.next().is_some_and(|first| versions.any(|version| version != first))
    }
}

/// Votes that differ from this node's configuration.
#[derive(Clone, Copy)]
pub(crate) enum ForeignVotes {
    /// This node has other votes than its node list gives it.
    Own { votes: u32, listed: u32 },
    /// Another member has other votes than the node list gives it.
    Node { node: NodeId, votes: u32, listed: u32 },
    /// More votes are expected than all nodes and the quorum device have.
    Expected { expected: u64, total: u64 },
}
