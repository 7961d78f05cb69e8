//! Generated histories of an administered cluster.
//!
//! A [`History`] is a corosync.conf and a list of [`Step`]s: faults, and what an operator does. It
//! runs on any of three clusters:
//!
//! | Runner | Cluster | Use |
//! |---|---|---|
//! | [`Simulation`] | the fake's engine, without I/O | models, by the thousand |
//! | [`Site::fake`] | the fake, with sockets | real clients and programs |
//! | [`Site::live`] | corosync, in network namespaces | a sample |
//!
//! [`check`] runs a property on many seeds. It shrinks a failing history, and prints it in the form
//! that [`History::parse`] reads:
//!
//! ```text
//! nodes 1 2 3=2 version=1 wait_for_all=1
//! start 1 2 3
//! partition 1,2 / 3
//! write 1,2: nodes 1 2 version=2 wait_for_all=1
//! reload 1
//! ```
//!
//! There are five [`HOSTS`]. At first each has the history's file, and no daemon runs. A step that
//! does not apply, such as stopping a stopped node, is skipped; so any list of steps is valid.

mod conf;
mod generate;
mod live;
mod shrink;
mod simulation;
mod site;

use std::fmt;
use std::str::FromStr;

use quorate_codec::qb::CsError;
use quorate_fixtures::corosync::engine::Direction;

pub use self::conf::{Conf, DeviceVotes, TieBreaker};
pub use self::generate::Mix;
pub use self::shrink::{check, check_seed, shrink};
pub use self::simulation::{Simulation, node_list, running};
pub use self::site::Site;

/// The ids of all hosts, whether a file lists them or not.
pub const HOSTS: [u32; 5] = [1, 2, 3, 4, 5];

/// What a test of [`Mix::Planned`] has to reach. See [`History::planned_operations`].
pub const PLANNED_OPERATIONS: [&str; 2] = ["a node stops", "a file is reloaded"];

/// A configuration, and what happens to the cluster.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "tests build histories")]
pub struct History {
    pub conf: Conf,
    pub steps: Vec<Step>,
}

/// One fault, or one action of an operator.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "runners must handle every step")]
pub enum Step {
    /// `start 1`: the daemon starts with the host's file.
    Start(u32),
    /// `stop 1`: SIGTERM.
    Stop(u32),
    /// `crash 1`: SIGKILL.
    Crash(u32),
    /// `pause 1`: SIGSTOP.
    Pause(u32),
    /// `resume 1`: SIGCONT.
    Resume(u32),
    /// `partition 1,2 / 3`: replaces any earlier partition. Unlisted hosts form one more side.
    Partition(Vec<Vec<u32>>),
    /// `firewall 1 in`, or `out`: a one-way cut. Only the fake has it.
    Firewall(u32, Direction),
    /// `merge`: heals the partition and removes the firewalls.
    Merge,
    /// `reform 1`: the node's ring forms again with the same members.
    Reform(u32),
    /// `device 1`, or `device none`: from now on, the quorum device votes for the ring that has
    /// this node. At first that is node 1. It registers wherever cmap has a device.
    Device(Option<u32>),
    /// `write 1,2: nodes 1 2`: replaces the file on these hosts.
    Write(Vec<u32>, Conf),
    /// `reload 1`: `corosync-cfgtool -R` on the node. Each member of its ring reads its own file.
    Reload(u32),
    /// `expected 1 3`: `corosync-quorumtool -e 3` on node 1.
    SetExpected { at: u32, votes: u32 },
    /// `votes 1 2 3`: `corosync-quorumtool -n 2 -v 3` on node 1.
    SetVotes { at: u32, node: u32, votes: u32 },
    /// `kill 1 2`: `corosync-cfgtool -k 2` on node 1.
    Kill { at: u32, node: u32 },
    /// `clear 1`: clears all statistics of the node.
    ClearStats(u32),
}

/// The immediate result of a step.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "tests match on it")]
pub enum Outcome {
    Done,
    /// The step does not apply to the node's state.
    Skipped,
    /// The daemon refused the request.
    Refused(CsError),
    /// The daemon has not answered, as during an undetected failure. It may still act.
    Unanswered,
}

impl History {
    /// Reads a history as `Display` prints it. Lines may also be separated by `;`.
    ///
    /// `start`, `stop` and `crash` accept several nodes, and become one step for each.
    pub fn parse(text: &str) -> Self {
        let mut lines = text.split(['\n', ';']).map(str::trim).filter(|line| !line.is_empty());
        let conf = Conf::parse(lines.next().expect("the first line is the configuration"));
        Self { conf, steps: lines.flat_map(parse_steps).collect() }
    }

    /// Returns which of the [`PLANNED_OPERATIONS`] each step is, if any.
    pub fn planned_operations(&self) -> impl Iterator<Item = &'static str> {
        let [stop, reload] = PLANNED_OPERATIONS;
        self.steps.iter().filter_map(move |step| match step {
            Step::Stop(_) => Some(stop),
            Step::Reload(_) => Some(reload),
            _ => None,
        })
    }
}

fn parse_steps(line: &str) -> Vec<Step> {
    let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
    let words: Vec<_> = rest.split_whitespace().collect();
    let each = |step: fn(u32) -> Step| words.iter().map(|word| step(number(word))).collect();
    let step = match (verb, words.as_slice()) {
        ("start", _) => return each(Step::Start),
        ("stop", _) => return each(Step::Stop),
        ("crash", _) => return each(Step::Crash),
        ("pause", [node]) => Step::Pause(number(node)),
        ("resume", [node]) => Step::Resume(number(node)),
        ("partition", _) => Step::Partition(rest.split('/').map(parse_list).collect()),
        ("firewall", [node, "in"]) => Step::Firewall(number(node), Direction::Incoming),
        ("firewall", [node, "out"]) => Step::Firewall(number(node), Direction::Outgoing),
        ("merge", []) => Step::Merge,
        ("reform", [node]) => Step::Reform(number(node)),
        ("device", ["none"]) => Step::Device(None),
        ("device", [node]) => Step::Device(Some(number(node))),
        ("write", _) => {
            let (hosts, conf) = rest.split_once(':').expect("a colon follows the hosts");
            Step::Write(parse_list(hosts), Conf::parse(conf))
        }
        ("reload", [node]) => Step::Reload(number(node)),
        ("expected", [at, votes]) => Step::SetExpected { at: number(at), votes: number(votes) },
        ("votes", [at, node, votes]) => {
            Step::SetVotes { at: number(at), node: number(node), votes: number(votes) }
        }
        ("kill", [at, node]) => Step::Kill { at: number(at), node: number(node) },
        ("clear", [node]) => Step::ClearStats(number(node)),
        _ => panic!("{line:?} is not a step"),
    };
    vec![step]
}

fn parse_list(text: &str) -> Vec<u32> {
    text.split(',').map(number).collect()
}

fn number<T: FromStr>(text: &str) -> T {
    text.trim().parse().unwrap_or_else(|_| panic!("{text:?} is not a number"))
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.conf)?;
        self.steps.iter().try_for_each(|step| writeln!(f, "{step}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |nodes: &Vec<u32>| Vec::from_iter(nodes.iter().map(u32::to_string)).join(",");
        match self {
            Self::Start(node) => write!(f, "start {node}"),
            Self::Stop(node) => write!(f, "stop {node}"),
            Self::Crash(node) => write!(f, "crash {node}"),
            Self::Pause(node) => write!(f, "pause {node}"),
            Self::Resume(node) => write!(f, "resume {node}"),
            Self::Partition(sides) => {
                write!(f, "partition {}", Vec::from_iter(sides.iter().map(list)).join(" / "))
            }
            Self::Firewall(node, Direction::Incoming) => write!(f, "firewall {node} in"),
            Self::Firewall(node, _) => write!(f, "firewall {node} out"),
            Self::Merge => write!(f, "merge"),
            Self::Reform(node) => write!(f, "reform {node}"),
            Self::Device(Some(node)) => write!(f, "device {node}"),
            Self::Device(None) => write!(f, "device none"),
            Self::Write(hosts, conf) => write!(f, "write {}: {conf}", list(hosts)),
            Self::Reload(node) => write!(f, "reload {node}"),
            Self::SetExpected { at, votes } => write!(f, "expected {at} {votes}"),
            Self::SetVotes { at, node, votes } => write!(f, "votes {at} {node} {votes}"),
            Self::Kill { at, node } => write!(f, "kill {at} {node}"),
            Self::ClearStats(node) => write!(f, "clear {node}"),
        }
    }
}
