//! One interface to a fake and to a real cluster, so that a scenario runs on both.

use std::sync::Arc;
use std::time::Duration;

use corosync_cpg::view::{self, Group};
use corosync_cpg::{Builder, Client, Error, Events, Member, RingId};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, Device, ServiceName};
use quorate_fixtures::live::{QbIpcType, Signal, available};
use tokio::runtime::{self, Runtime};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use votequorum::Vote;

use crate::cpg::support::{Cluster, TOKEN, start_cluster};

/// A scenario that takes longer hangs. Also the timeouts of the quorum device, which never expire.
const PATIENCE: Duration = Duration::from_secs(200);

#[derive(Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) nodes: u32,
    pub(crate) device: bool,
    pub(crate) token: Duration,
}

pub(crate) const THREE: Setup = Setup { nodes: 3, device: false, token: TOKEN };

pub(crate) enum Lab {
    Fake(FakeCorosync),
    /// With a runtime in the network namespace of each node.
    Live(Vec<Runtime>, Cluster),
}

impl Setup {
    pub(crate) fn on_fake<T>(self, scenario: impl AsyncFnOnce(&Lab) -> T) -> T {
        let mut config = Config::new(1..=self.nodes).token_timeout(self.token);
        config = config.bus_delay(Duration::from_millis(2));
        if self.device {
            config = config.device(Device::new().votes(1).timeout(PATIENCE).sync_timeout(PATIENCE));
        }
        simulate(config, ConnectionType::Shm, scenario)
    }

    pub(crate) fn on_live<T>(self, scenario: impl AsyncFnOnce(&Lab) -> T) -> Option<T> {
        if !available(&["corosync"]) {
            return None;
        }
        let cluster = start_cluster(self.nodes as usize, QbIpcType::Shm, |config| {
            let (config, never) =
                (config.token(self.token), PATIENCE.as_millis().try_into().unwrap());
            if self.device { config.qdevice(never, never) } else { config }
        });
        let runtimes = cluster.nodes.iter().map(|node| {
            let namespace = Arc::clone(node.namespace());
            let mut builder = runtime::Builder::new_multi_thread();
            builder.worker_threads(1).on_thread_start(move || namespace.enter());
            builder.enable_all().build().unwrap()
        });
        let lab = Lab::Live(runtimes.collect(), cluster);
        let runtime = runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Some(runtime.block_on(async { timeout(PATIENCE, scenario(&lab)).await.expect("it ends") }))
    }

    pub(crate) fn on_both(self, scenario: impl AsyncFn(&Lab)) {
        self.on_fake(&scenario);
        println!("passed on the fake");
        self.on_live(&scenario);
    }
}

/// Runs a scenario on a fake, with a paused clock.
pub(crate) fn simulate<T>(
    config: Config,
    transport: ConnectionType,
    scenario: impl AsyncFnOnce(&Lab) -> T,
) -> T {
    let runtime = runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    runtime.unwrap().block_on(async {
        let lab = Lab::Fake(quorate_tests::fake::start(config, transport));
        // The first ring takes a few message delays to form.
        sleep(Duration::from_millis(100)).await;
        timeout(10 * PATIENCE, scenario(&lab)).await.expect("it ends")
    })
}

/// Points a builder of any client at a service of a node.
macro_rules! aimed {
    ($lab:expr, $node:expr, $service:ident, $builder:expr) => {
        match $lab {
            Lab::Fake(fake) => $builder
                .service(fake.node($node).name_of(ServiceName::$service))
                .server_uids([fake.uid()]),
            Lab::Live(..) => $builder,
        }
    };
}

impl Lab {
    pub(crate) fn fake(&self) -> &FakeCorosync {
        let Self::Fake(fake) = self else { panic!("the scenario needs a fake") };
        fake
    }

    /// Runs a task on a node. Connections have to be made this way.
    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        node: u32,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        match self {
            Self::Fake(_) => tokio::spawn(task),
            Self::Live(runtimes, _) => runtimes[node as usize - 1].spawn(task),
        }
    }

    pub(crate) fn cpg(&self, node: u32) -> Builder {
        aimed!(self, node, Cpg, Client::builder())
    }

    pub(crate) fn votes(&self, node: u32) -> votequorum::Builder {
        aimed!(self, node, Votequorum, votequorum::Client::builder())
    }

    pub(crate) fn views(&self, node: u32) -> view::Builder {
        let quorum = aimed!(self, node, Quorum, corosync_quorum::Client::builder());
        Group::builder().cpg(self.cpg(node)).quorum(quorum)
    }

    pub(crate) async fn join(
        &self,
        node: u32,
        group: &'static str,
        adapt: impl FnOnce(Builder) -> Builder,
    ) -> Result<(Member, Events), Error> {
        let builder = adapt(self.cpg(node));
        self.spawn(node, async move { builder.connect().await?.join(group).await }).await.unwrap()
    }

    pub(crate) async fn voter(&self, node: u32) -> Voter {
        let builder = self.votes(node).call_timeout(None);
        Voter(self.spawn(node, async move { builder.connect().await }).await.unwrap().unwrap())
    }

    /// Partitions `node` away from the other nodes of `all`, which are connected to each other.
    pub(crate) fn isolate(&self, node: u32, all: u32) {
        let others: Vec<_> = (1..=all).filter(|other| *other != node).collect();
        match self {
            Self::Fake(fake) => fake.partition(&[vec![node], others]).unwrap(),
            Self::Live(_, cluster) => {
                cluster.network().cut(node as usize);
                others.into_iter().for_each(|other| cluster.network().heal(other as usize));
            }
        }
    }

    pub(crate) fn merge(&self) {
        match self {
            Self::Fake(fake) => fake.merge(),
            Self::Live(_, cluster) => {
                (1..=cluster.nodes.len()).for_each(|node| cluster.network().heal(node));
            }
        }
    }

    pub(crate) fn signal(&self, node: u32, signal: Signal) {
        match (self, signal) {
            (Self::Fake(fake), Signal::STOP) => fake.pause(node).unwrap(),
            (Self::Fake(fake), Signal::CONT) => fake.resume(node).unwrap(),
            (Self::Fake(fake), Signal::TERM) => fake.leave(node).unwrap(),
            (Self::Fake(fake), _) => fake.crash(node).unwrap(),
            (Self::Live(_, cluster), Signal::STOP | Signal::CONT) => {
                cluster.nodes[node as usize - 1].signal(signal);
            }
            (Self::Live(_, cluster), _) => cluster.nodes[node as usize - 1].end(signal),
        }
    }

    /// Starts a daemon. A real one takes a moment to accept clients.
    pub(crate) fn start(&self, node: u32) {
        match self {
            Self::Fake(fake) => fake.join(node).unwrap(),
            Self::Live(_, cluster) => cluster.nodes[node as usize - 1].start(),
        }
    }
}

/// Follows the ring of a node, and plays its quorum device.
pub(crate) struct Voter(pub(crate) votequorum::Client);

impl Voter {
    /// Waits for a ring of `size` nodes, which may still be waiting for the device.
    pub(crate) async fn ring(&self, size: usize) -> RingId {
        let mut track = self.0.track(votequorum::TrackFlags::CHANGES, 0).await.unwrap();
        loop {
            match track.next().await.unwrap().unwrap() {
                votequorum::Event::Nodelist(now) if now.nodes.len() == size => return now.ring_id,
                _ => {}
            }
        }
    }

    /// Registers the device, and votes for the ring of `size` nodes.
    pub(crate) async fn register(&self, size: usize) {
        self.0.qdevice_register("device").await.unwrap();
        self.vote(size, Vote::Yes).await;
    }

    pub(crate) async fn vote(&self, size: usize, vote: Vote) {
        // The daemon refuses a vote for a ring that has been superseded.
        while self.0.qdevice_poll("device", vote, self.ring(size).await).await.is_err() {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Casts this vote in every ring while `during` runs.
    pub(crate) async fn voting<T>(&self, vote: Vote, during: impl Future<Output = T>) -> T {
        let mut track = self.0.track(votequorum::TrackFlags::CHANGES, 0).await.unwrap();
        let voting = async {
            while let Some(Ok(event)) = track.next().await {
                if let votequorum::Event::Nodelist(now) = event {
                    // It fails if the next ring is there already.
                    let _ = self.0.qdevice_poll("device", vote, now.ring_id).await;
                }
            }
        };
        tokio::select! {
            outcome = Box::pin(during) => outcome,
            () = voting => panic!("the daemon has ended"),
        }
    }
}
