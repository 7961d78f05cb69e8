//! A daemon that knows neither of the status of nodes nor of listeners, and later ones.

use quorate::cfg::{Admin, Client, CsError, ErrorKind};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName, Version};

use quorate_tests::fake::on_fakes;

pub(crate) async fn connect(fake: &FakeCorosync) -> Admin {
    let builder = Client::builder().service(fake.name_of(ServiceName::Cfg));
    Admin::connect(builder.server_uids([fake.uid()])).await.unwrap()
}

#[tokio::test]
async fn what_corosync_3_0_3_lacks_is_not_supported() {
    on_fakes(Config::new([1, 2]).version(Version::V3_0_3), async |fake| {
        let admin = connect(fake).await;
        let client = admin.client();
        for (error, why) in [
            (
                client.node_status(1).await.map(drop).unwrap_err(),
                "requires corosync 3.1.1 or later",
            ),
            (
                client.shutdown_requests().await.map(drop).unwrap_err(),
                "requires corosync 3.1.1 or later",
            ),
            (admin.reopen_log_files().await.unwrap_err(), "a libqb older than 1.9"),
        ] {
            assert_eq!(error.kind(), ErrorKind::NotSupported, "{error}");
            assert!(error.to_string().ends_with(why), "{error}");
        }
        // Every corosync has these.
        assert_eq!(client.local_node().await.unwrap().get(), 1);
        assert!(!client.ring_status().await.unwrap().is_empty());
        assert_eq!(client.addresses(9).await.unwrap_err().status(), Some(CsError::NotExist));
        // It does not know that there is no such node.
        admin.kill_node(9, "test").await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn later_ones_have_all_of_it() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let admin = connect(fake).await;
        assert!(admin.client().node_status(2).await.unwrap().reachable);
        admin.client().shutdown_requests().await.unwrap().stop().await.unwrap();
        admin.reopen_log_files().await.unwrap();
        let unknown = admin.kill_node(9, "test").await.unwrap_err();
        assert_eq!(unknown.status(), Some(CsError::NotExist));
    })
    .await;
}
