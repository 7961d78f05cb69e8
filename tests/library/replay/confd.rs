//! Controllers are recorded against the fake ConfD, and replayed.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::WatchState;
use confd_ha::{
    AccessCheck, Builder, Client, ErrorCode, ErrorKind, Event, HaEvent, HaState, Node, Wait,
};
use qbipc::ConnectOptions;
use quorate_codec::confd_ha::{OrderNumber, Refusal};
use quorate_fixtures::captures::{Direction, Recording, programs};
use quorate_fixtures::confd::{Cluster, FakeConfd, Reaction};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::{ConfdReplay, Place, Playback};
use quorate_tests::host::has_netlink;
use quorate_tests::live::skip_unless;
use quorate_tests::warnings::Warnings;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep};

use super::playback::saved;
use super::{connect, our_uid, service_name};

const SECOND: Duration = Duration::from_secs(1);
const TOKEN: &str = "correct horse";
const SECRET: &[u8] = b"battery staple";

/// A fake with an access check, behind a proxy.
pub(super) struct Recorded {
    pub(super) fake: FakeConfd,
    pub(super) proxy: Proxy,
    pub(super) directory: TempDir,
}

impl Recorded {
    pub(super) async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let fake = start_fake(directory.path()).await;
        let daemon = Place::Unix(directory.path().join("daemon"));
        let mut proxy = Proxy::new();
        proxy.confd(daemon, Place::Unix(directory.path().join("proxy"))).await.unwrap();
        Self { fake, proxy, directory }
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("proxy")
    }

    pub(super) fn builder(&self) -> Builder {
        Client::builder().unix(self.path()).token(TOKEN).access_secret(SECRET)
    }
}

pub(super) async fn start_fake(directory: &Path) -> FakeConfd {
    let builder = FakeConfd::builder().unix(directory.join("daemon")).access_secret(SECRET);
    builder.peer(Node::new("node1", Ipv4Addr::new(10, 0, 0, 1))).start().await.unwrap()
}

pub(super) fn builder_for(playback: &Playback) -> Builder {
    Client::builder().unix(playback.confd(1).unwrap()).token("any")
}

/// All bytes of a recording of ConfD.
fn bytes_of(recording: &Recording) -> Vec<u8> {
    let Recording::Confd(capture) = recording else { panic!("it is of ConfD") };
    capture.transcript.iter().flat_map(|chunk| chunk.bytes.clone()).collect()
}

/// Becomes primary, and returns after how many seconds a secondary arrived.
async fn lead(builder: Builder) -> u64 {
    let start = Instant::now();
    let client = builder.clone().connect().await.unwrap();
    let mut events = client.events().subscribe().await.unwrap();
    assert_eq!(client.status().await.unwrap().state, HaState::None);
    client.be_primary("node1").await.unwrap();
    builder.set_read_only(true).await.unwrap();
    while !matches!(
        events.next().await.unwrap().unwrap(),
        Event::Ha { event: HaEvent::SecondaryArrived(_), .. }
    ) {}
    assert_eq!(client.status().await.unwrap().nodes.len(), 1);
    start.elapsed().as_secs()
}

async fn record_lead(builder: Builder, fake: &FakeConfd) {
    let arrival = async {
        sleep(60 * SECOND).await;
        fake.arrive(Node::new("node2", Ipv4Addr::new(10, 0, 0, 2)));
    };
    assert_eq!(tokio::join!(lead(builder), arrival).0, 60);
}

#[tokio::test(start_paused = true)]
async fn a_controller_replays_with_any_token_and_any_secret_or_none() {
    let recorded = Recorded::start().await;
    record_lead(recorded.builder(), &recorded.fake).await;
    let recording = saved(recorded.proxy.finish());
    for check in [None, Some(AccessCheck::Md5), Some(AccessCheck::Sha256)] {
        let playback = Playback::start(recording.clone()).unwrap();
        let builder = match check {
            Some(check) => builder_for(&playback).access_secret("other").access_check(check),
            None => builder_for(&playback),
        };
        assert_eq!(playback.run(lead(builder)).await.unwrap(), 60);
    }

    let playback = Playback::start(recording).unwrap();
    let program = async { builder_for(&playback).connect().await?.be_primary("node9").await };
    let error = playback.run(program).await.unwrap_err().to_string();
    assert!(error.contains("ConfD be-primary") && error.contains("node9"), "{error}");
}

/// `QUORATE_UPDATE=1` replaces the shipped capture, which docs/library/replay.md replays.
#[tokio::test(start_paused = true)]
async fn a_watch_sees_a_failover_at_its_recorded_time() {
    let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
    let program = async |builder: Builder| {
        let start = Instant::now();
        let client = builder.connect().await.unwrap();
        client.be_secondary("node2", primary.clone(), Wait::ForSync).await.unwrap();
        let mut watch = client.watch().await.unwrap();
        let is_orphan =
            |state: &WatchState| state.known().is_some_and(|view| view.role == HaState::None);
        watch.wait_for(is_orphan).await.unwrap();
        client.be_primary("node2").await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::Primary);
        assert_eq!(start.elapsed().as_secs(), 45);
    };
    let recorded = Recorded::start().await;
    let loss = async {
        sleep(45 * SECOND).await;
        recorded.fake.lose_primary(ErrorCode::HaNoTick);
    };
    tokio::join!(program(recorded.builder()), loss);
    let mut recording = recorded.proxy.finish();
    if let (Some(_), Recording::Confd(capture)) =
        (std::env::var_os("QUORATE_UPDATE"), &mut recording)
    {
        capture.scenario = "failover".into();
        capture.client = "confd-ha".into();
        capture.server = "FakeConfd".into();
        recording.clone().save(programs().join("failover.json")).unwrap();
    }
    for recording in [recording, Recording::load(programs().join("failover.json")).unwrap()] {
        let playback = Playback::start(recording).unwrap();
        playback.run(program(builder_for(&playback))).await.unwrap();
    }
}

#[tokio::test]
async fn a_strict_replay_accepts_any_token_and_secret() {
    let program = async |builder: Builder| {
        builder.connect().await.unwrap().be_primary("node1").await.unwrap();
    };
    let recorded = Recorded::start().await;
    program(recorded.builder()).await;
    let Recording::Confd(capture) = saved(recorded.proxy.finish()) else { panic!() };
    let path = recorded.directory.path().join("replay");
    let replay = ConfdReplay::listen_unix(capture, &path).unwrap();
    let other = Client::builder().unix(path).token("another token").access_secret("another secret");
    tokio::join!(replay.play(), program(other)).0.unwrap();
}

/// If the file does not depend on the secrets, it reveals nothing about them in any encoding.
#[tokio::test(start_paused = true)]
async fn recordings_with_different_secrets_are_identical() {
    for check in [AccessCheck::Md5, AccessCheck::Sha256] {
        let mut files = Vec::new();
        for (token, secret) in [(TOKEN, SECRET), ("a much longer token than that", b"pin")] {
            let directory = tempfile::tempdir().unwrap();
            let [daemon, listen, file] =
                ["daemon", "proxy", "file"].map(|name| directory.path().join(name));
            let fake = FakeConfd::builder().unix(&daemon).access_secret(secret);
            let fake = fake.start().await.unwrap();
            let mut proxy = Proxy::new();
            proxy.confd(Place::Unix(daemon), Place::Unix(listen.clone())).await.unwrap();

            let refusal = Refusal {
                reason: Some(format!("bad token {token}")),
                ..Refusal::new(ErrorCode::HaBadToken)
            };
            fake.react(OrderNumber::BeNone, Reaction::Refuse(refusal));
            let builder = Client::builder().unix(listen).token(token).access_secret(secret);
            let client = builder.access_check(check).connect().await.unwrap();
            assert!(client.be_none().await.unwrap_err().to_string().contains(token));
            client.be_primary("node1").await.unwrap();
            proxy.finish().save(&file).unwrap();
            files.push(std::fs::read_to_string(file).unwrap());
        }
        assert!(files[0].contains(&hex::encode("node1")));
        assert_eq!(files[0], files[1]);
    }
}

#[tokio::test(start_paused = true)]
async fn fragments_and_other_protocols_are_forwarded_but_not_recorded() {
    let handshake = |client_id: u8| vec![client_id, 0, 78, 7, 8, 2, 0, 0, 0];
    let frame = |len: u8| [&[0, 0, 0, len], TOKEN.as_bytes()].concat();
    // Half a token, a request of CDB, one of MAAPI, and no handshake at all.
    for (start, rest) in [
        (handshake(17), frame(40)),
        (handshake(5), frame(13)),
        (handshake(7), frame(13)),
        (Vec::new(), TOKEN.as_bytes()[..8].to_vec()),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let [daemon, listen] = ["daemon", "proxy"].map(|name| directory.path().join(name));
        let listener = tokio::net::UnixListener::bind(&daemon).unwrap();
        let mut proxy = Proxy::new();
        proxy.confd(Place::Unix(daemon), Place::Unix(listen.clone())).await.unwrap();
        drop(listener.accept().await.unwrap());

        let sent = [start.clone(), rest].concat();
        let mut client = UnixStream::connect(listen).await.unwrap();
        for byte in &sent {
            client.write_all(&[*byte]).await.unwrap();
            sleep(SECOND).await;
        }
        let mut received = vec![0; sent.len()];
        listener.accept().await.unwrap().0.read_exact(&mut received).await.unwrap();
        assert_eq!(received, sent);
        sleep(SECOND).await;
        assert_eq!(bytes_of(&saved(proxy.finish())), start);
    }
}

#[tokio::test(start_paused = true)]
async fn a_denial_is_replayed_as_a_denial() {
    let recorded = Recorded::start().await;
    let denied = recorded.builder().access_secret("wrong").connect().await.unwrap_err();
    assert_eq!(denied.kind(), ErrorKind::AccessDenied);
    let playback = Playback::start(saved(recorded.proxy.finish())).unwrap();
    let replayed = builder_for(&playback).access_secret(SECRET).connect().await.unwrap_err();
    assert_eq!(replayed.kind(), ErrorKind::AccessDenied);
}

#[tokio::test(start_paused = true)]
async fn a_restart_closes_and_refuses_connections_and_resets_the_role() {
    let program = async |builder: Builder| {
        let client = builder.clone().connect().await.unwrap();
        client.be_primary("node1").await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::Primary);
        client.lost().await;
        sleep(2 * SECOND).await;
        assert_eq!(builder.clone().connect().await.unwrap_err().kind(), ErrorKind::Unavailable);
        // At the moment when the daemon is back.
        sleep(3 * SECOND + SECOND / 200).await;
        assert_eq!(builder.connect().await.unwrap().status().await.unwrap().state, HaState::None);
    };
    let recorded = Recorded::start().await;
    let builder = recorded.builder();
    let restart = async {
        sleep(10 * SECOND).await;
        recorded.fake.stop().await;
        sleep(5 * SECOND).await;
        start_fake(recorded.directory.path()).await
    };
    let _restarted = tokio::join!(program(builder), restart);
    let recording = saved(recorded.proxy.finish());
    let playback = Playback::start(recording.clone()).unwrap();
    playback.run(program(builder_for(&playback))).await.unwrap();
    let playback = Playback::start(recording).unwrap();
    assert_eq!(playback.verify(program(builder_for(&playback))).await.unwrap(), Some(()));
}

#[tokio::test(start_paused = true)]
async fn one_capture_holds_corosync_and_confd_on_one_clock() {
    let program = async |service: &str, confd: Builder| {
        let mut quorum = connect(service).await.watch().await.unwrap();
        let client = confd.connect().await.unwrap();
        let start = Instant::now();
        client.be_primary("node1").await.unwrap();
        quorum.wait_for(|state| !state.is_quorate()).await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::Primary);
        client.be_none().await.unwrap();
        assert_eq!(client.status().await.unwrap().state, HaState::None);
        assert_eq!(start.elapsed().as_secs(), 30);
    };
    let corosync = FakeCorosync::start([1, 2, 3]).unwrap();
    let mut recorded = Recorded::start().await;
    let name = service_name();
    let daemon = ConnectOptions::new(corosync.service()).server_uids(our_uid());
    recorded.proxy.corosync(daemon, &name).await.unwrap();
    let partition = async {
        sleep(30 * SECOND + SECOND / 2).await;
        corosync.partition(&[vec![1], vec![2, 3]]).unwrap();
    };
    tokio::join!(program(&name, recorded.builder()), partition);

    let recording = saved(recorded.proxy.finish());
    let decoded = recording.decode().unwrap();
    let requests = decoded.iter().map(|decoded| decoded.message());
    let requests = requests.filter(|message| message.direction == Direction::ClientToServer);
    let names: Vec<_> = requests.map(|message| message.name.as_str()).collect();
    assert!(names.contains(&"TRACKSTART") && names.contains(&"be-none"), "{names:?}");
    let playback = Playback::start(recording.clone()).unwrap();
    playback.run(program(playback.service(), builder_for(&playback))).await.unwrap();
    let playback = Playback::start(recording).unwrap();
    let verified = playback.verify(program(playback.service(), builder_for(&playback))).await;
    assert_eq!(verified.unwrap(), Some(()));
}

/// The recorded program never queries the status after a join.
#[tokio::test(start_paused = true)]
async fn status_after_a_secondarys_report_is_derived_from_the_events() {
    let own = Node::new("a", "10.0.0.1");
    let other = Node::new("c", "10.0.0.3");
    let program = async |paths: [PathBuf; 2], is_replay: bool, lag: Duration| {
        let [a, b] = paths.map(|path| Client::builder().unix(path).token(TOKEN).connect());
        let a = a.await.unwrap();
        let b = b.await.unwrap();
        let _reports = b.events().subscribe().await.unwrap();
        let monitor = confd_ha::Monitor::spawn(a.watch().await.unwrap());
        a.be_primary("a").await.unwrap();
        for (primary, listed) in [(&other, 0), (&own, 1), (&other, 0)] {
            sleep(3 * SECOND + lag).await;
            b.be_secondary("b", primary.clone(), Wait::ForSync).await.unwrap();
            sleep(SECOND / 2).await;
            if is_replay {
                assert_eq!(monitor.now().known().unwrap().secondaries.len(), listed);
                assert_eq!(a.status().await.unwrap().nodes.len(), listed);
            }
        }
        sleep(3 * SECOND).await;
        a.be_none().await.unwrap();
    };
    let directory = tempfile::tempdir().unwrap();
    let paths = ["a", "b"].map(|name| directory.path().join(name));
    let cluster = Cluster::new();
    let mut proxy = Proxy::new();
    let mut fakes = Vec::new();
    for (path, address) in paths.iter().zip(["10.0.0.1", "10.0.0.2"]) {
        let daemon = path.with_extension("daemon");
        let fake = FakeConfd::builder().cluster(&cluster).ha_address(address).peer(other.clone());
        fakes.push(fake.unix(&daemon).start().await.unwrap());
        proxy.confd(Place::Unix(daemon), Place::Unix(path.clone())).await.unwrap();
    }
    program(paths, false, Duration::ZERO).await;

    let recording = saved(proxy.finish());
    for lag in [Duration::ZERO, 2 * SECOND, 4 * SECOND] {
        let playback = Playback::start(recording.clone()).unwrap();
        let paths = [1, 2].map(|number| playback.confd(number).unwrap().to_owned());
        assert_eq!(playback.verify(program(paths, true, lag)).await.unwrap(), Some(()));
    }
}

/// A program can end before its monitor has queried the status, and the replay of it after that.
#[tokio::test(start_paused = true)]
async fn status_of_a_new_relay_is_derived() {
    let primary = Node::new("node1", Ipv4Addr::new(10, 0, 0, 1));
    let program = async |builder: Builder| {
        let client = builder.connect().await.unwrap();
        let events = client.events().subscribe().await.unwrap();
        client.be_secondary("node2", primary.clone(), Wait::ForSync).await.unwrap();
        client.be_relay().await.unwrap();
        (client, events)
    };
    let recorded = Recorded::start().await;
    drop(program(recorded.builder()).await);
    let playback = Playback::start(saved(recorded.proxy.finish())).unwrap();
    let replay = async { program(builder_for(&playback)).await.0.status().await.unwrap() };
    let status = playback.run(replay).await.unwrap();
    assert_eq!((status.state, status.nodes), (HaState::SecondaryRelay, vec![primary]));
}

/// The proxy does not run before each connection has ended.
#[tokio::test]
async fn client_that_has_left_is_not_called_a_refused_user() {
    skip_unless!(has_netlink());
    let warnings = Warnings::collect();
    let mut recorded = Recorded::start().await;
    let daemon = Place::Unix(recorded.directory.path().join("daemon"));
    let listen = Place::Tcp("127.0.0.1:0".parse().unwrap());
    let address = recorded.proxy.confd(daemon, listen).await.unwrap().to_string();
    for linger in [Some(Duration::ZERO), None] {
        let client = std::net::TcpStream::connect(&address).unwrap();
        rustix::net::sockopt::set_socket_linger(&client, linger).unwrap();
    }
    recorded.builder().tcp(address).connect().await.unwrap().status().await.unwrap();
    assert_eq!(warnings.containing("refused"), [""; 0]);
}
