//! How much of a real daemon's `/dev/shm` each kind of connection takes.

use std::fs;

use quorate_fixtures::live::{Config, QbIpcType};
use quorate_tests::live::{Node, has_corosync};
use quorate_tests::skip_unless;

/// Returns the size of one ring of each connection, in KiB and without libqb's margin.
fn ring_sizes(node: &Node) -> Vec<u64> {
    let files = node.shm_dirs().into_iter().flat_map(fs::read_dir).flatten().flatten();
    let rings = files.filter(|file| {
        let name = file.file_name().into_string().unwrap();
        name.starts_with("qb-event-") && name.ends_with("-data")
    });
    let page = rustix::param::page_size() as u64;
    let mut sizes: Vec<_> =
        rings.flat_map(|ring| ring.metadata()).map(|ring| (ring.len() - page) / 1024).collect();
    sizes.sort_unstable();
    sizes
}

#[test]
fn a_client_has_room_for_a_flood_and_no_more_than_one_in_c() {
    skip_unless!(has_corosync());
    let node = Node::start(&Config::single(QbIpcType::Shm));
    node.run(async || {
        let _votequorum = votequorum::Client::connect().await.unwrap();
        assert_eq!(ring_sizes(&node), [256]);
        let _cmap = corosync_cmap::Client::connect().await.unwrap();
        let _cpg = corosync_cpg::Client::connect().await.unwrap().join("group").await.unwrap();
        assert_eq!(ring_sizes(&node), [256, 256, 1024]);
    });
}

#[test]
fn the_connections_of_a_monitor_and_of_a_watch_stay_small() {
    skip_unless!(has_corosync());
    let node = Node::start(&Config::single(QbIpcType::Shm));
    node.run(async || {
        let mut monitor = votequorum::Monitor::connect().await.unwrap();
        monitor.wait_for(|verdict| verdict.known().is_some()).await.unwrap();
        let of_monitor = ring_sizes(&node);
        assert!(
            of_monitor.len() > 1 && of_monitor.iter().all(|size| *size == 64),
            "{of_monitor:?}"
        );

        let client = votequorum::Client::connect().await.unwrap();
        let _watch = client.watch().await.unwrap();
        let mut all = ring_sizes(&node);
        assert_eq!(all.pop(), Some(256));
        assert!(all.len() > of_monitor.len() && all.iter().all(|size| *size == 64), "{all:?}");
    });
}
