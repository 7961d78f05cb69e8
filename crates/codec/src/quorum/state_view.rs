use std::sync::Arc;

use super::{Event, Model, NodelistNotification, Quorum, QuorumNotification, V0Notification};
use crate::corosync::{Memberships, RingId};
use crate::qb::service::View;

/// The current state, as reported by events so far.
#[derive(Clone, Debug, Default)]
pub struct StateView {
    memberships: Memberships<NodelistNotification>,
    quorum: Option<QuorumNotification>,
    rejoins: u64,
    v0: Option<V0Notification>,
    /// Whether a membership had joined or left nodes, or is known only from its quorum.
    alters_events: bool,
}

impl StateView {
    /// Returns the membership change that [`quorum`](Self::quorum) refers to.
    pub fn nodelist(&self) -> Option<&NodelistNotification> {
        self.memberships.decided()
    }

    /// Returns whether the partition is quorate.
    pub fn quorum(&self) -> Option<&QuorumNotification> {
        self.quorum.as_ref()
    }

    /// Returns the membership that is being formed: its quorum is not decided yet.
    pub fn forming(&self) -> Option<RingId> {
        self.memberships.forming().map(|forming| forming.ring_id)
    }

    /// Returns the latest notification from a daemon that lacks model 1.
    pub fn v0(&self) -> Option<&V0Notification> {
        self.v0.as_ref()
    }

    /// Returns how many memberships were formed without this node since tracking began, as inferred
    /// from sequence numbers; see [`RingId::missed_since`]. Always 0 with model 0.
    pub fn missed_rings(&self) -> u64 {
        self.memberships.missed()
    }

    /// Returns the number of membership changes since tracking began in which nodes both left and
    /// joined. Always 0 with model 0.
    pub fn rejoins(&self) -> u64 {
        self.rejoins
    }
}

impl StateView {
    /// Finds out which membership the last [`QuorumNotification`] is about.
    ///
    /// To a client that starts to track while a membership is being formed, the daemon sends the nodes of
    /// the new one, then the quorum of the one before.
    fn settle(&mut self) {
        let Some(quorum) = &self.quorum else { return };
        // Without a quorum provider there is no decision: every membership is quorate.
        let has_no_provider = quorum.quorate && quorum.ring_id == RingId::default();
        if has_no_provider || self.forming() == Some(quorum.ring_id) {
            self.memberships.decide();
        } else if self.nodelist().is_none_or(|decided| decided.ring_id != quorum.ring_id) {
            let (ring, members) = (quorum.ring_id, Arc::clone(&quorum.members));
            self.memberships.set_decided(NodelistNotification::new(ring, members, [], []));
            self.alters_events = true;
        }
    }
}

impl View<Quorum> for StateView {
    fn fold(&mut self, event: &Event) {
        match event {
            Event::Nodelist(nodelist) => {
                let rejoined = nodelist.left.iter().any(|node| nodelist.joined.contains(node));
                self.rejoins = self.rejoins.saturating_add(rejoined.into());
                self.alters_events |= !nodelist.joined.is_empty() || !nodelist.left.is_empty();
                self.memberships.announce(nodelist.ring_id, nodelist.clone());
                self.settle();
            }
            Event::Quorum(quorum) => {
                self.quorum = Some(quorum.clone());
                self.settle();
            }
            Event::V0(v0) => self.v0 = Some(v0.clone()),
            Event::Unknown(_) => {}
        }
    }

    /// Replays the state as the daemon's snapshot would, with no nodes joined or left.
    fn replay(&self) -> Vec<Event> {
        let current = |nodelist: &NodelistNotification| {
            let (joined, left) = (Arc::default(), Arc::default());
            Event::Nodelist(NodelistNotification { joined, left, ..nodelist.clone() })
        };
        let mut events = Vec::new();
        events.extend(self.nodelist().map(current));
        events.extend(self.quorum.clone().map(Event::Quorum));
        events.extend(self.memberships.forming().map(current));
        events.extend(self.v0.clone().map(Event::V0));
        events
    }

    fn alters_events(&self) -> bool {
        self.alters_events
    }

    fn is_complete(&self, model: &Model) -> bool {
        match model {
            Model::V0 => self.v0.is_some(),
            _ => self.nodelist().is_some() && self.quorum.is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::corosync::NodeId;

    #[test]
    fn a_replay_tells_the_members_and_no_change() {
        let ids = |ids: &[u32]| ids.iter().map(|&id| NodeId::new(id)).collect::<Vec<_>>();
        let ring = RingId::new(NodeId::new(1), 8);
        let mut view = StateView::default();
        let nodelist = NodelistNotification::new(ring, ids(&[1, 2]), ids(&[2]), ids(&[2, 3]));
        view.fold(&Event::Nodelist(nodelist.clone()));
        assert_eq!((view.forming(), view.nodelist()), (Some(ring), None));
        let quorum = Event::Quorum(QuorumNotification::new(true, ring, ids(&[1, 2])));
        view.fold(&quorum);
        assert_eq!((view.forming(), view.nodelist()), (None, Some(&nodelist)));
        let told = Event::Nodelist(NodelistNotification::new(ring, ids(&[1, 2]), [], []));
        assert_eq!(view.replay(), [told, quorum]);
    }

    fn nodelist(seq: u64, members: &[NodeId]) -> Event {
        Event::Nodelist(NodelistNotification::new(RingId::new(1.into(), seq), members, [], []))
    }

    fn quorum(quorate: bool, ring_id: RingId, members: &[NodeId]) -> Event {
        Event::Quorum(QuorumNotification::new(quorate, ring_id, members))
    }

    #[test]
    fn the_quorum_of_one_membership_is_not_that_of_the_next() {
        let (all, one) = ([1, 2, 3].map(NodeId::new), [1].map(NodeId::new));
        let (old, new) = (RingId::new(1.into(), 8), RingId::new(1.into(), 12));
        let mut view = StateView::default();
        // The state of a daemon that is about to lose its quorum.
        let current = [nodelist(12, &one), quorum(true, old, &all)];
        current.iter().for_each(|event| view.fold(event));
        assert!(view.is_complete(&Model::V1));
        let decided = view.nodelist().unwrap();
        assert_eq!((decided.ring_id, &decided.members[..]), (old, &all[..]));
        assert_eq!(view.forming(), Some(new));
        let told = [nodelist(8, &all), quorum(true, old, &all), nodelist(12, &one)];
        assert_eq!(view.replay(), told);
        // The change is announced, and decided.
        view.fold(&nodelist(12, &one));
        assert_eq!(view.forming(), Some(new));
        view.fold(&quorum(false, new, &one));
        assert_eq!((view.forming(), view.nodelist().unwrap().ring_id), (None, new));
        assert_eq!(view.missed_rings(), 0);
    }

    #[test]
    fn nodes_that_were_away_are_not_forgotten_with_the_next_membership() {
        let ids = [2].map(NodeId::new);
        let mut view = StateView::default();
        let rejoined = NodelistNotification::new(RingId::new(1.into(), 12), ids, ids, ids);
        view.fold(&Event::Nodelist(rejoined));
        for event in [nodelist(16, &ids), quorum(true, RingId::new(1.into(), 16), &ids)] {
            view.fold(&event);
        }
        assert_eq!(view.rejoins(), 1);
    }

    #[test]
    fn without_a_provider_every_membership_is_quorate() {
        let mut view = StateView::default();
        view.fold(&nodelist(8, &[1.into()]));
        view.fold(&quorum(true, RingId::default(), &[]));
        for seq in [8, 12] {
            view.fold(&nodelist(seq, &[1.into()]));
            assert_eq!((view.forming(), view.nodelist().unwrap().ring_id.seq), (None, seq));
        }
    }
}
