use std::future::poll_fn;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::BytesMut;
use qbipc::server::ListenOptions;
use qbipc::{ChannelError, ConnectOptions, Leftovers};
use quorate_codec::qb::header::{RequestHeader, ResponseHeader};
use quorate_fixtures::corosync::engine::{Config, Device, Version};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use tokio::time::{Instant, sleep, timeout};
use votequorum::{
    CsError, ErrorKind, Event, GapReason, NodeId, Options, Reconnect, TrackFlags,
    UnknownNotification,
};

const SECOND: Duration = Duration::from_secs(1);

fn options(fake: &FakeCorosync) -> Options {
    Options::new().service(fake.service()).server_uids([fake.uid()])
}

#[tokio::test(start_paused = true)]
async fn options_set_the_call_timeout() {
    for (set, expected) in [(None, Options::DEFAULT_TIMEOUT), (Some(SECOND), SECOND)] {
        let fake = FakeCorosync::start([7]).unwrap();
        let options = set.into_iter().fold(options(&fake), Options::timeout);
        let client = options.connect().await.unwrap();
        assert_eq!(client.get_info(NodeId::LOCAL).await.unwrap().node_id.get(), 7);
        fake.inject(Fault::StopReading);
        let start = Instant::now();
        assert!(client.get_info(NodeId::LOCAL).await.unwrap_err().is_timeout());
        assert_eq!(start.elapsed().as_secs(), expected.as_secs());
    }
}

#[tokio::test(start_paused = true)]
async fn a_real_node_takes_precedence_over_the_local_alias() {
    let fake = FakeCorosync::start([1, 4_294_967_294]).unwrap();
    let client = options(&fake).connect().await.unwrap();
    client.set_votes(4_294_967_294, 2).await.unwrap();
    sleep(SECOND).await;
    let info = client.get_info(4_294_967_294).await.unwrap();
    assert_eq!((info.node_id.get(), info.votes), (4_294_967_294, 2));
    let local = client.local_info().await.unwrap();
    assert_eq!((local.node_id.get(), local.votes), (1, 1));
}

#[tokio::test]
async fn the_local_alias_changes_no_votes() {
    let fake = FakeCorosync::start([1]).unwrap();
    let client = options(&fake).connect().await.unwrap();
    let error = client.set_votes(NodeId::LOCAL, 2).await.unwrap_err();
    assert_eq!(error.status(), Some(CsError::NameNotFound));
}

#[tokio::test]
async fn error_kinds_match_their_failures() {
    let fake = FakeCorosync::start([1]).unwrap();
    let kind = async |options: Options| options.connect().await.unwrap_err().kind();
    let absent = options(&fake).service(format!("{}-absent", fake.service()));
    assert!(matches!(kind(absent).await, ErrorKind::NoServer));
    assert_eq!(
        kind(options(&fake).server_uids([fake.uid() + 1])).await,
        ErrorKind::UntrustedServer
    );
    let strict = FakeCorosync::builder(Config::new([1])).unique_name().uids([fake.uid() + 1]);
    assert_eq!(kind(options(&strict.start().unwrap())).await, ErrorKind::Access);
    assert_eq!(ErrorKind::Connect, ErrorKind::System);

    let client = options(&fake).connect().await.unwrap();
    assert_eq!(client.get_info(9).await.unwrap_err().kind(), ErrorKind::Status);
    assert_eq!(client.set_votes(0, 1).await.unwrap_err().kind(), ErrorKind::InvalidArgument);
    let _first = client.track(TrackFlags::CHANGES, 0).await.unwrap();
    let second = client.track(TrackFlags::CHANGES, 0).await;
    assert_ne!(second.err().map(|error| error.kind()), Some(ErrorKind::AlreadyTracking));
}

#[tokio::test]
async fn tracks_yield_events_and_loss_reasons() {
    for (fault, reason) in
        [(Fault::Die, GapReason::DaemonGone), (Fault::ShortEvent, GapReason::Broken)]
    {
        let fake = FakeCorosync::start([1]).unwrap();
        let client = options(&fake).reconnect(Reconnect::new()).connect().await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
        assert!(matches!(track.take_one().unwrap(), Some(Event::Nodelist(_))));
        let [Event::Quorum(quorum)] = &track.take_all().unwrap()[..] else { panic!("no quorum") };
        assert_eq!(Vec::from_iter(&quorum.nodes), [&quorum.node_list[0]]);
        fake.inject(Fault::UnknownNotification);
        assert!(matches!(track.next().await, Some(Ok(Event::Unknown(UnknownNotification { .. })))));
        fake.inject(fault);
        assert_eq!(track.next().await.unwrap().unwrap(), Event::Lost { reason });
    }
}

#[tokio::test]
async fn extra_info_round_trips() {
    let config = Config::new([1]).version(Version::Head).device(Device::new().votes(1));
    let fake = FakeCorosync::builder(config).unique_name().start().unwrap();
    let client = options(&fake).connect().await.unwrap();
    client.qdevice_register("Q").await.unwrap();
    client.set_qdevice_extra_info(b"info").await.unwrap();
    assert_eq!(client.qdevice_extra_info(1).await.unwrap(), b"info");
    let of_device = client.qdevice_extra_info(0).await.unwrap();
    assert_eq!(client.qdevice_extra_info(NodeId::LOCAL).await.unwrap(), of_device);
}

#[tokio::test(start_paused = true)]
async fn every_clone_of_a_watch_sees_a_change_and_the_end() {
    fn clone<T: Clone + UnwindSafe + RefUnwindSafe>(watch: &T) -> T {
        watch.clone()
    }
    let fake = FakeCorosync::start([1, 2, 3]).unwrap();
    let client = options(&fake).connect().await.unwrap();
    let mut watch = client.watch().await.unwrap();
    assert!(watch.now().known().unwrap().is_quorate());
    let tasks = [clone(&watch), clone(&watch)].map(|mut watch| {
        tokio::spawn(async move {
            let state = watch.wait_for(|state| !state.is_quorate()).await.unwrap();
            assert!(!state.known().unwrap().is_quorate());
            watch.wait_for(|_| false).await.unwrap_err()
        })
    });
    sleep(SECOND).await;
    // The clone that polled last goes away.
    assert!(timeout(SECOND, watch.changed()).await.is_err());
    drop(watch);
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    sleep(SECOND).await;
    client.close().await.unwrap();
    for task in tasks {
        assert!(timeout(SECOND, task).await.unwrap().unwrap().is_closed());
    }
}

#[tokio::test]
async fn a_raw_connection_is_polled_muted_and_cleaned_up() {
    let (name, root) = (format!("deprecated-{}", std::process::id()), tempfile::tempdir().unwrap());
    let mut listener = ListenOptions::new(&name).shm_root(&root).listen().unwrap();
    let options = ConnectOptions::new(&name)
        .shm_root(&root)
        .server_uids([rustix::process::geteuid().as_raw()]);
    let accept = async { listener.accept().await.unwrap().accept().await.unwrap() };
    let (client, mut server) = tokio::join!(options.connect(), accept);
    let mut client = client.unwrap();
    let message = ResponseHeader { id: 1, error: CsError::Ok }.to_bytes(24);
    client.transmit().push(&RequestHeader { id: 1 }.to_bytes(16), &[]).unwrap();
    server.recv(&mut Vec::new()).await.unwrap();
    server.respond(&message).unwrap();
    server.send_event(&message).unwrap();
    tokio::task::yield_now().await;

    client.mute().unwrap();
    let cx = &mut Context::from_waker(Waker::noop());
    assert!(client.is_muted() && client.poll_announced(cx).is_pending());
    client.unmute().unwrap();
    poll_fn(|cx| client.poll_answered(cx)).await.unwrap();
    assert!(client.pop_response(&mut BytesMut::new()).unwrap());
    poll_fn(|cx| client.poll_announced(cx)).await.unwrap();
    assert!(client.pop_event(&mut BytesMut::new()).unwrap());

    assert_eq!(client.remove_leftovers(), Leftovers::Remain);
    let _files = server.leave_behind();
    while poll_fn(|cx| client.poll_announced(cx)).await.is_ok() {}
    assert!(matches!(client.hush(), Err(ChannelError::Closed)));
    assert_eq!(root.path().read_dir().unwrap().count(), 1);
    assert_eq!(client.remove_leftovers(), Leftovers::Gone);
    assert_eq!(root.path().read_dir().unwrap().count(), 0);
}

#[test]
fn errors_convert() {
    assert!(matches!(rustix::io::Errno::PIPE.into(), ChannelError::Closed));
}
