//! A dropped reply never gives one call the value of another.

use quorate::cmap::{Client, ErrorKind, Reconnect};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::{Config, ServiceName};

use quorate_tests::fake::on_fakes;

#[tokio::test(start_paused = true)]
async fn pipelined_gets_do_not_swap_values() {
    on_fakes(Config::new([1]), async |fake| {
        let builder = Client::builder().service(fake.name_of(ServiceName::Cmap));
        let builder = builder.server_uids([fake.uid()]).reconnect(Reconnect::new());
        let client = builder.connect().await.unwrap();
        client.set("test.a", 1u8).await.unwrap();
        client.set("test.b", 2u8).await.unwrap();
        let both = async || tokio::join!(client.get::<u8>("test.a"), client.get::<u8>("test.b"));

        fake.inject(Fault::DropReplies(1));
        let (a, b) = both().await;
        for error in [a.unwrap_err(), b.unwrap_err()] {
            assert_eq!(
                (error.kind(), error.may_have_executed()),
                (ErrorKind::Lost, true),
                "{error}"
            );
        }
        let (a, b) = both().await;
        assert_eq!((a.unwrap(), b.unwrap()), (1, 2));
    })
    .await;
}
