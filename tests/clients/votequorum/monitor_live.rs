//! `Monitor` on real clusters, over knet and udpu.

use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::live::{Config, Corosync, Network, QbIpcType, Signal, available};
use tokio::time::timeout;
use votequorum::{Client, Monitor, Reason, Verdict};

const TOKEN: Duration = Duration::from_secs(2);
/// The token plus the consensus timeout.
const DETECTION: Duration = Duration::from_millis(4400);

struct Cluster {
    nodes: Vec<Corosync>,
    network: Network,
}

impl Cluster {
    fn start(is_udpu: bool) -> Self {
        let (network, config) = (Network::new(3), Config::cluster(QbIpcType::Shm, 3).token(TOKEN));
        let node = |id| Corosync::new(&config, Arc::clone(network.namespace(id)));
        let nodes: Vec<_> = (1..=3).map(node).collect();
        if is_udpu {
            for (from, to) in [("knet", "udpu"), ("aes256", "none"), ("sha256", "none")] {
                nodes.iter().for_each(|node| node.edit_config(from, to));
            }
        }
        nodes.iter().for_each(Corosync::start);
        Self { nodes, network }
    }

    fn run(&self, case: impl AsyncFnOnce(Monitor) + Send) {
        self.nodes[0].namespace().run(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.unwrap().block_on(async { case(Monitor::connect().await.unwrap()).await });
        });
    }

    fn tool(&self, node: usize, program: &str, argument: &str) {
        let output = self.nodes[node - 1].namespace().command(program).arg(argument).output();
        assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    }

    /// Drops corosync's packets at a hook, also on loopback.
    fn firewall(&self, node: usize, hook: &str) {
        let chain = format!("type filter hook {hook} priority 0; udp dport 5405 drop;");
        self.tool(node, "nft", &format!("add table inet f {{ chain c {{ {chain} }}; }}"));
    }
}

fn over_knet_and_udpu(case: impl Fn(&Cluster, bool)) {
    if available(&["corosync", "corosync-cfgtool", "nft"]) {
        for is_udpu in [false, true] {
            case(&Cluster::start(is_udpu), is_udpu);
        }
    }
}

async fn until(monitor: &mut Monitor, wanted: impl Fn(&Verdict) -> bool) -> Verdict {
    let verdict = timeout(Duration::from_secs(60), monitor.wait_for(wanted)).await;
    verdict.map(Result::unwrap).unwrap_or_else(|_| panic!("still {monitor:?}"))
}

fn has_members(verdict: &Verdict, count: usize) -> bool {
    verdict.known().is_some_and(|view| view.members.len() == count && view.forming.is_none())
}

async fn whole(monitor: &mut Monitor, count: usize) {
    until(monitor, |now| now.is_quorate() && has_members(now, count)).await;
}

/// Waits for a membership of `count` nodes, without a verdict other than yes on the way.
async fn survives(monitor: &mut Monitor, count: usize) {
    let verdict = until(monitor, |now| !now.is_quorate() || has_members(now, count)).await;
    assert!(verdict.is_quorate(), "{verdict}");
}

#[test]
fn a_local_firewall() {
    over_knet_and_udpu(|cluster, is_udpu| {
        cluster.run(async |mut monitor| {
            for hook in ["input", "output"] {
                whole(&mut monitor, 3).await;
                cluster.firewall(1, hook);
                let start = std::time::Instant::now();
                let verdict = until(&mut monitor, |now| !now.is_quorate()).await;
                println!("udpu: {is_udpu}, {hook}: {verdict} after {:?}", start.elapsed());
                // knet needs no network to form a ring of one.
                if is_udpu {
                    assert_eq!(verdict, Verdict::Unknown(Reason::NoToken));
                    assert!(timeout(TOKEN * 2, monitor.changed()).await.is_err());
                    assert_eq!(Monitor::connect().await.unwrap().now(), verdict);
                    let watch = Client::connect().await.unwrap().watch().await.unwrap();
                    assert!(watch.now().is_quorate(), "corosync itself has not noticed");
                }
                cluster.tool(1, "nft", "flush ruleset");
            }
            whole(&mut monitor, 3).await;
        });
    });
}

#[test]
fn another_node_fails() {
    over_knet_and_udpu(|cluster, _| {
        cluster.run(async |mut monitor| {
            whole(&mut monitor, 3).await;
            cluster.nodes[2].end(Signal::KILL);
            survives(&mut monitor, 2).await;
            cluster.nodes[2].start();
            survives(&mut monitor, 3).await;
            cluster.network.cut(3);
            survives(&mut monitor, 2).await;
            cluster.network.heal(3);
            survives(&mut monitor, 3).await;

            // A node that sends but does not receive prolongs the others' search for a new ring.
            // They are then rightly unknown: they have no token for longer than the limit.
            cluster.firewall(3, "input");
            let start = std::time::Instant::now();
            let mut first_unknown = None;
            let both = monitor.wait_for(|now| {
                if !now.is_quorate() {
                    assert_eq!(*now, Verdict::Unknown(Reason::NoToken));
                    first_unknown.get_or_insert_with(|| start.elapsed());
                }
                has_members(now, 2)
            });
            timeout(Duration::from_secs(60), both).await.unwrap().unwrap();
            println!("unknown after {first_unknown:?}, a new ring after {:?}", start.elapsed());
            assert!(first_unknown.is_none_or(|after| after > DETECTION));
        });
    });
}

#[test]
fn a_stopped_daemon_a_stopped_client_and_a_reload() {
    over_knet_and_udpu(|cluster, _| {
        cluster.run(async |mut monitor| {
            whole(&mut monitor, 3).await;
            cluster.nodes[0].signal(Signal::STOP);
            let verdict = until(&mut monitor, |now| !now.is_quorate()).await;
            assert_eq!(verdict, Verdict::Unknown(Reason::Silent));
            cluster.nodes[0].signal(Signal::CONT);
            whole(&mut monitor, 3).await;

            // This blocks the runtime, and with it the monitor's task.
            std::thread::sleep(TOKEN);
            assert_eq!(monitor.now(), Verdict::Unknown(Reason::Silent));
            whole(&mut monitor, 3).await;

            assert!(monitor.max_age() < DETECTION + Duration::from_secs(2));
            cluster.nodes.iter().for_each(|node| node.edit_config("token: 2000", "token: 10000"));
            cluster.tool(1, "corosync-cfgtool", "-R");
            let reloaded = async {
                while monitor.max_age() != Duration::from_millis(23_500) {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            };
            timeout(Duration::from_secs(60), reloaded).await.unwrap();
        });
    });
}
