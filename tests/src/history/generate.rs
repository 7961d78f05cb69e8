//! Generates a history from a seed.
//!
//! The generator runs its steps on a [`Simulation`], so that it picks steps that apply, such as
//! forcing the votes of a side that has just lost quorum.

use std::time::Duration;

use fastrand::Rng;
use quorate_fixtures::corosync::engine::Direction;

use super::conf::{Conf, DeviceVotes, TieBreaker};
use super::simulation::{Simulation, has_device, is_up, running};
use super::{HOSTS, History, Step};

/// The kinds of steps that a history has.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "tests match on it")]
pub enum Mix {
    /// Every fault and every operation.
    All,
    /// All but firewalls, which [`Site::live`](super::Site::live) lacks.
    Live,
    /// Only clean operations, carried out completely, on a configuration without pitfalls.
    Planned,
    /// [`Live`](Self::Live), and edits of keys, addresses, names and the device's settings, some of
    /// which corosync refuses to reload. Only [`Simulation`] runs these.
    Edited,
}

/// Appends the steps of one fault or procedure.
type Episode = fn(&mut Generator);

/// The episodes of [`Mix::Planned`], each with its weight.
const PLANNED: [(u32, Episode); 7] = [
    (3, Generator::add_node),
    (4, Generator::remove_node),
    (2, Generator::toggle_device),
    (2, Generator::restart),
    (1, Generator::rolling_restart),
    (3, Generator::cold_start),
    (1, Generator::clear_stats),
];

const UNPLANNED: [(u32, Episode); 13] = [
    (3, Generator::stop),
    (4, Generator::crash),
    (5, Generator::start),
    (2, Generator::pause_or_resume),
    (6, Generator::partition),
    (5, Generator::merge),
    (1, Generator::reform),
    (3, Generator::kill),
    (4, Generator::force_quorum),
    (2, Generator::set_expected),
    (2, Generator::set_votes),
    (2, Generator::change_option),
    (3, Generator::diverge),
];

const EDITS: [(u32, Episode); 6] = [
    (7, Generator::change_key),
    (7, Generator::move_node),
    (4, Generator::toggle_host_names),
    (4, Generator::rename),
    (14, Generator::move_qnetd),
    (7, Generator::remove_node_with_typo),
];

struct Generator {
    random: Rng,
    mix: Mix,
    history: History,
    simulation: Simulation,
    /// Every file that the operator has distributed. The last is the current one.
    versions: Vec<Conf>,
}

impl History {
    /// Returns the history of a seed: three to eight faults or procedures, after a start.
    pub fn generate(seed: u64, mix: Mix) -> Self {
        let mut random = Rng::with_seed(seed);
        let conf = first_conf(&mut random, mix);
        let mut generator = Generator {
            random,
            mix,
            simulation: Simulation::new(&conf, Duration::ZERO),
            versions: vec![conf.clone()],
            history: Self { conf, steps: Vec::new() },
        };
        generator.start_cluster(0.9);
        for _ in 0..generator.random.u32(3..=8) {
            generator.next_episode()(&mut generator);
        }
        generator.history
    }
}

fn first_conf(random: &mut Rng, mix: Mix) -> Conf {
    loop {
        let count = pick(random, &[1, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5]);
        let mut conf = Conf {
            nodes: (1..=count).map(|node| (node, 1)).collect(),
            version: random.u64(0..=1),
            ..Conf::default()
        };
        if random.f64() < 0.3 {
            conf.device = Some(device_votes(random));
        }
        if mix == Mix::Planned {
            conf.wait_for_all = (random.f64() < 0.2).then_some(true);
            fit_to_nodes(&mut conf);
        } else {
            conf.two_node = count == 2 && random.bool();
            for _ in 0..random.u32(0..=2) {
                change_option(random, &mut conf);
            }
        }
        if conf.is_valid() {
            return conf;
        }
    }
}

fn change_option(random: &mut Rng, conf: &mut Conf) {
    let nodes = Vec::from_iter(conf.nodes.keys().copied());
    let node = pick(random, &nodes);
    match random.u32(0..10) {
        0..=2 => {
            conf.nodes.insert(node, pick(random, &[0, 1, 2, 2, 3]));
        }
        3 => conf.two_node ^= true,
        4 => conf.wait_for_all = pick(random, &[None, Some(false), Some(true), Some(true)]),
        5 => conf.last_man_standing ^= true,
        6 => {
            let winners = [TieBreaker::Lowest, TieBreaker::Highest, TieBreaker::Node(node)];
            conf.auto_tie_breaker = conf.auto_tie_breaker.xor(Some(pick(random, &winners)));
        }
        7 => conf.allow_downscale ^= true,
        8 => conf.expected_votes = conf.expected_votes.xor(Some(random.u32(1..=6))),
        _ if random.bool() => conf.expected_votes_tracking ^= true,
        _ => conf.allow_downscale ^= true,
    }
}

fn device_votes(random: &mut Rng) -> DeviceVotes {
    pick(random, &[DeviceVotes::Default, DeviceVotes::Given(1), DeviceVotes::Given(1)])
}

/// Sets `two_node` as pcs does when the nodes or the device change.
fn fit_to_nodes(conf: &mut Conf) {
    conf.two_node = conf.nodes.len() == 2 && conf.device.is_none();
}

fn pick<T: Copy>(random: &mut Rng, items: &[T]) -> T {
    items[random.usize(..items.len())]
}

impl Generator {
    fn next_episode(&mut self) -> Episode {
        let mut episodes = PLANNED.to_vec();
        if self.mix != Mix::Planned {
            episodes.extend(UNPLANNED);
        }
        if self.mix == Mix::All {
            episodes.push((2, Self::firewall));
        }
        if self.mix == Mix::Edited {
            episodes.extend(EDITS);
        }
        let weighted =
            episodes.into_iter().flat_map(|(weight, episode)| vec![episode; weight as usize]);
        pick(&mut self.random, &Vec::from_iter(weighted))
    }

    /// Appends a step, unless real totem would not settle after it.
    fn push(&mut self, step: Step) {
        self.simulation.apply(&step);
        let is_transitive = self.simulation.is_transitive();
        self.simulation.settle();
        if is_transitive && self.simulation.is_transitive() {
            return self.history.steps.push(step);
        }
        self.simulation = Simulation::new(&self.history.conf, Duration::ZERO);
        for step in &self.history.steps {
            self.simulation.apply(step);
            self.simulation.settle();
        }
    }

    /// Returns `true` if the operator does this part of a procedure properly.
    fn is_careful(&mut self, probability: f64) -> bool {
        self.mix == Mix::Planned || self.random.f64() < probability
    }

    fn conf(&self) -> &Conf {
        self.versions.last().expect("there is a first version")
    }

    fn configured(&self) -> Vec<u32> {
        self.conf().nodes.keys().copied().collect()
    }

    fn running(&self) -> Vec<u32> {
        running(self.simulation.cluster())
    }

    fn any_running(&mut self) -> Option<u32> {
        let nodes = self.running();
        self.random.choice(nodes)
    }

    fn any_configured(&mut self) -> u32 {
        let nodes = self.configured();
        pick(&mut self.random, &nodes)
    }

    fn on_any_running(&mut self, step: impl FnOnce(u32) -> Step) {
        if let Some(node) = self.any_running() {
            self.push(step(node));
        }
    }

    /// Usually moves the quorum device's vote to a running node, as an arbiter does after a fault.
    fn arbitrate(&mut self) {
        let cluster = self.simulation.cluster();
        if self.running().into_iter().any(|node| has_device(cluster, node)) && self.is_careful(0.8)
        {
            let favoured = self.any_running().filter(|_| self.is_careful(0.9));
            self.push(Step::Device(favoured));
        }
    }

    /// Starts each configured node with a probability, in any order.
    fn start_cluster(&mut self, probability: f64) {
        let mut nodes = self.configured();
        self.random.shuffle(&mut nodes);
        for (index, node) in nodes.into_iter().enumerate() {
            if index == 0 || self.is_careful(probability) {
                self.push(Step::Start(node));
            }
        }
        self.arbitrate();
    }

    fn start(&mut self) {
        let mut stopped = self.configured();
        stopped.retain(|node| !is_up(self.simulation.cluster(), *node));
        if let Some(node) = self.random.choice(stopped) {
            self.push(Step::Start(node));
            self.arbitrate();
        }
    }

    fn stop(&mut self) {
        self.on_any_running(Step::Stop);
        self.arbitrate();
    }

    fn crash(&mut self) {
        self.on_any_running(Step::Crash);
        self.arbitrate();
    }

    fn pause_or_resume(&mut self) {
        let cluster = self.simulation.cluster();
        let is_paused = |host: &u32| is_up(cluster, *host) && cluster.is_paused(*host);
        if let Some(node) = HOSTS.into_iter().find(is_paused) {
            return self.push(Step::Resume(node));
        }
        let Some(node) = self.any_running() else { return };
        self.push(Step::Pause(node));
        self.arbitrate();
        if self.random.f64() < 0.7 {
            self.push(Step::Resume(node));
        }
    }

    fn partition(&mut self) {
        let mut nodes = self.configured();
        if nodes.len() < 2 {
            return;
        }
        self.random.shuffle(&mut nodes);
        let mut sides = vec![nodes.split_off(self.random.usize(1..nodes.len()))];
        if nodes.len() > 1 && self.random.f64() < 0.2 {
            sides.push(nodes.split_off(1));
        }
        sides.push(nodes);
        sides.iter_mut().for_each(|side| side.sort_unstable());
        self.push(Step::Partition(sides));
        self.arbitrate();
    }

    fn firewall(&mut self) {
        let drops = pick(&mut self.random, &[Direction::Incoming, Direction::Outgoing]);
        self.on_any_running(|node| Step::Firewall(node, drops));
    }

    fn merge(&mut self) {
        let is_network =
            |step: &&Step| matches!(step, Step::Partition(_) | Step::Firewall(..) | Step::Merge);
        if self.history.steps.iter().rfind(is_network).is_some_and(|step| *step != Step::Merge) {
            self.push(Step::Merge);
        }
    }

    fn reform(&mut self) {
        self.on_any_running(Step::Reform);
    }

    fn kill(&mut self) {
        let node = self.any_configured();
        self.on_any_running(|at| Step::Kill { at, node });
        self.arbitrate();
    }

    fn restart(&mut self) {
        if let Some(node) = self.any_running() {
            self.restart_node(node);
        }
    }

    fn rolling_restart(&mut self) {
        for node in self.running() {
            self.restart_node(node);
        }
    }

    fn restart_node(&mut self, node: u32) {
        self.push(Step::Stop(node));
        self.arbitrate();
        self.push(Step::Start(node));
    }

    /// Stops all nodes, or cuts their power, and starts some.
    fn cold_start(&mut self) {
        let end = if self.is_careful(0.7) { Step::Stop } else { Step::Crash };
        for node in self.running() {
            self.push(end(node));
        }
        self.start_cluster(0.5);
    }

    fn clear_stats(&mut self) {
        self.on_any_running(Step::ClearStats);
    }

    /// Lowers the expected votes of an inquorate side, and sometimes heals the network afterwards.
    fn force_quorum(&mut self) {
        if self.inquorate().is_empty() {
            self.partition();
        }
        let inquorate = self.inquorate();
        let Some(at) = self.random.choice(inquorate) else { return };
        let info = self.simulation.cluster().local_info(at).expect("the daemon runs");
        self.push(Step::SetExpected { at, votes: info.total_votes.max(1) });
        if self.random.bool() {
            self.merge();
        }
    }

    fn inquorate(&self) -> Vec<u32> {
        let mut nodes = self.running();
        nodes.retain(|node| self.simulation.cluster().is_quorate(*node) == Some(false));
        nodes
    }

    fn set_expected(&mut self) {
        let votes = self.random.u32(1..=8);
        self.on_any_running(|at| Step::SetExpected { at, votes });
    }

    fn set_votes(&mut self) {
        let node = self.any_configured();
        let votes = self.random.u32(0..=3);
        self.on_any_running(|at| Step::SetVotes { at, node, votes });
    }

    fn add_node(&mut self) {
        let mut conf = self.conf().clone();
        let Some(node) = HOSTS.into_iter().find(|host| !conf.nodes.contains_key(host)) else {
            return;
        };
        conf.nodes.insert(node, 1);
        if self.is_careful(0.7) {
            fit_to_nodes(&mut conf);
        }
        if self.distribute(conf) && self.is_careful(0.8) {
            self.push(Step::Start(node));
        }
    }

    fn remove_node(&mut self) {
        let mut conf = self.conf().clone();
        let node = self.any_configured();
        conf.nodes.remove(&node);
        if self.is_careful(0.5) {
            fit_to_nodes(&mut conf);
        }
        if !conf.is_valid() {
            return;
        }
        if self.is_careful(0.6) {
            self.push(Step::Stop(node));
        }
        self.distribute(conf);
        self.arbitrate();
    }

    fn toggle_device(&mut self) {
        let mut conf = self.conf().clone();
        conf.device = conf.device.xor(Some(device_votes(&mut self.random)));
        fit_to_nodes(&mut conf);
        if self.distribute(conf) {
            self.arbitrate();
        }
    }

    fn change_option(&mut self) {
        let mut conf = self.conf().clone();
        change_option(&mut self.random, &mut conf);
        self.distribute(conf);
    }

    fn change_key(&mut self) {
        self.distribute(Conf { key: self.conf().key + 1, ..self.conf().clone() });
    }

    /// Gives a node its other address, and may restart it.
    fn move_node(&mut self) {
        let mut conf = self.conf().clone();
        let node = self.any_configured();
        if !conf.moved.remove(&node) {
            conf.moved.insert(node);
        }
        if self.distribute(conf) && self.random.f64() < 0.3 {
            self.restart_node(node);
        }
    }

    fn toggle_host_names(&mut self) {
        self.distribute(Conf { by_name: !self.conf().by_name, ..self.conf().clone() });
    }

    /// Gives a node a new name, or exchanges the names of two.
    fn rename(&mut self) {
        let mut conf = self.conf().clone();
        let one = self.any_configured();
        let other = self.any_configured();
        conf.names = match one == other {
            true => [(one, 10 + one)].into(),
            false => [(one, other), (other, one)].into(),
        };
        self.distribute(conf);
    }

    /// Points the quorum device to another qnetd, and may restart one node.
    fn move_qnetd(&mut self) {
        let conf = Conf { qnetd: self.conf().qnetd + 1, ..self.conf().clone() };
        if conf.device.is_some() && self.distribute(conf) && self.random.bool() {
            self.restart();
        }
    }

    /// Removes a stopped node with a file that also mistypes an address. corosync refuses to reload
    /// it, and the operator corrects the address.
    fn remove_node_with_typo(&mut self) {
        let mut conf = self.conf().clone();
        let removed = self.any_configured();
        let mistyped = self.any_configured();
        conf.nodes.remove(&removed);
        fit_to_nodes(&mut conf);
        let mut wrong = conf.clone();
        if removed == mistyped || !wrong.moved.insert(mistyped) || !conf.is_valid() {
            return;
        }
        self.push(Step::Stop(removed));
        self.distribute(wrong);
        conf.version = self.conf().version;
        self.versions.push(conf.clone());
        self.push(Step::Write(HOSTS.into(), conf));
    }

    /// Copies a new version to the hosts, perhaps missing one, and reloads. Returns `false` if the
    /// file is invalid.
    fn distribute(&mut self, mut conf: Conf) -> bool {
        if !conf.is_valid() {
            return false;
        }
        conf.version += u64::from(conf.version != 0);
        let mut hosts = HOSTS.to_vec();
        if !self.is_careful(0.8) {
            let missed = self.any_configured();
            hosts.retain(|host| *host != missed);
        }
        self.versions.push(conf.clone());
        self.push(Step::Write(hosts, conf));
        if self.is_careful(0.9) {
            self.on_any_running(Step::Reload);
        }
        true
    }

    /// Restores an old file on one host, or edits only that host's, and may make a daemon read it.
    fn diverge(&mut self) {
        let node = self.any_configured();
        let mut conf = self.versions[self.random.usize(..self.versions.len())].clone();
        if conf == *self.conf() {
            change_option(&mut self.random, &mut conf);
        }
        if !conf.is_valid() {
            return;
        }
        self.push(Step::Write(vec![node], conf));
        match self.random.u32(0..5) {
            0 | 1 => self.on_any_running(Step::Reload),
            2 | 3 => self.restart_node(node),
            _ => {}
        }
    }
}
