//! One interface to a fake and to a real cluster, so that a scenario runs on both.

use std::path::PathBuf;
use std::pin::Pin;
use std::process::Command;
use std::time::Duration;

use corosync_cpg::{Events, Member};
use qbipc::ConnectOptions;
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{self, Device, ServiceName};
use quorate_fixtures::live::{QbIpcType, Signal, available};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::fake::{self, Fake};
use crate::live::{Cluster, TOKEN, time_shared};
use crate::runtime::{self, Background};

/// A scenario that takes longer hangs. This is also the quorum device's timeout, so that it never expires.
const TIMEOUT: Duration = Duration::from_secs(200);

/// Three nodes without a quorum device.
pub const THREE: Setup = Setup { nodes: 3, device: false, token: TOKEN, transport: QbIpcType::Shm };

/// Describes a cluster that both the fake and corosync can run. Its node ids start at 1.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "tests write `Setup { nodes: 5, ..THREE }`")]
pub struct Setup {
    pub nodes: u32,
    /// Whether a quorum device is configured. The scenario has to register it.
    pub device: bool,
    pub token: Duration,
    pub transport: QbIpcType,
}

impl Setup {
    /// Runs a scenario on the fake, with a paused clock.
    pub fn on_fake<T>(self, scenario: impl AsyncFnOnce(&Testbed) -> T) -> T {
        let mut config = engine::Config::new(1..=self.nodes)
            .token_timeout(self.token)
            .bus_delay(Duration::from_millis(2));
        if self.device {
            config = config.device(Device::new().votes(1).timeout(TIMEOUT).sync_timeout(TIMEOUT));
        }
        simulate(config, fake::connection_type(self.transport), scenario)
    }

    /// Runs a scenario on real daemons. Returns `None` if that is skipped.
    pub fn on_live<T>(self, scenario: impl AsyncFnOnce(&Testbed) -> T) -> Option<T> {
        if !available(&["corosync"]) {
            return None;
        }
        let timeout_ms = TIMEOUT.as_millis().try_into().expect("the timeout fits");
        let cluster = Cluster::start_with(self.nodes as usize, self.transport, |config| {
            let config = time_shared(config.token(self.token));
            if self.device { config.qdevice(timeout_ms, timeout_ms) } else { config }
        });
        cluster.wait_for_cpg();
        let bed = Testbed::from(cluster);
        let scenario = async { timeout(TIMEOUT, scenario(&bed)).await };
        Some(runtime::block_on(scenario).expect("the scenario does not hang"))
    }

    pub fn on_both(self, scenario: impl AsyncFn(&Testbed)) {
        self.on_fake(&scenario);
        println!("passed on the fake");
        self.on_live(&scenario);
    }
}

/// Runs a scenario on a fake with any configuration, with a paused clock.
pub fn simulate<T>(
    config: engine::Config,
    transport: ConnectionType,
    scenario: impl AsyncFnOnce(&Testbed) -> T,
) -> T {
    runtime::run_on(&runtime::paused(), async {
        let bed = Testbed::from(Fake::from(fake::start(config, transport)));
        // The first ring takes a few message delays to form.
        sleep(Duration::from_millis(100)).await;
        timeout(10 * TIMEOUT, scenario(&bed)).await.expect("the scenario does not hang")
    })
}

/// A cluster that clients can connect to: a fake, or real daemons.
///
/// Make every connection inside [`spawn`](Self::spawn) or [`block_on`](Self::block_on), because a real daemon can
/// be reached only from its network namespace.
#[derive(Debug)]
pub struct Testbed(Backend);

#[derive(Debug)]
enum Backend {
    Fake(Fake),
    /// With a runtime in the namespace of each node.
    Live(Vec<Background>, Cluster),
}

impl From<Fake> for Testbed {
    fn from(fake: Fake) -> Self {
        Self(Backend::Fake(fake))
    }
}

impl From<Cluster> for Testbed {
    fn from(cluster: Cluster) -> Self {
        let runtimes = cluster.nodes.iter().map(|node| Background::start(Some(node.namespace())));
        Self(Backend::Live(runtimes.collect(), cluster))
    }
}

impl Testbed {
    pub fn is_live(&self) -> bool {
        matches!(self.0, Backend::Live(..))
    }

    /// Returns the fake. Panics if the daemons are real.
    pub fn fake(&self) -> &Fake {
        let Backend::Fake(fake) = &self.0 else { panic!("the scenario needs a fake") };
        fake
    }

    /// Returns the real daemons. Panics on a fake.
    pub fn cluster(&self) -> &Cluster {
        let Backend::Live(_, cluster) = &self.0 else { panic!("the scenario needs real daemons") };
        cluster
    }

    /// Returns the options for a client of one service on `node`. Every builder has `connect_options`.
    pub fn options(&self, node: u32, service: ServiceName) -> ConnectOptions {
        match &self.0 {
            Backend::Fake(fake) => fake.options(node, service),
            Backend::Live(..) => ConnectOptions::new(service.as_str()),
        }
    }

    pub fn votequorum(&self, node: u32) -> votequorum::Builder {
        votequorum::Client::builder().connect_options(self.options(node, ServiceName::Votequorum))
    }

    pub fn cpg(&self, node: u32) -> corosync_cpg::Builder {
        corosync_cpg::Client::builder().connect_options(self.options(node, ServiceName::Cpg))
    }

    pub fn cmap(&self, node: u32) -> corosync_cmap::Builder {
        corosync_cmap::Client::builder().connect_options(self.options(node, ServiceName::Cmap))
    }

    pub fn quorum(&self, node: u32) -> corosync_quorum::Builder {
        corosync_quorum::Client::builder().connect_options(self.options(node, ServiceName::Quorum))
    }

    pub fn cfg(&self, node: u32) -> corosync_cfg::Builder {
        corosync_cfg::Client::builder().connect_options(self.options(node, ServiceName::Cfg))
    }

    pub fn group(&self, node: u32) -> corosync_cpg::view::Builder {
        corosync_cpg::view::Group::builder().cpg(self.cpg(node)).quorum(self.quorum(node))
    }

    /// Joins a cpg group on `node`, with a builder that `adapt` has changed.
    ///
    /// # Errors
    ///
    /// Returns the error of connecting or joining.
    pub async fn join(
        &self,
        node: u32,
        group: &'static str,
        adapt: impl FnOnce(corosync_cpg::Builder) -> corosync_cpg::Builder,
    ) -> Result<(Member, Events), corosync_cpg::Error> {
        let builder = adapt(self.cpg(node));
        let join = async move { builder.connect().await?.join(group).await };
        self.spawn(node, join).await.expect("joining does not panic")
    }

    /// Spawns a task on `node`.
    pub fn spawn<T: Send + 'static>(
        &self,
        node: u32,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        // With its type erased, so that tokio is not compiled again for each task.
        let task: Pin<Box<dyn Future<Output = T> + Send>> = Box::pin(task);
        match &self.0 {
            Backend::Fake(_) => tokio::spawn(task),
            Backend::Live(runtimes, _) => runtimes[node as usize - 1].handle().spawn(task),
        }
    }

    /// Runs a future on node 1, in a new single-threaded runtime. A fake needs a thread of its own.
    pub fn block_on<T: Send>(&self, future: impl AsyncFnOnce() -> T + Send) -> T {
        match &self.0 {
            Backend::Fake(_) => runtime::block_on(future()),
            Backend::Live(_, cluster) => cluster.node(1).run(future),
        }
    }

    /// Like [`block_on`](Self::block_on), in a multi-threaded runtime.
    pub fn block_on_multi_thread<T: Send>(&self, future: impl AsyncFnOnce() -> T + Send) -> T {
        match &self.0 {
            Backend::Fake(_) => runtime::run_on(&runtime::multi_thread(2), future()),
            Backend::Live(_, cluster) => cluster.node(1).run_multi_thread(future),
        }
    }

    /// Returns a command that runs on `node`. On the fake it needs the node's socket names.
    pub fn command(&self, node: u32, program: &str) -> Command {
        match &self.0 {
            Backend::Fake(_) => Command::new(program),
            Backend::Live(_, cluster) => cluster.node(node as usize).namespace().command(program),
        }
    }

    /// Returns the shared-memory directories of this process's connections to node 1.
    pub fn shm_dirs(&self) -> Vec<PathBuf> {
        match &self.0 {
            Backend::Fake(fake) => fake.shm_dirs(),
            Backend::Live(_, cluster) => cluster.node(1).shm_dirs(),
        }
    }

    /// Partitions `node` from the other nodes, and connects those to each other.
    pub fn isolate(&self, node: u32) {
        match &self.0 {
            Backend::Fake(fake) => {
                let all = fake.with_cluster(|cluster| Vec::from_iter(cluster.config().nodes()));
                let others = all.iter().map(|other| other.get()).filter(|other| *other != node);
                fake.partition(&[vec![node], others.collect()]).expect("the node is configured");
            }
            Backend::Live(_, cluster) => {
                cluster.network().cut(node as usize);
                for other in (1..=cluster.nodes.len()).filter(|other| *other != node as usize) {
                    cluster.network().heal(other);
                }
            }
        }
    }

    /// Ends all partitions.
    pub fn merge(&self) {
        match &self.0 {
            Backend::Fake(fake) => fake.merge(),
            Backend::Live(_, cluster) => {
                (1..=cluster.nodes.len()).for_each(|node| cluster.network().heal(node));
            }
        }
    }

    /// Sends a signal to a daemon. If that ends the daemon, this waits for its exit.
    pub fn signal(&self, node: u32, signal: Signal) {
        match &self.0 {
            Backend::Fake(fake) => {
                let result = match signal {
                    Signal::STOP => fake.pause(node),
                    Signal::CONT => fake.resume(node),
                    Signal::TERM => fake.leave(node),
                    _ => fake.crash(node),
                };
                result.expect("the daemon runs");
            }
            Backend::Live(_, cluster) => match signal {
                Signal::STOP | Signal::CONT => cluster.node(node as usize).signal(signal),
                _ => cluster.node(node as usize).end(signal),
            },
        }
    }

    /// Starts a daemon. A real one takes a moment to accept clients.
    pub fn start(&self, node: u32) {
        match &self.0 {
            Backend::Fake(fake) => fake.join(node).expect("the daemon is stopped"),
            Backend::Live(_, cluster) => cluster.node(node as usize).spawn(),
        }
    }
}
