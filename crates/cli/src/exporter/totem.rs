use std::fmt;
use std::time::Duration;

use super::page::Page;
use crate::state::{Pause, Totem};

pub(super) fn encode(totem: &Totem, page: &mut Page<'_>) -> fmt::Result {
    page.counter(
        "quorate_token_losses",
        "How often this node noticed first that the token was lost: a node has failed or is unreachable.",
        [([], totem.token_losses)],
    )?;
    page.counter(
        "quorate_retransmits",
        "Messages that this node has sent again, because others did not receive them.",
        [([], totem.retransmits)],
    )?;
    page.counter(
        "quorate_messages_received",
        "Messages that this node has received, including its own and retransmits.",
        [([], totem.received)],
    )
}

/// The pauses of corosync. It keeps only the last few, so the count goes on from scrape to scrape.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pauses {
    count: usize,
    last: Pause,
}

impl Pauses {
    /// Takes in what corosync has now, the latest first.
    pub(super) fn update(&mut self, kept: &[Pause]) {
        let last = kept.first().copied().unwrap_or_default();
        if kept.len() < Pause::KEPT {
            *self = Self { count: kept.len(), last };
        } else if last.ended > self.last.ended {
            let new = kept.iter().filter(|pause| pause.ended > self.last.ended).count();
            *self = Self { count: kept.len().max(self.count + new), last };
        }
    }

    pub(super) fn encode(&self, page: &mut Page<'_>) -> fmt::Result {
        let seconds = |time: Duration| [([], time.as_secs_f64())];
        page.counter(
            "quorate_pauses",
            "How often corosync was not scheduled for most of the token timeout.",
            [([], self.count as u64)],
        )?;
        page.gauge(
            "quorate_last_pause_seconds",
            "The length of the last pause; 0 without one.",
            seconds(self.last.length),
        )?;
        page.gauge(
            "quorate_last_pause_timestamp_seconds",
            "When the last pause ended; 0 without one.",
            seconds(self.last.ended),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_are_counted_beyond_those_that_corosync_keeps() {
        let mut pauses = Pauses::default();
        // The fifth is a concurrent scrape that ends late, the last a restart of corosync.
        for (total, count) in [(0, 0), (3, 3), (12, 12), (14, 14), (13, 14), (15, 15), (1, 1)] {
            let pause = |at| Pause { ended: Duration::from_secs(at), ..Pause::default() };
            pauses.update(&(1..=total).rev().take(Pause::KEPT).map(pause).collect::<Vec<_>>());
            assert_eq!(pauses.count, count);
        }
    }
}
