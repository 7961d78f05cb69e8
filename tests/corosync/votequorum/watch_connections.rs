//! The connections and the thread behind a watch: kept while they work, and gone with the runtime.

use std::fs;

use futures::StreamExt;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_fixtures::live::{self, QbIpcType, Signal};
use quorate_tests::host::can_switch_users;
use quorate_tests::live::{Node, has_corosync, skip_unless};
use quorate_tests::runtime::{Background, current_thread, multi_thread, paused, run_on};
use quorate_tests::testbed::{Setup, THREE};
use quorate_tests::victim::{Victim, is_victim, report_step};
use rustix::process::Uid;
use rustix::thread::{CapabilitySet, capabilities, set_capabilities, set_thread_res_uid};
use tokio::time::{sleep, timeout};
use votequorum::{ConnectOptions, ErrorKind, Reconnect, Vote};

use super::access::{NOBODY, become_nobody};
use super::monitor::{MINUTE, SECOND};
use super::watch_evidence::Watches;
use crate::cpg::voter::Voter;

/// Starts a fake that admits only root.
fn fake_for_root(services: &[ServiceName]) -> FakeCorosync {
    let builder = FakeCorosync::builder(Config::new([1, 2, 3])).unique_name();
    builder.services(services.iter().copied()).uids([0]).start().unwrap()
}

/// Changes the user of the calling thread, which can change it back.
fn act_as(uid: u32) {
    let uid = Uid::from_raw(uid);
    set_thread_res_uid(uid, uid, Uid::ROOT).expect("root may do that");
    // A fake with a paused clock runs on this thread, and still has to remove root's directories.
    let mut sets = capabilities(None).unwrap();
    sets.effective |= sets.permitted & CapabilitySet::FOWNER;
    set_capabilities(None, sets).unwrap();
}

#[tokio::test(start_paused = true)]
async fn watches_recover_from_a_long_silence_without_a_new_connection() {
    let silences = [(Fault::Congest, Fault::Relieve), (Fault::StopReading, Fault::ResumeReading)];
    for (begin, end) in silences {
        // Without votequorum, the quorum service's watch follows that service.
        for services in [&ServiceName::ALL[..], &[ServiceName::Quorum]] {
            let builder = FakeCorosync::builder(Config::new([1, 2, 3])).unique_name();
            let fake = builder.services(services.iter().copied()).start().unwrap();
            let builder = corosync_quorum::Client::builder();
            let client = builder.connect_options(fake.node(1).connect_options()).connect().await;
            let mut watch = client.unwrap().watch().await.unwrap();
            fake.inject(Fault::KeepOut);
            fake.inject(begin.clone());
            sleep(2 * MINUTE).await;
            assert!(watch.now().known().is_none());
            fake.inject(end.clone());
            let recovered = timeout(10 * SECOND, watch.wait_for(|now| now.is_quorate())).await;
            recovered.unwrap_or_else(|_| panic!("after {begin:?} of {services:?}")).unwrap();
        }
    }
}

#[test]
#[ignore = "slow"]
fn watches_that_may_not_connect_again_recover_after_the_device_has_voted() {
    Setup { nodes: 2, device: true, token: 3 * SECOND, ..THREE }.on_live(async |bed| {
        let node = bed.cluster().node(1);
        let voter = Voter::connect(bed, 1).await;
        voter.register(2).await;

        // A test cannot drop the privileges of all its threads, so corosync withdraws those of a user.
        let admission = format!("uidgid.uid.{NOBODY}");
        node.tool("corosync-cmapctl", &["-s", &admission, "u8", "1"]);
        let unprivileged = Background::start(Some(node.namespace()));
        let connect = async {
            become_nobody();
            Watches::connect(ConnectOptions::new("votequorum")).await
        };
        let mut watches = unprivileged.handle().spawn(connect).await.unwrap();
        watches.until(Some(true)).await;
        node.tool("corosync-cmapctl", &["-d", &admission]);

        bed.signal(2, Signal::TERM);
        watches.until(None).await;
        // Longer than the deadline of a call, and than any evidence of the token lasts.
        sleep(9 * SECOND).await;
        voter.vote(1, Vote::Yes).await;
        watches.until(Some(true)).await;
        assert!(node.stderr().contains("Denied connection attempt"));
    });
}

#[test]
fn a_watch_ends_with_the_error_if_it_has_lost_a_connection_and_is_denied_another() {
    skip_unless!(can_switch_users());
    let scenario = async |services| {
        let fake = fake_for_root(services);
        let builder = votequorum::Client::builder().connect_options(fake.node(1).connect_options());
        let client = builder.connect().await.unwrap();
        let mut watch = client.watch().await.unwrap();
        act_as(NOBODY);
        fake.inject_newest(Fault::CloseOnRequest);
        let ended = timeout(MINUTE, watch.wait_for(|_| false)).await.expect("the watch ends");
        assert_eq!(ended.unwrap_err().kind(), ErrorKind::AccessDenied);
        assert!(watch.now().known().is_none());
        assert_eq!(watch.next().await.unwrap().unwrap_err().kind(), ErrorKind::AccessDenied);
        assert!(watch.next().await.is_none());
        client.local_info().await.unwrap();

        act_as(0);
        assert!(client.watch().await.unwrap().now().is_quorate());
    };
    // The newest connection of a watch is that to cmap, or else the second to votequorum.
    for services in [&ServiceName::ALL[..], &[ServiceName::Votequorum]] {
        std::thread::spawn(move || run_on(&paused(), scenario(services))).join().unwrap();
    }
}

/// Pacemaker admits its users only some time after corosync has started.
#[test]
fn watches_wait_with_their_clients_for_a_restarted_daemon_to_admit_them() {
    skip_unless!(can_switch_users());
    let scenario = async || {
        let fake = fake_for_root(&ServiceName::ALL);
        let options = fake.node(1).connect_options();
        let votes = votequorum::Client::builder().connect_options(options.clone());
        let quorum = corosync_quorum::Client::builder().connect_options(options);
        let votes = votes.reconnect(Reconnect::new()).connect().await.unwrap();
        let quorum = quorum.reconnect(Reconnect::new()).connect().await.unwrap();
        let mut watches =
            Watches { votes: votes.watch().await.unwrap(), quorum: quorum.watch().await.unwrap() };
        act_as(NOBODY);
        fake.inject(Fault::Die);
        watches.until(None).await;
        sleep(MINUTE).await;
        act_as(0);
        watches.until(Some(true)).await;
    };
    std::thread::spawn(move || run_on(&paused(), scenario())).join().unwrap();
}

/// A child that is forked at that point would keep those connections open.
#[test]
fn a_dropped_runtime_leaves_no_connection_of_a_watch() {
    skip_unless!(has_corosync());
    let node = Node::start(&live::Config::single(QbIpcType::Shm));
    let body = "votequorum::watch_connections::child_body_drops_runtimes_with_watches";
    let mut child = Victim::start(node.namespace(), body);
    child.wait_for_steps(1);
    assert_eq!(child.wait(), Some(0));
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_drops_runtimes_with_watches() {
    if !is_victim() {
        return;
    }
    for round in 0..40 {
        let runtime = if round < 20 { current_thread() } else { multi_thread(2) };
        let watches = run_on(&runtime, Watches::connect(ConnectOptions::new("votequorum")));
        let _kept = (round % 2 == 0).then_some(watches);
        drop(runtime);
        let maps = fs::read_to_string("/proc/self/maps").unwrap();
        assert!(!maps.contains("/qb-"), "round {round}: {maps}");
    }
    report_step();
}
