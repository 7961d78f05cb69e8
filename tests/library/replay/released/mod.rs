//! Captures that the clients and the recorder of 0.1.15 made pass with today's clients.
//!
//! Each holds the program of its name, on node 1 of three real nodes or with the fake ConfD. The node is
//! cut off, returns, and then hangs. Never record them again.

mod checks;

use std::net::Ipv4Addr;
use std::time::Duration;

use confd_ha::{HaState, Node, WatchState};
use quorate::{cmap, quorum};
use quorate_fixtures::captures::Recording;
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_fixtures::replay::Playback;
use tokio::time::sleep;

use super::confd::builder_for;
use super::playback::cmap_client;
use super::{connect, our_uid};

const SECOND: Duration = Duration::from_secs(1);

pub(super) fn replay(name: &str) -> Playback {
    let directory = quorate_tests::root().join("tests/library/replay/released");
    Playback::start(Recording::load(directory.join(name).with_extension("json")).unwrap()).unwrap()
}

async fn assert_passes(name: &str, program: impl AsyncFn(&str)) {
    let playback = replay(name);
    let verified = playback.verify(Box::pin(program(playback.service()))).await;
    assert_eq!(verified.unwrap(), Some(()), "the recording ended before the program");
}

fn quorum_builder(service: &str) -> quorum::Builder {
    quorum::Client::builder().service(ServiceName::Quorum.beside(service)).server_uids(our_uid())
}

fn members(nodes: &cmap::Nodes) -> Vec<u32> {
    nodes.iter().filter(|node| node.is_member()).map(|node| node.id.get()).collect()
}

async fn listing(service: &str) {
    let entries = cmap_client(service).await.entries("nodelist.node.1.").await.unwrap();
    assert!(entries.iter().all(|entry| entry.key.as_str().starts_with("nodelist.node.1.")));
    let id = entries.iter().find(|entry| entry.key.as_str().ends_with(".nodeid")).unwrap();
    assert_eq!(id.value.to_integer(), Some(2));
}

/// corosync had reloaded its configuration before.
async fn nodes(service: &str) {
    assert_eq!(members(&cmap_client(service).await.nodes().await.unwrap()), [1, 2, 3]);
}

async fn watch_nodes(service: &str) {
    let mut watch = cmap_client(service).await.watch_nodes().await.unwrap();
    assert_eq!(members(watch.now().known().unwrap()), [1, 2, 3]);
    let is_alone = |nodes: &cmap::Nodes| nodes.len() == 3 && members(nodes) == [1];
    watch.wait_for(|state| state.known().is_some_and(is_alone)).await.unwrap();
}

async fn votequorum_watch(service: &str) {
    let mut watch = connect(service).await.watch().await.unwrap();
    for votes in [3, 1, 3] {
        let has_votes = |view: &votequorum::QuorumView| {
            view.forming.is_none()
                && view.info.as_ref().is_some_and(|info| info.total_votes == votes)
        };
        let state = watch.wait_for(|state| state.known().is_some_and(has_votes)).await.unwrap();
        assert_eq!(state.is_quorate(), votes == 3);
    }
}

/// Looks four times a second, and fails if the quorum is unknown.
async fn expect_loss_and_return(now: impl Fn() -> Option<bool>) {
    for is_quorate in [true, false, true] {
        while now().expect("the quorum is known") != is_quorate {
            sleep(SECOND / 4).await;
        }
    }
}

/// This one sent no request after its start.
async fn idle_votequorum_watch(service: &str) {
    let watch = connect(service).await.watch().await.unwrap();
    expect_loss_and_return(|| Some(watch.now().known()?.quorate)).await;
}

async fn quorum_watch(service: &str) {
    let watch = quorum_builder(service).connect().await.unwrap().watch().await.unwrap();
    expect_loss_and_return(|| Some(watch.now().known()?.quorate)).await;
}

/// Uses every service that a watch may ask, and the key that shows whether there are statistics.
async fn watches_beside_cmap(service: &str) {
    let cmap = cmap_client(service).await;
    assert_eq!(cmap.get::<String>("runtime.members.1.status").await.unwrap(), "joined");
    tokio::join!(Box::pin(idle_votequorum_watch(service)), Box::pin(quorum_watch(service)));
}

async fn keep_alive(service: &str) {
    let client = quorum_builder(service).keep_alive(SECOND).connect().await.unwrap();
    let mut watch = client.watch().await.unwrap();
    watch.wait_for(|state| state.known().is_some_and(|view| !view.quorate)).await.unwrap();
    watch
        .wait_for(|state| state.known().is_some_and(|view| view.members.len() == 3))
        .await
        .unwrap();
    watch.wait_for(|state| state.known().is_none()).await.unwrap();
    watch.wait_for(quorum::QuorumState::is_quorate).await.unwrap();
}

async fn join_and_watch(builder: confd_ha::Builder) {
    let has = |role| move |state: &WatchState| state.known().is_some_and(|view| view.role == role);
    let client = builder.connect().await.unwrap();
    let mut watch = client.watch().await.unwrap();
    let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
    client.be_secondary_joined("node2", primary).await.unwrap();
    watch.wait_for(has(HaState::Secondary)).await.unwrap();
    watch.wait_for(has(HaState::None)).await.unwrap();
    client.be_primary("node2").await.unwrap();
    watch.wait_for(has(HaState::Primary)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn listing_passes() {
    assert_passes("listing", listing).await;
}

#[tokio::test(start_paused = true)]
async fn list_of_nodes_passes() {
    assert_passes("nodes", nodes).await;
}

/// This one was recorded with the fake. It has reads of the nodes' keys, and no listing.
#[tokio::test(start_paused = true)]
async fn list_of_configured_nodes_passes() {
    assert_passes("configured_nodes", async |service| {
        let nodes = cmap_client(service).await.configured_nodes().await.unwrap();
        assert_eq!(members(&nodes), [1, 2, 3]);
        assert_eq!(nodes.by_name("n2").unwrap().addresses[&0], "10.9.8.2");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn watch_of_nodes_passes() {
    assert_passes("watch_nodes", watch_nodes).await;
}

#[tokio::test(start_paused = true)]
async fn watch_of_votequorum_passes() {
    assert_passes("votequorum_watch", votequorum_watch).await;
    assert_passes("idle_votequorum_watch", idle_votequorum_watch).await;
}

#[tokio::test(start_paused = true)]
async fn watch_of_quorum_passes() {
    assert_passes("quorum_watch", quorum_watch).await;
}

#[tokio::test(start_paused = true)]
async fn watches_beside_cmap_pass() {
    assert_passes("watches_beside_cmap", watches_beside_cmap).await;
}

#[tokio::test(start_paused = true)]
async fn watch_with_keep_alives_sees_the_recorded_hang() {
    assert_passes("keep_alive", keep_alive).await;
}

#[tokio::test(start_paused = true)]
async fn join_and_watch_of_confd_pass() {
    let playback = replay("join_and_watch");
    let verified = playback.verify(Box::pin(join_and_watch(builder_for(&playback)))).await;
    assert_eq!(verified.unwrap(), Some(()));
}
