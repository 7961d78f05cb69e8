//! Every call, and every documented refusal, on a single node.

use std::os::fd::AsFd;
use std::time::Duration;

use bytes::BytesMut;
use quorate_codec::qb::header;
use quorate_fixtures::corosync::engine::{self, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_fixtures::live::{Config, QbIpcType, Version, wait_until};
use quorate_tests::live::for_both_transports;
use quorate_tests::testbed::Testbed;
use votequorum::{
    Client, Corosync3, CsError, ErrorKind, NodeId, NodeInfoFlags, NodeState, RingId, TrackFlags,
    Transport, Vote,
};

use crate::votequorum::support::{
    connect, daemons, fake, live, on_every_daemon, quorumtool_number, quorumtool_text, run,
};

/// Runs a case on a fake of each version of corosync, and on the installed one.
fn on_every_version(case: impl AsyncFn(&Testbed, Version) + Sync) {
    let fakes = [
        (engine::Version::V3_0_3, "'3.0.3'"),
        (engine::Version::V3_1_7, "'3.1.7'"),
        (engine::Version::Head, "'3.1.10.901'"),
    ];
    for_both_transports(|transport| {
        for (version, text) in fakes {
            let bed = fake(transport, engine::Config::new([1]).version(version));
            run(&bed, &async |bed| case(bed, Version::parse(text).unwrap()).await);
        }
        if let Some(bed) = live(&Config::single(transport)) {
            run(&bed, &async |bed| case(bed, Version::installed()).await);
        }
    });
}

#[test]
fn the_client_reports_the_daemons_transport() {
    for (setting, transport) in
        [(QbIpcType::Shm, Transport::Shm), (QbIpcType::Socket, Transport::Socket)]
    {
        for bed in daemons(setting) {
            let reported = bed.block_on(async || connect(bed.votequorum(1)).await.transport());
            assert_eq!(reported, Some(transport));
        }
    }
}

#[test]
fn get_info_agrees_with_quorumtool() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let info = client.get_info(1).await.unwrap();
        assert_eq!(info.node_id, NodeId::new(1));
        assert_eq!(info.state, NodeState::Member);
        assert_eq!(info.votes, 1);
        assert_eq!((info.expected_votes, info.highest_expected), (1, 1));
        assert_eq!((info.total_votes, info.quorum), (1, 1));
        if bed.is_live() {
            let node = bed.cluster().node(1);
            assert_eq!(info.expected_votes, quorumtool_number(node, "Expected votes"));
            assert_eq!(info.highest_expected, quorumtool_number(node, "Highest expected"));
            assert_eq!(info.total_votes, quorumtool_number(node, "Total votes"));
            assert_eq!(info.quorum, quorumtool_number(node, "Quorum"));
            assert_eq!(quorumtool_text(node, "Flags"), "Quorate");
        }
        assert_eq!(info.flags, NodeInfoFlags::QUORATE);
        assert_eq!((info.qdevice_votes, &info.qdevice_name), (0, &None));
        assert_eq!(client.local_info().await.unwrap(), info);
        assert!(client.ping().await.unwrap() < Duration::from_secs(5));
    });
}

#[tokio::test(start_paused = true)]
async fn ping_returns_the_round_trip_time() {
    let fake = FakeCorosync::start([1]).unwrap();
    let client = connect(Client::builder().connect_options(fake.node(1).connect_options())).await;
    fake.inject(Fault::DelayReplies(Duration::from_secs(2)));
    assert_eq!(client.ping().await.unwrap().as_secs(), 2);
    fake.inject(Fault::StopReading);
    assert!(client.ping().await.unwrap_err().is_timeout());
}

#[test]
fn get_info_fails_for_unknown_nodes() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        for unknown in [2, 99, u32::MAX] {
            let error = client.get_info(unknown).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::NotExist));
            assert_eq!(error.kind(), ErrorKind::Refused);
            assert!(error.to_string().contains("not seen the node"), "{error}");
        }
        let error = client.get_info(NodeId::QDEVICE).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidInput);
        assert!(error.to_string().contains("local_info"), "{error}");
    });
}

#[test]
fn debug_output_is_short_even_with_queued_events() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
        for _ in 0..100 {
            client.set_expected(1).await.unwrap();
        }
        track.next().await.unwrap().unwrap();
        let watch = client.watch().await.unwrap();
        let shown = format!("{client:?}");
        assert!(shown.contains("votequorum") && shown.len() < 200, "{shown}");
        for shown in [format!("{track:?}"), format!("{watch:?}")] {
            assert!(shown.len() < 1000, "{shown}");
        }
    });
}

#[test]
fn set_expected_refuses_invalid_votes() {
    on_every_version(async |bed, version| {
        let client = connect(bed.votequorum(1)).await;
        client.set_expected(1).await.unwrap();
        if version.refuses_to_expect_nothing() {
            let error = client.set_expected(0).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::InvalidParam));
        } else {
            client.set_expected(0).await.unwrap();
        }
        for refused in [2, 5, 1000] {
            let error = client.set_expected(refused).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::InvalidParam), "{refused}");
        }
        // The daemon would accept it, and expect no votes at all.
        for overflowing in [u32::MAX - 1, u32::MAX] {
            let error = client.set_expected(overflowing).await.unwrap_err();
            assert_eq!((error.kind(), error.status()), (ErrorKind::InvalidInput, None));
        }
        assert_eq!(client.get_info(1).await.unwrap().expected_votes, 1);
    });
}

#[test]
fn set_votes_changes_the_totals_and_refuses_invalid_votes() {
    on_every_version(async |bed, _| {
        let client = connect(bed.votequorum(1)).await;
        let error = client.set_votes(99, 1).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NameNotFound));
        let error = client.set_votes(1, 0).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::InvalidParam));
        let error = client.set_votes(NodeId::QDEVICE, 1).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidInput);
        assert!(error.to_string().contains("set_qdevice_votes"), "{error}");

        let mut track = client.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
        client.set_votes(1, 2).await.unwrap();
        track.next().await.unwrap().unwrap();
        let info = client.get_info(1).await.unwrap();
        assert_eq!((info.votes, info.expected_votes, info.total_votes), (2, 2, 2));
        // Expected votes have grown with it, and do not shrink again.
        let error = client.set_votes(1, 1).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::InvalidParam));

        client.qdevice_register("Q").await.unwrap();
        client.set_qdevice_votes(1).await.unwrap();
        let expected = track.next().await.unwrap().unwrap();
        println!("{expected:?}");
        assert_eq!(client.get_info(1).await.unwrap().qdevice_votes, 1);
        if bed.is_live() {
            assert_eq!(quorumtool_number(bed.cluster().node(1), "Expected votes"), 3);
        }
    });
}

#[test]
fn invalid_device_names_fail_without_a_request() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let too_long = "x".repeat(255);
        for name in ["", "with\0nul", &too_long] {
            let ring = RingId::default();
            for refused in [
                client.qdevice_register(name).await,
                client.qdevice_unregister(name).await,
                client.qdevice_update(name, "new").await,
                client.qdevice_update("old", name).await,
                client.qdevice_poll(name, Vote::Yes, ring).await,
            ] {
                let error = refused.unwrap_err();
                assert_eq!((error.kind(), error.status()), (ErrorKind::InvalidInput, None));
                assert_eq!(error.as_cs_error(), CsError::InvalidParam);
            }
        }
        // The longest valid name is sent, and the daemon refuses it.
        let error = client.qdevice_unregister(&"x".repeat(254)).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NotExist));
    });
}

#[test]
fn extra_info_is_not_supported_by_released_versions() {
    on_every_version(async |bed, version| {
        if version.has_extra_info() {
            // extra_info.rs tests those.
            return;
        }
        let client = connect(bed.votequorum(1)).await;
        let extra_info = client.extra_info(Corosync3);
        for error in [
            extra_info.set(&b"info"[..]).await.unwrap_err(),
            extra_info.set(&b""[..]).await.unwrap_err(),
            extra_info.get(1).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::NotSupported);
            assert_eq!(error.as_cs_error(), CsError::NotSupported);
            assert!(error.to_string().contains("3.1.10"), "{error}");
        }
        let error = extra_info.set(vec![0; 4097]).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidInput);
        client.get_info(1).await.unwrap();
    });
}

/// The client cannot send these, so this uses a raw connection.
#[test]
fn unknown_requests_get_invalid_param() {
    on_every_daemon(async |bed| {
        let mut connection = bed.options(1, ServiceName::Votequorum).connect().await.unwrap();
        assert!(connection.as_fd().try_clone_to_owned().is_ok());
        for id in [42, -7, 12] {
            let mut request = [0u8; header::REQUEST_LEN];
            request[0..4].copy_from_slice(&i32::to_ne_bytes(id));
            request[8..12].copy_from_slice(&16i32.to_ne_bytes());
            let mut transmit = connection.transmit();
            transmit.push(&request, &[]).unwrap();
            transmit.finish().unwrap();
            let mut response = BytesMut::new();
            connection.recv_response(&mut response).await.unwrap();
            assert_eq!(response.len(), header::RESPONSE_LEN);
            assert_eq!(response[0..4], 0i32.to_ne_bytes());
            assert_eq!(response[16..20], CsError::InvalidParam.code().to_ne_bytes());
        }
    });
}

#[test]
fn user_context_is_shared_by_clones() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        assert_eq!(client.context(), 0);
        client.clone().set_context(0x1122_3344_5566_7788);
        let other = client.with_timeout(Duration::from_secs(1));
        assert_eq!(other.context(), 0x1122_3344_5566_7788);
    });
}

#[test]
fn closing_ends_all_clones() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let clone = client.clone();
        let in_flight = tokio::spawn({
            let client = client.clone();
            async move { client.get_info(1).await }
        });
        tokio::task::yield_now().await;
        let mut track = client.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
        client.close().await.unwrap();
        assert!(in_flight.await.unwrap().is_ok(), "a call in flight is answered");
        let error = clone.get_info(1).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Closed);
        assert_eq!(error.as_cs_error(), CsError::BadHandle);
        assert!(clone.is_closed());
        assert!(clone.closed().await.is_closed());
        assert!(track.next().await.unwrap().unwrap_err().is_closed());
        assert!(track.next().await.is_none());
        wait_until("the connection's files are removed", || bed.shm_dirs().is_empty());
    });
}

#[test]
fn calls_succeed_with_any_max_msg_size() {
    on_every_daemon(async |bed| {
        for bytes in [0, 12328, 65536, 1 << 20, 8 << 20] {
            let client = connect(bed.votequorum(1).max_msg_size(bytes)).await;
            for _ in 0..300 {
                client.get_info(1).await.unwrap();
            }
        }
    });
}
