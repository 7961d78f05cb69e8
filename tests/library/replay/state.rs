//! Requests that a capture lacks are answered from the state that it shows, and only from that.

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::BytesMut;
use confd_ha::{HaState, Node, WatchState};
use futures::future::join_all;
use qbipc::{ConnectOptions, Connection};
use quorate::{cmap, quorum};
use quorate_codec::cmap::iter::{IterInit, IterNext};
use quorate_codec::cmap::{Prefix, Reply, Request, Response};
use quorate_codec::qb::CsError;
use quorate_fixtures::captures::Recording;
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_fixtures::replay::{Playback, ReplayError};
use quorate_tests::runtime::{multi_thread, paused, run_on};
use quorate_tests::thorough::repetitions;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use votequorum::{Monitor, Reason, Verdict};

use super::confd::{Recorded, builder_for};
use super::playback::{cmap_client, recording_of, saved};
use super::{Raw, connect, our_uid, released};

const SECOND: Duration = Duration::from_secs(1);

/// A client of cmap that sends each request as it is told.
struct Lister(Raw);

impl Lister {
    async fn connect(service: &str) -> Self {
        let options = ConnectOptions::new(ServiceName::Cmap.beside(service)).server_uids(our_uid());
        Self(Raw(options.connect().await.unwrap()))
    }

    async fn call(&mut self, request: Request) -> Result<Reply, CsError> {
        let mut bytes = BytesMut::new();
        request.encode(&mut bytes);
        self.0.send_bytes(&bytes).await;
        Response::decode(&self.0.next(Connection::pop_response).await).unwrap().result
    }

    async fn begin(&mut self, prefix: &str) -> IterNext {
        let prefix = if prefix.is_empty() { Prefix::all() } else { Prefix::new(prefix).unwrap() };
        let Ok(Reply::IterInit(iteration)) =
            self.call(Request::IterInit(IterInit { prefix })).await
        else {
            panic!("the listing is refused");
        };
        IterNext { handle: iteration.handle }
    }

    async fn next(&mut self, listing: IterNext) -> Option<String> {
        match self.call(Request::IterNext(listing)).await {
            Ok(Reply::IterNext(found)) => Some(found.key.as_str().to_owned()),
            Err(CsError::NoSections) => None,
            other => panic!("{other:?}"),
        }
    }
}

/// Records a listing that stops at the key `last`, or at its end.
async fn record_listing(prefix: &str, last: Option<&str>) -> Recording {
    recording_of(async |fake, service| {
        let other = cmap_client(fake.service()).await;
        for key in ["app.a.1", "app.a.2", "app.b.1", "app.b.2", "app.c.1"] {
            other.set(key, 1_u32).await.unwrap();
        }
        let mut lister = Lister::connect(service).await;
        let listing = lister.begin(prefix).await;
        while lister.next(listing).await.as_deref() != last {}
        sleep(10 * SECOND).await;
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn listings_with_any_prefix_have_their_own_iterators() {
    for recorded in ["", "app."] {
        let playback = Playback::start(record_listing(recorded, None).await).unwrap();
        let program = async {
            let mut lister = Lister::connect(playback.service()).await;
            let mut listings = Vec::new();
            for prefix in ["app.a.", "app.b.", "app.a.", "app.none."] {
                listings.push((lister.begin(prefix).await, Vec::new()));
            }
            // The last two rounds are past the end.
            for _ in 0..4 {
                for (listing, keys) in &mut listings {
                    keys.extend(lister.next(*listing).await);
                }
            }
            Vec::from_iter(listings.into_iter().map(|(_, keys)| keys.join(" ")))
        };
        let listed = playback.verify(program).await.unwrap().unwrap();
        assert_eq!(listed, ["app.a.1 app.a.2", "app.b.1 app.b.2", "app.a.1 app.a.2", ""]);
    }
}

#[tokio::test(start_paused = true)]
async fn listing_fails_where_the_capture_does_not_show_all_its_keys() {
    for (recorded, last, prefix, expected) in [
        ("", Some("app.b.1"), "app.a.", Ok(2)),
        ("", Some("app.b.1"), "app.b.", Err("the recorded listing stops before its end")),
        ("", Some("app.b.1"), "app.c.", Err("the recorded listing stops before its end")),
        ("app.a.", None, "app.", Err("never recorded: cmap ITER_INIT")),
    ] {
        let playback = Playback::start(record_listing(recorded, last).await).unwrap();
        let program = async {
            let mut lister = Lister::connect(playback.service()).await;
            let listing = lister.begin(prefix).await;
            let mut count = 0;
            while lister.next(listing).await.is_some() {
                count += 1;
            }
            count
        };
        match (playback.verify(program).await, expected) {
            (Ok(count), Ok(expected)) => assert_eq!(count, Some(expected)),
            (Err(error), Err(expected)) => assert!(error.to_string().contains(expected), "{error}"),
            other => panic!("{prefix}: {other:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn key_is_absent_only_if_a_listing_shows_that() {
    let recording = record_listing("", Some("app.b.1")).await;
    for (key, is_absent) in [("app.a.3", true), ("app.a.2", false), ("app.c.2", false)] {
        let playback = Playback::start(recording.clone()).unwrap();
        let program = async { cmap_client(playback.service()).await.find::<u32>(key).await.ok() };
        match (playback.verify(program).await, is_absent) {
            (Ok(Some(Some(None))), true) | (Err(ReplayError::Unrecorded { .. }), false) => {}
            other => panic!("{key}: {other:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn listing_is_stale_only_after_a_change_under_its_prefix() {
    let recording = recording_of(async |fake, service| {
        let client = cmap_client(service).await;
        let _changes = client.watch(cmap::Watched::prefix("app.").unwrap()).await.unwrap();
        client.entries("app.").await.unwrap();
        sleep(SECOND).await;
        cmap_client(fake.service()).await.set("app.b.1", 1_u32).await.unwrap();
        sleep(5 * SECOND).await;
    })
    .await;
    for prefix in ["app.a.", "app.b."] {
        let playback = Playback::start(recording.clone()).unwrap();
        let program = async {
            let mut lister = Lister::connect(playback.service()).await;
            sleep(2 * SECOND).await;
            let listing = lister.begin(prefix).await;
            lister.next(listing).await
        };
        match (prefix, playback.verify(program).await) {
            ("app.a.", Ok(Some(None))) | ("app.b.", Err(ReplayError::Stale { .. })) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_are_complete_however_often_they_are_read() {
    let playback = released::replay("nodes");
    let program = async {
        let client = cmap_client(playback.service()).await;
        let recorded = client.nodes().await.unwrap();
        for _ in 0..3 {
            sleep(SECOND / 5).await;
            let (one, other) = tokio::join!(client.nodes(), client.nodes());
            assert_eq!([&one.unwrap(), &other.unwrap()], [&recorded; 2]);
        }
    };
    assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some(()));
}

/// A monitor sends what a watch may send, and has no use for a capture without statistics.
#[tokio::test(start_paused = true)]
async fn monitor_gets_the_quorum_but_no_token_from_the_capture_of_a_watch() {
    for name in ["votequorum_watch", "idle_votequorum_watch", "watches_beside_cmap"] {
        let playback = released::replay(name);
        let builder = Monitor::builder().service(playback.service()).server_uids(our_uid());
        let program = async {
            assert_eq!(builder.start().await.now(), Verdict::Unknown(Reason::TokenUnreadable));
            let monitor = builder.allow_unknown_age(true).start().await;
            for is_quorate in [true, false, true] {
                while monitor.now().known().expect(name).quorate != is_quorate {
                    sleep(SECOND / 4).await;
                }
            }
        };
        assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some(()), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn pings_beside_a_watch_get_the_quorum_of_the_latest_event() {
    let playback = released::replay("watches_beside_cmap");
    let program = async {
        let votes = connect(playback.service()).await;
        let service = ServiceName::Quorum.beside(playback.service());
        let quorum = quorum::Client::builder().service(service).server_uids(our_uid());
        let quorum = quorum.connect().await.unwrap();
        let mut watch = votes.watch().await.unwrap();
        watch.wait_for(|state| state.known().is_some_and(|view| !view.quorate)).await.unwrap();
        sleep(SECOND).await;
        (votes.local_info().await.unwrap().total_votes, quorum.quorate().await.unwrap())
    };
    assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some((1, false)));
}

#[tokio::test(start_paused = true)]
async fn ping_of_another_service_waits_for_the_end_of_a_recorded_hang() {
    let playback = released::replay("keep_alive");
    let program = async {
        let service = ServiceName::Cfg.beside(playback.service());
        let cfg = quorate::cfg::Client::builder().service(service).server_uids(our_uid());
        let cfg = cfg.call_timeout(60 * SECOND).connect().await.unwrap();
        loop {
            let asked = Instant::now();
            cfg.local_node().await.unwrap_err();
            if asked.elapsed() > SECOND {
                return asked.elapsed().as_secs();
            }
            sleep(SECOND / 2).await;
        }
    };
    let waited = playback.verify(Box::pin(program)).await.unwrap().unwrap();
    assert!((6..=8).contains(&waited), "corosync was stopped for 8 s, not {waited}");
}

/// Saves and loads a recording of ConfD, and shortens each long pause in its traffic.
///
/// A replay allows only for short latencies of the recorded machine. The order of the traffic stays as it is.
fn saved_without_stalls(recording: Recording) -> Recording {
    const LONGEST_PAUSE: f64 = 0.01;
    let file = tempfile::NamedTempFile::new().unwrap();
    recording.save(&file).unwrap();
    let mut capture: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let mut previous = 0.0;
    let mut shifted = 0.0;
    for chunk in capture["transcript"].as_array_mut().unwrap() {
        let at = chunk["t"].as_f64().unwrap();
        shifted += LONGEST_PAUSE.min(at - previous);
        previous = at;
        chunk["t"] = shifted.into();
    }
    fs::write(&file, capture.to_string()).unwrap();
    saved(Recording::load(&file).unwrap())
}

/// Its status queries race with the joins' events. The recordings run at once and in real time, so that
/// they delay each other.
#[test]
fn monitor_that_is_kept_across_joins_replays_every_recording() {
    let program = async |builder: confd_ha::Builder| {
        let has = |role| move |now: &WatchState| now.known().is_some_and(|view| view.role == role);
        let client = builder.connect().await.unwrap();
        let mut monitor = confd_ha::Monitor::spawn(client.watch().await.unwrap());
        let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
        for _ in 0..2 {
            client.reconnect().await.unwrap();
            client.be_secondary_joined("node2", primary.clone()).await.unwrap();
            client.be_none().await.unwrap();
            client.be_secondary_joined("node2", primary.clone()).await.unwrap();
            monitor.wait_for(has(HaState::Secondary)).await.unwrap();
            client.be_primary("node2").await.unwrap();
            monitor.wait_for(has(HaState::Primary)).await.unwrap();
        }
    };
    let record = async |run: u32| {
        let recorded = Recorded::start().await;
        recorded.fake.set_sync_delay(run % 3 * SECOND / 100);
        program(recorded.builder()).await;
        sleep(SECOND / 2).await;
        saved_without_stalls(recorded.proxy.finish())
    };
    let recordings = (0..repetitions(100)).zip(0..).map(|(_, run)| record(run));
    for recording in run_on(&multi_thread(2), join_all(recordings)) {
        let verified = run_on(&paused(), async {
            let playback = Playback::start(recording).unwrap();
            playback.verify(Box::pin(program(builder_for(&playback)))).await
        });
        assert_eq!(verified.unwrap(), Some(()));
    }
}

#[tokio::test(start_paused = true)]
async fn status_after_an_early_join_is_not_one_from_before_it() {
    let program = async |builder: confd_ha::Builder, asks_first: bool| {
        let client = builder.connect().await.unwrap();
        if asks_first {
            assert_eq!(client.status().await.unwrap().state, HaState::None);
            sleep(SECOND / 20).await;
        }
        let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
        client.be_secondary("node2", primary, confd_ha::Wait::No).await.unwrap();
        client.status().await.unwrap().state
    };
    let recorded = Recorded::start().await;
    assert_eq!(program(recorded.builder(), true).await, HaState::Secondary);
    let playback = Playback::start(saved(recorded.proxy.finish())).unwrap();
    let verified = playback.verify(Box::pin(program(builder_for(&playback), false))).await;
    assert_eq!(verified.unwrap(), Some(HaState::Secondary));
}

#[tokio::test(start_paused = true)]
async fn read_that_swaps_with_a_write_of_another_key_keeps_its_reply() {
    let recording = recording_of(async |fake, service| {
        let other = cmap_client(fake.service()).await;
        let client = cmap_client(service).await;
        for load in [1_u32, 2] {
            other.set("app.load", load).await.unwrap();
            client.get::<u32>("app.load").await.unwrap();
            client.set("app.beat", load).await.unwrap();
            sleep(SECOND / 20).await;
        }
    })
    .await;
    let playback = Playback::start(recording).unwrap();
    let program = async {
        let client = cmap_client(playback.service()).await;
        for load in [1_u32, 2] {
            let (written, read) =
                tokio::join!(client.set("app.beat", load), client.get::<u32>("app.load"));
            written.unwrap();
            assert_eq!(read.unwrap(), load);
            sleep(SECOND / 20).await;
        }
    };
    assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some(()));
}

#[tokio::test(start_paused = true)]
async fn poll_that_is_omitted_before_a_write_does_not_answer_a_read_after_it() {
    for pause in [Duration::ZERO, SECOND / 50] {
        let recording = recording_of(async |fake, service| {
            let other = cmap_client(fake.service()).await;
            let client = cmap_client(service).await;
            other.set("app.state", 1_u32).await.unwrap();
            for _ in 0..2 {
                client.get::<u32>("app.state").await.unwrap();
            }
            client.set("app.request", 1_u32).await.unwrap();
            other.set("app.state", 2_u32).await.unwrap();
            sleep(pause).await;
            client.get::<u32>("app.state").await.unwrap();
        })
        .await;
        let playback = Playback::start(recording).unwrap();
        let program = async {
            let client = cmap_client(playback.service()).await;
            let before = client.get::<u32>("app.state").await.unwrap();
            client.set("app.request", 1_u32).await.unwrap();
            (before, client.get::<u32>("app.state").await.unwrap())
        };
        assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some((1, 2)), "{pause:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn loop_that_omits_one_read_gets_current_values_afterwards() {
    const PERIOD: Duration = Duration::from_millis(80);
    let recording = recording_of(async |fake, service| {
        let other = cmap_client(fake.service()).await;
        let client = cmap_client(service).await;
        for round in 1..=5_u32 {
            other.set("app.load", round).await.unwrap();
            client.get::<u32>("app.load").await.unwrap();
            client.set("app.beat", round).await.unwrap();
            sleep(PERIOD).await;
        }
    })
    .await;
    let playback = Playback::start(recording).unwrap();
    let program = async {
        let client = cmap_client(playback.service()).await;
        for round in 1..=5_u32 {
            if round != 2 {
                assert_eq!(client.get::<u32>("app.load").await.unwrap(), round);
            }
            client.set("app.beat", round).await.unwrap();
            sleep(PERIOD).await;
        }
    };
    assert_eq!(playback.verify(Box::pin(program)).await.unwrap(), Some(()));
}

#[tokio::test(start_paused = true)]
async fn status_between_two_equal_ones_follows_the_events() {
    let program = async |builder: confd_ha::Builder, asks_between: bool| {
        let client = builder.connect().await.unwrap();
        let _events = client.events().subscribe().await.unwrap();
        let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
        assert_eq!(client.status().await.unwrap().state, HaState::None);
        client.be_secondary("node2", primary, confd_ha::Wait::No).await.unwrap();
        sleep(SECOND / 50).await;
        if asks_between {
            assert_eq!(client.status().await.unwrap().state, HaState::Secondary);
        }
        client.be_none().await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::None);
    };
    let recorded = Recorded::start().await;
    program(recorded.builder(), false).await;
    let playback = Playback::start(saved(recorded.proxy.finish())).unwrap();
    let verified = playback.verify(Box::pin(program(builder_for(&playback), true))).await;
    assert_eq!(verified.unwrap(), Some(()));
}

#[tokio::test(start_paused = true)]
async fn status_follows_the_commands_and_events_of_a_program_that_never_asked() {
    let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
    let stranger = Node::new("node9", Ipv4Addr::new(10, 0, 0, 9));
    let secondary = Node::new("node3", Ipv4Addr::new(10, 0, 0, 3));
    let program = async |builder: confd_ha::Builder, asks: bool| {
        let client = builder.connect().await.unwrap();
        let _events = client.events().subscribe().await.unwrap();
        let expect = async |role, nodes: &[&Node]| {
            sleep(SECOND).await;
            if asks {
                let status = client.status().await.unwrap();
                assert_eq!((status.state, &*Vec::from_iter(&status.nodes)), (role, nodes));
            }
        };
        client.be_secondary_joined("node2", primary.clone()).await.unwrap();
        expect(HaState::Secondary, &[&primary]).await;
        client.be_secondary_joined("node2", stranger.clone()).await.unwrap_err();
        expect(HaState::None, &[]).await;
        client.be_primary("node2").await.unwrap();
        expect(HaState::Primary, &[]).await;
        expect(HaState::Primary, &[&secondary]).await;
        client.be_none().await.unwrap();
        expect(HaState::None, &[]).await;
    };
    let recorded = Recorded::start().await;
    tokio::join!(Box::pin(program(recorded.builder(), false)), async {
        sleep(SECOND * 7 / 2).await;
        recorded.fake.arrive(secondary.clone());
    });
    sleep(SECOND).await;
    let playback = Playback::start(saved(recorded.proxy.finish())).unwrap();
    let verified = playback.verify(Box::pin(program(builder_for(&playback), true))).await;
    assert_eq!(verified.unwrap(), Some(()));
}
