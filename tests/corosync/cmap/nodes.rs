//! The table of nodes, on three of them.

use quorate::cmap::{Client, MemberStatus, Nodes, NodesState, Reconnect};
use quorate_fixtures::live::{Config, Signal};
use tokio::time::timeout;

use crate::cmap::LONG;
use quorate_tests::live::{Cluster, Node, over_each_transport};

fn members(nodes: &Nodes) -> Vec<u32> {
    nodes.iter().filter(|node| node.is_member()).map(|node| node.id.get()).collect()
}

#[test]
fn a_node_leaves_and_comes_back() {
    over_each_transport(|qb_ipc_type| {
        let cluster = Cluster::start(3, qb_ipc_type);
        let read = || {
            let nodes = cluster.node(1).run(async || Client::connect().await?.nodes().await);
            Some(nodes.unwrap()).filter(|nodes| members(nodes) == [1, 2, 3])
        };
        let (first, (watched, configured)) = cluster.node(1).when_stable(read, async || {
            let client = Client::connect().await.unwrap();
            let watch = client.watch_nodes().await.unwrap();
            (watch.last().clone(), client.configured_nodes().await.unwrap())
        });
        assert_eq!((watched.known(), &configured), (Some(&first), &first));
        cluster.node(1).run(async || {
            let client = Client::connect().await.unwrap();
            let mut watch = client.watch_nodes().await.unwrap();
            let two = first.by_name("n2").unwrap();
            assert_eq!((two.id.get(), two.position), (2, Some(1)));
            assert_eq!(two.addresses[&0], "10.9.8.2");
            assert!(two.ip.as_ref().unwrap().contains("10.9.8.2"), "{two:?}");
            let joins = two.join_count.unwrap();
            let mut until = async |wanted: &[u32]| {
                let reached = watch
                    .wait_for(|state| state.known().is_some_and(|nodes| members(nodes) == wanted));
                timeout(LONG, reached).await.expect("in time").unwrap().known().unwrap().clone()
            };
            cluster.node(2).corosync().end(Signal::TERM);
            let nodes = until(&[1, 3]).await;
            assert_eq!(nodes.get(2).unwrap().status, Some(MemberStatus::Left));
            cluster.node(2).corosync().start();
            let nodes = until(&[1, 2, 3]).await;
            assert!(nodes.get(2).unwrap().join_count.unwrap() >= joins);
            assert_eq!(nodes.len(), 3);
            cluster.network().cut(3);
            until(&[1, 2]).await;
            cluster.network().heal(3);
            until(&[1, 2, 3]).await;
        });
    });
}

#[test]
fn the_table_survives_a_restart() {
    over_each_transport(|qb_ipc_type| {
        let node = Node::start(&Config::single(qb_ipc_type));
        node.run(async || {
            let client: Client =
                Client::builder().reconnect(Reconnect::default()).connect().await.unwrap();
            let mut watch = client.watch_nodes().await.unwrap();
            node.corosync().end(Signal::KILL);
            let lost = timeout(LONG, watch.changed()).await.expect("in time").unwrap();
            assert_eq!(*lost, NodesState::Unknown);
            std::thread::scope(|scope| scope.spawn(|| node.restart()).join().unwrap());
            // Something else than before.
            client.set("nodelist.remark", "new").await.unwrap_err();
            client.set("runtime.members.1.config_version", 77u64).await.unwrap();
            let seen = async {
                loop {
                    let Some(nodes) = watch.changed().await.unwrap().known() else { continue };
                    if nodes.get(1).unwrap().config_version == Some(77) {
                        return members(nodes);
                    }
                }
            };
            assert_eq!(timeout(LONG, seen).await.expect("it is seen"), [1]);
        });
    });
}
