//! The rule by which votequorum calls a partition quorate.

/// The votes of a partition, and the options that apply to it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// The votes of the members.
    pub(crate) nodes: u64,
    /// The votes of the quorum device, whether it casts them or not.
    pub(crate) device: u64,
    pub(crate) has_device_vote: bool,
    pub(crate) expected: u64,
    /// `two_node` applies.
    pub(crate) needs_one_vote: bool,
    /// `auto_tie_breaker` would decide for this partition.
    pub(crate) has_tie_winner: bool,
}

impl Tally {
    pub(crate) fn present(self) -> u64 {
        self.nodes + if self.has_device_vote { self.device } else { 0 }
    }

    /// corosync raises the expected votes to those of the members and the device, voting or not.
    pub(crate) fn raised(self) -> Self {
        Self { expected: self.expected.max(self.nodes + self.device), ..self }
    }

    /// The votes that the partition needs.
    pub(crate) fn quorum(self) -> u64 {
        if self.needs_one_vote { 1 } else { self.expected.max(self.present()) / 2 + 1 }
    }

    /// Whether the partition is quorate by `quorum`. A running daemon may keep an earlier one.
    pub(crate) fn reaches(self, quorum: u64) -> bool {
        self.present() >= quorum || (self.has_tie_winner && self.present() == self.expected / 2)
    }

    /// Whether the partition is quorate if its members have just started.
    pub(crate) fn starts_quorate(self) -> bool {
        let tally = self.raised();
        self.nodes > 0 && tally.reaches(tally.quorum())
    }
}
