//! The counter under chosen faults, and under random schedules of them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use corosync_cpg::{Address, GroupName, NodeId, Reconnect};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::Signal;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use votequorum::Vote;

use super::{Add, Answer, Answers, Said, consistent, serve};
use crate::cpg::lab::{Lab, Setup, THREE, simulate};
use quorate_tests::thorough::repetitions;

/// A running counter. Dropping it kills it.
struct Replica {
    adds: mpsc::Sender<Add>,
    task: JoinHandle<()>,
    answers: Arc<Answers>,
}

impl Replica {
    fn start(lab: &Lab, node: u32, answers: &Arc<Answers>) -> Self {
        let (adds, requests) = mpsc::channel(1);
        let views = lab.views(node).rejoin(Reconnect::new().including_first());
        Self { adds, task: lab.spawn(node, serve(views, requests)), answers: Arc::clone(answers) }
    }

    fn ask(&self) -> impl Future<Output = Said> + use<> {
        assert!(!self.task.is_finished(), "the replica has exited");
        let (adds, answers) = (self.adds.clone(), Arc::clone(&self.answers));
        async move {
            let (asked, (add, sum)) = (Instant::now(), oneshot::channel());
            let _ = adds.send(add).await;
            let said = sum.await.map_or(Said::Unknown, |sum| sum.map_or(Said::MustNot, Said::Sum));
            answers.all().push(Answer { asked, answered: Instant::now(), said });
            said
        }
    }

    async fn until_it_answers(&self) {
        while !matches!(self.ask().await, Said::Sum(_)) {
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until it has refused for much longer than a view takes to form.
    async fn until_it_refuses(&self) {
        let mut refusals = 0;
        while refusals < 10 {
            refusals = if self.ask().await == Said::MustNot { refusals + 1 } else { 0 };
            consistent(self.answers.all().clone()).unwrap();
            sleep(Duration::from_millis(50)).await;
        }
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn start(lab: &Lab, nodes: u32) -> (Vec<Replica>, Arc<Answers>) {
    let answers = Arc::default();
    let replicas: Vec<_> = (1..=nodes).map(|node| Replica::start(lab, node, &answers)).collect();
    all_answer(&replicas).await;
    (replicas, answers)
}

async fn all_answer(replicas: &[Replica]) {
    for replica in replicas {
        replica.until_it_answers().await;
    }
}

fn check(answers: &Answers) {
    consistent(answers.all().clone()).unwrap();
}

#[test]
fn a_rebooted_replica_does_not_make_a_majority_with_a_stale_one() {
    THREE.on_both(async |lab| {
        let (mut replicas, answers) = start(lab, 3).await;
        let three = lab.voter(3).await;
        lab.isolate(3, 3);
        three.ring(1).await;
        all_answer(&replicas[..2]).await;
        replicas[1].task.abort();
        lab.signal(2, Signal::KILL);
        lab.isolate(1, 3);
        lab.start(2);
        replicas[1] = Replica::start(lab, 2, &answers);
        three.ring(2).await;
        replicas[1].until_it_refuses().await;
        replicas[2].until_it_refuses().await;
        lab.merge();
        all_answer(&replicas).await;

        // A replica keeps its state when only corosync restarts.
        lab.signal(1, Signal::KILL);
        lab.start(1);
        all_answer(&replicas).await;
        check(&answers);
    });
}

#[test]
fn replicas_and_plain_members_wait_for_a_slow_quorum_device() {
    Setup { device: true, ..THREE }.on_both(async |lab| {
        let (replicas, answers) = start(lab, 3).await;
        let (member, _events) = lab.join(1, "plain", |b| b).await.unwrap();
        let (one, two) = (lab.voter(1).await, lab.voter(2).await);
        one.register(3).await;
        two.register(3).await;
        lab.signal(3, Signal::KILL);
        one.ring(2).await;
        let deciding = async {
            sleep(Duration::from_secs(if matches!(lab, Lab::Fake(_)) { 30 } else { 6 })).await;
            one.voting(Vote::Yes, two.voting(Vote::Yes, all_answer(&replicas[..2]))).await;
        };
        let (sent, joined, ()) =
            tokio::join!(member.send("x"), lab.join(2, "plain", |b| b), deciding);
        sent.unwrap();
        drop(joined.unwrap());
        check(&answers);
    });
}

#[test]
fn it_follows_the_vote_of_a_quorum_device_within_a_ring() {
    Setup { nodes: 2, device: true, ..THREE }.on_both(async |lab| {
        let (replicas, answers) = start(lab, 2).await;
        let (one, two) = (lab.voter(1).await, lab.voter(2).await);
        one.register(2).await;
        two.register(2).await;
        lab.isolate(2, 2);
        tokio::join!(one.ring(1), two.ring(1));
        let first = || one.voting(Vote::Yes, two.voting(Vote::No, replicas[0].until_it_answers()));
        first().await;
        // Node 2 gets quorum, but not what node 1 has counted alone.
        let neither = async {
            replicas[0].until_it_refuses().await;
            replicas[1].until_it_refuses().await;
        };
        one.voting(Vote::No, two.voting(Vote::Yes, neither)).await;
        first().await;
        check(&answers);
    });
}

#[test]
fn a_last_node_answers_once_the_expected_votes_are_lowered() {
    THREE.on_both(async |lab| {
        let (replicas, answers) = start(lab, 3).await;
        lab.signal(1, Signal::KILL);
        lab.signal(2, Signal::KILL);
        let last = lab.voter(3).await;
        last.ring(1).await;
        replicas[2].until_it_refuses().await;
        last.0.set_expected(1).await.unwrap();
        replicas[2].until_it_answers().await;
        check(&answers);
    });
}

#[test]
fn a_node_that_slept_through_a_partition_catches_up() {
    THREE.on_fake(async |lab| {
        let (replicas, answers) = start(lab, 3).await;
        lab.signal(3, Signal::STOP);
        let queued = tokio::spawn(replicas[2].ask());
        lab.isolate(3, 3);
        all_answer(&replicas[..2]).await;
        lab.merge();
        lab.signal(3, Signal::CONT);
        queued.await.unwrap();
        all_answer(&replicas).await;
        check(&answers);
    });
}

#[test]
fn a_ghost_does_not_stop_it() {
    THREE.on_fake(async |lab| {
        let (replicas, answers) = start(lab, 3).await;
        lab.signal(3, Signal::TERM);
        all_answer(&replicas[..2]).await;
        let ghost = Address::new(NodeId::new(3), 9);
        lab.fake().add_cpg_member(&GroupName::new("counter").unwrap(), ghost).unwrap();
        all_answer(&replicas[..2]).await;
        let listed = lab.cpg(1).connect().await.unwrap().membership("counter").await.unwrap();
        assert!(listed.contains(&ghost));
        lab.start(3);
        all_answer(&replicas).await;
        check(&answers);
    });
}

/// Injects random faults while requests are in flight, repairs everything, and checks the answers.
async fn schedule(lab: &Lab, nodes: u32, mut random: fastrand::Rng) {
    let (mut replicas, answers) = start(lab, nodes).await;
    let fake = lab.fake();
    // The highest answer, and its node. That replica is never killed: the state is in memory only.
    let latest = watch::Sender::new((0, nodes));
    let mut requests = tokio::task::JoinSet::new();
    for _ in 0..12 {
        for (node, replica) in (1..).zip(&replicas) {
            let (asking, latest) = (replica.ask(), latest.clone());
            requests.spawn(async move {
                if let Said::Sum(sum) = asking.await {
                    latest.send_modify(|latest| *latest = (sum, node).max(*latest));
                }
            });
        }
        sleep(Duration::from_millis(random.u64(0..12))).await;
        let node = random.u32(1..=nodes);
        let replica = &mut replicas[node as usize - 1];
        let running = fake.node(node).membership().is_some();
        match random.u8(0..12) {
            _ if !running => fake.join(node).unwrap(),
            0..=2 => {
                let (left, right) = (1..=nodes).partition(|_| random.bool());
                fake.partition(&[left, right]).unwrap();
            }
            3 => fake.merge(),
            4 => fake.crash(node).unwrap(),
            5 => fake.leave(node).unwrap(),
            6 | 7 => fake.pause(node).unwrap(),
            8 | 9 if latest.borrow().1 != node => {
                fake.crash(node).and_then(|()| fake.join(node)).unwrap();
                *replica = Replica::start(lab, node, &answers);
            }
            _ => repair_nodes(lab, nodes),
        }
        // Within a round trip, or before, between and after the token and consensus timeouts.
        let delay = random.choice([0, 3, 8, 500, 6000, 12_000, 12_000]).unwrap();
        sleep(Duration::from_millis(delay)).await;
    }
    fake.merge();
    repair_nodes(lab, nodes);
    all_answer(&replicas).await;
    requests.join_all().await;
    check(&answers);
}

fn repair_nodes(lab: &Lab, nodes: u32) {
    for node in 1..=nodes {
        lab.fake().resume(node).or_else(|_| lab.fake().join(node)).unwrap();
    }
}

#[test]
fn random_fault_schedules_cause_no_contradiction() {
    let count = std::env::var("QUORATE_SCHEDULES").map(|count| count.parse().expect("a number"));
    for seed in 0..count.unwrap_or_else(|_| repetitions(1000)) {
        println!("seed {seed}");
        let mut random = fastrand::Rng::with_seed(seed.into());
        let nodes = random.choice([3, 3, 3, 4, 5]).unwrap();
        let config = Config::new(1..=nodes).realistic_timing().bus_delay(Duration::from_millis(2));
        simulate(config, ConnectionType::Socket, async |lab| schedule(lab, nodes, random).await);
    }
}
