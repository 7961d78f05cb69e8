//! Calls with a wrong argument, or at a bad moment.

use std::time::Duration;

use corosync_cfg::{Admin, Event, ShutdownKind};
use corosync_cmap::{Stats, Value};
use qbipc::engine::{Client, ErrorKind, Setting};
use quorate_codec::cpg::{Call, Cpg, Request};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::{Setup, THREE};
use quorate_tests::text::assert_says;
use tokio::time::sleep;
use votequorum::{CsError, Monitor, QuorumView, Reconnect, TrackFlags, Verdict, Vote, Watch};

use super::SHORT;

async fn until(watch: &mut Watch, wanted: impl Fn(&QuorumView) -> bool) -> QuorumView {
    let state = watch.wait_for(|state| state.known().is_some_and(&wanted)).await.unwrap();
    state.known().unwrap().clone()
}

#[test]
fn calling_while_corosync_waits_for_the_quorum_device() {
    Setup { nodes: 2, device: true, ..THREE }.on_both(async |bed| {
        let builders = (bed.votequorum(1), bed.cmap(1), bed.cfg(1), bed.cpg(1), bed.quorum(1));
        let connecting = bed.spawn(1, async move {
            let (votes, cmap, cfg, cpg, quorum) = builders;
            tokio::try_join!(
                votes.connect(),
                cmap.connect(),
                cfg.connect(),
                cpg.connect(),
                quorum.connect()
            )
        });
        let (votes, cmap, cfg, cpg, quorum) = connecting.await.unwrap().unwrap();
        votes.qdevice_register("Q").await.unwrap();
        let watcher = votes.clone();
        let mut watch = bed.spawn(1, async move { watcher.watch().await }).await.unwrap().unwrap();
        let whole = until(&mut watch, |view| view.members.len() == 2 && view.forming.is_none());
        votes.qdevice_poll("Q", Vote::Yes, whole.await.ring_id).await.unwrap();
        let mut track = votes.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
        bed.isolate(2);
        let forming = loop {
            if let votequorum::Event::Nodelist(nodelist) = track.next().await.unwrap().unwrap() {
                break nodelist.ring_id;
            }
        };

        // The second call of each client is behind the first.
        for _ in 0..2 {
            let errors = [
                cmap.with_timeout(SHORT).get::<Value>("totem.token").await.unwrap_err(),
                cfg.with_timeout(SHORT).local_node().await.unwrap_err(),
                cfg.with_timeout(SHORT).shutdown_requests().await.unwrap_err(),
                cpg.with_timeout(SHORT).membership("g").await.unwrap_err(),
                quorum.with_timeout(SHORT).quorate().await.unwrap_err(),
            ];
            for error in errors {
                assert!(error.is_timeout(), "{error}");
                assert_says(&error, &["possible causes", "waiting for a quorum device"], &[]);
            }
        }

        votes.qdevice_poll("Q", Vote::Yes, forming).await.unwrap();
        cmap.get::<Value>("totem.token").await.unwrap();
        cfg.local_node().await.unwrap();
        cpg.membership("g").await.unwrap();
        assert!(quorum.quorate().await.unwrap());
    });
}

#[test]
fn calling_a_paused_votequorum() {
    THREE.on_fake(async |bed| {
        let client = bed.votequorum(1).connect().await.unwrap();
        bed.fake().pause(1).unwrap();
        let error = client.local_info().await.unwrap_err();
        assert_says(&error, &["possible causes", "paused"], &["quorum device"]);

        bed.fake().resume(1).unwrap();
        client.local_info().await.unwrap();
    });
}

#[test]
fn calling_with_too_short_a_timeout() {
    THREE.on_fake(async |bed| {
        let client = bed.votequorum(1).connect().await.unwrap();
        bed.fake().inject(Fault::DelayReplies(2 * SHORT));
        let error = client.with_timeout(SHORT).local_info().await.unwrap_err();
        assert_says(&error, &["possible causes", "the timeout is too short"], &[]);

        client.with_timeout(10 * SHORT).local_info().await.unwrap();
    });
}

#[test]
fn calling_while_the_client_reconnects() {
    THREE.on_fake(async |bed| {
        let client = bed.cfg(1).reconnect(Reconnect::new()).connect().await.unwrap();
        bed.fake().crash(1).unwrap();
        sleep(Duration::from_secs(1)).await;
        let errors =
            [client.local_node().await.unwrap_err(), client.shutdown_requests().await.unwrap_err()];
        assert_eq!(errors[1].hint().unwrap().setting(), Some(Setting::CallTimeout));
        for error in errors {
            assert!(error.is_timeout() && !error.may_have_executed(), "{error:#?}");
            assert_says(&error, &["still reconnecting"], &["not accepting", "possible causes"]);
        }

        bed.start(1);
        client.with_timeout(None).local_node().await.unwrap();
    });
}

#[test]
fn reading_a_key_from_the_wrong_map() {
    const STATISTIC: &str = "stats.srp.mcast_tx";
    const SETTING: &str = "totem.cluster_name";
    THREE.on_both(async |bed| {
        let options = bed.options(1, ServiceName::Cmap);
        let builders = (bed.cmap(1), Stats::builder().connect_options(options));
        let connecting =
            async move { tokio::try_join!(builders.0.connect(), builders.1.connect()) };
        let (client, stats) = bed.spawn(1, connecting).await.unwrap().unwrap();

        let error = client.get::<Value>(STATISTIC).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NotExist));
        assert_says(&error, &[STATISTIC, "with `Stats`"], &["no such key"]);
        assert_eq!(client.find::<Value>(STATISTIC).await.unwrap(), None);
        stats.get::<Value>(STATISTIC).await.unwrap();

        let error = stats.get::<Value>(SETTING).await.unwrap_err();
        assert_eq!(error.status(), Some(CsError::NotExist));
        assert_says(&error, &[SETTING, "with `Client`"], &["no such key"]);
        client.get::<Value>(SETTING).await.unwrap();

        let error = stats.get::<Value>("stats.misspelled").await.unwrap_err();
        assert_says(&error, &["stats.misspelled", "no such key"], &["`Client`", "`Stats`"]);
    });
}

#[test]
fn using_a_missing_or_read_only_key() {
    THREE.on_fake(async |bed| {
        let client = bed.cmap(1).connect().await.unwrap();
        let errors = [
            client.get::<u32>("app.count").await.unwrap_err(),
            client.adjust("app.count", 1).await.unwrap_err(),
            client.delete("app.count").await.unwrap_err(),
        ];
        for error in errors {
            assert_eq!(error.status(), Some(CsError::NotExist));
            assert_says(&error, &["app.count: ", "no such key"], &["`Stats`"]);
        }
        let error = client.set("nodelist.node.0.name", "n").await.unwrap_err();
        assert_says(&error, &["nodelist.node.0.name: ", "keeps this key"], &[]);

        client.set("app.count", 1_u32).await.unwrap();
        client.adjust("app.count", 1).await.unwrap();
        assert_eq!(client.get::<u32>("app.count").await.unwrap(), 2);
        client.delete("app.count").await.unwrap();
    });
}

#[test]
fn naming_a_node_that_is_down() {
    THREE.on_both(async |bed| {
        let members = async |count: usize| {
            let builder =
                Monitor::builder().connect_options(bed.options(1, ServiceName::Votequorum));
            let waiting = bed.spawn(1, async move {
                let has_count = |now: &Verdict| {
                    now.known()
                        .is_some_and(|view| view.members.len() == count && view.forming.is_none())
                };
                builder.connect().await?.wait_for(has_count).await
            });
            waiting.await.unwrap().unwrap();
        };
        members(3).await;
        bed.signal(3, Signal::TERM);
        bed.signal(1, Signal::TERM);
        bed.start(1);
        members(2).await;
        let builders = (bed.votequorum(1), bed.cfg(1));
        let connecting =
            async move { tokio::try_join!(builders.0.connect(), Admin::connect(builders.1)) };
        let (votes, admin) = bed.spawn(1, connecting).await.unwrap().unwrap();

        let error = admin.kill_node(3, "test").await.unwrap_err();
        assert_says(&error, &["not a member now"], &["no such node"]);
        for error in
            [votes.get_info(3).await.unwrap_err(), votes.set_votes(3, 1).await.unwrap_err()]
        {
            assert_says(&error, &["this daemon has not seen the node since it started"], &[]);
        }

        bed.start(3);
        members(3).await;
        votes.get_info(3).await.unwrap();
        admin.kill_node(3, "test").await.unwrap();
    });
}

#[test]
fn answering_a_shutdown_after_dropping_its_stream() {
    THREE.on_fake(async |bed| {
        let admin = Admin::connect(bed.cfg(1)).await.unwrap();
        for keeps_stream in [false, true] {
            let client = bed.cfg(1).connect().await.unwrap();
            let mut requests = client.shutdown_requests().await.unwrap();
            // Without another listener, the daemon would stop as soon as the first one is gone.
            let other = bed.cfg(1).connect().await.unwrap().shutdown_requests().await.unwrap();
            let answering = async {
                let Some(Ok(Event::Requested(request))) = requests.next().await else {
                    panic!("the daemon asks");
                };
                let _kept = keeps_stream.then_some(requests);
                request.refuse().await
            };
            let (_refused, answered) =
                tokio::join!(admin.shut_down(ShutdownKind::Request), answering);
            drop(other);
            if keeps_stream {
                answered.unwrap();
            } else {
                let error = answered.unwrap_err();
                assert_eq!(error.kind(), ErrorKind::InvalidInput);
                assert_says(&error, &["`ShutdownRequests`", "dropped"], &["already answered"]);
            }
        }
    });
}

#[test]
fn sending_a_request_with_the_wrong_method_of_the_engine() {
    THREE.on_fake(async |bed| {
        let builder = Client::<Cpg>::builder().connect_options(bed.options(1, ServiceName::Cpg));
        let client = builder.connect().await.unwrap();
        let error = client.try_send(Call::Request(Request::LocalGet)).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Protocol);
        assert_says(&error, &["has a reply", "`call`"], &["unexpected reply", "version"]);

        client.call(Call::Request(Request::LocalGet)).await.unwrap();
    });
}
