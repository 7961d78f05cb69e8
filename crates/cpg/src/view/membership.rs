//! Which of the processes that the daemon lists are alive. No I/O.
//!
//! corosync can list a *ghost*, a process that no longer exists. Two kinds can be recognized:
//!
//! - Its node joined and died within one synchronization. The node is then not in the ring.
//! - It exited while a ring synchronized. The other nodes deliver its leave, and then add it again
//!   from the list that its node had sent before. Members see that sequence, or see that their daemons
//!   disagree, and tell each other.
//!
//! An overloaded daemon can also lose a leave altogether. All daemons then agree that the process
//! exists, so nothing here can exclude it.
//!
//! Silence alone is no evidence. A stopped process is silent too, and if the group went on without it,
//! its daemon would buffer the group's traffic without a limit.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use crate::{Address, Configuration, NodeId, Reason};

/// How many leaves are remembered: as many as a group can have members.
const MAX_DEPARTED: usize = 384;

#[derive(Debug, Default)]
pub(super) struct Membership {
    listed: Arc<[Address]>,
    nodes: Arc<[NodeId]>,
    /// Listed processes that this or another member has found to be dead.
    ghosts: BTreeSet<Address>,
    /// Listed processes that have sent a proposal in this ring. They are alive, even if another
    /// member reports them as ghosts.
    heard: BTreeSet<Address>,
    /// The processes that have left during this ring, oldest first.
    departed: VecDeque<Address>,
    live: Arc<[Address]>,
}

impl Membership {
    /// The listed processes without ghosts, in ascending order.
    pub(super) fn live(&self) -> &Arc<[Address]> {
        &self.live
    }

    /// The nodes of the ring.
    pub(super) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    pub(super) fn handle_configuration(&mut self, now: Configuration) {
        for (member, reason) in now.left.iter() {
            if matches!(reason, Reason::Leave | Reason::ProcDown) {
                if self.departed.len() == MAX_DEPARTED {
                    self.departed.pop_front();
                }
                self.departed.push_back(*member);
            }
        }
        for (member, reason) in now.joined.iter() {
            if *reason == Reason::NodeUp && self.departed.contains(member) {
                self.ghosts.insert(*member);
            }
            self.departed.retain(|departed| departed != member);
        }
        self.ghosts.retain(|ghost| now.members.contains(ghost));
        self.heard.retain(|member| now.members.contains(member));
        self.listed = now.members;
        self.update();
    }

    pub(super) fn handle_ring(&mut self, nodes: Arc<[NodeId]>) {
        self.nodes = nodes;
        self.heard.clear();
        self.departed.clear();
        self.update();
    }

    /// Records a frame of this ring. Returns whether its sender had been taken for a ghost.
    pub(super) fn heard_from(&mut self, member: Address) -> bool {
        if self.listed.contains(&member) {
            self.heard.insert(member);
        }
        self.ghosts.remove(&member) && self.update()
    }

    /// Returns the ghosts among the members that another member has proposed.
    pub(super) fn ghosts_among(&self, proposed: &[Address]) -> Vec<Address> {
        // A process that has just left is not a ghost: the proposal predates its leave.
        let unlisted = |it: &Address| !self.listed.contains(it) && !self.departed.contains(it);
        proposed.iter().copied().filter(|it| self.ghosts.contains(it) || unlisted(it)).collect()
    }

    /// Excludes the ghosts that another member has reported, unless they are known to be alive.
    /// Returns whether the live members have changed.
    pub(super) fn exclude(&mut self, ghosts: &[Address], us: Address) -> bool {
        let silent = |it: &&Address| **it != us && !self.heard.contains(it);
        self.ghosts.extend(ghosts.iter().filter(silent).filter(|it| self.listed.contains(it)));
        self.update()
    }

    fn update(&mut self) -> bool {
        let is_live = |it: &Address| self.nodes.contains(&it.node) && !self.ghosts.contains(it);
        let live: Arc<[_]> = self.listed.iter().copied().filter(is_live).collect();
        std::mem::replace(&mut self.live, live) != self.live
    }
}
