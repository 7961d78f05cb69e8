//! A history of the cluster, together with what happens to the program on each host.
//!
//! Every host runs the program whenever its daemon works, unless an action says otherwise. Its replica
//! outlives `stop` and `kill` of the daemon, and dies with `crash`.

use std::fmt;

use fastrand::Rng;
use quorate_models::views::cluster::Program;
use quorate_tests::history::{Conf, HOSTS, History, Mix, Step};

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) conf: Conf,
    pub(super) actions: Vec<Action>,
}

#[derive(Clone, Debug)]
pub(super) enum Action {
    Cluster(Step),
    /// `restart 1`: the program is killed, and starts again.
    Restart(u32),
    /// `run 1`, `idle 1`, `crashloop 1` or `quit 1`. A program that quits leaves the group in order.
    Program(u32, Program),
    /// `forget 1`: a stopped daemon loses its ring files. Only the simulation has this.
    ForgetRing(u32),
}

const PROGRAMS: [(&str, Program); 4] = [
    ("run", Program::Running),
    ("idle", Program::Idle),
    ("crashloop", Program::Crashing),
    ("quit", Program::Stopped),
];

impl Script {
    /// Reads a script as `Display` prints it. Lines may also be separated by `;`.
    pub(super) fn parse(text: &str) -> Self {
        let (conf, actions) = text.split_once([';', '\n']).expect("a configuration comes first");
        let mut script = Self { conf: Conf::parse(conf), actions: Vec::new() };
        script.append(actions);
        script
    }

    /// Returns a generated history or a series of [procedures](Operator), in turn.
    pub(super) fn generate(seed: u64, mix: Mix) -> Self {
        if seed % 3 == 2 { Operator::script(seed) } else { Self::from_history(seed, mix) }
    }

    /// Adds faults of the programs to a generated history, and ends it by starting all nodes. Restarts are
    /// frequent before the votes are forced, because then they start a second history.
    pub(super) fn from_history(seed: u64, mix: Mix) -> Self {
        let History { conf, steps } = History::generate(seed, mix);
        let mut random = Rng::with_seed(seed);
        let nodes = Vec::from_iter(conf.nodes.keys().copied());
        let mut actions = Vec::new();
        for step in steps {
            let chance = if matches!(step, Step::SetExpected { .. }) { 0.5 } else { 0.04 };
            actions.extend(
                nodes.iter().filter(|_| random.f64() < chance).copied().map(Action::Restart),
            );
            if mix != Mix::Planned && random.f64() < 0.08 {
                let node = *random.choice(&nodes).unwrap();
                actions.push(Action::Program(node, random.choice(PROGRAMS).unwrap().1));
            }
            if let (&Step::Start(node), true) = (&step, random.f64() < 0.03) {
                actions.push(Action::ForgetRing(node));
            }
            actions.push(Action::Cluster(step));
        }
        let mut script = Self { conf, actions };
        script.append("merge");
        if mix != Mix::Planned {
            script.append(&format!("run {0}; start {0}", words(&nodes)));
        }
        script
    }

    /// Returns a history in which some nodes go on without the others, once or twice, and may then fail.
    ///
    /// A loss takes about eight such steps in the right order, which independent faults almost never have.
    /// So only this outline is fixed. Between its stages, any host may exit, restart, shut down or fail.
    pub(super) fn with_outages(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let count = random.choice([2, 2, 3, 3, 3, 4, 5]).unwrap();
        let mut nodes = Vec::from_iter(1..=count);
        let all = words(&nodes);
        let option = random.choice(["", "", "last_man_standing"]).unwrap();
        let mut script = Self::parse(&format!("nodes {all} {option}; start {all}"));
        for _ in 0..random.u32(1..=2) {
            random.shuffle(&mut nodes);
            let (side, rest) = nodes.split_at(random.usize(1..nodes.len()));
            let (first, hosts) = (side[0], words(side));
            let stages = [
                host_events(&mut random, side),
                format!("partition {} / {}", list(side), list(rest)),
                format!("start {hosts}; run {hosts}; expected {first} {}", side.len()),
                host_events(&mut random, side),
                format!("crash {}", words(&side[random.usize(..2)..])),
                "merge".to_owned(),
                format!("start {all}; run {all}; reload {first}"),
            ];
            for stage in stages {
                script.append(&stage);
                if random.f64() < 0.15 {
                    script.append(&host_events(&mut random, &nodes));
                }
            }
        }
        script
    }

    /// Removes actions for as long as the script `fails`.
    pub(super) fn shrink(mut self, mut fails: impl FnMut(&Self) -> bool) -> Self {
        loop {
            let before = self.actions.len();
            for index in (0..before).rev() {
                let mut smaller = self.clone();
                smaller.actions.remove(index);
                if fails(&smaller) {
                    self = smaller;
                }
            }
            if self.actions.len() == before {
                return self;
            }
        }
    }

    fn append(&mut self, text: &str) {
        for line in text.split([';', '\n']).map(str::trim).filter(|line| !line.is_empty()) {
            let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
            let nodes = rest.split_whitespace().map(|node| node.parse().expect("a node"));
            let program = PROGRAMS.into_iter().find(|(name, _)| *name == verb);
            match (verb, program) {
                (_, Some((_, program))) => {
                    self.actions.extend(nodes.map(|node| Action::Program(node, program)));
                }
                ("restart", _) => self.actions.extend(nodes.map(Action::Restart)),
                ("forget", _) => self.actions.extend(nodes.map(Action::ForgetRing)),
                _ => {
                    let steps = History::parse(&format!("{}; {line}", self.conf)).steps;
                    self.actions.extend(steps.into_iter().map(Action::Cluster));
                }
            }
        }
    }
}

impl Action {
    /// Returns the node whose replica is killed.
    pub(super) fn victim(&self) -> Option<u32> {
        match self {
            Self::Cluster(Step::Crash(node)) | Self::Restart(node) => Some(*node),
            _ => None,
        }
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.conf)?;
        self.actions.iter().try_for_each(|action| match action {
            Action::Cluster(step) => write!(f, "; {step}"),
            Action::Restart(node) => write!(f, "; restart {node}"),
            Action::ForgetRing(node) => write!(f, "; forget {node}"),
            Action::Program(node, program) => {
                let (verb, _) = PROGRAMS.iter().find(|(_, other)| other == program).unwrap();
                write!(f, "; {verb} {node}")
            }
        })
    }
}

/// Returns something that happens to each of some hosts.
fn host_events(random: &mut Rng, hosts: &[u32]) -> String {
    const EVENTS: [&str; 9] = [
        "quit N",
        "quit N; run N",
        "quit N; stop N",
        "quit N; stop N; start N; run N",
        "restart N",
        "stop N",
        "crash N",
        "crash N; start N",
        "reform N",
    ];
    let count = random.usize(..=hosts.len().min(2));
    let hosts = random.choose_multiple(hosts, count);
    let event = |host: &u32| random.choice(EVENTS).unwrap().replace('N', &host.to_string());
    Vec::from_iter(hosts.into_iter().map(event)).join("; ")
}

fn words(nodes: &[u32]) -> String {
    Vec::from_iter(nodes.iter().map(u32::to_string)).join(" ")
}

fn list(nodes: &[u32]) -> String {
    words(nodes).replace(' ', ",")
}

/// Writes procedures whose steps are too many to meet by chance. Each ends with all nodes running.
struct Operator {
    random: Rng,
    conf: Conf,
}

impl Operator {
    fn script(seed: u64) -> Script {
        const PROCEDURES: [fn(&mut Operator) -> String; 6] = [
            Operator::add_node_that_ran_elsewhere,
            Operator::remove_node,
            Operator::restart_in_turn,
            Operator::reinstall_all_but_one,
            Operator::lower_votes_while_serving,
            Operator::restart_daemons_during_crash_loop,
        ];
        let conf = History::generate(seed, Mix::Planned).conf;
        let mut operator = Self { random: Rng::with_seed(seed), conf: conf.clone() };
        let mut script = Script { conf, actions: Vec::new() };
        script.append(&format!("start {}", words(&operator.shuffled_nodes())));
        for _ in 0..2 {
            let procedure = operator.random.choice(PROCEDURES).unwrap();
            script.append(&procedure(&mut operator));
        }
        script
    }

    fn shuffled_nodes(&mut self) -> Vec<u32> {
        let mut nodes = Vec::from_iter(self.conf.nodes.keys().copied());
        self.random.shuffle(&mut nodes);
        nodes
    }

    /// Distributes the configuration after a change of its nodes.
    fn write_files(&mut self) -> String {
        self.conf.two_node = self.conf.nodes.len() == 2 && self.conf.device.is_none();
        format!("write {}: {}", list(&HOSTS), self.conf)
    }

    fn add_node_that_ran_elsewhere(&mut self) -> String {
        let old = self.shuffled_nodes();
        let Some(new) = HOSTS.into_iter().find(|host| !old.contains(host)) else {
            return String::new();
        };
        let program = self.random.choice(["idle", "idle", "run"]).unwrap();
        let starts = format!("start {new}; stop {new}; ").repeat(self.random.usize(..7));
        let alone = format!("write {new}: nodes {new} version={}", self.conf.version);
        self.conf.nodes.insert(new, 1);
        let write = self.write_files();
        let join = match self.random.u8(..3) {
            0 => format!("stop {new}; reload {}; start {new}", old[0]),
            1 => format!("stop {new} {0}; start {new} {0}", words(&old)),
            _ => format!("reload {new}; reload {}", old[0]),
        };
        format!("{program} {new}; {alone}; {starts} start {new}; {write}; {join}; run {new}")
    }

    fn remove_node(&mut self) -> String {
        let [old, other, ..] = self.shuffled_nodes()[..] else { return String::new() };
        self.conf.nodes.remove(&old);
        format!("device {other}; quit {old}; stop {old}; {}; reload {other}", self.write_files())
    }

    fn restart_in_turn(&mut self) -> String {
        let reboots = self.random.bool();
        let restart = |node| match reboots {
            true => format!("quit {node}; stop {node}; start {node}; run {node};"),
            false => format!("quit {node}; run {node};"),
        };
        self.shuffled_nodes().into_iter().map(restart).collect()
    }

    fn reinstall_all_but_one(&mut self) -> String {
        let nodes = self.shuffled_nodes();
        let [stale, first, ..] = nodes[..] else { return String::new() };
        let others = &nodes[1..];
        let program = self.random.choice(["idle", "run", "run"]).unwrap();
        format!(
            "reform {stale}; reform {stale}; partition {stale} / {}; device none; crash {1}; forget {1}; \
             {program} {1}; start {1}; expected {first} {2}; merge; run {1}; device {first}; reload {first}",
            list(others),
            words(others),
            others.len(),
        )
    }

    fn lower_votes_while_serving(&mut self) -> String {
        let nodes = self.shuffled_nodes();
        let [failing, first, _, _, ..] = nodes[..] else { return String::new() };
        let absent = words(&nodes[3..]);
        format!(
            "stop {absent}; expected {first} 3; crash {failing}; start {failing} {absent}; reload {first}"
        )
    }

    fn restart_daemons_during_crash_loop(&mut self) -> String {
        let nodes = self.shuffled_nodes();
        let [stopped, crashing, ..] = nodes[..] else { return String::new() };
        let all = words(&nodes);
        // The others have to keep their majority, so that only the wait can stop them.
        let crashing = if nodes.len() < 5 { String::new() } else { crashing.to_string() };
        format!(
            "quit {stopped}; crashloop {crashing}; stop {all}; start {all}; run {stopped} {crashing}"
        )
    }
}
