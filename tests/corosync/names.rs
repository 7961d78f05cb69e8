//! One set of connect options serves the clients of all services.

use qbipc::ConnectOptions;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::record::Recorder;
use quorate_tests::testbed::THREE;
use votequorum::{ErrorKind, Monitor};

/// Makes a call with each client, which only its own service answers correctly.
async fn call_every_service(options: ConnectOptions) {
    let cmap = corosync_cmap::Client::builder().connect_options(options.clone());
    let cmap = cmap.connect().await.unwrap();
    assert_eq!(cmap.get::<u32>("runtime.votequorum.this_node_id").await.unwrap(), 2);

    let cfg = corosync_cfg::Client::builder().connect_options(options.clone());
    assert_eq!(cfg.connect().await.unwrap().local_node().await.unwrap().get(), 2);

    let cpg = corosync_cpg::Client::builder().connect_options(options.clone());
    assert_eq!(cpg.connect().await.unwrap().local_node().await.unwrap().get(), 2);

    let quorum = corosync_quorum::Client::builder().connect_options(options.clone());
    assert!(quorum.connect().await.unwrap().quorate().await.unwrap());

    let mut monitor = Monitor::builder().connect_options(options.clone()).connect().await.unwrap();
    monitor.wait_for(|verdict| verdict.known().is_some_and(|view| view.quorate)).await.unwrap();

    let votequorum = votequorum::Client::builder().connect_options(options);
    let info = votequorum.connect().await.unwrap().local_info().await.unwrap();
    assert_eq!((info.node_id.get(), info.total_votes, info.highest_expected), (2, 3, 3));
}

#[test]
fn the_name_of_any_service_leads_each_client_to_its_own() {
    THREE.on_both(async |bed| {
        for service in ServiceName::ALL {
            bed.spawn(2, call_every_service(bed.options(2, service))).await.unwrap();
        }
    });
}

#[tokio::test]
async fn a_custom_name_may_end_like_that_of_a_service() {
    let name = format!("named-{}-quorum", std::process::id());
    let fake = FakeCorosync::builder(Config::new([1, 2, 3])).services(ServiceName::ALL);
    let fake = fake.node(2).service(&name).start().unwrap();
    call_every_service(ConnectOptions::new(name).server_uids([fake.uid()])).await;
}

#[tokio::test]
async fn a_client_does_not_fall_back_on_the_only_service_of_a_fake() {
    let fake = FakeCorosync::builder(Config::new([1, 2, 3])).unique_name().start().unwrap();
    let cmap = corosync_cmap::Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let error = cmap.connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.to_string().contains(&fake.name_of(ServiceName::Cmap)), "{error}");
}

#[tokio::test]
async fn a_recorder_of_one_service_is_reached_by_its_clients_only() {
    let fake = FakeCorosync::builder(Config::new([1, 2, 3])).services(ServiceName::ALL);
    let fake = fake.unique_name().start().unwrap();
    let daemon = fake.node(1).connect_options().service(fake.name_of(ServiceName::Cmap));
    let name = format!("{}-recorded", fake.service());
    let recorder = Recorder::listen(&name, daemon).await.unwrap();
    let options = ConnectOptions::new(name).server_uids([fake.uid()]);
    let program = async {
        let other = votequorum::Client::builder().connect_options(options.clone());
        assert_eq!(other.connect().await.unwrap_err().kind(), ErrorKind::Unavailable);
        let cmap = corosync_cmap::Client::builder().connect_options(options);
        let cmap = cmap.connect().await.unwrap();
        assert_eq!(cmap.get::<u32>("runtime.votequorum.this_node_id").await.unwrap(), 1);
    };
    let (capture, ()) = tokio::join!(recorder.record(), program);
    assert_eq!(capture.unwrap().service().unwrap(), ServiceName::Cmap);
}
