//! Measures how long two partitions of a real cluster both count as quorate, for several limits on the
//! token's age.
//!
//! `overlap knet|udpu SEED SECONDS`, as root and with corosync and nftables installed. The seed fixes the
//! faults; their effects also depend on scheduling.

use std::sync::{Arc, mpsc};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use quorate_fixtures::live::{
    Config, Corosync, Namespace, Network, QbIpcType, available, wait_until,
};
use votequorum::{Monitor, NodeId, QuorumView};

/// With the consensus timeout of 1980 ms, the default limit is 5130 ms.
const TOKEN: Duration = Duration::from_millis(1650);
const LIMITS_MS: [Option<u64>; 4] = [None, Some(2500), Some(1500), Some(1000)];
const STEP: Duration = Duration::from_millis(20);

/// A `Monitor` without limits and one for each limit, on one node.
struct Node(Monitor, Vec<Monitor>);

#[derive(Clone, Copy, Default)]
struct Tally {
    overlaps: u32,
    overlapping: u32,
    usable: u32,
    was_overlapping: bool,
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let config = Config::cluster(QbIpcType::Shm, 3).token(TOKEN);
    let (is_udpu, seed, seconds) = match &arguments[..] {
        [transport, seed, seconds] if transport == "knet" => (false, seed, seconds),
        [transport, seed, seconds] if transport == "udpu" => (true, seed, seconds),
        _ => return Err("usage: overlap knet|udpu SEED SECONDS".into()),
    };
    let (mut random, seconds) = (fastrand::Rng::with_seed(seed.parse()?), seconds.parse()?);
    if !available(&["corosync", "nft"]) {
        return Err("nothing was measured".into());
    }
    let network = Network::new(3);
    let daemons = [1, 2, 3].map(|id| Corosync::new(&config, Arc::clone(network.namespace(id))));
    if is_udpu {
        for (from, to) in [("knet", "udpu"), ("aes256", "none"), ("sha256", "none")] {
            daemons.iter().for_each(|daemon| daemon.edit_config(from, to));
        }
    }
    daemons.iter().for_each(Corosync::start);
    let nodes = [1, 2, 3].map(|id| Node::observe(Arc::clone(network.namespace(id))));
    wait_until("all are members", || {
        nodes.iter().flat_map(Node::quorate_members).all(|it| it.is_some_and(|it| it.len() == 3))
    });

    let mut tallies = [Tally::default(); 1 + LIMITS_MS.len()];
    let (mut faults, mut samples) = (0, 0);
    let end = Instant::now() + Duration::from_secs(seconds);
    while Instant::now() < end {
        inject(&network, &mut random);
        faults += 1;
        let next = Instant::now() + Duration::from_millis(random.u64(1000..8000));
        while Instant::now() < next {
            let seen = nodes.each_ref().map(Node::quorate_members);
            for (row, tally) in tallies.iter_mut().enumerate() {
                tally.add(seen.each_ref().map(|node| node[row].as_deref()));
            }
            samples += 1;
            sleep(STEP);
        }
    }

    println!("{faults} faults\n| limit | overlaps | seconds | usable |");
    let limits = LIMITS_MS.map(|ms| ms.map_or_else(|| "default".into(), |ms| format!("{ms} ms")));
    for (limit, tally) in ["none: what corosync says".to_owned()].iter().chain(&limits).zip(tallies)
    {
        let (time, usable) =
            ((STEP * tally.overlapping).as_secs_f64(), 100 * tally.usable / samples);
        println!("| {limit} | {} | {time:.1} | {usable} % |", tally.overlaps);
    }
    Ok(())
}

/// Replaces the previous fault: a node drops packets to or from all nodes or one, or nothing.
fn inject(network: &Network, random: &mut fastrand::Rng) {
    let node = random.usize(1..=3);
    let peer = format!("10.9.8.{}", (node + random.usize(0..2)) % 3 + 1);
    let (input, output) = match random.u8(0..5) {
        0 => ("iifname eth0 drop;".into(), "oifname eth0 drop;".into()),
        1 => (format!("ip saddr {peer} drop;"), String::new()),
        2 => (format!("ip saddr {peer} drop;"), format!("ip daddr {peer} drop;")),
        3 => ("meta l4proto udp drop;".into(), String::new()),
        _ => Default::default(),
    };
    let chain =
        |hook, rule| format!("chain {hook} {{ type filter hook {hook} priority 0; {rule} }};");
    let table =
        format!("add table inet f {{ {} {} }}", chain("input", input), chain("output", output));
    for id in 1..=3 {
        let rules = format!("flush ruleset; {}", if id == node { &table } else { "" });
        let status = network.namespace(id).command("nft").arg(rules).status();
        assert!(status.is_ok_and(|status| status.success()), "nft has failed");
    }
}

impl Node {
    fn observe(namespace: Arc<Namespace>) -> Self {
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            namespace.enter();
            drop(namespace);
            Self::serve(&sender).expect("corosync answers");
        });
        receiver.recv().expect("the node is observed")
    }

    #[tokio::main(flavor = "current_thread")]
    async fn serve(sender: &mpsc::Sender<Self>) -> Result<(), votequorum::Error> {
        let mut monitors = Vec::new();
        for limit in LIMITS_MS {
            monitors.push(
                Monitor::builder().max_age(limit.map(Duration::from_millis)).connect().await?,
            );
        }
        let day = Duration::from_secs(86_400);
        let unlimited = Monitor::builder().max_age(day).max_silence(day).max_undecided(day);
        let _ = sender.send(Self(unlimited.connect().await?, monitors));
        std::future::pending().await
    }

    /// For each limit, the members if this node counts as quorate.
    fn quorate_members(&self) -> Vec<Option<Arc<[NodeId]>>> {
        let members = |view: Option<&QuorumView>| {
            view.filter(|view| view.quorate).map(|view| Arc::clone(&view.members))
        };
        let monitors = self.1.iter().map(|monitor| members(monitor.now().known()));
        [members(self.0.now().known())].into_iter().chain(monitors).collect()
    }
}

impl Tally {
    /// An overlap is a node that counts as quorate while another is quorate in a ring without it.
    fn add(&mut self, nodes: [Option<&[NodeId]>; 3]) {
        let quorate =
            || (1..).zip(nodes).filter_map(|(id, members)| Some((NodeId::new(id), members?)));
        let is_overlap =
            quorate().any(|(id, _)| quorate().any(|(_, members)| !members.contains(&id)));
        self.overlaps += u32::from(is_overlap && !self.was_overlapping);
        self.overlapping += u32::from(is_overlap);
        self.usable += u32::from(quorate().next().is_some());
        self.was_overlapping = is_overlap;
    }
}
