//! Runs a history on the fake's engine, without sockets or a clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::time::Duration;

use bytes::BytesMut;
use quorate_codec::cfg::kill_node::KillNode;
use quorate_codec::cfg::reload_config::ReloadConfig;
use quorate_codec::cmap::set::Set;
use quorate_codec::cmap::set_current_map::SetCurrentMap;
use quorate_codec::cmap::{Key, Map, Value};
use quorate_codec::corosync::NodeId;
use quorate_codec::qb::CsError;
use quorate_codec::qb::header::ResponseHeader;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::setexpected::SetExpected;
use quorate_codec::votequorum::setvotes::SetVotes;
use quorate_codec::votequorum::trackstart::TrackStart;
use quorate_codec::votequorum::{Event, QdeviceName, Request, TrackFlags, Vote};
use quorate_codec::{Fields, cfg, cmap};
use quorate_fixtures::corosync::engine::{Cluster, ConnectionId, Output, ServiceName, ToClient};

use super::conf::{Conf, Files, WINDOW};
use super::{HOSTS, Outcome, Step};

/// The name under which the quorum device registers.
pub(super) const DEVICE_NAME: &str = "Qdevice";

/// A cluster on the engine, with its files, its quorum device and an operator.
///
/// A model connects its own clients through [`cluster_mut`](Self::cluster_mut), and reads their
/// messages from [`next_output`](Self::next_output).
pub struct Simulation {
    cluster: Cluster,
    pub(super) files: Files,
    /// The node for whose ring the quorum device votes.
    favoured: Option<u32>,
    /// The connection of the quorum device's process on each node where it runs.
    devices: BTreeMap<u32, ConnectionId>,
    /// The `quorum.device.net.host` that each of those processes has read when it started.
    qnetds: BTreeMap<u32, Option<Value>>,
    /// The file that each daemon has last started with, or reloaded.
    loaded: BTreeMap<u32, Conf>,
    /// The hosts whose key file has changed since their daemon was started.
    new_keys: BTreeSet<u32>,
    /// Messages for the model's clients.
    outputs: VecDeque<Output>,
}

impl Simulation {
    /// Creates a cluster whose daemons are stopped. A zero `token` detects failures at once.
    pub fn new(conf: &Conf, token: Duration) -> Self {
        let files = Files::new(conf, token);
        let mut cluster = Cluster::new(files.engine_config()).expect("the configuration is valid");
        for host in HOSTS {
            cluster.set_file(host, files.path(host));
        }
        Self {
            cluster,
            files,
            favoured: Some(1),
            devices: BTreeMap::new(),
            qnetds: BTreeMap::new(),
            loaded: BTreeMap::new(),
            new_keys: BTreeSet::new(),
            outputs: VecDeque::new(),
        }
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the engine. Use the simulation's own `advance` and `next_output` instead of its.
    pub fn cluster_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    /// Returns the file that `host` has now, which its daemon may not have read.
    pub fn file(&self, host: u32) -> &Conf {
        self.files.conf(host)
    }

    /// Returns the path of that file.
    pub fn path(&self, host: u32) -> PathBuf {
        self.files.path(host)
    }

    /// Returns `true` if the key file of `host` has changed since its daemon was started.
    pub fn has_new_key(&self, host: u32) -> bool {
        self.new_keys.contains(&host)
    }

    /// Returns the address that the daemon of `at` uses for `node`.
    pub fn address_in_use(&self, at: u32, node: u32) -> Option<String> {
        let conf = self.loaded.get(&at).filter(|conf| conf.nodes.contains_key(&node))?;
        Some(conf.address(node))
    }

    /// Returns the qnetd that the quorum device on `node` uses, if it runs and has one.
    pub fn qnetd(&self, node: u32) -> Option<&str> {
        self.qnetds.get(&node).filter(|_| self.devices.contains_key(&node))?.as_ref()?.as_str()
    }

    /// Stops the quorum device on `node`. It starts again as soon as time [passes](Self::advance).
    pub fn stop_device(&mut self, node: u32) {
        let Some(&client) = self.devices.get(&node) else { return };
        let unregister = QdeviceUnregister { name: device_name() };
        self.cluster.request(client, &Request::QdeviceUnregister(unregister));
        self.route_outputs();
        self.cluster.disconnect(client);
        self.devices.remove(&node);
        self.run_for(Duration::ZERO);
    }

    /// Removes and returns the oldest message for one of the model's clients.
    pub fn next_output(&mut self) -> Option<Output> {
        self.route_outputs();
        self.outputs.pop_front()
    }

    /// Applies a step, and delivers the messages that it causes. No time passes.
    pub fn apply(&mut self, step: &Step) -> Outcome {
        if !applies(&self.cluster, step) {
            return Outcome::Skipped;
        }
        if let Step::Start(node) = step {
            self.new_keys.remove(node);
            self.loaded.insert(*node, self.file(*node).clone());
        }
        let outcome = match *step {
            Step::Write(ref hosts, ref conf) => {
                let has_other_key = |host: &&u32| self.files.conf(**host).key != conf.key;
                self.new_keys.extend(hosts.iter().filter(has_other_key));
                self.files.write(hosts, conf);
                Outcome::Done
            }
            Step::Device(favoured) => {
                self.move_device_vote(favoured);
                Outcome::Done
            }
            Step::Reload(at) => self.reload(at),
            Step::Kill { at, node } => {
                let kill = KillNode::new(node.into(), "history").expect("the reason is short");
                self.ask_cfg(at, &cfg::Request::KillNode(kill))
            }
            Step::SetExpected { at, votes } => {
                let request = Request::SetExpected(SetExpected { expected_votes: votes });
                self.ask_votequorum(at, &request)
            }
            Step::SetVotes { at, node, votes } => {
                self.ask_votequorum(at, &Request::SetVotes(SetVotes { node: node.into(), votes }))
            }
            Step::ClearStats(at) => self.clear_stats(at),
            _ => {
                apply_fault(&mut self.cluster, step);
                Outcome::Done
            }
        };
        self.run_for(Duration::ZERO);
        outcome
    }

    /// Lets time pass. Then the quorum device polls, and starts or stops wherever cmap says so.
    pub fn advance(&mut self, time: Duration) {
        self.run_for(time);
        self.reconcile_devices();
    }

    /// Lets time pass until every failure is detected, and `last_man_standing` has acted.
    pub fn settle(&mut self) {
        while let Some(due) = self.cluster.next_timer().filter(|_| !self.cluster.is_settled()) {
            self.run_for(due.saturating_sub(self.cluster.now()));
        }
        self.advance(WINDOW);
    }

    /// Returns `false` if two nodes reach a third but not each other, because their files differ.
    /// Real totem then keeps forming different rings.
    pub fn is_transitive(&self) -> bool {
        let hosts = HOSTS.map(NodeId::new);
        let reaches = |one: &NodeId, other: &NodeId| self.cluster.reaches(*one, *other);
        hosts.iter().all(|middle| {
            let peers = || hosts.iter().filter(|peer| reaches(middle, peer));
            peers().all(|one| peers().all(|other| reaches(one, other)))
        })
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.cluster.now() + time;
        loop {
            // Stop at each timer, so that the quorum device answers a new ring at once.
            let due = self.cluster.next_timer().map_or(end, |due| due.min(end));
            self.cluster.advance(due);
            self.route_outputs();
            if due == end && self.cluster.next_timer().is_none_or(|due| due > end) {
                return;
            }
        }
    }

    /// Handles the messages for the quorum device, and keeps the others.
    fn route_outputs(&mut self) {
        while let Some(output) = self.cluster.next_output() {
            let device = self.devices.iter().find(|(_, client)| **client == output.connection);
            match (device.map(|(node, _)| *node), &output.message) {
                (None, _) => self.outputs.push_back(output),
                (Some(node), ToClient::Notification(Event::Nodelist(_))) => self.poll_device(node),
                (Some(node), ToClient::Hangup) => {
                    self.devices.remove(&node);
                }
                (Some(_), _) => {}
            }
        }
    }

    fn reconcile_devices(&mut self) {
        for node in running(&self.cluster) {
            match (has_device(&self.cluster, node), self.devices.get(&node).copied()) {
                (true, None) => {
                    let client = self.cluster.connect(node).expect("the daemon runs");
                    self.devices.insert(node, client);
                    let qnetd = self.cluster.cmap_value(node, "quorum.device.net.host");
                    self.qnetds.insert(node, qnetd.cloned());
                    let register = QdeviceRegister { name: device_name() };
                    self.cluster.request(client, &Request::QdeviceRegister(register));
                    self.run_for(Duration::ZERO);
                    let track = TrackStart { context: 0, flags: TrackFlags::CHANGES };
                    self.cluster.request(client, &Request::TrackStart(track));
                }
                (false, Some(_)) => self.stop_device(node),
                // A real device polls periodically. That corrects a vote which an old announcement
                // has overwritten.
                (true, Some(_)) => self.poll_device(node),
                (false, None) => continue,
            }
            self.run_for(Duration::ZERO);
        }
    }

    /// Withdraws the vote from the other rings before the favoured one gets it.
    fn move_device_vote(&mut self, favoured: Option<u32>) {
        self.favoured = favoured;
        let mut nodes = running(&self.cluster);
        nodes.sort_by_key(|node| has_member(&self.cluster, *node, favoured));
        for node in nodes {
            self.poll_device(node);
            self.run_for(Duration::ZERO);
        }
    }

    fn poll_device(&mut self, node: u32) {
        let Some(&client) = self.devices.get(&node) else { return };
        let Some((ring_id, _)) = self.cluster.membership(node) else { return };
        let is_favoured = has_member(&self.cluster, node, self.favoured);
        let vote = if is_favoured { Vote::Yes } else { Vote::No };
        let poll = QdevicePoll { name: device_name(), vote, ring_id };
        self.cluster.request(client, &Request::QdevicePoll(poll));
    }

    fn reload(&mut self, at: u32) -> Outcome {
        let mut members = running(&self.cluster);
        members.retain(|node| has_member(&self.cluster, at, Some(*node)));
        let outcome = self.ask_cfg(at, &cfg::Request::ReloadConfig(ReloadConfig));
        for node in members {
            // 1 is `CS_OK`.
            if self.cluster.cmap_value(node, "config.reload_status") == Some(&Value::I32(1)) {
                self.loaded.insert(node, self.file(node).clone());
            }
        }
        outcome
    }

    fn clear_stats(&mut self, at: u32) -> Outcome {
        let key = Key::new("stats.clear.all").expect("the key is valid");
        let clear = Set::new(key, Value::U8(1)).expect("the value is valid");
        let requests = [
            cmap::Request::SetCurrentMap(SetCurrentMap { map: Map::Stats }),
            cmap::Request::Set(clear),
        ];
        let requests = requests.map(|request| encoded(|bytes| request.encode(bytes)));
        self.ask(at, ServiceName::Cmap, &requests)
    }

    fn ask_cfg(&mut self, at: u32, request: &cfg::Request) -> Outcome {
        self.ask(at, ServiceName::Cfg, &[encoded(|bytes| request.encode(bytes))])
    }

    fn ask_votequorum(&mut self, at: u32, request: &Request) -> Outcome {
        self.ask(at, ServiceName::Votequorum, &[encoded(|bytes| request.encode(bytes))])
    }

    /// Sends requests over a new connection, and returns the outcome of the last.
    fn ask(&mut self, at: u32, service: ServiceName, requests: &[BytesMut]) -> Outcome {
        let client = self.cluster.connect_to(at, service).expect("the daemon runs");
        for request in requests {
            self.cluster.receive(client, request);
        }
        self.run_for(Duration::ZERO);
        self.cluster.disconnect(client);

        let is_reply = |output: &&Output| output.connection == client && output.message.is_reply();
        let reply = self.outputs.iter().rfind(is_reply);
        let outcome = reply.map_or(Outcome::Unanswered, |reply| outcome_of(&reply.message));
        self.outputs.retain(|output| output.connection != client);
        outcome
    }
}

/// Returns the nodes whose daemons run and are not paused.
pub fn running(cluster: &Cluster) -> Vec<u32> {
    HOSTS.into_iter().filter(|host| is_up(cluster, *host) && !cluster.is_paused(*host)).collect()
}

/// Returns the votes of each node in the cmap of `at`.
pub fn node_list(cluster: &Cluster, at: u32) -> BTreeMap<u32, u32> {
    let get = |position: usize, name: &str| match cluster
        .cmap_value(at, &format!("nodelist.node.{position}.{name}"))
    {
        Some(Value::U32(number)) => Some(*number),
        _ => None,
    };
    let node =
        |position| Some((get(position, "nodeid")?, get(position, "quorum_votes").unwrap_or(1)));
    (0..).map_while(node).collect()
}

pub(super) fn is_up(cluster: &Cluster, node: u32) -> bool {
    cluster.membership(node).is_some()
}

pub(super) fn has_device(cluster: &Cluster, node: u32) -> bool {
    cluster.cmap_value(node, "quorum.device.model").is_some()
}

pub(super) fn has_member(cluster: &Cluster, at: u32, node: Option<u32>) -> bool {
    let members = cluster.membership(at).map(|(_, members)| members).unwrap_or_default();
    node.is_some_and(|node| members.contains(&node.into()))
}

/// Returns `true` if the node that a step names is in a state to take it.
pub(super) fn applies(cluster: &Cluster, step: &Step) -> bool {
    match *step {
        Step::Partition(_) | Step::Firewall(..) | Step::Merge => true,
        Step::Device(_) | Step::Write(..) => true,
        Step::Start(node) => !is_up(cluster, node),
        Step::Crash(node) => is_up(cluster, node),
        Step::Resume(node) => is_up(cluster, node) && cluster.is_paused(node),
        Step::Stop(at)
        | Step::Pause(at)
        | Step::Reform(at)
        | Step::Reload(at)
        | Step::ClearStats(at)
        | Step::SetExpected { at, .. }
        | Step::SetVotes { at, .. }
        | Step::Kill { at, .. } => is_up(cluster, at) && !cluster.is_paused(at),
    }
}

/// Applies a step that acts on a process or on the network.
pub(super) fn apply_fault(cluster: &mut Cluster, step: &Step) {
    let result = match *step {
        // A daemon that does not start with its file is a result, not an error of the history.
        Step::Start(node) => cluster.start([node]).or(Ok(())),
        Step::Stop(node) => cluster.stop(node),
        Step::Crash(node) => cluster.crash(node),
        Step::Pause(node) => cluster.pause(node),
        Step::Resume(node) => cluster.resume(node),
        // A node behind a firewall has no ring.
        Step::Reform(node) => cluster.reform(node).or(Ok(())),
        Step::Firewall(node, drops) => cluster.firewall(node, drops),
        Step::Partition(ref sides) => {
            let sides = all_sides(sides);
            cluster.partition(&Vec::from_iter(sides.iter().map(Vec::as_slice)))
        }
        Step::Merge => return cluster.merge(),
        _ => unreachable!("{step} is not a fault"),
    };
    result.unwrap_or_else(|error| panic!("{step}: {error}"));
}

/// Adds the side of the hosts that a partition does not list.
pub(super) fn all_sides(sides: &[Vec<u32>]) -> Vec<Vec<u32>> {
    let listed = sides.concat();
    let others = HOSTS.into_iter().filter(|host| !listed.contains(host)).collect();
    [sides, &[others]].concat()
}

fn device_name() -> QdeviceName {
    QdeviceName::new(DEVICE_NAME).expect("the name is short")
}

fn encoded(encode: impl FnOnce(&mut BytesMut)) -> BytesMut {
    let mut bytes = BytesMut::new();
    encode(&mut bytes);
    bytes
}

fn outcome_of(reply: &ToClient) -> Outcome {
    let bytes = encoded(|bytes| reply.encode(bytes));
    let header = ResponseHeader::decode(&mut Fields::new("reply", &bytes));
    match header.expect("a reply has a header").error {
        CsError::Ok => Outcome::Done,
        error => Outcome::Refused(error),
    }
}
