//! What ends nodes, or changes what they do.

use quorate::cfg::{Admin, Client, CsError, ErrorKind, ShutdownKind};

use quorate_tests::live::{Cluster, on_live_nodes, over_each_transport};

#[test]
fn configuration_and_logs() {
    on_live_nodes(|node| {
        node.run(async || {
            let admin = Admin::connect(Client::builder()).await.unwrap();
            admin.reopen_log_files().await.unwrap();
            admin.reload_config().await.unwrap();
            let unknown = admin.kill_node(99, "").await.unwrap_err();
            assert_eq!(unknown.status(), Some(CsError::NotExist));
            let long = admin.kill_node(99, &"x".repeat(256)).await.unwrap_err();
            assert_eq!(long.kind(), ErrorKind::InvalidInput);
        });
        node.corosync().wait_until("it has reloaded", || {
            node.corosync().stderr().contains("Config reload requested")
        });
    });
}

#[test]
fn a_node_is_killed_and_a_cluster_reloads() {
    over_each_transport(|qb_ipc_type| {
        let cluster = Cluster::start(3, qb_ipc_type);
        cluster.node(1).run(async || {
            let admin = Admin::connect(Client::builder()).await.unwrap();
            // Answered when it has gone round the cluster.
            admin.reload_config().await.unwrap();
            admin.kill_node(2, "it is a test").await.unwrap();
        });
        cluster.node(2).corosync().wait();
        let log = cluster.node(2).corosync().stderr();
        assert!(log.contains("it is a test"), "{log}");
        cluster.node(1).wait_for_members(2);
    });
}

#[test]
fn at_once() {
    on_live_nodes(|node| {
        node.run(async || {
            let admin = Admin::connect(Client::builder()).await.unwrap();
            // The daemon may be gone before its answer.
            if let Err(error) = admin.shut_down(ShutdownKind::Immediate).await {
                assert!(error.is_closed(), "{error}");
            }
        });
        node.corosync().wait();
    });
}

#[test]
fn a_rejected_reload_points_to_the_log() {
    on_live_nodes(|node| {
        let dir = std::env::temp_dir().join(node.corosync().namespace().name());
        let path = dir.join("corosync.conf");
        let valid = std::fs::read_to_string(&path).unwrap();
        for invalid in [format!("{valid}}}\n"), valid.replace("127.0.0.1", "127.0.0.2")] {
            std::fs::write(&path, invalid).unwrap();
            node.run(async || {
                let admin = Admin::connect(Client::builder()).await.unwrap();
                let error = admin.reload_config().await.unwrap_err();
                assert!(error.to_string().contains("see corosync's log"), "{error}");
            });
        }
    });
}
