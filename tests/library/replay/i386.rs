//! A capture from i386, whose ring ids have a layout of their own.
//!
//! `lab/architectures` recorded it: a client of corosync 3.1.7 tracks the membership, and polls a device.

use std::path::PathBuf;

use quorate_fixtures::captures::Recording;
use quorate_fixtures::captures::corosync::Capture;
use quorate_fixtures::replay::Playback;
use serde_json::{Value, json};
use votequorum::{Client, Event, NodeId, RingId, TrackFlags, Vote};

const RING_ID: RingId = RingId::new(NodeId::new(1), 0x0102_0304_0506_0705);

fn file() -> PathBuf {
    quorate_tests::root().join("tests/library/replay/i386.json")
}

fn as_json() -> Value {
    serde_json::from_slice(&std::fs::read(file()).unwrap()).unwrap()
}

fn load(text: String) -> Result<Recording, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    Recording::load(&file).map_err(|error| error.to_string())
}

fn assert_has_ring_ids(recording: &Recording) {
    let decoded = recording.decode().unwrap();
    let ring_ids = decoded.iter().filter_map(|decoded| decoded.message().fields.get("ring_id"));
    let seqs: Vec<_> = ring_ids.map(|ring_id| &ring_id["seq"]).collect();
    assert_eq!(seqs, [RING_ID.seq; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_client_of_this_host_repeats_it() {
    let playback = Playback::start(Recording::load(file()).unwrap()).unwrap();
    let builder = Client::builder().service(playback.service()).server_uids([playback.uid()]);
    let program = async {
        let client = builder.connect().await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
        let Some(Ok(Event::Nodelist(nodelist))) = track.next().await else { panic!("no nodelist") };
        assert_eq!(nodelist.ring_id, RING_ID);
        client.qdevice_register("device").await.unwrap();
        client.qdevice_poll("device", Vote::Yes, RING_ID).await.unwrap();
    };
    assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some(()));
}

#[test]
fn saving_it_here_keeps_the_ring_ids() {
    let saved = tempfile::NamedTempFile::new().unwrap();
    Recording::load(file()).unwrap().save(&saved).unwrap();
    assert_has_ring_ids(&Recording::load(&saved).unwrap());
}

#[test]
fn its_journal_has_the_same_ring_ids() {
    let mut capture = as_json();
    let messages = std::mem::replace(&mut capture["messages"], json!([]));
    let entries = messages.as_array().unwrap().iter().map(|message| json!({ "corosync": message }));
    let lines = std::iter::once(json!({ "journal": { "corosync": capture } })).chain(entries);
    let lines: Vec<_> = lines.map(|line| line.to_string()).collect();
    assert_has_ring_ids(&load(lines.join("\n")).unwrap());
}

#[test]
fn an_unknown_abi_is_refused() {
    let mut capture = as_json();
    capture["abi"] = "m68k".into();
    let error = load(capture.to_string()).unwrap_err();
    assert!(error.contains("unknown variant `m68k`"), "{error}");
}

#[test]
#[cfg_attr(target_arch = "x86", ignore = "it needs no conversion here")]
fn it_is_not_decoded_without_conversion() {
    let capture: Capture = serde_json::from_value(as_json()).unwrap();
    let error = capture.decode().unwrap_err().to_string();
    assert!(error.contains("another architecture"), "{error}");
}
