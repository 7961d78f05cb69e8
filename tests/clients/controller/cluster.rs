//! Controllers and their ConfDs on a [`Lab`], and a client that keeps writing to every node.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fs;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use confd_ha::{Client, ErrorCode, HaState};
use quorate_fixtures::confd::{self, FakeConfd, Quirk};
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_tests::history::{Conf, History, Lab, Step};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::example::{self, Settings, State};
use super::reports::{Error, RecordFile};

pub(super) const SECOND: Duration = Duration::from_secs(1);
const WRITE_INTERVAL: Duration = Duration::from_millis(50);
const COPY_TIME: Duration = Duration::from_millis(200);

/// Reasons that an election passes through. None of them explains why there is no primary.
const TRANSIENT: [&str; 6] = [
    "starting",
    "waiting for the other",
    "waiting for node",
    "primary, waiting",
    "lost the connection to node",
    "the membership is changing",
];

/// Runs a test with a paused clock.
pub(super) fn with_paused_clock<T>(test: impl Future<Output = T>) -> T {
    quorate_tests::runtime::paused().block_on(async {
        // tokio skips to the next timer even if a socket has just become readable. With this one,
        // a message takes up to 10 ms instead of its whole timeout.
        tokio::spawn(async {
            loop {
                sleep(Duration::from_millis(10)).await;
            }
        });
        Box::pin(test).await
    })
}

/// Runs a test with real daemons. The fake ConfDs go on while it waits for one to exit.
pub(super) fn with_real_clock(test: impl Future<Output = ()>) {
    quorate_tests::runtime::multi_thread(1).block_on(Box::pin(test));
}

pub(super) struct Cluster {
    pub(super) hosts: Hosts,
    pub(super) lab: Lab,
    /// The options of the controllers that start from now on.
    pub(super) first: Option<u32>,
    pub(super) accept_term: Option<u64>,
    /// The deviation of the ConfDs that start from now on.
    pub(super) quirk: Option<Quirk>,
    replication: confd::Cluster,
    _directory: TempDir,
}

#[derive(Default)]
pub(super) struct Hosts {
    by_id: BTreeMap<u32, Host>,
    /// The sides of the current partition.
    sides: Vec<Vec<u32>>,
    attempts: u64,
    /// The acknowledged writes that most nodes had.
    durable: BTreeSet<String>,
    /// The node that took the latest of them, and how often that has changed.
    pub(super) writer: Option<u32>,
    pub(super) failovers: usize,
}

#[derive(Default)]
struct Host {
    directory: PathBuf,
    confd: Option<FakeConfd>,
    /// The database, while ConfD is stopped.
    disk: BTreeMap<String, String>,
    is_hung: bool,
    /// A copy has begun and not ended. The fake copies at once; a real daemon might not.
    is_partial: bool,
    controller: Option<Controller>,
}

struct Controller {
    task: JoinHandle<Result<Infallible, Error>>,
    state: watch::Receiver<State>,
}

impl Drop for Controller {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Cluster {
    /// Creates a host for every node of `conf`. Nothing runs yet.
    pub(super) fn new(lab: Lab, conf: &Conf) -> Self {
        // In memory, because every change of a record is synced.
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let host = |id: &u32| {
            let directory = directory.path().join(id.to_string());
            fs::create_dir(&directory).unwrap();
            (*id, Host { directory, ..Host::default() })
        };
        let by_id = conf.nodes.keys().map(host).collect();
        Self {
            hosts: Hosts { by_id, ..Hosts::default() },
            lab,
            first: Some(1),
            accept_term: None,
            quirk: None,
            replication: confd::Cluster::new(),
            _directory: directory,
        }
    }

    pub(super) fn ids(&self) -> Vec<u32> {
        self.hosts.by_id.keys().copied().collect()
    }

    pub(super) fn confd(&self, id: u32) -> &FakeConfd {
        self.hosts.by_id[&id].confd.as_ref().expect("ConfD runs")
    }

    pub(super) fn has_confd(&self, id: u32) -> bool {
        self.hosts.by_id[&id].confd.is_some()
    }

    pub(super) fn record(&self, id: u32) -> RecordFile {
        RecordFile::in_directory(&self.hosts.by_id[&id].directory)
    }

    /// Returns `None` unless the node's controller runs.
    pub(super) fn state(&self, id: u32) -> Option<State> {
        let controller = self.hosts.by_id[&id].controller.as_ref()?;
        assert!(!controller.task.is_finished(), "the controller of node {id} has ended");
        Some(controller.state.borrow().clone())
    }

    /// Starts ConfD and the controller, unless they run.
    pub(super) async fn start(&mut self, id: u32) {
        self.start_confd(id).await;
        self.start_controller(id);
    }

    pub(super) async fn start_confd(&mut self, id: u32) {
        let host = self.hosts.get(id);
        if host.confd.is_none() {
            let builder = FakeConfd::builder().unix(host.directory.join("ipc"));
            let builder = builder.cluster(&self.replication).ha_address(address(id));
            let builder = self.quirk.into_iter().fold(builder, confd::Builder::quirk);
            let builder = builder.sync_delay(COPY_TIME).data(host.disk.clone());
            host.confd = Some(builder.start().await.unwrap());
        }
    }

    pub(super) async fn stop_confd(&mut self, id: u32) {
        let host = self.hosts.get(id);
        host.is_hung = false;
        if let Some(confd) = host.confd.take() {
            host.disk = confd.data();
            confd.stop().await;
        }
    }

    /// Stops ConfD, and deletes its directory's contents.
    pub(super) async fn wipe(&mut self, id: u32) {
        self.stop_confd(id).await;
        let _absent = fs::remove_file(self.record(id).path());
        let host = self.hosts.get(id);
        host.disk.clear();
        host.is_partial = false;
        let databases: Vec<_> = self.hosts.by_id.values().map(Host::data).collect();
        self.hosts.durable.retain(|key| databases.iter().any(|data| data.contains_key(key)));
    }

    pub(super) fn set_hung(&mut self, id: u32, is_hung: bool) {
        let host = self.hosts.get(id);
        let Some(confd) = &host.confd else { return };
        host.is_hung = is_hung;
        confd.hold_orders(is_hung);
        if is_hung { confd.hang() } else { confd.recover() }
    }

    pub(super) fn start_controller(&mut self, id: u32) {
        let host = &self.hosts.by_id[&id];
        if host.controller.is_some() {
            return;
        }
        let settings = Settings {
            nodes: self.ids().into_iter().map(|id| (id, address(id))).collect(),
            first: self.first,
            accept_term: self.accept_term,
            record: self.record(id),
            corosync: self.lab.options(id, ServiceName::Votequorum),
            confd: Client::builder().unix(host.directory.join("ipc")).token("secret"),
        };
        let (sender, state) = watch::channel(State::Blocked("starting".to_owned()));
        let task = self.lab.spawn(id, example::run(settings, sender));
        self.hosts.get(id).controller = Some(Controller { task, state });
    }

    /// Ends the controller without warning, as SIGKILL does.
    pub(super) async fn kill_controller(&mut self, id: u32) {
        if let Some(mut controller) = self.hosts.get(id).controller.take() {
            controller.task.abort();
            assert!((&mut controller.task).await.is_err_and(|error| error.is_cancelled()));
        }
    }

    /// Applies a step to corosync and the network, and writes until corosync has settled.
    pub(super) async fn run(&mut self, step: &Step) {
        match step {
            Step::Partition(sides) => self.hosts.sides.clone_from(sides),
            Step::Merge => self.hosts.sides.clear(),
            _ => {}
        }
        tokio::select! {
            biased;
            _outcome = self.lab.run(step) => {}
            never = self.hosts.keep_writing() => match never {},
        }
    }

    /// Runs steps in the text form of a history.
    pub(super) async fn steps(&mut self, text: &str) {
        for step in History::parse(&format!("nodes 1; {text}")).steps {
            self.run(&step).await;
        }
    }

    /// Keeps writing for some time.
    pub(super) async fn pass(&mut self, time: Duration) {
        let _elapsed = tokio::time::timeout(time, self.hosts.keep_writing()).await;
    }

    /// Keeps writing until `check` has succeeded for three seconds on end.
    pub(super) async fn until(&mut self, check: impl Fn(&Self) -> Result<(), String>) {
        let deadline = Instant::now() + 90 * SECOND;
        let mut failed = Instant::now();
        while failed.elapsed() < 3 * SECOND {
            self.pass(WRITE_INTERVAL).await;
            if let Err(problem) = check(self) {
                failed = Instant::now();
                let states: Vec<_> =
                    self.ids().into_iter().map(|id| (id, self.state(id))).collect();
                assert!(failed < deadline, "{problem}\n{states:#?}");
            }
        }
    }

    /// Waits until the cluster [is at rest](Self::at_rest), and returns its primary.
    pub(super) async fn settle(&mut self) -> Option<u32> {
        self.until(Self::at_rest).await;
        let primary = self.primary();
        primary.inspect(|id| self.hosts.assert_has_durable_writes(*id))
    }

    /// Waits until one node is primary, and all others are its secondaries.
    pub(super) async fn settle_complete(&mut self) -> u32 {
        self.until(|cluster| {
            cluster.at_rest()?;
            let primary = cluster.primary().ok_or("there is no primary")?;
            let follows = |id: &u32| cluster.state(*id) == Some(State::Secondary { primary });
            let outsider = cluster.ids().into_iter().find(|id| *id != primary && !follows(id));
            outsider.map_or(Ok(()), |id| Err(format!("node {id} is not a secondary")))
        })
        .await;
        assert!(!self.hosts.durable.is_empty());
        self.ids().into_iter().for_each(|id| self.hosts.assert_has_durable_writes(id));
        self.primary().unwrap()
    }

    fn primary(&self) -> Option<u32> {
        self.ids().into_iter().find(|id| self.state(*id) == Some(State::Primary))
    }

    /// Succeeds if at most one node takes writes, it is a quorate primary, and every other node
    /// follows it or says why not. Only nodes whose controller runs and can reach ConfD count.
    fn at_rest(&self) -> Result<(), String> {
        for (id, host) in &self.hosts.by_id {
            let Some(state) = self.state(*id) else { continue };
            let confd = host.responsive();
            let role = confd.map(|confd| confd.status().state);
            let is_writable = confd.is_some_and(|confd| !confd.is_read_only());
            let is_quorate = self.lab.running().contains(id)
                && self.lab.inspect(|corosync| corosync.is_quorate(*id) == Some(true));
            let is_fine = match &state {
                State::Primary => {
                    let is_only_one = self.primary() == Some(*id);
                    is_only_one && is_quorate && is_writable && role == Some(HaState::Primary)
                }
                State::Secondary { primary } => {
                    let is_served = self.primary() == Some(*primary);
                    is_served && !is_writable && role == Some(HaState::Secondary)
                }
                State::Copying { .. } => false,
                State::Blocked(reason) => {
                    !is_writable && !TRANSIENT.iter().any(|start| reason.starts_with(start))
                }
            };
            if !is_fine {
                return Err(format!(
                    "node {id} is \"{state}\": {role:?}, writable {is_writable}, quorate {is_quorate}"
                ));
            }
        }
        Ok(())
    }
}

impl Hosts {
    fn get(&mut self, id: u32) -> &mut Host {
        self.by_id.get_mut(&id).expect("the host exists")
    }

    async fn keep_writing(&mut self) -> Infallible {
        loop {
            self.write_everywhere();
            sleep(WRITE_INTERVAL).await;
        }
    }

    /// Offers a write to every node. One that reaches most nodes must come on top of all earlier
    /// such writes.
    pub(super) fn write_everywhere(&mut self) {
        self.follow_links();
        for id in Vec::from_iter(self.by_id.keys().copied()) {
            self.attempts += 1;
            let key = self.attempts.to_string();
            if self.by_id[&id].responsive().is_none_or(|confd| confd.write(&key, "").is_err()) {
                continue;
            }
            let copies = self.by_id.values().filter(|host| host.data().contains_key(&key)).count();
            if copies > self.by_id.len() / 2 {
                self.assert_has_durable_writes(id);
                self.durable.insert(key);
                self.failovers +=
                    usize::from(self.writer.replace(id).is_some_and(|last| last != id));
            }
        }
    }

    fn assert_has_durable_writes(&self, id: u32) {
        let host = &self.by_id[&id];
        assert!(!host.is_partial, "node {id} serves half a database");
        let data = host.data();
        let lost: Vec<_> = self.durable.iter().filter(|key| !data.contains_key(*key)).collect();
        assert!(lost.is_empty(), "node {id} lacks writes that most nodes had: {lost:?}");
    }

    /// Notes the copies in progress, and breaks the links that cross the partition.
    ///
    /// They break at once, so the primary goes on committing. A real one would first block.
    fn follow_links(&mut self) {
        let side = |id: u32| self.sides.iter().position(|side| side.contains(&id));
        let mut links = Vec::new();
        for (id, host) in &self.by_id {
            let status = host.confd.as_ref().map(FakeConfd::status);
            let Some(status) = status.filter(|status| status.state == HaState::Primary) else {
                continue;
            };
            let is_linked = |other: &u32| {
                status.nodes.iter().any(|node| node.address == address(*other).into())
            };
            let secondaries = self.by_id.keys().copied().filter(is_linked);
            links.extend(secondaries.map(|secondary| (secondary, side(secondary) != side(*id))));
        }
        for (id, crosses) in links {
            let host = self.get(id);
            let Some(confd) = &host.confd else { continue };
            host.is_partial = confd.status().state == HaState::None;
            if crosses {
                confd.lose_primary(ErrorCode::HaClosed);
            }
        }
    }
}

impl Host {
    fn responsive(&self) -> Option<&FakeConfd> {
        self.confd.as_ref().filter(|_| !self.is_hung)
    }

    fn data(&self) -> BTreeMap<String, String> {
        self.confd.as_ref().map_or_else(|| self.disk.clone(), FakeConfd::data)
    }
}

fn address(id: u32) -> IpAddr {
    format!("10.0.0.{id}").parse().unwrap()
}
