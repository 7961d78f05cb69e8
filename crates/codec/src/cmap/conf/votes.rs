//! The votes that a daemon expects when it starts.

/// The settings from which votequorum derives its first expected votes.
#[derive(Clone, Copy, Debug)]
pub struct ConfiguredVotes {
    /// The sum of the nodes' `quorum_votes`.
    pub nodes: u32,
    /// `quorum.expected_votes`.
    pub expected_votes: Option<u32>,
    /// Whether there is a quorum device without `quorum.device.votes`.
    pub has_default_device: bool,
    /// Whether `expected_votes_tracking` is on, which `allow_downscale` implies.
    pub is_tracking: bool,
}

impl ConfiguredVotes {
    /// Returns the votes that a daemon expects when it starts.
    ///
    /// They include the votes of a quorum device only if corosync has derived those. With tracking,
    /// corosync ignores `quorum.expected_votes`.
    pub fn expected_at_start(self) -> u32 {
        let device = if self.has_default_device { self.nodes.saturating_sub(1) } else { 0 };
        let setting = self.expected_votes.filter(|votes| *votes > 0 && !self.is_tracking);
        setting.unwrap_or_else(|| self.nodes.saturating_add(device))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_overrides_the_sum_unless_votes_are_tracked() {
        for (expected_votes, has_default_device, is_tracking, expected) in [
            (None, false, false, 3),
            (None, true, false, 5),
            (Some(0), false, false, 3),
            (Some(2), false, false, 2),
            (Some(2), false, true, 3),
        ] {
            let votes =
                ConfiguredVotes { nodes: 3, expected_votes, has_default_device, is_tracking };
            assert_eq!(votes.expected_at_start(), expected, "{votes:?}");
        }
    }
}
