//! How much of a replica's history is confirmed, and whether another history continues it. No I/O.
//!
//! A digest identifies a history, but does not show its prefixes. So a history also has *checkpoints*:
//! its digests just before and just after the first command of each view. They are enough, because a
//! history that has the first command of a view comes from a member of that view, and every member has
//! all the commands that the view confirmed.

use std::collections::VecDeque;

use super::Reset;

/// Covers the last 512 views that had commands. A replica that missed more reports a reset.
const MAX_CHECKPOINTS: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct Lineage {
    /// Oldest first.
    checkpoints: VecDeque<u64>,
    /// The digest that a history must have passed to contain this replica's confirmed commands.
    anchor: Option<u64>,
    /// The digest after the first command of this view.
    first_command: Option<u64>,
    /// The positions in this view of the commands that are applied and not confirmed.
    tentative: VecDeque<u64>,
    confirmed: u64,
    /// A reset that this replica's state has been through, and that is reported once it serves.
    unreported: Option<Reset>,
    /// Whether [`Reset::Replaced`] was reported since this replica last began to serve.
    is_replaced: bool,
    resets: u64,
    last_reset: Option<Reset>,
}

impl Lineage {
    pub(super) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    pub(super) fn resets(&self) -> u64 {
        self.resets
    }

    pub(super) fn last_reset(&self) -> Option<Reset> {
        self.last_reset
    }

    pub(super) fn unreported(&self) -> Option<Reset> {
        self.unreported
    }

    /// Returns the newest `limit` checkpoints.
    pub(super) fn checkpoints(&self, limit: usize) -> Vec<u64> {
        let skipped = self.checkpoints.len().saturating_sub(limit);
        self.checkpoints.iter().skip(skipped).copied().collect()
    }

    /// Records a reset to report. It outlives the view, which may end before it serves.
    pub(super) fn note(&mut self, reset: Option<Reset>) {
        self.unreported = self.unreported.or(reset);
    }

    /// Records that the state is now a snapshot of `applied` commands, with this digest and these
    /// checkpoints.
    pub(super) fn restored(&mut self, applied: u64, digest: u64, checkpoints: Vec<u64>) {
        // Without an anchor, the program has been shown nothing since its start or its last reset.
        if self.anchor.is_none() {
            self.unreported = None;
        }
        // A history that has passed the anchor has every command that this replica has shown as confirmed.
        let is_continued = |anchor: u64| anchor == digest || checkpoints.contains(&anchor);
        let is_other_history = self.anchor.take_if(|anchor| !is_continued(*anchor)).is_some();
        // A replica that has shown no command as confirmed loses none, and its program sees the count grow.
        let only_gains = self.confirmed == 0 && applied > 0;
        if is_other_history && !only_gains {
            // Report the reset immediately, since `read_local` sees the new state even if the view
            // never serves.
            self.report(Reset::Replaced);
            self.is_replaced = true;
            self.confirmed = 0;
        }
        self.checkpoints = checkpoints.into();
    }

    /// Records that a view serves, which confirms the `applied` commands that it starts with.
    pub(super) fn serving(&mut self, applied: u64, digest: u64) {
        // This replica has answered no call since it reported `Replaced`. So whatever its program rebuilds
        // after that reset comes from the state that serves now.
        if let Some(reset) = self.unreported.take().filter(|_| !self.is_replaced) {
            self.report(reset);
        }
        self.is_replaced = false;
        self.confirmed = applied;
        self.anchor = Some(digest);
        self.first_command = None;
    }

    /// Records the command at `position`, with the digests before and after it.
    pub(super) fn applied(&mut self, position: u64, before: u64, after: u64) {
        if self.first_command.is_none() {
            self.first_command = Some(after);
            self.checkpoints.extend([before, after]);
            self.checkpoints.drain(..self.checkpoints.len().saturating_sub(MAX_CHECKPOINTS));
        }
        self.tentative.push_back(position);
    }

    /// Records that every member has the first `stable` messages of this view.
    pub(super) fn stable(&mut self, stable: u64) {
        while self.tentative.front().is_some_and(|position| *position < stable) {
            self.tentative.pop_front();
            self.confirmed = self.confirmed.wrapping_add(1);
            self.anchor = self.first_command;
        }
    }

    pub(super) fn view_ended(&mut self) {
        self.tentative.clear();
    }

    fn report(&mut self, reset: Reset) {
        self.resets += 1;
        self.last_reset = Some(reset);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Serves from digest 10, and applies commands that lead to the digests 11 and 12.
    fn with_two_commands() -> Lineage {
        let mut lineage = Lineage::default();
        lineage.serving(0, 10);
        lineage.applied(3, 10, 11);
        lineage.applied(5, 11, 12);
        lineage
    }

    #[test]
    fn a_command_counts_once_it_is_stable() {
        let mut lineage = with_two_commands();
        for (stable, confirmed) in [(3, 0), (4, 1), (5, 1), (6, 2)] {
            lineage.stable(stable);
            assert_eq!(lineage.confirmed(), confirmed);
        }
    }

    #[test]
    fn undoing_unconfirmed_commands_is_not_a_reset() {
        let mut lineage = with_two_commands();
        lineage.restored(0, 10, Vec::new());
        lineage.restored(5, 25, vec![10, 21]);
        assert_eq!(lineage.resets(), 0);
    }

    #[test]
    fn a_reset_that_is_not_reported_yet_outlives_a_snapshot() {
        let mut lineage = with_two_commands();
        lineage.note(Some(Reset::Recovered));
        lineage.restored(5, 15, vec![10, 11]);
        lineage.serving(5, 15);
        assert_eq!(lineage.last_reset(), Some(Reset::Recovered));
    }

    #[test]
    fn a_replica_that_has_never_served_forgets_the_reset_of_its_former_state() {
        let mut lineage = Lineage::default();
        lineage.note(Some(Reset::Initial));
        lineage.restored(5, 15, Vec::new());
        lineage.serving(5, 15);
        assert_eq!(lineage.resets(), 0);
    }

    #[test]
    fn a_snapshot_without_a_confirmed_command_is_one_reset() {
        let mut lineage = with_two_commands();
        lineage.stable(4);
        lineage.restored(5, 15, vec![10, 11]);
        assert_eq!(lineage.resets(), 0);
        lineage.restored(5, 25, vec![10, 21]);
        assert_eq!((lineage.resets(), lineage.confirmed()), (1, 0), "both change together");
        lineage.note(Some(Reset::Recovered));
        lineage.serving(5, 25);
        assert_eq!((lineage.resets(), lineage.last_reset()), (1, Some(Reset::Replaced)));
    }
}
