//! A fake corosync in the test's process.

use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use qbipc::ConnectOptions;
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::corosync::{Builder, FakeCorosync};
use quorate_fixtures::live::{Namespace, QbIpcType};
use tempfile::TempDir;

use crate::runtime::Background;

/// Returns the builder of a fake with a unique name and all services.
pub fn builder(config: Config) -> Builder {
    FakeCorosync::builder(config).unique_name().services(ServiceName::ALL)
}

/// Converts corosync's setting for the transport to the fake's.
pub fn connection_type(transport: QbIpcType) -> ConnectionType {
    match transport {
        QbIpcType::Shm => ConnectionType::Shm,
        QbIpcType::Socket => ConnectionType::Socket,
    }
}

/// Starts the daemons of a cluster in the current runtime.
pub fn start(config: Config, connection_type: ConnectionType) -> FakeCorosync {
    builder(config).connection_type(connection_type).start().expect("the name is free")
}

/// Runs a case over both transports, and fails if it hangs.
pub async fn on_fakes(config: Config, case: impl AsyncFn(&FakeCorosync)) {
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        println!("over {connection_type:?}");
        let fake = start(config.clone(), connection_type);
        let case = Box::pin(case(&fake));
        tokio::time::timeout(Duration::from_secs(120), case).await.expect("the case does not hang");
    }
}

/// A running fake, with the thread and the directory that it needs.
#[derive(Debug)]
pub struct Fake {
    // The fake is dropped first, since it uses the other two.
    corosync: FakeCorosync,
    _thread: Option<Background>,
    shm_root: Option<TempDir>,
}

impl Fake {
    /// Starts a fake on a thread of its own, so that it answers while the test blocks.
    pub fn start(builder: Builder) -> Self {
        Self::start_on(Background::start(None), builder)
    }

    /// Like [`start`](Self::start), in a network namespace. There it can have corosync's own name.
    pub fn start_in(namespace: &Arc<Namespace>, builder: Builder) -> Self {
        Self::start_on(Background::start(Some(namespace)), builder)
    }

    /// Like [`start`](Self::start), with a temporary directory in place of `/dev/shm`.
    ///
    /// Clients need [`options`](Self::options) to accept that directory.
    pub fn start_with_shm_root(builder: Builder) -> Self {
        let root = tempfile::Builder::new().prefix("qf-").tempdir().expect("/tmp is writable");
        let mut fake = Self::start(builder.shm_root(root.path()));
        fake.shm_root = Some(root);
        fake
    }

    fn start_on(thread: Background, builder: Builder) -> Self {
        let corosync = thread.call(|| builder.start()).expect("the fake starts");
        Self { corosync, _thread: Some(thread), shm_root: None }
    }

    /// Returns the options for a client of one service on `node`.
    pub fn options(&self, node: u32, service: ServiceName) -> ConnectOptions {
        let options = ConnectOptions::new(self.node(node).name_of(service));
        let options = options.server_uids([self.uid()]);
        match &self.shm_root {
            Some(root) => options.shm_root(root.path()),
            None => options,
        }
    }

    /// Returns the directories of open connections. The fake must have a shared-memory root of its own.
    pub fn shm_dirs(&self) -> Vec<PathBuf> {
        let root = self.shm_root.as_ref().expect("the fake has its own shared-memory root");
        let entries = std::fs::read_dir(root).expect("the directory exists");
        entries.flatten().map(|entry| entry.path()).collect()
    }
}

/// Wraps a fake that runs in the test's own runtime, whose clock may be paused.
impl From<FakeCorosync> for Fake {
    fn from(corosync: FakeCorosync) -> Self {
        Self { corosync, _thread: None, shm_root: None }
    }
}

impl Deref for Fake {
    type Target = FakeCorosync;

    fn deref(&self) -> &FakeCorosync {
        &self.corosync
    }
}
