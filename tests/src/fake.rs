//! A fake corosync that serves every service, for the tests of one service each.

use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};

/// Starts the daemons of a cluster in this runtime. Clients use that of the first node.
pub fn start(config: Config, connection_type: ConnectionType) -> FakeCorosync {
    let builder = FakeCorosync::builder(config).unique_name().services(ServiceName::ALL);
    builder.connection_type(connection_type).start().expect("the name is free")
}

/// Runs a case over both transports. One that hangs fails.
pub async fn on_fakes(config: Config, case: impl AsyncFn(&FakeCorosync)) {
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        println!("over {connection_type:?}");
        let fake = start(config.clone(), connection_type);
        let case = Box::pin(case(&fake));
        tokio::time::timeout(Duration::from_secs(120), case).await.expect("it ends");
    }
}
