//! The example `read_only` on a real cluster, through a partition and a restart of each daemon.
//!
//! `QUORATE_UPDATE=1` replaces the shipped capture, which the example's own test replays.

#[path = "../../../examples/read_only/guard.rs"]
mod guard;

use std::path::Path;
use std::time::Duration;

use confd_ha::Client;
use qbipc::ConnectOptions;
use quorate_fixtures::captures::{Recording, programs};
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::live::{QbIpcType, Signal};
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::Place;
use quorate_tests::live::{Cluster, has_corosync};
use tokio::time::{sleep, timeout};
use votequorum::Monitor;

use super::{our_uid, service_name};

/// Longer than anything takes that does not hang.
const LONG: Duration = Duration::from_secs(120);

/// How long each phase lasts, so that it is distinct in the capture.
const PHASE: Duration = Duration::from_millis(500);

async fn start_confd(socket: &Path) -> FakeConfd {
    FakeConfd::builder().unix(socket).start().await.unwrap()
}

async fn expect_read_only(confd: &FakeConfd, expected: bool, after: &str) {
    let reached = async {
        while confd.is_read_only() != expected {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(LONG, reached).await.unwrap_or_else(|_| panic!("read-only is wrong after {after}"));
    sleep(PHASE).await;
}

async fn cause_incident(cluster: &Cluster, confd: FakeConfd, socket: &Path) {
    expect_read_only(&confd, false, "the start").await;
    cluster.network().cut(1);
    expect_read_only(&confd, true, "the partition").await;

    confd.stop().await;
    sleep(PHASE).await;
    let confd = start_confd(socket).await;
    expect_read_only(&confd, true, "ConfD's restart").await;
    cluster.network().heal(1);
    expect_read_only(&confd, false, "the merge").await;

    cluster.node(1).end(Signal::KILL);
    expect_read_only(&confd, true, "corosync's crash").await;
    cluster.node(1).spawn();
    expect_read_only(&confd, false, "corosync's restart").await;
}

#[test]
fn confd_is_writable_only_while_the_node_is_quorate() {
    if !has_corosync() {
        return;
    }
    let cluster = Cluster::start(3, QbIpcType::Shm);
    let directory = tempfile::tempdir().unwrap();
    let [socket, proxied] = ["daemon", "proxy"].map(|name| directory.path().join(name));
    let mut recording = cluster.node(1).run(async || {
        let confd = start_confd(&socket).await;
        Client::builder().unix(&socket).set_read_only(true).await.unwrap();
        let name = service_name();
        let mut proxy = Proxy::new();
        proxy.corosync(ConnectOptions::new("votequorum"), &name).await.unwrap();
        proxy.confd(Place::Unix(socket.clone()), Place::Unix(proxied.clone())).await.unwrap();
        let corosync = Monitor::builder().service(&name).server_uids(our_uid());
        tokio::select! {
            result = guard::run(corosync, Client::builder().unix(&proxied)) => panic!("{result:?}"),
            () = cause_incident(&cluster, confd, &socket) => proxy.finish(),
        }
    });

    if std::env::var_os("QUORATE_UPDATE").is_some() {
        if let Recording::Corosync(capture) = &mut recording {
            let scenario =
                "node 1 of 3 and the fake ConfD: a partition, and a restart of each daemon";
            capture.meta.insert("scenario".into(), scenario.into());
        }
        recording.save(programs().join("read_only.json")).unwrap();
    }
}
