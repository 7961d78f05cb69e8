//! Runs a history on a cluster that real clients connect to: the fake, or corosync.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use corosync_cfg::Admin;
use corosync_cmap::{Cleared, Stats};
use corosync_quorum::{QuorumView, Watch};
use qbipc::server::ListenOptions;
use quorate_codec::corosync::{NodeId, RingId};
use quorate_fixtures::corosync::engine::{Cluster, ServiceName};
use quorate_fixtures::live::Signal;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use votequorum::{Error, Event, NodeInfoFlags, NodelistNotification, TrackFlags, Vote};

use super::conf::{Conf, Files, WINDOW};
use super::live::Hosts;
use super::simulation::{self, DEVICE_NAME, Simulation, has_device, has_member, is_up, running};
use super::{HOSTS, Outcome, Step};
use crate::fake::{self, Fake};
use crate::testbed::Testbed;

/// How long real daemons may take to form their rings, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(20);

/// Many rotations of the token.
const DELIVERY_TIME: Duration = Duration::from_millis(40);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A cluster with sockets, its files, its quorum device and an operator.
///
/// It dereferences to the [`Testbed`] that clients connect to. Change the cluster only by [steps](Self::run).
pub struct Site {
    /// The quorum device's process on each node where it runs.
    devices: BTreeMap<u32, Device>,
    /// The node for whose ring the quorum device votes.
    favoured: Arc<Mutex<Option<u32>>>,
    backend: Backend,
}

enum Backend {
    Fake { bed: Box<Testbed>, files: Files, _ports: Vec<JoinSet<()>> },
    Live(Box<Live>),
}

struct Live {
    /// Each running node's quorum, and its last settled ring in the model and in corosync.
    watches: BTreeMap<u32, Watch>,
    rings: BTreeMap<u32, (RingId, u64)>,
    hosts: Hosts,
    token: Duration,
    /// Says which rings to wait for. It also owns the files.
    model: Simulation,
}

impl Site {
    /// Creates a fake in the current runtime, whose clock may be paused. Its daemons are stopped.
    ///
    /// A zero `token` detects failures at once.
    pub fn fake(conf: &Conf, token: Duration) -> Self {
        let files = Files::new(conf, token);
        let first = *conf.nodes.keys().next().expect("there is a node");
        let fake =
            fake::builder(files.engine_config()).node(first).start().expect("the name is free");
        fake.with_cluster(|cluster| {
            *cluster = Cluster::new(files.engine_config()).expect("the configuration is valid");
            HOSTS.into_iter().for_each(|host| cluster.set_file(host, files.path(host)));
        });
        let publish = |host: u32| {
            let options = |service| ListenOptions::new(fake.node(host).name_of(service));
            fake.publish(host.into(), options).expect("the names are free")
        };
        let ports = HOSTS.into_iter().filter(|host| *host != first).map(publish).collect();
        Self::new(Backend::Fake { bed: Box::new(Fake::from(fake).into()), files, _ports: ports })
    }

    /// Creates hosts for real daemons. Check [`has_corosync`](crate::live::has_corosync) first.
    pub fn live(conf: &Conf, token: Duration) -> Self {
        let model = Simulation::new(conf, token);
        let hosts = Hosts::new(|host| model.path(host));
        let live = Live { watches: BTreeMap::new(), rings: BTreeMap::new(), hosts, token, model };
        Self::new(Backend::Live(Box::new(live)))
    }

    /// Makes real daemons start [without real-time scheduling](crate::live::time_shared).
    #[must_use]
    pub fn time_shared(mut self) -> Self {
        if let Backend::Live(live) = &mut self.backend {
            live.model.files.share_time();
        }
        self
    }

    fn new(backend: Backend) -> Self {
        Self { devices: BTreeMap::new(), favoured: Arc::new(Mutex::new(Some(1))), backend }
    }

    /// Returns the path of a host's corosync.conf.
    pub fn path(&self, host: u32) -> PathBuf {
        match &self.backend {
            Backend::Fake { files, .. } => files.path(host),
            Backend::Live(live) => live.model.path(host),
        }
    }

    /// Returns the file that `host` has now, which its daemon may not have read.
    pub fn file(&self, host: u32) -> &Conf {
        match &self.backend {
            Backend::Fake { files, .. } => files.conf(host),
            Backend::Live(live) => live.model.file(host),
        }
    }

    /// Returns what the real daemon of `host` has logged since its last start.
    pub fn log(&self, host: u32) -> String {
        match &self.backend {
            Backend::Fake { .. } => String::new(),
            Backend::Live(live) => live.hosts.daemon(host).stderr(),
        }
    }

    /// Calls `read` with the fake's engine. With real daemons, that is a model of them.
    pub fn inspect<T>(&self, read: impl FnOnce(&Cluster) -> T) -> T {
        match &self.backend {
            Backend::Fake { bed, .. } => bed.fake().with_cluster(|cluster| read(cluster)),
            Backend::Live(live) => read(live.model.cluster()),
        }
    }

    /// Returns the nodes whose daemons run and are not paused.
    pub fn running(&self) -> Vec<u32> {
        self.inspect(running)
    }

    /// Applies a step, and waits until the cluster has [settled](Self::settle).
    pub async fn run(&mut self, step: &Step) -> Outcome {
        let outcome = self.apply(step).await;
        if let Err(difference) = self.settle().await {
            panic!("after `{step}`: {difference}");
        }
        outcome
    }

    /// Applies a step, without waiting for its effects. Real daemons must settle after each step.
    pub async fn apply(&mut self, step: &Step) -> Outcome {
        if !self.inspect(|cluster| simulation::applies(cluster, step)) {
            return Outcome::Skipped;
        }
        if let Step::Start(node) = step {
            self.devices.remove(node);
        }
        match (&mut self.backend, step) {
            (Backend::Live(live), _) => live.apply(step),
            (Backend::Fake { files, .. }, Step::Write(hosts, conf)) => files.write(hosts, conf),
            (Backend::Fake { bed, .. }, _) if is_fault(step) => {
                bed.fake().with_cluster(|cluster| simulation::apply_fault(cluster, step));
            }
            (Backend::Fake { .. }, _) => {}
        }
        match *step {
            Step::Pause(_) => {
                // The fake's pause lasts until it settles. No other node would wait for a lone one.
                if let Backend::Live(live) = &self.backend {
                    sleep(2 * live.token).await;
                }
                Outcome::Done
            }
            Step::Device(favoured) => {
                self.move_device_vote(favoured).await;
                Outcome::Done
            }
            Step::Reform(_) if !self.is_live() => Outcome::Done,
            Step::Reload(at)
            | Step::Reform(at)
            | Step::ClearStats(at)
            | Step::Kill { at, .. }
            | Step::SetExpected { at, .. }
            | Step::SetVotes { at, .. } => self.administer(at, step).await,
            _ => Outcome::Done,
        }
    }

    /// Waits until every failure is detected, `last_man_standing` has acted, and the quorum device
    /// runs wherever cmap has one.
    ///
    /// # Errors
    ///
    /// Fails if real daemons do not form the rings that the fake would.
    pub async fn settle(&mut self) -> Result<(), String> {
        match &mut self.backend {
            Backend::Fake { bed, .. } => bed.fake().settled().await,
            Backend::Live(live) => live.wait_for_rings().await?,
        }
        if self.inspect(has_last_man_standing) {
            sleep(WINDOW + WINDOW / 2).await;
        }
        self.let_messages_pass().await;
        self.reconcile_devices().await;
        Ok(())
    }

    async fn administer(&self, at: u32, step: &Step) -> Outcome {
        let cfg = self.cfg(at);
        let cmap = self.options(at, ServiceName::Cmap);
        let votequorum = self.votequorum(at);
        let step = step.clone();
        let request = async move {
            match step {
                Step::Reload(_) => Admin::connect(cfg).await?.reload_config().await,
                Step::Kill { node, .. } => {
                    Admin::connect(cfg).await?.kill_node(node, "history").await
                }
                Step::SetExpected { votes, .. } => {
                    votequorum.connect().await?.set_expected(votes).await
                }
                Step::SetVotes { node, votes, .. } => {
                    votequorum.connect().await?.set_votes(node, votes).await
                }
                Step::ClearStats(_) => {
                    let stats = Stats::builder().connect_options(cmap).connect().await?;
                    stats.clear(Cleared::All).await
                }
                Step::Reform(_) => {
                    let cmap =
                        corosync_cmap::Client::builder().connect_options(cmap).connect().await?;
                    let key = "runtime.force_gather";
                    // corosync acts on a change of the value.
                    let value: String = cmap.get(key).await?;
                    cmap.set(key, value + "!").await
                }
                _ => unreachable!("{step} is not a request"),
            }
        };
        match self.spawn(at, request).await.expect("the request does not panic") {
            Ok(()) => Outcome::Done,
            Err(error) => error.status().map_or(Outcome::Unanswered, Outcome::Refused),
        }
    }

    async fn reconcile_devices(&mut self) {
        for node in self.running() {
            let is_configured = self.inspect(|cluster| has_device(cluster, node));
            match (is_configured, self.devices.get(&node)) {
                (true, None) => {
                    let start = Device::start(self.votequorum(node), Arc::clone(&self.favoured));
                    let device = self.spawn(node, start).await.expect("the device does not panic");
                    // A daemon behind a firewall cannot register it. The next call tries again.
                    self.devices.extend(device.ok().map(|device| (node, device)));
                }
                (false, Some(device)) => {
                    // This fails if the daemon never let it register.
                    let _ = device.voter.client.qdevice_unregister(DEVICE_NAME).await;
                    self.devices.remove(&node);
                }
                (true, Some(device)) => device.voter.poll().await,
                (false, None) => continue,
            }
            self.let_messages_pass().await;
        }
    }

    /// Gives the daemons time to deliver their announcements, which no client can wait for.
    async fn let_messages_pass(&self) {
        sleep(if self.is_live() { DELIVERY_TIME } else { Duration::from_millis(1) }).await;
    }

    /// Withdraws the vote from the other rings before the favoured one gets it.
    async fn move_device_vote(&self, favoured: Option<u32>) {
        *self.favoured.lock().expect("no holder panics") = favoured;
        let mut nodes = self.running();
        nodes.sort_by_key(|node| self.inspect(|cluster| has_member(cluster, *node, favoured)));
        for device in nodes.iter().filter_map(|node| self.devices.get(node)) {
            device.voter.poll().await;
            self.let_messages_pass().await;
        }
    }
}

impl Deref for Site {
    type Target = Testbed;

    fn deref(&self) -> &Testbed {
        match &self.backend {
            Backend::Fake { bed, .. } => bed,
            Backend::Live(live) => &live.hosts.bed,
        }
    }
}

fn is_fault(step: &Step) -> bool {
    let is_of_process = matches!(
        step,
        Step::Start(_) | Step::Stop(_) | Step::Crash(_) | Step::Pause(_) | Step::Resume(_)
    );
    is_of_process
        || matches!(step, Step::Partition(_) | Step::Firewall(..) | Step::Merge | Step::Reform(_))
}

fn has_last_man_standing(cluster: &Cluster) -> bool {
    let mut infos = HOSTS.into_iter().filter_map(|host| cluster.local_info(host));
    infos.any(|info| info.flags.contains(NodeInfoFlags::LAST_MAN_STANDING))
}

impl Live {
    /// Applies a step to the model, and what it does to processes and the network to the hosts.
    fn apply(&mut self, step: &Step) {
        self.model.apply(step);
        match *step {
            Step::Start(node) => {
                self.watches.remove(&node);
                self.rings.remove(&node);
                self.hosts.start(node);
            }
            Step::Stop(node) => self.hosts.signal(node, Signal::TERM),
            Step::Crash(node) => self.hosts.signal(node, Signal::KILL),
            Step::Pause(node) => self.hosts.signal(node, Signal::STOP),
            Step::Resume(node) => self.hosts.signal(node, Signal::CONT),
            Step::Partition(ref sides) => self.hosts.partition(&simulation::all_sides(sides)),
            Step::Merge => self.hosts.partition(&[HOSTS.to_vec()]),
            Step::Firewall(..) => panic!("only the fake has firewalls"),
            _ => {}
        }
    }

    async fn wait_for_rings(&mut self) -> Result<(), String> {
        self.model.settle();
        let deadline = Instant::now() + PATIENCE;
        loop {
            match self.settled_rings().await {
                Ok(rings) => {
                    self.rings.extend(rings);
                    return Ok(());
                }
                Err(difference) if Instant::now() > deadline => return Err(difference),
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Returns each running node's ring, or how corosync still differs from the model.
    async fn settled_rings(&mut self) -> Result<BTreeMap<u32, (RingId, u64)>, String> {
        for host in HOSTS {
            match (is_up(self.model.cluster(), host), self.hosts.is_running(host)) {
                (true, false) => return Err(format!("corosync has exited on node {host}")),
                (false, true) => return Err(format!("corosync still runs on node {host}")),
                _ => {}
            }
        }
        let mut rings = BTreeMap::new();
        for node in running(self.model.cluster()) {
            let view =
                self.view(node).await.ok_or_else(|| format!("node {node} does not answer"))?;
            let (ring, members) = self.model.cluster().membership(node).expect("the node runs");
            if view.forming.is_some() || *view.members != *members {
                return Err(format!(
                    "node {node} has {view:?}, and the fake the members {members:?}"
                ));
            }
            let is_stale = |(model, real): &(RingId, u64)| *model != ring && *real == view.ring_seq;
            // A lone daemon that resumes may find its token before it notices the timeout.
            if members.len() > 1 && self.rings.get(&node).is_some_and(is_stale) {
                return Err(format!("node {node} has not formed a new ring"));
            }
            rings.insert(node, (ring, view.ring_seq));
        }
        // A node that was paused still reports the ring that the others have left.
        for (node, (ring, real)) in &rings {
            if rings.values().any(|(other, other_real)| other == ring && other_real != real) {
                return Err(format!("node {node} is in another ring than its members"));
            }
        }
        Ok(rings)
    }

    async fn view(&mut self, node: u32) -> Option<QuorumView> {
        if !self.watches.contains_key(&node) {
            let connect = async { corosync_quorum::Client::connect().await?.watch().await };
            let watch = self.hosts.bed.spawn(node, connect).await.expect("it does not panic");
            self.watches.insert(node, watch.ok()?);
        }
        self.watches[&node].now().known().cloned()
    }
}

/// The process of a quorum device on one node. It stops when this is dropped.
struct Device {
    voter: Arc<Voter>,
    _task: JoinSet<()>,
}

struct Voter {
    client: votequorum::Client,
    ring: Mutex<NodelistNotification>,
    favoured: Arc<Mutex<Option<u32>>>,
}

impl Device {
    /// Registers, votes in the current ring, and then in each new one.
    async fn start(
        builder: votequorum::Builder,
        favoured: Arc<Mutex<Option<u32>>>,
    ) -> Result<Self, Error> {
        let client = builder.connect().await?;
        match client.qdevice_register(DEVICE_NAME).await {
            // A daemon that has forbidden the device refuses it, and later its polls.
            Err(error) if error.status().is_none() => return Err(error),
            _ => {}
        }
        let mut track = client.track(TrackFlags::CHANGES, 0).await?;
        let Some(Event::Nodelist(ring)) = track.next().await.transpose()? else {
            panic!("a track starts with the node list");
        };
        let voter = Arc::new(Voter { client, ring: Mutex::new(ring), favoured });
        voter.poll().await;

        let mut task = JoinSet::new();
        let follower = Arc::clone(&voter);
        task.spawn(async move {
            while let Some(Ok(event)) = track.next().await {
                if let Event::Nodelist(ring) = event {
                    *follower.ring.lock().expect("no holder panics") = ring;
                    follower.poll().await;
                }
            }
        });
        Ok(Self { voter, _task: task })
    }
}

impl Voter {
    async fn poll(&self) {
        let ring = self.ring.lock().expect("no holder panics").clone();
        let favoured = self.favoured.lock().expect("no holder panics").map(NodeId::new);
        let is_favoured = favoured.is_some_and(|node| ring.nodes.contains(&node));
        let vote = if is_favoured { Vote::Yes } else { Vote::No };
        // This fails if the next ring has formed, which is then polled in turn.
        let _ = self.client.qdevice_poll(DEVICE_NAME, vote, ring.ring_id).await;
    }
}
