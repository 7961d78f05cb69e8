//! Captures of a `QuorumDevice` of earlier releases still replay.
//!
//! Each release's `capture record` recorded the program [`device`], built from that release. The device
//! of 0.1.2 read no settings. That of 0.1.3 read them only if cmap answered, and with a larger buffer.

use std::time::Duration;

use quorate_fixtures::captures::Recording;
use quorate_fixtures::replay::{CorosyncReplay, Playback};
use votequorum::{Client, CsError, Error, QuorumDevice, RingId, Vote};

/// Each release, and for how many seconds its device ran.
const RELEASES: [(&str, u64); 2] = [("0.1.2", 8), ("0.1.3", 7)];

async fn connect(service: &str) -> Result<Client, Error> {
    let uid = rustix::process::geteuid().as_raw();
    Client::builder().service(service).server_uids([uid]).connect().await
}

async fn device(service: &str, seconds: u64, vote: Vote) -> Result<(), Error> {
    let client = connect(service).await?;
    let shutdown = tokio::time::sleep(Duration::from_secs(seconds));
    QuorumDevice::new("Witness").run(&client, shutdown, |_| async { vote }).await
}

fn load(release: &str, name: &str) -> Recording {
    let directory = quorate_tests::root().join("tests/library/released_device");
    Recording::load(directory.join(release).join(name)).unwrap()
}

/// The recorded program passes, and one that votes differently does not.
async fn assert_verifies(name: &str) {
    for (release, seconds) in RELEASES {
        let playback = Playback::start(load(release, name)).unwrap();
        let output = playback.verify(device(playback.service(), seconds, Vote::Yes)).await.unwrap();
        output.expect("the program ends").unwrap();

        let playback = Playback::start(load(release, name)).unwrap();
        let error =
            playback.verify(device(playback.service(), seconds, Vote::No)).await.unwrap_err();
        assert!(error.to_string().contains("QDEVICE_POLL"), "{release}: {error}");
    }
}

#[tokio::test(start_paused = true)]
async fn capture_of_votequorum_passes_verify() {
    assert_verifies("votequorum.json").await;
}

/// The device of 0.1.3 voted every 2 s, so today's has to get the recorded timeout.
#[tokio::test(start_paused = true)]
async fn capture_of_all_services_passes_verify() {
    assert_verifies("all.json").await;
}

/// The device of 0.1.3 voted every 6 s here, which is less often than today's.
#[tokio::test(start_paused = true)]
async fn capture_with_a_long_timeout_passes_verify() {
    let playback = Playback::start(load("0.1.3", "long_timeout.json")).unwrap();
    let output = playback.verify(device(playback.service(), 7, Vote::Yes)).await.unwrap();
    output.expect("the program ends").unwrap();
}

#[tokio::test(start_paused = true)]
async fn device_that_votes_less_often_than_recorded_fails() {
    let playback = Playback::start(load("0.1.3", "all.json")).unwrap();
    let program = async {
        let client = connect(playback.service()).await?;
        let device = QuorumDevice::new("Witness").timeout(Duration::from_secs(600));
        device.run(&client, std::future::pending::<()>(), |_| async { Vote::Yes }).await
    };
    let error = playback.verify(program).await.unwrap_err();
    assert!(error.to_string().contains("QDEVICE_POLL"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn programs_own_unrecorded_read_of_the_timeout_fails() {
    let playback = Playback::start(load("0.1.2", "all.json")).unwrap();
    let service = format!("{}-cmap", playback.service());
    let cmap = corosync_cmap::Client::builder().service(service).server_uids([playback.uid()]);
    let program = async { cmap.connect().await?.get::<u32>("quorum.device.timeout").await };
    let error = playback.verify(program).await.unwrap_err();
    assert!(error.to_string().contains("quorum.device.timeout"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn capture_of_votequorum_passes_the_strict_replay() {
    for (release, seconds) in RELEASES {
        let Recording::Corosync(capture) = load(release, "votequorum.json") else {
            panic!("not of corosync")
        };
        let service = format!("released-device-{release}-{}", std::process::id());
        let replay = CorosyncReplay::publish(capture, &service).unwrap();
        let (played, ran) = tokio::join!(replay.play(), device(&service, seconds, Vote::Yes));
        played.unwrap();
        ran.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn one_unrecorded_read_is_refused_after_the_reply_to_a_vote() {
    let playback = Playback::start(load("0.1.2", "all.json")).unwrap();
    let mut first = None;
    let program = async {
        let client = connect(playback.service()).await?;
        client.qdevice_register("Witness").await?;
        let vote = client.qdevice_poll("Witness", Vote::Yes, RingId::new(1.into(), 5));
        let (voted, read) = tokio::join!(biased; vote, client.local_info());
        voted?;
        first = read.unwrap_err().status();
        client.local_info().await
    };
    let error = playback.verify(program).await.unwrap_err();
    assert_eq!(first, Some(CsError::NotSupported));
    assert!(error.to_string().contains("GETINFO"), "{error}");
}
