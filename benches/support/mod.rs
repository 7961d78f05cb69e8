//! Fake daemons inside a benchmark.

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

/// A fake that runs on its own thread until it is dropped.
pub(crate) struct Daemon<F> {
    pub(crate) fake: F,
    _runtime: Runtime,
    directory: TempDir,
}

/// How a client reaches ConfD.
#[derive(Clone, Copy)]
pub(crate) enum Socket {
    Tcp,
    Unix,
}

impl Daemon<FakeCorosync> {
    /// Starts three nodes under a unique service name.
    pub(crate) fn corosync(transport: ConnectionType) -> Self {
        let directory = TempDir::new().expect("cannot create a directory");
        let builder = FakeCorosync::builder(Config::new([1, 2, 3]))
            .service(format!("bench-{}-{}", std::process::id(), transport.code()))
            .services(ServiceName::ALL)
            .shm_root(directory.path())
            .connection_type(transport);
        Self::start(directory, async { builder.start().expect("the fake failed to start") })
    }

    /// Returns the default settings, with this daemon's address.
    pub(crate) fn client(&self) -> votequorum::Builder {
        votequorum::Client::builder()
            .service(self.fake.service())
            .shm_root(self.directory.path())
            .server_uids([rustix::process::geteuid().as_raw()])
    }

    /// Returns a monitor's default settings, with this daemon's address.
    pub(crate) fn monitor(&self) -> votequorum::MonitorBuilder {
        let options = self.fake.node(1).connect_options().shm_root(self.directory.path());
        votequorum::Monitor::builder().connect_options(options)
    }
}

impl Daemon<FakeConfd> {
    pub(crate) fn confd(socket: Socket) -> Self {
        let directory = TempDir::new().expect("cannot create a directory");
        let builder = match socket {
            Socket::Tcp => FakeConfd::builder().tcp("127.0.0.1:0"),
            Socket::Unix => FakeConfd::builder().unix(directory.path().join("ipc")),
        };
        Self::start(directory, async { builder.start().await.expect("the fake failed to start") })
    }

    /// Returns the default settings, with this daemon's address.
    pub(crate) fn client(&self) -> confd_ha::Builder {
        let builder = confd_ha::Client::builder().token("token").trust_any_listener(true);
        match self.fake.unix_path() {
            Some(path) => builder.unix(path),
            None => builder.tcp(self.fake.tcp_addr().expect("the fake has no address").to_string()),
        }
    }
}

impl<F> Daemon<F> {
    fn start(directory: TempDir, fake: impl Future<Output = F>) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("cannot build a runtime");
        Self { fake: runtime.block_on(fake), _runtime: runtime, directory }
    }
}
