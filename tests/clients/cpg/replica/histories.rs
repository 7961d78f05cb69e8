//! The store in generated histories of an administered cluster. `QUORATE_HISTORIES` selects the seeds.
//!
//! Every host runs a replica whenever its daemon works. The replica outlives `stop` and `kill`, dies
//! with `crash`, and restarts at `clear`, a step that means nothing else to it.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use corosync_cpg::NodeId;
use corosync_cpg::Reconnect;
use corosync_cpg::view::sans_io::{Census, NodeConfig};
use corosync_cpg::view::{Cause, Group, Replica, Status, SubmitError};
use quorate_fixtures::corosync::engine::{Cluster, ServiceName};
use quorate_fixtures::live::available;
use quorate_models::views::cluster::{Daemon, Replicas};
use quorate_models::views::{Operation, Store};
use quorate_tests::history::{
    HOSTS, History, Lab, Mix, Simulation, Step, node_list, seeds, shrink,
};
use quorate_tests::live::TOKEN;
use quorate_tests::runtime;
use quorate_tests::thorough::repetitions;
use tokio::time::{Instant, sleep};

use super::judge::{
    Coverage, Judge, Observed, Side, configured_expected_votes, is_tracking, sides,
};

/// Histories in which the rules of ee8ed0c9 lose commands or refuse to serve.
const REGRESSIONS: [&str; 3] = [
    // With a quorum device, a rebooted node took itself for all nodes.
    "nodes 1 2 device=1; start 1 2; partition 1 / 2; crash 1; start 1; merge",
    // A stale node overwrote the later commands of a forced side, because it had seen more views.
    "nodes 1 2 3; start 1 2 3; clear 1; partition 1,2 / 3; crash 2; clear 1; start 2; expected 1 2; merge",
    // A removed node still counted, so one failure stopped a quorate cluster.
    "nodes 1 2 3 4; start 1 2 3 4; stop 4; write 1,2,3: nodes 1 2 3; reload 1; crash 1",
];

/// More of those, which run only on the fake. Most are shrunk from generated ones.
const MORE_REGRESSIONS: [&str; 12] = [
    // The votes of some nodes added up to those of all.
    "nodes 1 2 3 device=1; start 3 1 2; partition 3 / 1,2; clear 1; stop 1; device 4; start 1",
    "nodes 1 2 3 4 device=1; start 1 2 3 4; partition 1,2,3 / 4; crash 1 2 3; start 1 2 3; merge",
    "nodes 1 2; start 1 2; stop 1; votes 2 2 2",
    // corosync ignores `expected_votes` with tracking, so a reboot looked like forced votes.
    "nodes 1 2=0 expected=3 tracking; start 1 2; partition 1 / 2; crash 1; start 1; merge",
    // A node without votes had the only copy, and its replica rejoined after its daemon had.
    "nodes 1 2=0; start 1 2; stop 2; crash 1; start 1; start 2",
    // The earlier history won.
    "nodes 1 2; start 2 1; partition 1 / 2; clear 1; expected 1 1; merge",
    // Removed nodes counted.
    "nodes 1 2 3 4; start 2 4 3 1; write 1,2,3,4,5: nodes 2 3 4; stop 2 4; start 4 2",
    "nodes 1 2 3 4 5; start 1 2 3 4 5; stop 4 5; write 1,2,3: nodes 1 2 3; reload 1; crash 1",
    // Without a removed node, a stale replica had enough voters just before the holder rejoined.
    "nodes 1 2 3; start 1 2 3; stop 1 2 3; write 1,3: nodes 1 3; start 1 3",
    // A stale replica served again just before the one that had gone on alone rejoined.
    "nodes 1 2 two_node last_man_standing; start 1 2; stop 1 2; start 1 2",
    // A replica of a forced side stopped the majority that it joined.
    "nodes 1 2 3 4 5; start 1 2 3 4 5; partition 1,2 / 3,4,5; expected 1 2; partition 1 / 2,3,4,5",
    // All nodes were present, but only the quorum device had a vote.
    "nodes 1=0 device=1; start 1",
];

/// Returns the history of a seed, with restarts of replicas. They are frequent before the votes are
/// forced, because then they start a second history.
fn generate(seed: u64, mix: Mix) -> History {
    let History { conf, steps: generated } = History::generate(seed, mix);
    let mut random = fastrand::Rng::with_seed(seed);
    let mut steps = Vec::new();
    for step in generated {
        let chance = if matches!(step, Step::SetExpected { .. }) { 0.5 } else { 0.04 };
        steps.extend(
            conf.nodes.keys().filter(|_| random.f64() < chance).copied().map(Step::ClearStats),
        );
        steps.push(step);
    }
    steps.push(Step::Merge);
    History { conf, steps }
}

fn killed_replica(step: &Step) -> Option<u32> {
    match step {
        Step::Crash(node) | Step::ClearStats(node) => Some(*node),
        _ => None,
    }
}

/// Returns what a replica on `node` would read from votequorum and cmap.
fn census(cluster: &Cluster, node: u32) -> Census {
    let has = |key| cluster.cmap_value(node, key).is_some();
    let nodes = node_list(cluster, node).into_iter().map(|(id, votes)| (NodeId::new(id), votes));
    let config = NodeConfig {
        nodes: nodes.collect(),
        expected_votes: configured_expected_votes(cluster, node),
        has_default_device: has("quorum.device.model") && !has("quorum.device.votes"),
        is_tracking: is_tracking(cluster, node),
    };
    Census { info: cluster.local_info(node), config: Some(config), ..Census::default() }
}

/// Runs the replicas' logic on the fake's engine, without I/O.
fn simulate(history: &History, seed: u64, seen: &mut Coverage) {
    let mut simulation = Simulation::new(&history.conf, Duration::ZERO);
    let mut replicas = Replicas::new(HOSTS.len(), seed);
    let mut judge = Judge::new(&history.conf).with_slow_steps();
    for (index, step) in history.steps.iter().enumerate() {
        replicas.disturb();
        if let Some(node) = killed_replica(step) {
            replicas.kill(node);
            judge.handle_kill(node);
        }
        judge.handle_step(step, simulation.apply(step));
        simulation.settle();

        let cluster = simulation.cluster();
        let sides = sides(cluster);
        replicas.follow(&HOSTS.map(|node| {
            let side = sides.iter().find(|side| side.nodes.contains(&node))?;
            let quorate = cluster.is_quorate(node)?;
            Some(Daemon { ring: side.ring, quorate, census: census(cluster, node) })
        }));
        let served = replicas.write();
        let mut observed = BTreeMap::new();
        let mut last = None;
        for (node, state, store) in replicas.observe() {
            let has_served = served.contains(&node);
            observed.insert(node, Observed { state, log: store.log.clone(), has_served });
            last = last.or_else(|| has_served.then_some(store));
        }
        judge.check(&sides, &observed, seen);
        let is_linearizable = index + 1 == history.steps.len() && !judge.has_excused_loss;
        if let Some(last) = last.filter(|_| is_linearizable) {
            replicas.check(&last).unwrap();
        }
    }
}

#[test]
fn generated_histories_lose_nothing_in_silence_and_serve_with_a_majority() {
    let mut seen = Coverage::default();
    let seeds = seeds(repetitions(1000).into());
    for seed in seeds.clone() {
        let fails = |history: &History, seen: &mut Coverage| {
            catch_unwind(AssertUnwindSafe(|| simulate(history, seed, seen))).is_err()
        };
        let history = generate(seed, Mix::All);
        if fails(&history, &mut seen) {
            let smallest = shrink(history, |smaller| fails(smaller, &mut Coverage::default()));
            fails(&smallest, &mut seen);
            panic!("the history of seed {seed} fails, as the last panic above says:\n{smallest}");
        }
    }
    println!("{seeds:?}: {seen:?}");
    let rare =
        [seen.refused_with_quorum, seen.lost_all_holders, seen.forks, seen.replaced, seen.ranked];
    assert!(seeds.count() < 100 || !rare.contains(&0), "a case is never reached: {seen:?}");
}

#[test]
fn known_histories_pass_in_the_simulation() {
    for text in REGRESSIONS.into_iter().chain(MORE_REGRESSIONS) {
        println!("{text}");
        for seed in 0..8 {
            simulate(&History::parse(text), seed, &mut Coverage::default());
        }
    }
}

/// Real replicas on a cluster with sockets.
struct Run {
    lab: Lab,
    replicas: BTreeMap<u32, Replica<Store>>,
    judge: Judge,
    writes: u64,
}

impl Run {
    async fn check(lab: Lab, history: &History) {
        println!("{history}");
        let judge = Judge::new(&history.conf);
        let mut run = Self { lab, replicas: BTreeMap::new(), judge, writes: 0 };
        for step in &history.steps {
            run.step(step).await;
        }
    }

    async fn step(&mut self, step: &Step) {
        if let Some(node) = killed_replica(step) {
            self.judge.handle_kill(node);
            if let Some(replica) = self.replicas.remove(&node) {
                replica.leave().await;
            }
        }
        let outcome = self.lab.run(step).await;
        self.judge.handle_step(step, outcome);
        let sides = self.lab.inspect(sides);
        let mut observed = BTreeMap::new();
        for side in &sides {
            for node in &side.nodes {
                self.start_if_missing(*node).await;
            }
            let has_served = self.write_on(side).await;
            for node in &side.nodes {
                observed.insert(*node, self.observe(*node, has_served).await);
            }
        }
        self.judge.check(&sides, &observed, &mut Coverage::default());
    }

    async fn start_if_missing(&mut self, node: u32) {
        if !self.replicas.contains_key(&node) {
            let builder =
                Group::builder().connect_options(self.lab.options(node, ServiceName::Cpg));
            let rejoin =
                Reconnect::new().longest_pause(Duration::from_millis(200)).including_first();
            let start =
                async move { builder.rejoin(rejoin).replica("store", Store::default()).await };
            self.replicas.insert(node, self.lab.spawn(node, start).await.unwrap().unwrap());
        }
    }

    /// Writes on every node until all confirm, or all refuse with the right to. Returns which.
    async fn write_on(&mut self, side: &Side) -> bool {
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let mut outcomes = Vec::new();
            for node in &side.nodes {
                self.writes += 1;
                let write = Operation::Set { key: 0, expected: None, value: self.writes };
                let replica = &self.replicas[node];
                let members = replica.watch_state().now().members;
                let is_complete =
                    members.iter().map(|member| member.node.get()).eq(side.nodes.clone());
                outcomes.push(match is_complete {
                    true => replica.submit(write.command().unwrap()).await,
                    false => Err(SubmitError::NotApplied(Cause::NotServing(Status::Joining))),
                });
            }
            let is_refused = |outcome: &Result<_, SubmitError>| match outcome {
                Err(SubmitError::NotApplied(Cause::NotServing(status))) => matches!(
                    status,
                    Status::NoQuorum | Status::NoMajority(_) | Status::WaitingForNodes { .. }
                ),
                _ => false,
            };
            if outcomes.iter().all(Result::is_ok) {
                return true;
            }
            if outcomes.iter().all(is_refused) && !self.judge.must_serve(side) {
                return false;
            }
            assert!(Instant::now() < deadline, "it does not serve: {outcomes:?}: {side:?}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn observe(&self, node: u32, has_served: bool) -> Observed {
        let replica = &self.replicas[&node];
        let mut watch = replica.watch_state();
        if !has_served {
            return Observed { state: watch.now(), log: Vec::new(), has_served };
        }
        let log = replica.read(|store| store.log.clone()).await.unwrap();
        let state = watch.wait_for(|state| state.confirmed >= log.len() as u64).await.unwrap();
        Observed { state, log, has_served }
    }
}

#[tokio::test(start_paused = true)]
async fn histories_pass_on_the_fake_with_real_replicas() {
    let generated = seeds(repetitions(30).into()).map(|seed| generate(seed, Mix::Live));
    let known = REGRESSIONS.into_iter().chain(MORE_REGRESSIONS).map(History::parse);
    for history in known.chain(generated) {
        Box::pin(Run::check(Lab::fake(&history.conf, Duration::ZERO), &history)).await;
    }
}

#[test]
fn histories_pass_on_real_clusters() {
    if !available(&["corosync"]) {
        return;
    }
    let generated = seeds(2).map(|seed| generate(seed, Mix::Planned));
    for history in REGRESSIONS.map(History::parse).into_iter().chain(generated) {
        runtime::block_on(Box::pin(async {
            Run::check(Lab::live(&history.conf, TOKEN), &history).await;
        }));
    }
}
