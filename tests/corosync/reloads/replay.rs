//! Captures of `watch_nodes` across reloads.

use std::sync::Arc;

use corosync_cmap::{ConnectOptions, NodesState};
use quorate_fixtures::captures::Recording;
use quorate_fixtures::live::QbIpcType;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::Playback;
use quorate_tests::live::{Cluster, has_corosync, skip_unless};
use quorate_tests::reload::{accept, entry};
use quorate_tests::runtime;
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::{Daemons, SECOND, cmap_beside, conf, count};

/// Returns the first three states. Calls `next` with the number of states so far.
async fn program(options: ConnectOptions, next: impl AsyncFn(usize)) -> Vec<NodesState> {
    let mut watch = cmap_beside(options).await.watch_nodes().await.unwrap();
    let mut states = vec![watch.last().clone()];
    while states.len() < 3 {
        let (state, ()) = tokio::join!(watch.changed(), next(states.len()));
        states.push(state.unwrap().clone());
    }
    // A recorder needs a moment for the requests that end the listings.
    sleep(SECOND / 20).await;
    states
}

fn assert_replays(runtime: &Runtime, recording: &Recording, recorded: &[NodesState]) {
    assert_eq!(Vec::from_iter(recorded.iter().map(count)), [3, 4, 3].map(Some));
    for run in 1..=20 {
        runtime.block_on(async {
            let playback = Playback::start(recording.clone()).unwrap();
            let options = ConnectOptions::new(playback.service()).server_uids([playback.uid()]);
            let replayed = playback.verify(program(options, async |_| {})).await.unwrap();
            assert_eq!(replayed.as_deref(), Some(recorded), "run {run}");
        });
    }
}

#[test]
fn a_capture_of_the_fake_replays_with_the_recorded_nodes() {
    let runtime = runtime::paused();
    let (states, recording) = runtime.block_on(async {
        let daemons = Daemons::start();
        let (proxy, options) = daemons.record().await;
        let reload = async |step| {
            sleep(SECOND).await;
            daemons.reload(conf(if step == 1 { 4 } else { 3 })).await.unwrap();
        };
        (program(options, reload).await, proxy.finish())
    });
    assert_replays(&runtime, &recording, &states);
}

/// The real clock needs an idle host.
#[test]
#[ignore = "nightly"]
fn nightly_a_capture_of_corosync_replays_with_the_recorded_nodes() {
    skip_unless!(has_corosync());
    let cluster = Arc::new(Cluster::start(3, QbIpcType::Shm));
    cluster.wait_for_cpg();
    let reload = async |step| {
        sleep(SECOND / 2).await;
        let cluster = Arc::clone(&cluster);
        let edit = move || match step {
            1 => accept(&cluster.nodes, &[(&entry(3), &(entry(3) + &entry(4)))]),
            _ => accept(&cluster.nodes, &[(&entry(4), "")]),
        };
        tokio::task::spawn_blocking(edit).await.unwrap();
    };
    let (states, recording) = cluster.node(1).run(async || {
        let mut proxy = Proxy::new();
        proxy.corosync(ConnectOptions::new("votequorum"), "recorded").await.unwrap();
        (program(ConnectOptions::new("recorded"), reload).await, proxy.finish())
    });
    for runtime in [runtime::paused(), runtime::multi_thread(2)] {
        assert_replays(&runtime, &recording, &states);
    }
}
