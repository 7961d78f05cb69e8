//! How long the last known quorum stays valid.

use std::time::Duration;

use crate::seconds;
use crate::state::Config;

#[derive(Debug, Default, clap::Args)]
pub(super) struct Limits {
    /// How long corosync may be unresponsive before the quorum is unknown. Defaults to the cluster's token
    /// timeout, and to at least 1s.
    #[arg(long, value_name = "DURATION", value_parser = silence)]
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
    pub(super) fn silence(&self, config: &Config) -> Duration {
        self.max_silence.unwrap_or_else(|| token(config))
    }

    pub(super) fn undecided(&self, config: &Config) -> Duration {
        let default = token(config) + config.device_sync_timeout.unwrap_or_default();
        self.max_undecided.or(self.max_silence).unwrap_or(default)
    }
}

/// The token timeout, or corosync's default while cmap is unreadable.
fn token(config: &Config) -> Duration {
    config.token.unwrap_or(Duration::from_secs(3)).max(Duration::from_secs(1))
}

fn silence(text: &str) -> Result<Duration, &'static str> {
    let time = Some(seconds::parse(text)?).filter(|time| *time >= Duration::from_millis(100));
    time.ok_or("must be at least 100ms")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_follow_the_cluster() {
        let secs = |secs| Some(Duration::from_secs(secs));
        let config = Config { token: secs(10), device_sync_timeout: secs(30), ..Config::default() };
        for (max_silence, max_undecided, expected) in
            [(None, None, [10, 40]), (secs(2), None, [2, 2]), (None, secs(0), [10, 0])]
        {
            let limits = Limits { max_silence, max_undecided };
            assert_eq!(
                [limits.silence(&config), limits.undecided(&config)],
                expected.map(Duration::from_secs)
            );
        }
    }
}
