//! Captures of a `QuorumDevice` of 0.1.2, which did not read the daemon's settings, still replay.
//!
//! `capture record` of 0.1.2 (674811b3) recorded the program [`device`], built from that release. The
//! daemon's timeout was 2 s, and the device voted as for the default of 10 s.

use std::time::Duration;

use quorate_fixtures::captures::Recording;
use quorate_fixtures::replay::{CorosyncReplay, Playback};
use votequorum::{Client, Error, QuorumDevice, Vote};

async fn device(service: &str, vote: Vote) -> Result<(), Error> {
    let uid = rustix::process::geteuid().as_raw();
    let client = Client::builder().service(service).server_uids([uid]).connect().await?;
    let shutdown = tokio::time::sleep(Duration::from_secs(8));
    QuorumDevice::new("Witness").run(&client, shutdown, |_| async { vote }).await
}

fn load(name: &str) -> Recording {
    Recording::load(quorate_tests::root().join("tests/library/released_device").join(name)).unwrap()
}

/// The recorded program passes, and one that votes differently does not.
async fn assert_verifies(name: &str) {
    let playback = Playback::start(load(name)).unwrap();
    let output = playback.verify(device(playback.service(), Vote::Yes)).await.unwrap();
    output.expect("the program ends").unwrap();

    let playback = Playback::start(load(name)).unwrap();
    let error = playback.verify(device(playback.service(), Vote::No)).await.unwrap_err();
    assert!(error.to_string().contains("QDEVICE_POLL"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn capture_of_votequorum_passes_verify() {
    assert_verifies("votequorum.json").await;
}

/// The replay serves cmap, but the capture has no traffic with it.
#[tokio::test(start_paused = true)]
async fn capture_of_all_services_passes_verify() {
    assert_verifies("all.json").await;
}

#[tokio::test(start_paused = true)]
async fn programs_own_unrecorded_read_of_the_timeout_fails() {
    let playback = Playback::start(load("all.json")).unwrap();
    let service = format!("{}-cmap", playback.service());
    let cmap = corosync_cmap::Client::builder().service(service).server_uids([playback.uid()]);
    let program = async { cmap.connect().await?.get::<u32>("quorum.device.timeout").await };
    let error = playback.verify(program).await.unwrap_err();
    assert!(error.to_string().contains("quorum.device.timeout"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn capture_of_votequorum_passes_the_strict_replay() {
    let Recording::Corosync(capture) = load("votequorum.json") else { panic!("not of corosync") };
    let service = format!("released-device-{}", std::process::id());
    let replay = CorosyncReplay::publish(capture, &service).unwrap();
    let (played, ran) = tokio::join!(replay.play(), device(&service, Vote::Yes));
    played.unwrap();
    ran.unwrap();
}
