//! The exporter on real corosyncs, next to corosync's own tools.

use std::thread::sleep;
use std::time::Duration;

use quorate_fixtures::live::{Config, QbIpcType, Signal, available, wait_until};
use votequorum::{Client, Vote};

use crate::corosync::{output, stable_cluster, text};
use crate::exporter_process::{Exporter, Metrics};
use quorate_tests::live::{Cluster, Node, skip_unless, time_shared};

const TOOLS: [&str; 4] =
    ["corosync", "corosync-quorumtool", "corosync-cfgtool", "corosync-cmapctl"];

/// All there is while corosync does not answer: what the exporter knows of itself.
const OF_ITSELF: [&str; 9] = [
    "ha_cluster_scrape_duration_seconds",
    "ha_cluster_scrape_success",
    "quorate_answer_duration_seconds",
    "quorate_memberships_total",
    "quorate_missed_memberships_total",
    "quorate_nodes_left_total",
    "quorate_reconnects_total",
    "quorate_silent",
    "quorate_up",
];

/// A metric, some of its labels, and its value; `None` if there is to be none.
type Sample = (&'static str, Vec<(&'static str, String)>, Option<f64>);

/// Waits until the exporter has what corosync's tools print: they are not asked at the same time.
fn compare(node: &Node, exporter: &Exporter<'_>) {
    node.corosync().wait_until("the exporter has what corosync's tools print", || {
        let metrics = exporter.scrape();
        let printed = [votes(node), members(node), links(node), statistics(node)].concat();
        let differs = |(name, labels, value): &&Sample| {
            let labels: Vec<_> = labels.iter().map(|(key, value)| (*key, &**value)).collect();
            metrics.value(name, &labels) != *value
        };
        let different: Vec<_> = printed.iter().filter(differs).collect();
        println!("printed by the tools, and not exported: {different:?}");
        different.is_empty()
    });
}

fn votes(node: &Node) -> Vec<Sample> {
    let printed = node.fields("corosync-quorumtool", &["-s"]);
    let votes = |kind: &str, name| {
        let value = printed[name].split(' ').next().unwrap().parse().unwrap();
        ("ha_cluster_corosync_quorum_votes", vec![("type", kind.to_owned())], Some(value))
    };
    let quorate = f64::from(u8::from(printed["Quorate"] == "Yes"));
    let ring = ["Ring ID", "Node ID"].map(|name| printed[name].clone());
    let ring = ["ring_id", "node_id"].into_iter().zip(ring).collect();
    vec![
        votes("expected_votes", "Expected votes"),
        votes("highest_expected", "Highest expected"),
        votes("total_votes", "Total votes"),
        votes("quorum", "Quorum"),
        ("ha_cluster_corosync_quorate", vec![], Some(quorate)),
        ("ha_cluster_corosync_rings", ring, Some(1.0)),
    ]
}

/// Of rows such as `1          1 n1 (local)`.
fn members(node: &Node) -> Vec<Sample> {
    let printed = node.tool("corosync-quorumtool", &["-s"]);
    let rows = printed.lines().skip_while(|line| !line.contains("Nodeid")).skip(1);
    let members: Vec<_> = rows
        .map(|row| {
            let cells: Vec<_> = row.split_whitespace().collect();
            let local = row.ends_with("(local)").to_string();
            let labels =
                vec![("node_id", cells[0].into()), ("node", cells[2].into()), ("local", local)];
            ("ha_cluster_corosync_member_votes", labels, cells[1].parse().ok())
        })
        .collect();
    assert!(!members.is_empty(), "{printed}");
    members
}

/// Of lines such as `LINK ID 0 udp`, `addr = 10.9.8.1`, and `nodeid: 2: connected`.
fn links(node: &Node) -> Vec<Sample> {
    let printed = node.tool("corosync-cfgtool", &["-s"]);
    let mut number = String::new();
    let mut links = Vec::new();
    for line in printed.lines().map(str::trim) {
        if let Some(link) = line.strip_prefix("LINK ID ") {
            number = link.split(' ').next().unwrap().to_owned();
        } else if let Some(address) = line.strip_prefix("addr\t= ") {
            let labels = vec![("number", number.clone()), ("address", address.to_owned())];
            links.push(("ha_cluster_corosync_rings", labels, Some(1.0)));
        } else if let Some((node, status)) =
            line.strip_prefix("nodeid:").unwrap_or("").split_once(':')
        {
            let value = match status.trim() {
                "localhost" => None,
                status => Some(f64::from(u8::from(status == "connected"))),
            };
            let labels = vec![("node_id", node.trim().to_owned()), ("link", number.clone())];
            links.push(("quorate_link_connected", labels, value));
        }
    }
    assert!(links.len() > 1, "{printed}");
    links
}

/// Of lines such as `stats.knet.node2.link0.down_count (u32) = 1`.
fn statistics(node: &Node) -> Vec<Sample> {
    let printed = node.tool("corosync-cmapctl", &["-m", "stats"]);
    let statistics = printed.lines().filter_map(|line| {
        let (key, value) = line.strip_prefix("stats.")?.split_once(" = ")?;
        let key = key.split(' ').next()?;
        let (name, labels) = match key {
            "srp.operational_token_lost" => ("quorate_token_losses_total", vec![]),
            "srp.mcast_retx" => ("quorate_retransmits_total", vec![]),
            _ => {
                let (node, rest) = key.strip_prefix("knet.node")?.split_once(".link")?;
                let (link, name) = rest.split_once('.')?;
                let name = match name {
                    "down_count" => "quorate_link_downs_total",
                    "tx_total_errors" => "quorate_link_errors_total",
                    _ => return None,
                };
                (name, vec![("node_id", node.to_owned()), ("link", link.to_owned())])
            }
        };
        // corosync counts for a node's link to itself too.
        let is_own = labels.first().is_some_and(|(_, node)| node == "1");
        // knet counts enabling a link as a down.
        let initial = if name == "quorate_link_downs_total" { 1.0 } else { 0.0 };
        Some((
            name,
            labels,
            value.parse().ok().filter(|_| !is_own).map(|count: f64| count - initial),
        ))
    });
    let statistics: Vec<_> = statistics.collect();
    assert!(statistics.len() >= 4, "{printed}");
    statistics
}

fn is_complete(metrics: &Metrics) -> bool {
    metrics.value("ha_cluster_scrape_success", &[("collector", "corosync")]) == Some(1.0)
}

#[test]
fn a_node_that_is_stopped_killed_and_restarted() {
    skip_unless!(available(&TOOLS));
    let node = Node::start(&Config::single(QbIpcType::Socket));
    // So long that only the limit of Prometheus ends a scrape.
    let exporter = Exporter::start_in(node.corosync().namespace(), "--timeout 600");
    compare(&node, &exporter);
    let assert_down = |silent: f64| {
        let answer = exporter.get("/metrics", "X-Prometheus-Scrape-Timeout-Seconds: 0.5");
        let metrics = Metrics::parse(&answer.body);
        assert_eq!(metrics.value("quorate_up", &[]), Some(0.0));
        assert_eq!(metrics.value("quorate_silent", &[]), Some(silent));
        assert!(!is_complete(&metrics));
        assert!(metrics.types.keys().eq(OF_ITSELF), "{metrics:?}");
    };
    node.corosync().signal(Signal::STOP);
    assert_down(1.0);
    node.corosync().signal(Signal::CONT);
    assert!(is_complete(&exporter.scrape()));
    node.corosync().end(Signal::KILL);
    wait_until("the end is noticed", || exporter.scrape().value("quorate_up", &[]) == Some(0.0));
    assert_down(0.0);
    node.restart();
    wait_until("corosync is read again", || is_complete(&exporter.scrape()));
    compare(&node, &exporter);
    assert_eq!(exporter.scrape().value("quorate_reconnects_total", &[]), Some(1.0));
    assert_eq!(exporter.terminate(), Some(0));
}

#[test]
#[ignore = "slow"]
fn pauses_are_counted_across_cleared_statistics() {
    skip_unless!(available(&TOOLS));
    let node = Node::start(&Config::single(QbIpcType::Shm).token(Duration::from_secs(1)));
    let exporter = Exporter::start_in(node.corosync().namespace(), "--timeout 1min");
    let count_after_a_pause = || {
        text(&node, "cmap clear schedmiss --timeout 1min");
        // This sleep is the fault.
        node.corosync().signal(Signal::STOP);
        sleep(Duration::from_millis(1500));
        node.corosync().signal(Signal::CONT);
        wait_until("corosync has recorded the pause", || {
            output(&node, "cmap get --stats stats.schedmiss.0.delay").status.success()
        });
        let mut count = None;
        wait_until("the pauses are read", || {
            count = exporter.scrape().value("quorate_pauses_total", &[]);
            count.is_some()
        });
        count
    };
    let first = count_after_a_pause();
    assert!(first > Some(0.0) && count_after_a_pause() > first, "{first:?}");
}

#[test]
fn three_nodes_of_which_one_dies() {
    skip_unless!(available(&TOOLS));
    let cluster = stable_cluster(3);
    let node = cluster.node(1);
    let exporter = Exporter::start_in(node.corosync().namespace(), "");
    compare(node, &exporter);
    let latency = || exporter.scrape().value("quorate_link_latency_seconds", &[("node", "n3")]);
    wait_until("the latency is measured", || latency() > Some(0.0));
    cluster.node(3).corosync().end(Signal::KILL);
    node.wait_for_members(2);
    compare(node, &exporter);
    let left = |node| exporter.scrape().value("quorate_nodes_left_total", &[("node", node)]);
    wait_until("node 3 has left", || left("n3") == Some(1.0));
    let mut metrics = exporter.scrape();
    wait_until("a complete scrape with the link down", || {
        metrics = exporter.scrape();
        is_complete(&metrics)
            && metrics.value("quorate_link_connected", &[("node", "n3")]) == Some(0.0)
    });
    for (name, labels, value) in [
        ("quorate_node_state", &[("node", "n3"), ("state", "dead")][..], Some(1.0)),
        ("quorate_link_latency_seconds", &[("node", "n3")], None),
        ("quorate_nodes_left_total", &[("node", "n2")], Some(0.0)),
        ("ha_cluster_corosync_ring_errors", &[], Some(0.0)),
    ] {
        assert_eq!(metrics.value(name, labels), value, "{name} {labels:?}");
    }
}

#[test]
fn corosync_does_not_spin_while_a_ring_waits_for_the_device() {
    skip_unless!(available(&TOOLS));
    let cluster = Cluster::start_with(2, QbIpcType::Shm, |config| {
        time_shared(config).qdevice(120_000, 120_000).token(Duration::from_secs(3))
    });
    let node = cluster.node(1);
    let ring = node.fields("corosync-quorumtool", &["-s"])["Ring ID"].parse().unwrap();
    node.run(async || {
        let device = Client::connect().await.unwrap();
        device.qdevice_register("Q").await.unwrap();
        device.qdevice_poll("Q", Vote::Yes, ring).await.unwrap();
    });
    let exporter = Exporter::start_in(node.corosync().namespace(), "");
    let value = |name| exporter.scrape().value(name, &[]);
    wait_until("the exporter follows", || value("quorate_memberships_total").is_some());
    cluster.node(2).end(Signal::TERM);
    wait_until("the ring waits", || value("quorate_quorum_undecided") == Some(1.0));
    node.assert_does_not_spin();
}
