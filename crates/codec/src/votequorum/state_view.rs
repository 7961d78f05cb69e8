use super::{
    Event, ExpectedVotesNotification, NodelistNotification, QuorumNotification, RingId, Votequorum,
};
use crate::corosync::Memberships;
use crate::qb::service::View;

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
