//! How long the last known quorum stays valid.

use std::time::Duration;

use votequorum::MonitorBuilder;

use crate::seconds;

#[derive(Debug, clap::Args)]
pub(super) struct Limits {
    /// How long this node may be without the token before the quorum is unknown.
    ///
    /// Defaults to the cluster's token and consensus timeouts plus 1.5s. A shorter limit also interrupts
    /// healthy nodes whenever another node fails. It caps the defaults of the other two limits.
    #[arg(long, value_name = "DURATION", value_parser = limit)]
    max_age: Option<Duration>,
    /// How long corosync may be unresponsive before the quorum is unknown. Defaults to the cluster's token
    /// timeout, and to at least 1s.
    #[arg(long, value_name = "DURATION", value_parser = limit)]
    max_silence: Option<Duration>,
    /// How long the previous state holds while the quorum of a new membership is undecided.
    ///
    /// A short limit interrupts the partition that wins; a long one keeps the loser running. Defaults to
    /// --max-silence if that is given, else to quorum.device.sync_timeout plus the token timeout.
    /// A partition that lacks quorum even with the device's votes does not wait.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse)]
    max_undecided: Option<Duration>,
}

impl Limits {
    pub(super) fn apply(&self, monitor: MonitorBuilder) -> MonitorBuilder {
        monitor
            .max_age(self.max_age)
            .max_silence(self.max_silence)
            .max_undecided(self.max_undecided.or(self.max_silence))
    }
}

fn limit(text: &str) -> Result<Duration, &'static str> {
    let time = Some(seconds::parse(text)?).filter(|time| *time >= Duration::from_millis(100));
    time.ok_or("must be at least 100ms")
}
