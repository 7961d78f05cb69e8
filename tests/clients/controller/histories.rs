//! Generated histories, with faults of ConfD and of the controllers between their steps.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use fastrand::Rng;
use quorate_fixtures::confd::Quirk;
use quorate_tests::history::{HOSTS, History, Lab, Mix, Step, check, seeds};
use quorate_tests::live::{TOKEN, has_corosync};
use quorate_tests::thorough::repetitions;

use super::cluster::{Cluster, SECOND, with_paused_clock, with_real_clock};

#[derive(Clone, Copy, Debug)]
enum Fault {
    StopConfd,
    RestartConfd,
    Hang,
    LoseSubscriptions,
    LoseHaSocket,
    KillController,
    RestartController,
    Wipe,
    /// Starts what is stopped and ends the hangs, on all nodes, and lets them recover.
    Repair,
}

const FAULTS: [(usize, Fault); 9] = [
    (2, Fault::StopConfd),
    (4, Fault::RestartConfd),
    (2, Fault::Hang),
    (3, Fault::LoseSubscriptions),
    (1, Fault::LoseHaSocket),
    (2, Fault::KillController),
    (3, Fault::RestartController),
    (1, Fault::Wipe),
    (8, Fault::Repair),
];

/// Most pauses end in the middle of an election or a copy.
const PAUSES_MS: [u64; 7] = [0, 30, 100, 250, 500, 1500, 3000];

#[test]
fn generated_histories_lose_no_write_and_end_with_a_primary_or_a_reason() {
    // Fewer than three nodes never fail over, so most of those histories are left out.
    let is_telling =
        |seed: &u64| seed % 5 == 0 || History::generate(*seed, Mix::All).conf.nodes.len() >= 3;
    for seed in seeds(repetitions(35).into()).filter(is_telling) {
        check(seed..seed + 1, Mix::All, |history| {
            with_paused_clock(async { run(Lab::fake(&history.conf, TOKEN), history, seed).await });
        });
    }
}

#[test]
#[ignore = "takes a minute for each history"]
fn generated_histories_on_real_corosync() {
    if has_corosync() {
        for seed in seeds(1) {
            let history = History::generate(seed, Mix::Live);
            println!("{}", history.conf);
            with_real_clock(run(Lab::live(&history.conf, TOKEN), &history, seed));
        }
    }
}

async fn run(lab: Lab, history: &History, seed: u64) {
    let mut cluster = Cluster::new(lab, &history.conf);
    let ids = cluster.ids();
    // The option stays for all later starts, as it would in a unit file.
    cluster.first = Rng::with_seed(seed).choice(ids.iter().copied());
    cluster.quirk = (seed % 4 == 3).then_some(Quirk::RoleChangeClearsReadOnly);
    for id in &ids {
        cluster.start(*id).await;
    }
    let is_start = |step: &&Step| matches!(step, Step::Start(_) | Step::Device(_));
    let starts = history.steps.iter().take_while(is_start).count();
    for step in &history.steps[..starts] {
        cluster.run(step).await;
    }
    cluster.settle().await;

    let mut was_wiped = false;
    for (position, step) in history.steps.iter().enumerate().skip(starts) {
        println!("{step}");
        cluster.run(step).await;
        let mut random = random_after(&history.steps[..=position], seed);
        for _ in 0..random.usize(0..=2) {
            cluster.pass(Duration::from_millis(random.choice(PAUSES_MS).unwrap())).await;
            let weighted = FAULTS.iter().flat_map(|(weight, fault)| vec![*fault; *weight]);
            let fault = random.choice(Vec::from_iter(weighted)).unwrap();
            was_wiped |= matches!(fault, Fault::Wipe);
            let any_node = random.choice(ids.iter().copied()).unwrap();
            let primary = cluster.hosts.writer.filter(|_| random.bool());
            inject(&mut cluster, fault, primary.unwrap_or(any_node)).await;
        }
        cluster.pass(Duration::from_millis(random.choice(PAUSES_MS).unwrap())).await;
    }

    // A node is under control only while its controller runs and ConfD answers.
    for id in &ids {
        cluster.set_hung(*id, false);
        cluster.start_controller(*id);
    }
    cluster.pass(SECOND).await;
    println!("after the last fault, the primary is {:?}", cluster.settle().await);

    heal(&mut cluster).await;
    cluster.settle().await;
    // Only the loss of a database can leave a whole cluster without a primary.
    if is_whole(&cluster) && !was_wiped {
        println!("the whole cluster follows node {}", cluster.settle_complete().await);
    }
    println!("{} failovers", cluster.hosts.failovers);
}

/// Depends on no other kind of step, so that shrinking leaves the remaining faults as they were.
fn random_after(steps: &[Step], seed: u64) -> Rng {
    let last = steps.last().unwrap();
    let occurrence = steps.iter().filter(|step| *step == last).count();
    let mut hasher = DefaultHasher::new();
    (seed, last.to_string(), occurrence).hash(&mut hasher);
    Rng::with_seed(hasher.finish())
}

async fn inject(cluster: &mut Cluster, fault: Fault, id: u32) {
    println!("{fault:?} on node {id}");
    match fault {
        Fault::StopConfd => cluster.stop_confd(id).await,
        Fault::RestartConfd => {
            cluster.stop_confd(id).await;
            cluster.start_confd(id).await;
        }
        Fault::Hang => cluster.set_hung(id, true),
        Fault::LoseSubscriptions | Fault::LoseHaSocket if !cluster.has_confd(id) => {}
        Fault::LoseSubscriptions => cluster.confd(id).close_event_sockets(),
        Fault::LoseHaSocket => cluster.confd(id).close_ha_socket(),
        Fault::KillController => cluster.kill_controller(id).await,
        Fault::RestartController => {
            cluster.kill_controller(id).await;
            cluster.start_controller(id);
        }
        Fault::Wipe => {
            cluster.wipe(id).await;
            cluster.start_confd(id).await;
        }
        Fault::Repair => {
            for id in cluster.ids() {
                cluster.set_hung(id, false);
                cluster.start(id).await;
            }
            cluster.pass(3 * SECOND).await;
        }
    }
}

async fn heal(cluster: &mut Cluster) {
    println!("healing");
    cluster.run(&Step::Merge).await;
    for host in HOSTS {
        cluster.run(&Step::Resume(host)).await;
    }
    for id in cluster.ids() {
        cluster.run(&Step::Start(id)).await;
        cluster.start_confd(id).await;
    }
    cluster.run(&Step::Device(Some(1))).await;
}

/// Whether all nodes are quorate in one ring. An edited corosync.conf can prevent that.
fn is_whole(cluster: &Cluster) -> bool {
    let ids = cluster.ids();
    cluster.lab.inspect(|corosync| {
        let ring = |id: u32| corosync.membership(id).map(|(ring, _)| ring);
        ids.iter().all(|id| corosync.is_quorate(*id) == Some(true) && ring(*id) == ring(ids[0]))
    })
}
