//! Captures: one that is recorded here, and those of other hosts.

use std::path::Path;

use qbipc::ConnectOptions;
use quorate_codec::votequorum::{Event, Request};
use quorate_fixtures::captures::corosync::{self, Capture, Channel};
use quorate_fixtures::captures::{Decoded, Recording};
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_fixtures::record::Recorder;
use votequorum::{NodeId, RingId, TrackFlags, Vote};

use crate::daemon::on_both_transports;

/// Returns the ring ids in the notifications and the polls of a votequorum capture.
fn ring_ids(capture: &Capture) -> Vec<RingId> {
    let ring_id = |recorded: &corosync::Recorded| match recorded.channel {
        Channel::Event => match Event::decode(&recorded.bytes).unwrap() {
            Event::Nodelist(nodelist) => Some(nodelist.ring_id),
            _ => None,
        },
        Channel::Request => match Request::decode(&recorded.bytes).unwrap() {
            Request::QdevicePoll(poll) => Some(poll.ring_id),
            _ => None,
        },
        _ => None,
    };
    capture.messages.iter().filter_map(ring_id).collect()
}

#[test]
fn a_recording_keeps_its_ring_ids() {
    on_both_transports(async |daemon| {
        let ring_id = daemon.ring_id();
        let recorder = Recorder::listen("recorded", ConnectOptions::new("votequorum")).await;
        let program = async {
            let client = votequorum::Client::builder().service("recorded").connect().await.unwrap();
            let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
            track.next().await.unwrap().unwrap();
            client.qdevice_register("device").await.unwrap();
            client.qdevice_poll("device", Vote::Yes, ring_id).await.unwrap();
        };
        let (capture, ()) = tokio::join!(recorder.unwrap().record(), program);
        let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("recorded.json");
        Recording::Corosync(capture.unwrap()).save(&file).unwrap();
        assert_eq!(ring_ids(&Capture::load(file).unwrap()), [ring_id, ring_id]);
    });
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the captures are little-endian")]
fn captures_of_64_bit_hosts_decode() {
    let mut paths = 0;
    for service in ServiceName::ALL {
        for capture in corosync::of_service(service.as_str()).unwrap() {
            let decoded = capture.decode().unwrap_or_else(|error| panic!("{error}"));
            let messages = decoded.iter().map(Decoded::message);
            let responses = messages.filter(|message| message.name == "authenticate response");
            for path in responses.filter_map(|response| response.fields.get("request")?.as_str()) {
                assert!(path.is_empty() || path.starts_with("/dev/shm/qb-"), "{path}");
                paths += usize::from(!path.is_empty());
            }
        }
    }
    assert!(paths > 10, "{paths} paths");

    let file = corosync::directory().join("single-shm-qdevice.json");
    let expected = [RingId::new(NodeId::new(1), 5); 3];
    assert_eq!(ring_ids(&Capture::load(file).unwrap()), expected);
}
