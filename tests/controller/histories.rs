//! Generated histories, with faults of ConfD and of the controllers between their steps.
//!
//! Each long one ends with every fault repaired, one [`Trial`], and a primary that all nodes follow.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use fastrand::Rng;
use quorate_fixtures::confd::Quirk;
use quorate_tests::history::{Conf, HOSTS, History, Mix, Site, Step, check_seed};
use quorate_tests::live::{TOKEN, has_corosync};
use quorate_tests::seeds::{Seeds, Tally};
use quorate_tests::thorough::{is_thorough, scaled};

use super::cluster::{Cluster, SECOND, with_paused_clock, with_real_clock};
use super::trials::Trial;

#[derive(Clone, Copy, Debug)]
enum Fault {
    StopConfd,
    RestartConfd,
    Hang,
    /// ConfD hangs, and so does its link to the primary.
    HangWithDataInFlight,
    /// The primary loses this secondary, which does not notice.
    DropUnnoticed,
    /// ConfD runs, but its socket file is gone.
    Unreachable,
    LoseSubscriptions,
    LoseHaSocket,
    /// Another client takes the HA socket.
    Status,
    /// The replication link to one other node fails.
    CutLink,
    CutAllLinks,
    /// The node reboots, and the ring without it is late.
    LateRing,
    /// The node loses power. Before it returns, the controllers reach every ConfD again.
    PowerLoss,
    KillController,
    RestartController,
    Wipe,
    /// Ends all of these on all nodes, and lets them recover.
    Repair,
}

const FAULTS: [(usize, Fault); 17] = [
    (2, Fault::StopConfd),
    (4, Fault::RestartConfd),
    (2, Fault::Hang),
    (4, Fault::HangWithDataInFlight),
    (3, Fault::DropUnnoticed),
    (2, Fault::Unreachable),
    (3, Fault::LoseSubscriptions),
    (1, Fault::LoseHaSocket),
    (2, Fault::Status),
    (3, Fault::CutLink),
    (2, Fault::CutAllLinks),
    (2, Fault::LateRing),
    (1, Fault::PowerLoss),
    (3, Fault::KillController),
    (3, Fault::RestartController),
    (1, Fault::Wipe),
    (18, Fault::Repair),
];

/// Most pauses end in the middle of an election or a copy.
const PAUSES_MS: [u64; 7] = [0, 30, 100, 250, 500, 1500, 3000];

/// Longer than a controller waits for a hung ConfD.
const LONG_PAUSE: Duration = Duration::from_secs(8);

/// The primary has changed before the final repair.
const FAILOVER: &str = "failover";

/// The primary has dropped a hung secondary, and has failed before that secondary noticed.
const FAILURE_AFTER_DROP: &str = "failure after a drop";

/// Not even a write that came just after a broken link was lost.
const NO_KNOWN_LOSS: &str = "no known loss";

#[test]
fn generated_histories_end_with_a_primary_and_lose_writes_only_just_after_a_broken_link() {
    let mut seeds = Seeds::histories(scaled(1, 35)).require(["trial"]);
    if is_thorough() {
        seeds = seeds.require(Trial::ALL.map(|trial| format!("{trial:?}")));
    }
    seeds.require_percent(50, FAILOVER).require_percent(90, NO_KNOWN_LOSS).run(|seed, tally| {
        // Most histories of one or two nodes are left out.
        if seed % 5 != 0 && History::generate(seed, Mix::All).conf.nodes.len() < 3 {
            return;
        }
        check_seed(seed, Mix::All, |history| {
            let site = || Site::fake(&history.conf, TOKEN);
            with_paused_clock(async { run(site(), history, seed, quirk_of(seed), tally).await });
        });
    });
}

#[test]
fn generated_histories_end_with_a_primary_if_the_status_says_secondary_during_a_copy() {
    Seeds::histories(scaled(1, 6)).require(["trial"]).run(|seed, tally| {
        check_seed(seed, Mix::All, |history| {
            let site = || Site::fake(&history.conf, TOKEN);
            let quirk = Some(Quirk::SecondaryDuringCopy);
            with_paused_clock(async { run(site(), history, seed, quirk, tally).await });
        });
    });
}

/// Most steps of a long history leave no primary, so it seldom has one that could fail.
#[test]
fn generated_failures_of_the_primary_lose_writes_only_just_after_a_broken_link() {
    let mut seeds = Seeds::histories(scaled(3, 60)).require_percent(90, NO_KNOWN_LOSS);
    if is_thorough() {
        seeds = seeds.require_times(3, FAILURE_AFTER_DROP).require_percent(50, FAILOVER);
    }
    seeds.run(|seed, tally| {
        with_paused_clock(async {
            let conf = if seed % 4 == 3 { "nodes 1 2 3 4 5" } else { "nodes 1 2 3" };
            let mut cluster = Cluster::in_sync(conf).await;
            cluster.hosts.known_losses = Some(0);
            fail_primary_after_faults(&mut cluster, &mut Rng::with_seed(seed), tally).await;
            cluster.settle_complete().await;
            tally.count(FAILOVER, cluster.hosts.failovers > 0);
            tally.count(NO_KNOWN_LOSS, cluster.hosts.known_losses == Some(0));
        });
    });
}

#[test]
#[ignore = "takes a minute for each history; the nightly workflow runs it"]
fn nightly_generated_histories_on_real_corosync() {
    if has_corosync() {
        Seeds::histories(1).require([FAILOVER]).run(|seed, tally| {
            let history = History::generate(seed, Mix::Live);
            println!("{}", history.conf);
            with_real_clock(async {
                run(Site::live(&history.conf, TOKEN), &history, seed, quirk_of(seed), tally).await;
            });
        });
    }
}

fn quirk_of(seed: u64) -> Option<Quirk> {
    (seed % 4 == 3).then_some(Quirk::RoleChangeClearsReadOnly)
}

async fn run(site: Site, history: &History, seed: u64, quirk: Option<Quirk>, tally: &Tally) {
    let mut cluster = Cluster::new(site, &history.conf);
    let ids = cluster.ids();
    // The option stays for all later starts, as it would in a unit file.
    cluster.first = Rng::with_seed(seed).choice(ids.iter().copied());
    cluster.quirk = quirk;
    cluster.hosts.known_losses = Some(0);

    // A first start needs every node, also one that the history leaves stopped.
    let is_start = |step: &&Step| matches!(step, Step::Start(_) | Step::Device(_));
    let starts = history.steps.iter().take_while(is_start).count();
    for id in &ids {
        cluster.power_on(*id).await;
    }
    cluster.settle().await;
    fail_primary_after_faults(&mut cluster, &mut Rng::with_seed(seed), tally).await;
    // Few steps leave a quorum, so the first faults strike while corosync is sound.
    let mut was_wiped = inject_some(&mut cluster, 8, &mut Rng::with_seed(!seed)).await;
    for id in ids.iter().filter(|id| !history.steps[..starts].contains(&Step::Start(**id))) {
        cluster.run(&Step::Stop(*id)).await;
    }

    for (position, step) in history.steps.iter().enumerate() {
        println!("{step}");
        cluster.run(step).await;
        if matches!(step, Step::Start(_)) && position < starts {
            continue;
        }
        let mut random = random_after(&history.steps[..=position], seed);
        was_wiped |= inject_some(&mut cluster, random.usize(0..=2), &mut random).await;
    }

    // corosync is still as the history has left it. Each node has a role, or says why not.
    cluster.repair().await;
    cluster.pass(SECOND).await;
    println!("after the last step, the primary is {:?}", cluster.settle().await);
    tally.count(FAILOVER, cluster.hosts.failovers > 0);

    repair_corosync(&mut cluster).await;
    // Only the loss of a database can leave a whole cluster without a primary.
    if was_wiped && cluster.settle().await.is_none() {
        start_over(&mut cluster).await;
    }
    println!("the whole cluster follows node {}", cluster.settle_complete().await);
    tally.count(NO_KNOWN_LOSS, cluster.hosts.known_losses.take() == Some(0));

    let trial = Trial::ALL[usize::try_from(seed).unwrap() % Trial::ALL.len()];
    let is_possible = ids.len() >= 3 && !(trial == Trial::LateRing && cluster.site.is_live());
    if is_possible {
        trial.run(&mut cluster).await;
        tally.reach(["trial", &format!("{trial:?}")]);
    }
}

/// Depends on no other kind of step, so that shrinking leaves the remaining faults as they were.
fn random_after(steps: &[Step], seed: u64) -> Rng {
    let last = steps.last().unwrap();
    let occurrence = steps.iter().filter(|step| *step == last).count();
    let mut hasher = DefaultHasher::new();
    (seed, last.to_string(), occurrence).hash(&mut hasher);
    Rng::with_seed(hasher.finish())
}

/// Injects faults, with pauses around them. Returns whether a database was deleted.
async fn inject_some(cluster: &mut Cluster, count: usize, random: &mut Rng) -> bool {
    let mut was_wiped = false;
    for _ in 0..count {
        cluster.pass(random_pause(random)).await;
        let fault = random_fault(random, |_| true);
        was_wiped |= matches!(fault, Fault::Wipe);
        let any_node = random.choice(cluster.ids()).unwrap();
        let primary = cluster.hosts.writer.filter(|_| random.bool());
        let peer = random.choice(cluster.ids()).unwrap();
        let id = primary.unwrap_or(any_node);
        inject(cluster, fault, id, peer).await;
    }
    cluster.pass(random_pause(random)).await;
    was_wiped
}

/// Injects faults, most of them on one secondary, fails the primary, and only then repairs them.
///
/// A secondary that has missed writes does no harm until it is promoted.
async fn fail_primary_after_faults(cluster: &mut Cluster, random: &mut Rng, tally: &Tally) {
    let Some(primary) = cluster.primary() else { return };
    // The lowest id wins a tie.
    let Some(secondary) = cluster.ids().into_iter().find(|id| *id != primary) else { return };
    let breaks_link = |fault: Fault| {
        matches!(fault, Fault::HangWithDataInFlight | Fault::DropUnnoticed | Fault::CutLink)
    };
    let mut faults = vec![(random_fault(random, breaks_link), secondary)];
    for _ in 0..random.usize(0..=2) {
        let fault = random_fault(random, |fault| !matches!(fault, Fault::Wipe | Fault::Repair));
        let any_node = random.choice(cluster.ids()).unwrap();
        faults.push((fault, if random.bool() { secondary } else { any_node }));
    }
    random.shuffle(&mut faults);
    for (fault, id) in faults {
        inject(cluster, fault, id, primary).await;
        let pause = if random.bool() { LONG_PAUSE } else { random_pause(random) };
        cluster.pass(pause).await;
    }
    tally.count(FAILURE_AFTER_DROP, cluster.has_dropped_hung_secondary());
    inject(cluster, Fault::PowerLoss, primary, primary).await;
    inject(cluster, Fault::Repair, primary, primary).await;
}

fn random_pause(random: &mut Rng) -> Duration {
    Duration::from_millis(random.choice(PAUSES_MS).unwrap())
}

fn random_fault(random: &mut Rng, is_wanted: impl Fn(Fault) -> bool) -> Fault {
    let weighted = FAULTS.iter().flat_map(|(weight, fault)| vec![*fault; *weight]);
    random.choice(Vec::from_iter(weighted.filter(|fault| is_wanted(*fault)))).unwrap()
}

async fn inject(cluster: &mut Cluster, fault: Fault, id: u32, peer: u32) {
    println!("{fault:?} on node {id}, with {peer}");
    match fault {
        Fault::StopConfd => cluster.stop_confd(id).await,
        Fault::RestartConfd => {
            cluster.stop_confd(id).await;
            cluster.start_confd(id).await;
        }
        Fault::Hang => cluster.set_hung(id, true),
        Fault::HangWithDataInFlight => cluster.hang_with_data_in_flight(id),
        Fault::DropUnnoticed => cluster.drop_unnoticed(id),
        Fault::Unreachable => cluster.set_reachable(id, false),
        Fault::LoseSubscriptions | Fault::LoseHaSocket if !cluster.has_confd(id) => {}
        Fault::LoseSubscriptions => cluster.confd(id).close_event_sockets(),
        Fault::LoseHaSocket => cluster.confd(id).close_ha_socket(),
        Fault::Status => println!("answered: {}", cluster.query_status(id).await),
        Fault::CutLink => cluster.cut_link(id, peer),
        Fault::CutAllLinks => cluster.cut_all_links(id),
        // It needs firewalls, which only the fake has.
        Fault::LateRing if cluster.site.is_live() => {}
        Fault::LateRing => {
            cluster.power_off_with_late_ring(id).await;
            cluster.pass(SECOND).await;
            cluster.power_on(id).await;
        }
        Fault::PowerLoss => {
            cluster.power_off(id).await;
            for other in cluster.ids() {
                cluster.set_hung(other, false);
                cluster.set_reachable(other, true);
            }
            cluster.pass(3 * SECOND).await;
            cluster.power_on(id).await;
        }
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
            cluster.repair().await;
            cluster.pass(3 * SECOND).await;
        }
    }
}

/// Brings all nodes into one quorate ring. If their files prevent that, it replaces the files.
async fn repair_corosync(cluster: &mut Cluster) {
    println!("repairing corosync");
    cluster.run(&Step::Merge).await;
    for host in HOSTS {
        cluster.run(&Step::Resume(host)).await;
    }
    for id in cluster.ids() {
        cluster.run(&Step::Start(id)).await;
    }
    cluster.run(&Step::Device(Some(1))).await;
    let has_same_file = |id: u32| cluster.site.file(id) == cluster.site.file(cluster.ids()[0]);
    // Otherwise a node that a trial restarts would expect other votes than the rest.
    let runs_device_of_file = |id: u32| {
        let has_device = cluster
            .site
            .inspect(|corosync| corosync.cmap_value(id, "quorum.device.model").is_some());
        has_device == cluster.site.file(id).device.is_some()
    };
    let is_sound = |id: u32| has_same_file(id) && runs_device_of_file(id);
    if is_whole(cluster) && cluster.ids().into_iter().all(is_sound) {
        return;
    }
    let nodes = cluster.ids().into_iter().map(|id| (id, 1)).collect();
    cluster.run(&Step::Write(HOSTS.to_vec(), Conf { nodes, ..Conf::default() })).await;
    for host in HOSTS {
        cluster.run(&Step::Stop(host)).await;
    }
    for id in cluster.ids() {
        cluster.run(&Step::Start(id)).await;
    }
}

/// Follows the guide's last resort: names the latest database with `--first`, and deletes the records.
async fn start_over(cluster: &mut Cluster) {
    let rank = |id: &u32| {
        let record = cluster.record(*id).load().unwrap();
        (!record.copying, record.synced, record.synced.primary == *id)
    };
    let first = cluster.ids().into_iter().max_by_key(rank).unwrap();
    println!("starting over with node {first}");
    cluster.first = Some(first);
    cluster.hosts.accept_database(first);
    for id in cluster.ids() {
        cluster.kill_controller(id).await;
        let _absent = fs::remove_file(cluster.record(id).path());
    }
    cluster.repair().await;
}

/// Whether all nodes are quorate in one ring. An edited corosync.conf can prevent that.
fn is_whole(cluster: &Cluster) -> bool {
    let ids = cluster.ids();
    cluster.site.inspect(|corosync| {
        let ring = |id: u32| corosync.membership(id).map(|(ring, _)| ring);
        ids.iter().all(|id| corosync.is_quorate(*id) == Some(true) && ring(*id) == ring(ids[0]))
    })
}
