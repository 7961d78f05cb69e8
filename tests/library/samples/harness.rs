//! Runs a sample, and directs its connections to the fakes of the current thread.

use std::cell::RefCell;
use std::fmt::Debug;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use quorate_fixtures::confd::{self, FakeConfd, Quirk};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::Config;
use quorate_tests::fake;
use tempfile::TempDir;
use tokio::time::timeout;
use votequorum::{Client, ConnectOptions, Error, Monitor, MonitorBuilder};

/// Longer than any fault takes to be noticed.
pub(super) const SETTLED: Duration = Duration::from_secs(20);

thread_local! {
    static COROSYNC: RefCell<Option<ConnectOptions>> = const { RefCell::new(None) };
    static DIRECTORY: TempDir = tempfile::tempdir().unwrap();
    static OUTPUT: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// A sample, which runs only during the calls of these methods.
pub(super) struct Program<'a, T>(Pin<Box<dyn Future<Output = T> + 'a>>);

impl<'a, T: Debug> Program<'a, T> {
    pub(super) fn new(sample: impl Future<Output = T> + 'a) -> Self {
        Self(Box::pin(sample))
    }

    /// Runs the sample until it has noticed every fault, and returns its new output.
    pub(super) async fn settle(&mut self) -> Vec<String> {
        self.run_for(SETTLED).await
    }

    /// Returns the sample's new output. Panics if it ends.
    pub(super) async fn run_for(&mut self, duration: Duration) -> Vec<String> {
        timeout(duration, &mut self.0).await.expect_err("the sample goes on");
        take_output()
    }

    pub(super) async fn finish(self) -> T {
        timeout(SETTLED, self.0).await.expect("the sample ends")
    }
}

pub(super) fn print(line: String) {
    OUTPUT.with_borrow_mut(|lines| lines.push(line));
}

pub(super) fn take_output() -> Vec<String> {
    OUTPUT.take()
}

/// Starts a cluster. The sample runs on node 1.
pub(super) fn start_corosync(config: Config) -> FakeCorosync {
    let fake = fake::builder(config.realistic_timing()).start().unwrap();
    COROSYNC.set(Some(fake.node(1).connect_options()));
    fake
}

pub(super) fn three_nodes() -> FakeCorosync {
    start_corosync(Config::new([1, 2, 3]))
}

/// Returns the builder of the sample's daemon, which has the protocol of a current NSO.
pub(super) fn fake_confd() -> confd::Builder {
    let fake = FakeConfd::builder().unix(confd_path());
    fake.protocol(confd_ha::ProtocolVersion(90)).quirk(Quirk::ChecksVersionFirst)
}

/// Evicts the sample's client, and returns the new controller.
pub(super) async fn evict() -> confd_ha::Client {
    confd_ha::Client::builder().on_fake().token("secret").connect().await.unwrap()
}

fn confd_path() -> PathBuf {
    DIRECTORY.with(|directory| directory.path().join("ipc"))
}

fn corosync_options() -> ConnectOptions {
    COROSYNC.with_borrow(Clone::clone).expect("the test has started a cluster")
}

pub(super) trait OnFake {
    fn on_fake(self) -> Self;
}

impl OnFake for confd_ha::Builder {
    fn on_fake(self) -> Self {
        self.unix(confd_path())
    }
}

impl OnFake for votequorum::Builder {
    fn on_fake(self) -> Self {
        self.connect_options(corosync_options())
    }
}

impl OnFake for MonitorBuilder {
    fn on_fake(self) -> Self {
        self.connect_options(corosync_options())
    }
}

pub(super) trait ConnectOnFake: Sized {
    async fn connect_on_fake() -> Result<Self, Error>;
}

impl ConnectOnFake for Client {
    async fn connect_on_fake() -> Result<Self, Error> {
        Self::builder().on_fake().connect().await
    }
}

impl ConnectOnFake for Monitor {
    async fn connect_on_fake() -> Result<Self, Error> {
        Self::builder().on_fake().connect().await
    }
}

impl ConnectOnFake for corosync_cpg::Client {
    async fn connect_on_fake() -> Result<Self, Error> {
        Self::builder().connect_options(corosync_options()).connect().await
    }
}
