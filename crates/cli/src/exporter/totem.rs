use std::fmt;

use corosync_cmap::{Error, Stats};

use super::page::Page;

/// What the protocol of the ring has counted since corosync was started.
#[derive(Debug)]
pub(super) struct Totem {
    token_losses: u64,
    retransmits: u64,
}

impl Totem {
    pub(super) async fn read(stats: &Stats) -> Result<Self, Error> {
        let (token_losses, retransmits) = tokio::try_join!(
            stats.get("stats.srp.operational_token_lost"),
            stats.get("stats.srp.mcast_retx"),
        )?;
        Ok(Self { token_losses, retransmits })
    }

    pub(super) fn encode(&self, page: &mut Page<'_>) -> fmt::Result {
        page.counter(
            "quorate_token_losses",
            "How often this node noticed first that the token was lost: a node has failed or is unreachable.",
            [([], self.token_losses)],
        )?;
        page.counter(
            "quorate_retransmits",
            "Messages that this node has sent again, because others did not receive them.",
            [([], self.retransmits)],
        )
    }
}
