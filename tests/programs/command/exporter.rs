//! The exporter on fake clusters.

use std::path::Path;

use quorate_fixtures::live::wait_until;

use crate::command::exporter_process::{Exporter, Metrics};
use crate::command::process::{Running, complaint, quorate, service};

/// What ha_cluster_exporter has about corosync, with the labels of each.
const OF_HA_CLUSTER_EXPORTER: [(&str, &[&str]); 7] = [
    ("ha_cluster_corosync_member_votes", &["local", "node", "node_id"]),
    ("ha_cluster_corosync_quorate", &[]),
    ("ha_cluster_corosync_quorum_votes", &["type"]),
    ("ha_cluster_corosync_ring_errors", &[]),
    ("ha_cluster_corosync_rings", &["address", "node_id", "number", "ring_id"]),
    ("ha_cluster_scrape_duration_seconds", &["collector"]),
    ("ha_cluster_scrape_success", &["collector"]),
];

fn fake(service: &str, arguments: &[&str]) -> Running {
    Running::serving(quorate("fake corosync").args(["--service", service]).args(arguments))
}

#[test]
fn a_cluster_over_both_transports() {
    for transport in ["shm", "socket"] {
        let service = service(&format!("exporter-{transport}"));
        let _fake = fake(&service, &["--transport", transport]);
        let exporter = Exporter::start(&format!("--service {service}"));
        let metrics = exporter.scrape_all();
        for (name, labels) in OF_HA_CLUSTER_EXPORTER {
            assert_eq!(metrics.types.get(name).map(String::as_str), Some("gauge"), "{name}");
            assert_eq!(metrics.labels(name), labels.iter().copied().collect(), "{name}");
        }
        for (name, labels, value) in [
            ("quorate_up", &[][..], 1.0),
            ("ha_cluster_corosync_quorate", &[], 1.0),
            ("ha_cluster_corosync_quorum_votes", &[("type", "quorum")], 2.0),
            ("ha_cluster_corosync_member_votes", &[("node", "n1"), ("local", "true")], 1.0),
            ("ha_cluster_corosync_member_votes", &[("node_id", "3"), ("local", "false")], 1.0),
            ("ha_cluster_corosync_rings", &[("number", "0")], 1.0),
            ("quorate_node_state", &[("node", "n2"), ("state", "member")], 1.0),
            ("quorate_link_connected", &[("node", "n2"), ("link", "0")], 1.0),
            ("quorate_nodes_left_total", &[("node", "n2")], 0.0),
            ("quorate_link_downs_total", &[("node", "n2")], 0.0),
            ("quorate_node_rejoins_total", &[("node", "n2")], 0.0),
            ("quorate_node_configured_votes", &[("node", "n2")], 1.0),
            ("quorate_pauses_total", &[], 0.0),
            ("quorate_quorum_too_low", &[], 0.0),
            ("ha_cluster_scrape_success", &[("collector", "corosync")], 1.0),
        ] {
            assert_eq!(metrics.value(name, labels), Some(value), "{name} {labels:?}");
        }
        assert_eq!(exporter.terminate(), Some(0));
    }
}

#[test]
fn a_quorum_device_is_node_0() {
    let service = service("exporter-device");
    let _fake = fake(&service, &["--device-votes", "2", "--device-timeout", "600000"]);
    let exporter = Exporter::start(&format!("--service {service}"));
    let device = [("node_id", "0"), ("node", "Example"), ("local", "false")];
    for (words, votes) in [
        ("status", None),
        ("qdevice register Example", Some(0.0)),
        ("qdevice poll Example yes", Some(2.0)),
        ("qdevice poll Example no", Some(0.0)),
    ] {
        let output = quorate(words).args(["--service", &service]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let metrics = exporter.scrape();
        assert_eq!(metrics.value("ha_cluster_corosync_member_votes", &device), votes, "{words}");
    }
}

#[test]
fn nodes_that_leave_and_memberships_that_are_missed() {
    let directory = tempfile::tempdir().unwrap();
    let script = directory.path().join("script");
    std::fs::write(&script, "wait 1s\nleave 3\nwait 100ms\njoin 3\nrepeat").unwrap();
    // The old one reports only who is a member.
    for version in [&["--transport", "shm"][..], &["--old"]] {
        let service = service("exporter-leaving");
        let _fake = fake(&service, &[version, &["--script", script.to_str().unwrap()]].concat());
        let exporter = Exporter::start(&format!("--service {service}"));
        let counted = |name, labels| exporter.scrape().value(name, labels);
        wait_until("node 3 has left twice", || {
            counted("quorate_nodes_left_total", &[("node", "n3")]) >= Some(2.0)
        });
        assert!(counted("quorate_memberships_total", &[]) >= Some(3.0));
        assert_eq!(counted("quorate_nodes_left_total", &[("node", "n2")]), Some(0.0));
    }
}

/// corosync 2 aborts when it gets a request that it does not know. It is told by keys that it lacks.
#[test]
fn corosync_2_gets_no_request_that_it_does_not_know() {
    let service = service("exporter-2");
    let _fake = fake(&service, &[]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let cmap = corosync_cmap::Client::builder().service(format!("{service}-cmap"));
        let cmap = cmap.server_uids([rustix::process::geteuid().as_raw()]).connect().await.unwrap();
        for key in cmap.keys("runtime.members.").await.unwrap().collect().await.unwrap() {
            cmap.delete(&key).await.unwrap();
        }
    });
    let metrics = Exporter::start(&format!("--service {service} --timeout 1min")).scrape();
    assert!(metrics.types.contains_key("ha_cluster_corosync_member_votes"), "{metrics:?}");
    for name in ["quorate_link_connected", "quorate_retransmits_total", "quorate_memberships_total"]
    {
        assert!(!metrics.types.contains_key(name), "{name}");
    }
    assert_eq!(metrics.value("ha_cluster_scrape_success", &[]), Some(1.0));
}

#[test]
fn what_an_old_corosync_lacks_is_omitted_and_no_failure() {
    let service = service("exporter-old");
    let _fake = fake(&service, &["--old"]);
    let metrics = Exporter::start(&format!("--service {service} --timeout 1min")).scrape();
    assert_eq!(metrics.value("ha_cluster_scrape_success", &[]), Some(1.0));
    let ring = [("number", "0"), ("address", "10.9.8.1"), ("node_id", "1")];
    assert_eq!(metrics.value("ha_cluster_corosync_rings", &ring), Some(1.0));
    assert_eq!(metrics.value("ha_cluster_corosync_ring_errors", &[]), Some(0.0));
    for name in ["quorate_link_connected", "quorate_pauses_total", "quorate_config_reload_failed"] {
        assert!(!metrics.types.contains_key(name), "{name}");
    }
}

#[test]
fn a_corosync_that_comes_later() {
    let service = service("exporter-later");
    let exporter = Exporter::start(&format!("--service {service}"));
    assert_eq!(exporter.scrape().value("quorate_up", &[]), Some(0.0));
    let ready = |status: &str| exporter.get("/-/ready", "accept: */*").head.contains(status);
    assert!(ready(" 503 "));
    let _fake = fake(&service, &[]);
    let success = [("collector", "corosync")];
    wait_until("all is read", || {
        exporter.scrape().value("ha_cluster_scrape_success", &success) == Some(1.0)
    });
    assert!(ready(" 200 "));
}

#[test]
fn pages_for_people_and_machines() {
    let exporter = Exporter::start("--embedded");
    let get = |path| exporter.get(path, "accept: */*");
    let metrics = get("/metrics");
    assert!(metrics.head.contains("content-type: text/plain; version=0.0.4"), "{}", metrics.head);
    assert!(get("/").body.contains("<a href=/metrics>"));
    assert!(get("/healthz").head.contains(" 200 "));
    assert!(get("/-/ready").head.contains(" 200 "));
    assert!(get("/nonsense").head.contains(" 404 "));
}

#[test]
fn several_scrapes_at_once() {
    let exporter = Exporter::start("--embedded --timeout 1min");
    std::thread::scope(|scope| {
        let scrapes: Vec<_> = (0..8).map(|_| scope.spawn(|| exporter.scrape())).collect();
        for scrape in scrapes {
            let metrics = scrape.join().unwrap();
            let success = metrics.value("ha_cluster_scrape_success", &[("collector", "corosync")]);
            assert_eq!(success, Some(1.0));
        }
    });
}

#[test]
fn a_file_for_the_textfile_collector() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("corosync.prom");
    let words = format!("exporter --embedded --interval 0.1 --textfile {}", path.display());
    let mut exporter = Running::start(&mut quorate(&words));
    let read = || std::fs::read_to_string(&path).ok();
    wait_until("the file is there", || read().is_some());
    let first = read().unwrap();
    assert_eq!(Metrics::parse(&first).value("quorate_up", &[]), Some(1.0));
    wait_until("it is written again", || read().is_some_and(|text| text != first));
    exporter.terminate();
    assert_eq!(exporter.wait(), Some(0));
    assert_eq!(directory.path().read_dir().unwrap().count(), 0, "nothing old is left");
}

#[test]
fn what_cannot_be_served() {
    let exporter = Exporter::start("--embedded");
    let nowhere = Path::new("/nonexistent/corosync.prom").display();
    for (words, status, text) in [
        (String::new(), 2, "--listen"),
        ("--listen nonsense".into(), 2, "expected ADDRESS:PORT or :PORT"),
        ("--listen :port".into(), 2, "expected ADDRESS:PORT or :PORT"),
        (format!("--listen {}", exporter.address()), 1, "another program listens there"),
        ("--textfile corosync.txt".into(), 2, ".prom"),
        (format!("--textfile {nowhere}"), 1, "/nonexistent/corosync.prom"),
    ] {
        let output = quorate(&format!("exporter --embedded {words}")).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{words}: {output:?}");
        assert!(complaint(&output).contains(text), "{words}: {output:?}");
    }
}
