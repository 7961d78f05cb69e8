//! Runtimes that do not run a monitor.

use std::sync::mpsc;
use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::wait_until;
use quorate_tests::fake::{self, Fake};
use quorate_tests::runtime;
use quorate_tests::testbed::THREE;
use quorate_tests::text::assert_says;
use tokio::task::spawn_blocking;
use tokio::time::advance;
use votequorum::{Monitor, MonitorBuilder, Reason, Verdict};

use super::SHORT;

fn monitor(fake: &Fake) -> MonitorBuilder {
    Monitor::builder().connect_options(fake.options(1, ServiceName::Votequorum))
}

#[test]
fn blocking_the_runtime_of_a_monitor() {
    let fake = Fake::start(fake::builder(Config::new([1])));
    let runtime = runtime::multi_thread(1);
    let mut quorum = runtime.block_on(monitor(&fake).max_silence(SHORT).connect()).unwrap();
    runtime.block_on(quorum.wait_for(Verdict::is_quorate)).unwrap();

    let (unblock, blocked) = mpsc::channel::<()>();
    runtime.spawn(async move { blocked.recv() });
    let silent = Verdict::Unknown(Reason::Silent);
    wait_until("the verdict expires", || quorum.now() == silent);
    let said = ["no recent reply", "possible causes: a blocked tokio runtime"];
    assert_says(&silent, &said, &["does not answer"]);

    let (_unblock, blocked) = mpsc::channel::<()>();
    runtime.spawn(async move { spawn_blocking(move || blocked.recv()).await });
    drop(unblock);
    runtime.block_on(quorum.wait_for(Verdict::is_quorate)).unwrap();
}

/// The monitor has a reply before it has read the token's age again.
#[test]
fn a_monitor_that_runs_again_does_not_say_that_the_token_is_lost() {
    THREE.on_fake(async |bed| {
        let mut quorum = monitor(bed.fake()).connect().await.unwrap();
        quorum.wait_for(Verdict::is_quorate).await.unwrap();
        advance(Duration::from_secs(20)).await;
        let stale = Verdict::Unknown(Reason::NoToken);
        quorum.wait_for(|now| *now == stale).await.unwrap();
        assert_says(&stale, &["no recent evidence"], &["does not receive"]);

        quorum.wait_for(Verdict::is_quorate).await.unwrap();
    });
}

#[test]
fn dropping_the_runtime_of_a_monitor() {
    let fake = Fake::start(fake::builder(Config::new([1])));
    let mut orphan = runtime::block_on(monitor(&fake).connect()).unwrap();
    runtime::block_on(async {
        let error = orphan.wait_for(|_| false).await.unwrap_err();
        assert_says(&error, &["runtime has shut down", "start another monitor"], &["reconnect"]);

        monitor(&fake).connect().await.unwrap().wait_for(Verdict::is_quorate).await.unwrap();
    });
}
