//! `quorate notify`, on fake clusters that do what they are told.

mod exec;
mod file;
mod safety;
mod systemd;

use std::path::Path;
use std::process::{Command, Output};

use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use crate::command::process::{Running, quorate};

/// A fake cluster of three nodes in this process.
pub(crate) struct Fake {
    // Before what it runs on.
    pub(crate) cluster: FakeCorosync,
    _runtime: Runtime,
}

impl Fake {
    pub(crate) fn start(service: &str) -> Self {
        Self::with(service, Config::new([1, 2, 3]))
    }

    pub(crate) fn with(service: &str, config: Config) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let entered = runtime.enter();
        let builder = FakeCorosync::builder(config);
        let cluster = builder.service(service).services(ServiceName::ALL).start().unwrap();
        drop(entered);
        Self { cluster, _runtime: runtime }
    }

    /// Runs a subcommand on the first node.
    pub(crate) fn output(&self, words: &str) -> Output {
        quorate(words).args(["--service", self.cluster.service()]).output().unwrap()
    }

    /// Runs a subcommand that must succeed, and returns what it prints.
    pub(crate) fn text(&self, words: &str) -> String {
        let output = self.output(words);
        assert!(output.status.success(), "{words}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

/// `quorate notify`, yet to be given what it does.
pub(crate) fn notify(service: &str) -> Command {
    // A loaded machine can stall a fake for longer than its token timeout.
    let mut notify = notify_with_defaults(service);
    notify.args(["--max-silence", "1min", "--max-age", "1min", "--timeout", "1min"]);
    notify
}

fn notify_with_defaults(service: &str) -> Command {
    let mut notify = quorate("notify --json");
    notify.args(["--service", service]);
    notify
}

/// Waits for a state, whose quorum and reason these are.
pub(crate) fn wait_for(notify: &mut Running, quorate: &str, reason: &str) -> Value {
    notify.wait_for(&format!("{quorate}, {reason}"), |line| {
        line["event"] == "state" && line["quorate"] == quorate && line["reason"] == reason
    })
}

/// Runs a case with longer and longer time limits for its hook, until it reports that the hook got as far
/// as the case needs. On a loaded machine, a shell can take seconds to start.
fn with_enough_time(case: impl FnMut(&str) -> bool) {
    assert!(["300ms", "2s", "8s", "30s"].into_iter().any(case), "the hook did not start in time");
}

/// The lines that a command has written to a file.
fn lines(file: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}
