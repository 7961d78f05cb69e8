//! Runs the command on the nodes of a history's cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Output};
use std::thread::sleep;
use std::time::Duration;

use quorate_fixtures::corosync::engine::ServiceName;
use quorate_tests::history::{Conf, HOSTS, Outcome, Site, Step};
use quorate_tests::process::json_lines;
use quorate_tests::runtime;
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::doctor::Report;

/// The token timeout of real daemons.
const TOKEN: Duration = Duration::from_secs(1);

/// A cluster on whose hosts a test can run the command.
pub(super) struct Operator {
    // Dropped before its runtime.
    site: Site,
    runtime: Runtime,
}

/// The membership and quorum that one daemon reports.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct View {
    pub(super) members: Vec<u32>,
    pub(super) is_quorate: bool,
    pub(super) expected_votes: u32,
}

/// The view of each running node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Views(pub(super) BTreeMap<u32, View>);

impl Views {
    /// The number of partitions in which some node is quorate.
    pub(super) fn quorate_sides(&self) -> usize {
        let quorate = self.0.values().filter(|view| view.is_quorate);
        quorate.map(|view| &view.members).collect::<BTreeSet<_>>().len()
    }

    /// Whether two partitions are quorate, and more than were `before`.
    pub(super) fn has_split_since(&self, before: &Self) -> bool {
        self.quorate_sides() > before.quorate_sides().max(1)
    }
}

impl Operator {
    /// Creates a fake cluster whose daemons are stopped.
    pub(super) fn fake(conf: &Conf) -> Self {
        Self::new(|| Site::fake(conf, Duration::ZERO))
    }

    /// Creates a real cluster whose daemons are stopped.
    pub(super) fn live(conf: &Conf) -> Self {
        Self::new(|| Site::live(conf, TOKEN))
    }

    /// Like [`live`](Self::live), for daemons that would otherwise starve the quorum device.
    pub(super) fn time_shared(conf: &Conf) -> Self {
        Self::new(|| Site::live(conf, TOKEN).time_shared())
    }

    fn new(create: impl FnOnce() -> Site) -> Self {
        let runtime = runtime::multi_thread(1);
        let site = runtime.block_on(async { create() });
        Self { site, runtime }
    }

    /// Runs `steps`, and returns the resulting cluster.
    pub(super) fn after(mut self, steps: &[Step]) -> Self {
        for step in steps {
            self.run(step);
        }
        self
    }

    /// Applies a step, and waits until the cluster has settled.
    pub(super) fn run(&mut self, step: &Step) -> Outcome {
        let outcome = self.apply(step);
        self.settle();
        outcome
    }

    pub(super) fn apply(&mut self, step: &Step) -> Outcome {
        self.runtime.block_on(self.site.apply(step))
    }

    pub(super) fn settle(&mut self) {
        self.runtime.block_on(self.site.settle()).unwrap();
    }

    pub(super) fn running(&self) -> Vec<u32> {
        self.site.running()
    }

    pub(super) fn file(&self, host: u32) -> &Conf {
        self.site.file(host)
    }

    pub(super) fn site(&self) -> &Site {
        &self.site
    }

    /// Returns the command on a host, with `words` as its arguments.
    pub(super) fn command(&self, host: u32, words: &str) -> Command {
        let mut command = self.site.command(host, crate::QUORATE);
        command.args(words.split_whitespace());
        if !words.contains("--timeout") {
            command.args(["--timeout", "1min"]);
        }
        if !self.site.is_live() {
            let options = self.site.options(host, ServiceName::Votequorum);
            command.args(["--service", options.service_name()]);
        }
        command
    }

    pub(super) fn output(&self, host: u32, words: &str) -> Output {
        self.command(host, words).output().unwrap()
    }

    /// Runs a subcommand that reads corosync.conf. The command finds a real daemon's file by itself.
    pub(super) fn output_with_file(&self, host: u32, words: &str) -> Output {
        let mut command = self.command(host, words);
        if !self.site.is_live() {
            command.arg("--config").arg(self.site.path(host));
        }
        command.output().unwrap()
    }

    pub(super) fn doctor(&self, node: u32) -> Report {
        Report::of(&self.output_with_file(node, "doctor --json"))
    }

    /// Runs `doctor` for an operator who is ready to stop every node outside the partition.
    pub(super) fn doctor_allowing_offline(&self, node: u32) -> Report {
        let hosts = HOSTS.map(|host| host.to_string()).join(",");
        Report::of(&self.output_with_file(node, &format!("doctor --json --allow-offline {hosts}")))
    }

    pub(super) fn dry_run(&self, node: u32) -> Value {
        let output = self.output_with_file(node, "reload --dry-run --json");
        let prediction = json_lines(&output).remove(0);
        assert!(prediction["file"].is_string(), "{output:?}");
        assert_eq!(output.status.success(), prediction["refused"] != true, "{output:?}");
        prediction
    }

    /// Returns the daemons' views, once they have stopped changing.
    pub(super) fn views(&self) -> Views {
        let read =
            || Views(self.running().into_iter().map(|node| (node, self.view(node))).collect());
        let mut views = read();
        if !self.site.is_live() {
            return views;
        }
        loop {
            // corosync answers a request before the members have exchanged their new votes.
            sleep(Duration::from_millis(150));
            let last = std::mem::replace(&mut views, read());
            if last == views {
                return views;
            }
        }
    }

    fn view(&self, node: u32) -> View {
        if !self.site.is_live() {
            return self.site.inspect(|cluster| View {
                members: cluster.membership(node).unwrap().1.iter().map(|id| id.get()).collect(),
                is_quorate: cluster.is_quorate(node).unwrap(),
                expected_votes: cluster.local_info(node).unwrap().expected_votes,
            });
        }
        let status = json_lines(&self.output(node, "status --json")).remove(0);
        let number = |value: &Value| u32::try_from(value.as_u64().unwrap()).unwrap();
        View {
            members: status["members"].as_array().unwrap().iter().map(number).collect(),
            is_quorate: status["quorate"] == true,
            expected_votes: number(&status["expected_votes"]),
        }
    }
}
