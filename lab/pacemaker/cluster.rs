//! A Pacemaker cluster in the lab.

use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::{Duration, Instant};
use std::{fmt, fs};

use crate::application::Application;
use crate::lab;
use crate::node::Node;

/// In seconds. Much longer than anything takes on a busy machine.
const PATIENCE: u64 = 180;

/// Between two looks. Pacemaker's tools take processor time from the cluster.
const PAUSE: Duration = Duration::from_millis(200);

/// What kind of cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind {
    pub(crate) application: Application,
    pub(crate) nodes: u8,
    /// Corosync's token timeout.
    pub(crate) token: Duration,
}

impl Kind {
    /// All that are measured, in the order of the report.
    pub(crate) fn all(token: Duration) -> impl Iterator<Item = Self> {
        let kinds = [
            (Application::Stateful, 3),
            (Application::Confd, 3),
            (Application::Confd, 2),
            (Application::Bare, 3),
            (Application::Service, 3),
            (Application::Strict, 3),
            (Application::Strict, 2),
            (Application::OnDemand, 3),
            (Application::ShortTicks, 3),
            (Application::Released, 3),
            (Application::ReleasedService, 3),
            (Application::Nso, 3),
            (Application::NsoReadOnly, 3),
            (Application::NsoStrict, 3),
        ];
        kinds.into_iter().map(move |(application, nodes)| Self { application, nodes, token })
    }

    /// Without the token timeout.
    pub(crate) fn name(self) -> String {
        format!("{}, {} nodes", self.application, self.nodes)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, token {} ms", self.name(), self.token.as_millis())
    }
}

#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) application: Application,
    pub(crate) nodes: Vec<Node>,
    pub(crate) token: Duration,
    /// The set-up of a new cluster. A trial leaves it settled for the next.
    pub(crate) first_start: Once,
}

impl Cluster {
    /// Makes a cluster, in place of an earlier one.
    pub(crate) fn start(kind: Kind) -> Self {
        let Kind { application, nodes, token } = kind;
        let milliseconds = token.as_millis().to_string();
        lab::run("cluster", &[&milliseconds, application.name(), &nodes.to_string()]);
        Self {
            application,
            nodes: (1..=nodes).map(Node).collect(),
            token,
            first_start: Once::new(),
        }
    }

    /// Waits until every node is there and has its role, and nothing is left to do.
    pub(crate) fn settle(&self) {
        wait_until("the cluster has settled", || {
            self.nodes.iter().all(|node| self.is_whole(*node))
                && self.run(&["crm_resource", "--wait", "--timeout=60s"]).is_some()
                && self.nodes.iter().all(|node| self.is_whole(*node))
        });
    }

    /// Whether a node sees all nodes, one of them as the primary.
    pub(crate) fn is_whole(&self, node: Node) -> bool {
        let seen = node.run(&["crm_mon", "--one-shot", "--output-as=xml"]).unwrap_or_default();
        let count = |what| seen.matches(what).count();
        count(r#" online="true""#) == self.nodes.len()
            && count(r#" role="Promoted""#) == 1
            && count(r#" role="Unpromoted""#) == self.nodes.len() - 1
    }

    /// Runs one of Pacemaker's tools on the first node where it succeeds, and returns what it prints.
    pub(crate) fn run(&self, command: &[&str]) -> Option<String> {
        self.nodes.iter().find_map(|node| node.run(command))
    }

    /// The failed actions that `crm_mon` shows, as XML elements.
    pub(crate) fn failures(&self) -> Vec<String> {
        let seen = self.run(&["crm_mon", "--one-shot", "--output-as=xml"]).expect("a node is up");
        seen.lines().filter(|line| line.contains("<failure ")).map(str::to_owned).collect()
    }

    /// The agent's warning for a node, as `crm_mon` shows it; empty if there is none.
    pub(crate) fn warning(&self, node: Node) -> String {
        let seen = self.run(&["crm_mon", "--one-shot", "--output-as=xml"]).expect("a node is up");
        let attributes = seen.split_once("<node_attributes>").map_or("", |(_, rest)| rest);
        let own = attributes
            .split("<node ")
            .find(|element| element.starts_with(&format!(r#"name="{node}""#)));
        let warning =
            own.into_iter().flat_map(str::lines).find(|line| line.contains(r#"-warning""#));
        warning.unwrap_or_default().trim().to_owned()
    }

    /// Fails if `crm_mon` shows a failure, or a warning that lasts.
    pub(crate) fn assert_no_complaints(&self) {
        assert_eq!(self.failures(), Vec::<String>::new());
        for node in &self.nodes {
            // A warning about the settings is here before it is in the CIB.
            let has_remark = || node.run(&["sh", "-c", "cat /run/resource-agents/*/warning"]);
            wait_until(&format!("{node} has no warning"), || {
                has_remark().is_none() && self.warning(*node).is_empty()
            });
        }
    }

    /// Undoes [`Node::filter`].
    pub(crate) fn clear_filters(&self) {
        for node in &self.nodes {
            node.run(&["nft", "delete table ip lab"]);
        }
    }

    /// Lets a fault last until corosync and ConfD's ticks have timed out, and clients could write after that.
    pub(crate) fn outlast_ticks(&self) {
        let tick = fs::read_to_string(lab::dir().join("tick")).expect("the cluster was made");
        let tick = Duration::from_millis(tick.trim().parse().expect("milliseconds"));
        std::thread::sleep((tick * 3).max(self.token * 4) + Duration::from_secs(4));
    }

    /// Copies the logs of all nodes out of the lab, and returns the directory.
    pub(crate) fn keep_logs(&self, name: &str) -> PathBuf {
        let name = name.replace([',', ':', '\''], "").replace(' ', "-");
        let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pacemaker").join(name);
        fs::create_dir_all(&kept).expect("the directory of cargo is writable");
        let _ = fs::copy(lab::dir().join("clients"), kept.join("clients"));
        for node in &self.nodes {
            let show =
                "crm_mon -1Af; timeout 2 quorate-confd-ocf status app; nft list ruleset; ss -tn";
            let state = node.run(&["timeout", "10", "sh", "-c", show]).unwrap_or_default();
            fs::write(kept.join(format!("{node}-state")), state).expect("it was just made");
            for log in ["console", "disk/var/log/pacemaker/pacemaker.log"].map(Path::new) {
                let name = log.file_name().unwrap_or_default().to_string_lossy();
                // A node that never started has none.
                let _ = fs::copy(node.dir().join(log), kept.join(format!("{node}-{name}")));
            }
        }
        kept
    }

    /// The nodes that were fenced since the lab began, in that order.
    pub(crate) fn fenced(&self) -> Vec<Node> {
        let log = self.fencing_log();
        let names = log
            .lines()
            .filter_map(|line| line.strip_prefix("reboot ").or_else(|| line.strip_prefix("off ")));
        let node = |name| self.nodes.iter().find(|node| node.to_string() == name).copied();
        names.filter_map(node).collect()
    }

    /// How often fencing has failed since the lab began.
    pub(crate) fn failed_fencings(&self) -> usize {
        self.fencing_log().matches("failed to reboot").count()
    }

    fn fencing_log(&self) -> String {
        fs::read_to_string(lab::dir().join("bmc/log")).unwrap_or_default()
    }
}

/// Looks again and again until `holds` returns true.
pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(lab::number("QUORATE_PATIENCE", PATIENCE));
    while !holds() {
        assert!(Instant::now() < deadline, "waited in vain: {what}");
        std::thread::sleep(PAUSE);
    }
}
