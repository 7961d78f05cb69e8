//! What corosync has counted since it started, or since its statistics were cleared.

use std::collections::BTreeMap;
use std::time::Duration;

use corosync_cmap::{Error, Stats, Value};

/// The counters of the ring protocol.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Totem {
    pub(crate) tokens: u64,
    /// Only those that this node noticed first.
    pub(crate) token_losses: u64,
    /// Including this node's own messages, and every retransmit.
    pub(crate) received: u64,
    pub(crate) retransmits: u64,
}

impl Totem {
    pub(crate) async fn read(stats: &Stats) -> Result<Self, Error> {
        let (tokens, token_losses, received, retransmits) = tokio::try_join!(
            stats.get("stats.srp.orf_token_rx"),
            stats.get("stats.srp.operational_token_lost"),
            stats.get("stats.srp.mcast_rx"),
            stats.get("stats.srp.mcast_retx"),
        )?;
        Ok(Self { tokens, token_losses, received, retransmits })
    }

    /// The growth since an earlier reading.
    pub(crate) fn since(&self, before: &Self) -> Self {
        Self {
            tokens: self.tokens.saturating_sub(before.tokens),
            token_losses: self.token_losses.saturating_sub(before.token_losses),
            received: self.received.saturating_sub(before.received),
            retransmits: self.retransmits.saturating_sub(before.retransmits),
        }
    }
}

/// A time when corosync was not scheduled for most of the token timeout.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pause {
    /// Since 1970.
    pub(crate) ended: Duration,
    pub(crate) length: Duration,
}

impl Pause {
    /// How many corosync keeps.
    pub(crate) const KEPT: usize = 10;

    /// The last pauses, the latest first. corosync before 3.0.4 records none.
    pub(crate) async fn read(stats: &Stats) -> Result<Vec<Self>, Error> {
        const PREFIX: &str = "stats.schedmiss.";
        let mut pauses: BTreeMap<String, Self> = BTreeMap::new();
        for entry in stats.entries(PREFIX).await? {
            let Some((index, field)) = entry.key.as_str().rsplit_once('.') else { continue };
            let pause = pauses.entry(index.into()).or_default();
            match (field, &entry.value) {
                ("timestamp", Value::U64(ms)) => pause.ended = Duration::from_millis(*ms),
                ("delay", Value::F32(ms)) => {
                    pause.length = Duration::try_from_secs_f32(ms / 1e3).unwrap_or_default();
                }
                _ => {}
            }
        }
        Ok(pauses.into_values().collect())
    }
}
