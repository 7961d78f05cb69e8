//! While a ring waits for the quorum device, corosync suspends its connections to all services but
//! votequorum. It spins for as long as a request waits on one of them.

use std::sync::mpsc;
use std::time::Duration;

use corosync_cmap::{Prefix, Stats};
use corosync_cpg::view::Group;
use futures::StreamExt;
use quorate_fixtures::live::Signal;
use quorate_tests::live::{Cluster, over_each_transport, time_shared};
use quorate_tests::runtime::Background;
use tokio::time::{sleep, timeout};
use votequorum::{Event, Monitor, TrackFlags, Vote};

use crate::reloads::Stateless;

const KEEP_ALIVE: Duration = Duration::from_millis(500);
const LONG: Duration = Duration::from_secs(60);

/// Opens every handle of every client, and leaves it to a task that waits for its next item.
async fn spawn_idle_handles() -> Result<(), votequorum::Error> {
    let votes = votequorum::Client::builder().keep_alive(KEEP_ALIVE).connect().await?;
    tokio::spawn(Monitor::connect().await?.count());
    tokio::spawn(votes.watch().await?.count());
    tokio::spawn(votes.track(TrackFlags::CHANGES, 0).await?.count());

    let quorum = corosync_quorum::Client::builder().keep_alive(KEEP_ALIVE).connect().await?;
    tokio::spawn(quorum.watch().await?.count());
    tokio::spawn(quorum.track(TrackFlags::CHANGES).await?.count());

    let cmap = corosync_cmap::Client::builder().keep_alive(KEEP_ALIVE).connect().await?;
    tokio::spawn(cmap.watch(Prefix::new("runtime.members.").unwrap()).await?.count());
    tokio::spawn(corosync_cmap::Client::connect().await?.watch_nodes().await?.count());
    let stats = Stats::builder().keep_alive(KEEP_ALIVE).connect().await?;
    tokio::spawn(stats.watch("stats.srp.orf_token_rx").await?.count());

    let cfg = corosync_cfg::Client::builder().keep_alive(KEEP_ALIVE).connect().await?;
    tokio::spawn(cfg.shutdown_requests().await?.count());

    let cpg = corosync_cpg::Client::builder().keep_alive(KEEP_ALIVE).connect().await?;
    let (member, events) = cpg.join("plain").await?;
    tokio::spawn(async move { (events.count().await, member) });
    tokio::spawn(Group::builder().join("views").await?.count());
    let replica = Group::builder().replica("replicas", Stateless).await?;
    tokio::spawn(async move { (sleep(LONG).await, replica) });
    Ok(())
}

/// Blocks the runtime until the returned value is dropped.
fn pause(runtime: &Background) -> impl Sized + use<> {
    let (send_paused, paused) = mpsc::channel();
    let (resume, resumed) = mpsc::channel::<()>();
    runtime.handle().spawn(async move {
        send_paused.send(()).unwrap();
        resumed.recv().unwrap_err();
    });
    paused.recv().unwrap();
    resume
}

#[test]
#[ignore = "slow"]
fn no_handle_makes_corosync_spin_while_a_ring_waits_for_the_device() {
    over_each_transport(|transport| {
        let cluster = Cluster::start_with(2, transport, |config| {
            time_shared(config).qdevice(120_000, 120_000).token(Duration::from_secs(3))
        });
        cluster.wait_for_cpg();
        let node = cluster.node(1);
        node.run_multi_thread(async || {
            let device = votequorum::Client::connect().await.unwrap();
            let mut track = device.track(TrackFlags::CHANGES, 0).await.unwrap();
            let mut next_ring = async || loop {
                let event = timeout(LONG, track.next()).await.unwrap().unwrap().unwrap();
                if let Event::Nodelist(nodelist) = event {
                    return nodelist.ring_id;
                }
            };
            device.qdevice_register("Q").await.unwrap();
            device.qdevice_poll("Q", Vote::Yes, next_ring().await).await.unwrap();
            let handles = Background::start(Some(node.namespace()));
            handles.handle().spawn(spawn_idle_handles()).await.unwrap().unwrap();

            // No client can withdraw a request that crosses the start of the suspension. So the
            // handles rest until it has begun, and the call lets corosync read what they have sent.
            let paused = pause(&handles);
            let cmap = corosync_cmap::Client::connect().await.unwrap().with_timeout(LONG);
            cmap.get::<String>("totem.cluster_name").await.unwrap();
            cluster.node(2).end(Signal::TERM);
            let ring = next_ring().await;
            drop(paused);

            let call = tokio::spawn(async move { cmap.get::<String>("totem.cluster_name").await });
            // Longer than any keep-alive's interval.
            sleep(Duration::from_millis(2500)).await;
            node.assert_does_not_spin();

            assert!(!call.is_finished(), "the ring still waits");
            device.qdevice_poll("Q", Vote::Yes, ring).await.unwrap();
            call.await.unwrap().unwrap();
        });
    });
}
