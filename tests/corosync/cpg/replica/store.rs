//! A key-value store on `Replica` is linearizable under chosen faults, and under random schedules of them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use corosync_cpg::view::{Replica, SubmitError};
use corosync_cpg::{Address, GroupName, NodeId};
use fastrand::Rng;
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::{QbIpcType, Signal};
use quorate_models::views::{Operation, Store};
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::testbed::{Setup, THREE, Testbed, simulate};
use quorate_tests::thorough::{includes, scaled};
use tokio::task::JoinSet;
use tokio::time::sleep;
use votequorum::Vote;

use super::histories::{Calls, call};
use super::start;
use crate::cpg::voter::Voter;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The replicas of a scenario, and the calls that were made to them.
struct Stores<'a> {
    bed: &'a Testbed,
    members: BTreeMap<u32, Member>,
    calls: Arc<Mutex<Calls>>,
}

struct Member {
    client: Client,
    /// The calls in the background. They are cancelled when the replica stops.
    tasks: JoinSet<()>,
}

/// Makes random calls to one replica, and records them.
#[derive(Clone)]
struct Client {
    node: u32,
    replica: Replica<Store>,
    calls: Arc<Mutex<Calls>>,
}

impl Client {
    /// Returns the operation if it succeeded.
    async fn call(&self) -> Result<Operation, SubmitError> {
        call(self.node, self.replica.clone(), Arc::clone(&self.calls)).await
    }

    async fn read_store(&self) -> Store {
        loop {
            match self.replica.read(Store::clone).await {
                Ok(store) => return store,
                Err(_) => sleep(RETRY_INTERVAL).await,
            }
        }
    }
}

impl<'a> Stores<'a> {
    /// Starts a replica on each node, and waits until all serve.
    async fn start(bed: &'a Testbed, nodes: u32) -> Self {
        let mut stores = Self { bed, members: BTreeMap::new(), calls: Arc::default() };
        for node in 1..=nodes {
            stores.start_replica(node).await;
        }
        stores.wait_for_writes(1..=nodes).await;
        stores
    }

    async fn start_replica(&mut self, node: u32) {
        let replica = start(self.bed, node, Store::default(), |builder| builder).await;
        let client = Client { node, replica, calls: Arc::clone(&self.calls) };
        self.members.insert(node, Member { client, tasks: JoinSet::new() });
    }

    async fn stop_replica(&mut self, node: u32) {
        let mut member = self.members.remove(&node).unwrap();
        member.tasks.shutdown().await;
        member.client.replica.leave().await;
    }

    /// Makes one call in the background.
    fn spawn_call(&mut self, node: u32) {
        let member = self.members.get_mut(&node).unwrap();
        let client = member.client.clone();
        member.tasks.spawn(async move { drop(client.call().await) });
    }

    /// Keeps two calls in flight most of the time, until the replica stops.
    fn spawn_load(&mut self, node: u32) {
        let member = self.members.get_mut(&node).unwrap();
        for seed in [2 * node, 2 * node + 1] {
            let client = member.client.clone();
            let mut random = Rng::with_seed(seed.into());
            member.tasks.spawn(async move {
                loop {
                    drop(client.call().await);
                    sleep(Duration::from_millis(random.u64(..40))).await;
                }
            });
        }
    }

    /// Waits until the calls of [`spawn_call`](Self::spawn_call) have returned.
    async fn join_calls(&mut self) {
        for member in self.members.values_mut() {
            std::mem::take(&mut member.tasks).join_all().await;
        }
    }

    /// Calls each of these replicas until it has confirmed a write.
    async fn wait_for_writes(&self, nodes: impl IntoIterator<Item = u32>) {
        for node in nodes {
            loop {
                match self.members[&node].client.call().await {
                    Ok(Operation::Set { .. }) => break,
                    Ok(Operation::Get { .. }) => {}
                    Err(_) => sleep(RETRY_INTERVAL).await,
                }
            }
        }
    }

    /// Waits until each of these replicas has seen the load add ten commands.
    async fn wait_for_progress(&self, nodes: impl IntoIterator<Item = u32>) {
        for node in nodes {
            let client = &self.members[&node].client;
            let target = client.read_store().await.log.len() + 10;
            while client.read_store().await.log.len() < target {
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// Waits until a replica has refused calls for much longer than a view takes to form.
    async fn wait_for_refusals(&self, node: u32) {
        let mut refusals = 0;
        while refusals < 10 {
            match self.members[&node].client.call().await {
                Err(SubmitError::NotApplied(_)) => refusals += 1,
                _ => refusals = 0,
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Checks that the serving replicas are equal, and that their state explains every call.
    async fn check(mut self, serving: impl IntoIterator<Item = u32>) {
        for member in self.members.values_mut() {
            member.tasks.shutdown().await;
        }
        let clients = Vec::from_iter(serving.into_iter().map(|node| &self.members[&node].client));
        // A read follows the commands that its replica has sent, so this flushes the cancelled ones.
        for client in &clients {
            client.read_store().await;
        }
        let last = clients[0].read_store().await;
        for client in &clients[1..] {
            assert_eq!(client.read_store().await, last);
        }
        self.calls.lock().unwrap().history.check(&last).unwrap();
    }
}

#[test]
fn the_store_is_linearizable_under_partitions_pauses_and_restarts() {
    let mut clusters = vec![(3, QbIpcType::Shm)];
    if includes("sockets and five nodes") {
        clusters.extend([(3, QbIpcType::Socket), (5, QbIpcType::Shm)]);
    }
    for (nodes, transport) in clusters {
        Setup { nodes, transport, ..THREE }.on_both(async |bed| {
            let mut stores = Stores::start(bed, nodes).await;
            (1..=nodes).for_each(|node| stores.spawn_load(node));
            stores.wait_for_progress(1..=nodes).await;

            bed.isolate(nodes);
            stores.wait_for_progress(1..nodes).await;
            stores.wait_for_refusals(nodes).await;
            bed.merge();
            stores.wait_for_progress(1..=nodes).await;

            bed.signal(1, Signal::STOP);
            stores.wait_for_progress(2..=nodes).await;
            bed.signal(1, Signal::CONT);
            stores.wait_for_progress(1..=nodes).await;

            // Node 1 reboots.
            bed.signal(1, Signal::KILL);
            stores.stop_replica(1).await;
            stores.wait_for_progress(2..=nodes).await;
            bed.start(1);
            stores.start_replica(1).await;
            stores.spawn_load(1);
            stores.wait_for_progress(1..=nodes).await;

            // On node 2, only the daemon restarts.
            bed.signal(2, Signal::KILL);
            bed.start(2);
            stores.wait_for_progress(1..=nodes).await;
            stores.check(1..=nodes).await;
        });
    }
}

#[test]
fn a_rebooted_replica_does_not_make_a_majority_with_a_stale_one() {
    THREE.on_both(async |bed| {
        let mut stores = Stores::start(bed, 3).await;
        let three = Voter::connect(bed, 3).await;
        bed.isolate(3);
        three.ring(1).await;
        stores.wait_for_writes([1, 2]).await;

        bed.signal(2, Signal::KILL);
        stores.stop_replica(2).await;
        bed.isolate(1);
        bed.start(2);
        stores.start_replica(2).await;
        three.ring(2).await;
        stores.wait_for_refusals(2).await;
        stores.wait_for_refusals(3).await;
        bed.merge();
        stores.wait_for_writes(1..=3).await;

        // A replica keeps its state when only corosync restarts.
        bed.signal(1, Signal::KILL);
        bed.start(1);
        stores.wait_for_writes(1..=3).await;
        stores.check(1..=3).await;
    });
}

#[test]
fn replicas_and_plain_members_wait_for_a_slow_quorum_device() {
    Setup { device: true, ..THREE }.on_both(async |bed| {
        let stores = Stores::start(bed, 3).await;
        let (member, _events) = bed.join(1, "plain", |builder| builder).await.unwrap();
        let one = Voter::connect(bed, 1).await;
        let two = Voter::connect(bed, 2).await;
        one.register(3).await;
        two.register(3).await;
        bed.signal(3, Signal::KILL);
        one.ring(2).await;

        let vote_late = async {
            sleep(Duration::from_secs(if bed.is_live() { 6 } else { 30 })).await;
            one.voting(Vote::Yes, two.voting(Vote::Yes, stores.wait_for_writes([1, 2]))).await;
        };
        let join = bed.join(2, "plain", |builder| builder);
        let (sent, joined, ()) = tokio::join!(member.send("x"), join, vote_late);
        sent.unwrap();
        drop(joined.unwrap());
        one.voting(Vote::Yes, two.voting(Vote::Yes, stores.check([1, 2]))).await;
    });
}

#[test]
fn replicas_follow_the_vote_of_a_quorum_device_within_a_ring() {
    Setup { nodes: 2, device: true, ..THREE }.on_both(async |bed| {
        let stores = Stores::start(bed, 2).await;
        let one = Voter::connect(bed, 1).await;
        let two = Voter::connect(bed, 2).await;
        one.register(2).await;
        two.register(2).await;
        bed.isolate(2);
        tokio::join!(one.ring(1), two.ring(1));
        one.voting(Vote::Yes, two.voting(Vote::No, stores.wait_for_writes([1]))).await;

        // Node 2 gets quorum, but lacks the commands that node 1 has confirmed alone.
        let both_refuse = async {
            stores.wait_for_refusals(1).await;
            stores.wait_for_refusals(2).await;
        };
        one.voting(Vote::No, two.voting(Vote::Yes, both_refuse)).await;

        let one_serves = async {
            stores.wait_for_writes([1]).await;
            stores.check([1]).await;
        };
        one.voting(Vote::Yes, two.voting(Vote::No, one_serves)).await;
    });
}

#[test]
fn a_last_node_serves_once_the_expected_votes_are_lowered() {
    THREE.on_both(async |bed| {
        let stores = Stores::start(bed, 3).await;
        bed.signal(1, Signal::KILL);
        bed.signal(2, Signal::KILL);
        let last = Voter::connect(bed, 3).await;
        last.ring(1).await;
        stores.wait_for_refusals(3).await;
        last.0.set_expected(1).await.unwrap();
        stores.wait_for_writes([3]).await;
        stores.check([3]).await;
    });
}

#[test]
fn a_node_that_was_paused_during_a_partition_catches_up() {
    THREE.on_fake(async |bed| {
        let mut stores = Stores::start(bed, 3).await;
        bed.signal(3, Signal::STOP);
        stores.spawn_call(3);
        bed.isolate(3);
        stores.wait_for_writes([1, 2]).await;
        bed.merge();
        bed.signal(3, Signal::CONT);
        stores.join_calls().await;
        stores.wait_for_writes(1..=3).await;
        stores.check(1..=3).await;
    });
}

#[test]
fn a_ghost_does_not_stop_the_replicas() {
    THREE.on_fake(async |bed| {
        let stores = Stores::start(bed, 3).await;
        bed.signal(3, Signal::TERM);
        stores.wait_for_writes([1, 2]).await;

        let ghost = Address::new(NodeId::new(3), 9);
        bed.fake().add_cpg_member(&GroupName::new("g").unwrap(), ghost).unwrap();
        stores.wait_for_writes([1, 2]).await;
        let listed = bed.cpg(1).connect().await.unwrap().membership("g").await.unwrap();
        assert!(listed.contains(&ghost));

        bed.start(3);
        stores.wait_for_writes(1..=3).await;
        stores.check(1..=3).await;
    });
}

#[test]
fn the_store_is_linearizable_under_random_faults_of_the_fake() {
    let faults = ["partition", "crash", "stop", "pause", "reboot"];
    let seeds = Seeds::schedules(scaled(3, 1000)).require(faults).require(["call fails"]);
    seeds.run(|seed, tally| {
        let mut random = Rng::with_seed(seed);
        let nodes = random.choice([3, 3, 3, 4, 5]).unwrap();
        let config = Config::new(1..=nodes).realistic_timing().bus_delay(Duration::from_millis(2));
        simulate(config, ConnectionType::Socket, async |bed| {
            run_schedule(bed, nodes, random, tally).await;
        });
    });
}

/// Injects random faults while calls are in flight, repairs everything, and checks the results.
async fn run_schedule(bed: &Testbed, nodes: u32, mut random: Rng, tally: &Tally) {
    let mut stores = Stores::start(bed, nodes).await;
    for _ in 0..12 {
        (1..=nodes).for_each(|node| stores.spawn_call(node));
        sleep(Duration::from_millis(random.u64(0..12))).await;
        inject_fault(&mut stores, nodes, &mut random, tally).await;
        // Within a round trip, or before, between and after the token and consensus timeouts.
        let delay = random.choice([0, 3, 8, 500, 6000, 12_000, 12_000]).unwrap();
        sleep(Duration::from_millis(delay)).await;
    }
    bed.merge();
    repair_nodes(bed, nodes);
    stores.wait_for_writes(1..=nodes).await;
    stores.join_calls().await;
    for call in &stores.calls.lock().unwrap().history.calls {
        tally.count("call fails", matches!(call.returned, Some((_, Err(_)))));
    }
    stores.check(1..=nodes).await;
}

async fn inject_fault(stores: &mut Stores<'_>, nodes: u32, random: &mut Rng, tally: &Tally) {
    let bed = stores.bed;
    let node = random.u32(1..=nodes);
    let is_running = bed.fake().node(node).membership().is_some();
    // The state is only in memory, so the replica with the latest result has to survive.
    let may_reboot = stores.calls.lock().unwrap().latest.1 != node;
    let signal = |signal, fault| {
        bed.signal(node, signal);
        tally.reach([fault]);
    };
    match random.u8(0..12) {
        _ if !is_running => bed.start(node),
        0..=2 => {
            let (left, right): (Vec<_>, Vec<_>) = (1..=nodes).partition(|_| random.bool());
            tally.count("partition", !left.is_empty() && !right.is_empty());
            bed.fake().partition(&[left, right]).unwrap();
        }
        3 => bed.merge(),
        4 => signal(Signal::KILL, "crash"),
        5 => signal(Signal::TERM, "stop"),
        6 | 7 => signal(Signal::STOP, "pause"),
        8 | 9 if may_reboot => {
            signal(Signal::KILL, "reboot");
            stores.stop_replica(node).await;
            bed.start(node);
            stores.start_replica(node).await;
        }
        _ => repair_nodes(bed, nodes),
    }
}

fn repair_nodes(bed: &Testbed, nodes: u32) {
    for node in 1..=nodes {
        bed.fake().resume(node).or_else(|_| bed.fake().join(node)).unwrap();
    }
}
