//! How the connection of every corosync client handles a reply that is late or lost.

use qbipc::engine::{Error, ErrorKind};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::Config;
use quorate_tests::testbed::{Testbed, simulate};

/// Checks the contract with two calls whose replies differ. `second` also checks its own result.
fn connection_contract<C>(
    connect: impl AsyncFn(&Testbed) -> Result<C, Error>,
    first: impl AsyncFn(&C) -> Result<(), Error>,
    second: impl AsyncFn(&C) -> Result<(), Error>,
) {
    let kind = |result: Result<(), Error>| result.map_err(|error| error.kind());
    for transport in [ConnectionType::Shm, ConnectionType::Socket] {
        println!("over {transport:?}, a late reply is not taken for that of the next call");
        simulate(Config::new([1, 2, 3]), transport, async |bed| {
            let client = connect(bed).await.unwrap();
            second(&client).await.unwrap();
            bed.fake().pause(1).unwrap();
            assert_eq!(kind(first(&client).await), Err(ErrorKind::Timeout));
            bed.fake().resume(1).unwrap();
            second(&client).await.unwrap();
        });

        println!("over {transport:?}, a lost reply closes its own connection and no other");
        simulate(Config::new([1, 2, 3]), transport, async |bed| {
            let client = connect(bed).await.unwrap();
            second(&client).await.unwrap();
            bed.fake().inject(Fault::DropReplies(1));
            assert_eq!(kind(first(&client).await), Err(ErrorKind::Timeout));
            // The next reply does not match the oldest request.
            assert_eq!(kind(second(&client).await), Err(ErrorKind::Closed));
            second(&connect(bed).await.unwrap()).await.unwrap();
        });
    }
}

#[test]
fn votequorum_keeps_the_contract() {
    connection_contract(
        async |bed| bed.votequorum(1).connect().await,
        async |client| client.set_expected(3).await,
        async |client| client.local_info().await.map(|info| assert_eq!(info.total_votes, 3)),
    );
}

#[test]
fn quorum_keeps_the_contract() {
    connection_contract(
        async |bed| bed.quorum(1).connect().await,
        async |client| client.quorum_type().await.map(drop),
        async |client| client.quorate().await.map(|quorate| assert!(quorate)),
    );
}

#[test]
fn cfg_keeps_the_contract() {
    connection_contract(
        async |bed| bed.cfg(1).connect().await,
        async |client| client.ring_status().await.map(drop),
        async |client| client.local_node().await.map(|node| assert_eq!(node.get(), 1)),
    );
}

#[test]
fn cpg_keeps_the_contract() {
    connection_contract(
        async |bed| bed.cpg(1).connect().await,
        async |client| client.membership("g").await.map(drop),
        async |client| client.local_node().await.map(|node| assert_eq!(node.get(), 1)),
    );
}

#[test]
fn cmap_keeps_the_contract() {
    connection_contract(
        async |bed| bed.cmap(1).connect().await,
        async |client| client.set("test.key", 1_u8).await,
        async |client| {
            client.get::<u32>("totem.version").await.map(|version| assert_eq!(version, 2))
        },
    );
}
