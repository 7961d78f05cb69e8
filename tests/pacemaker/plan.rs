//! What is tried, and how often.

use std::env::var;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::application::Application;
use crate::cluster::Kind;
use crate::faults::{self, Fault};

#[derive(Debug)]
pub(crate) struct Plan {
    /// Corosync's token timeouts, each of which means another cluster.
    tokens: Vec<Duration>,
    trials: usize,
    /// Which faults, by parts of their names and of their clusters'; `None` for a few that take little time.
    only: Option<String>,
    /// The file with the table.
    pub(crate) update: Option<PathBuf>,
}

impl Plan {
    /// The one of every day, unless `run` has set more.
    pub(crate) fn from_environment() -> Self {
        let tokens = var("QUORATE_TOKENS").unwrap_or_else(|_| "1000".into());
        let token = |token: &str| Duration::from_millis(token.parse().expect("milliseconds"));
        Self {
            tokens: tokens.split(',').map(token).collect(),
            trials: var("QUORATE_TRIALS").map_or(1, |trials| trials.parse().expect("a number")),
            only: var("QUORATE_FAULTS").ok(),
            update: var("QUORATE_TABLE").ok().map(PathBuf::from),
        }
    }

    /// What the figures depend on, as the line above them.
    pub(crate) fn setting(&self) -> String {
        let linux = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let version = |package| {
            let query =
                Command::new("dpkg-query").args(["-W", "-f", "${Version}", package]).output();
            query.map_or_else(
                |_| "?".into(),
                |found| String::from_utf8_lossy(&found.stdout).into_owned(),
            )
        };
        format!(
            "Median and maximum of {} trials, in seconds. {} processors; Linux {}, corosync {}, Pacemaker {}.",
            self.trials,
            std::thread::available_parallelism().map_or(0, usize::from),
            linux.trim(),
            version("corosync"),
            version("pacemaker"),
        )
    }

    /// The clusters to make, one after the other.
    pub(crate) fn clusters(&self) -> impl Iterator<Item = Kind> {
        self.tokens.iter().copied().flat_map(Kind::all)
    }

    /// What happens to such a cluster, in this order.
    pub(crate) fn faults(&self, kind: Kind) -> Vec<Fault> {
        let mut faults = faults::of(kind);
        faults.retain(|fault| match &self.only {
            Some(texts) => {
                // Commas separate the texts.
                let name = format!("{}: {}", kind.name(), fault.name).replace(',', "");
                texts.split(',').any(|text| name.contains(text))
            }
            None => EVERY_DAY.contains(&(kind.application, kind.nodes, fault.name)),
        });
        std::iter::repeat_n(faults, self.trials).flatten().collect()
    }
}

const EVERY_DAY: [(Application, u8, &str); 8] = [
    (Application::Stateful, 3, "power loss"),
    (Application::Confd, 3, "switchover"),
    (Application::Confd, 3, "power loss"),
    (Application::Confd, 3, "cut off"),
    (Application::Confd, 3, "ConfD crashes"),
    (Application::Confd, 3, "cold start with an outdated node"),
    (Application::Confd, 3, "a primary that is cut off changes the configuration"),
    (Application::Confd, 2, "one of two nodes boots alone"),
];
