//! Clients of all five services on one node, and what they see.

use std::collections::{BTreeMap, BTreeSet};

use corosync_cmap::{Changes, Stats};
use corosync_cpg::{Events, Member, Reason};
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_tests::history::{HOSTS, Lab, Step};
use votequorum::{Error, NodeId, TrackFlags};

/// Named facts, as text. Two clusters agree if they give the same facts.
pub(super) type Facts = BTreeMap<String, String>;

/// The parts of cmap that do not depend on time, traffic or the host.
const PREFIXES: [&str; 6] = [
    "config.",
    "nodelist.",
    "quorum.",
    "runtime.members.",
    "runtime.votequorum.",
    "totem.config_version",
];

pub(super) struct Observer {
    node: u32,
    votequorum: votequorum::Client,
    votes: votequorum::Track,
    quorum: corosync_quorum::Client,
    rings: corosync_quorum::Track,
    cmap: corosync_cmap::Client,
    changes: Changes,
    stats: Stats,
    cfg: corosync_cfg::Client,
    _member: Member,
    group: Events,
    /// The last event of each kind.
    latest: Facts,
    during_step: StepEvents,
    was_paused: bool,
}

/// The events of one step, without the order in which different nodes' arrived.
#[derive(Default)]
struct StepEvents {
    changes: BTreeSet<String>,
    /// The nodes whose member has left the group, and why.
    departures: BTreeSet<(u32, String)>,
    rings: Vec<Vec<NodeId>>,
}

impl Observer {
    pub(super) async fn connect(lab: &Lab, node: u32) -> Result<Self, Error> {
        let options = |service| lab.options(node, service);
        let votequorum =
            votequorum::Client::builder().connect_options(options(ServiceName::Votequorum));
        let quorum =
            corosync_quorum::Client::builder().connect_options(options(ServiceName::Quorum));
        let cmap = corosync_cmap::Client::builder().connect_options(options(ServiceName::Cmap));
        let stats = Stats::builder().connect_options(options(ServiceName::Cmap));
        let cfg = corosync_cfg::Client::builder().connect_options(options(ServiceName::Cfg));
        let cpg = corosync_cpg::Client::builder().connect_options(options(ServiceName::Cpg));
        let connect = async move {
            let votequorum = votequorum.connect().await?;
            let quorum = quorum.connect().await?;
            let cmap = cmap.connect().await?;
            let (member, group) = cpg.keep_alive(None).connect().await?.join("observers").await?;
            let mut observer = Self {
                node,
                votes: votequorum.track(TrackFlags::CHANGES, 0).await?,
                votequorum,
                rings: quorum.track(TrackFlags::CHANGES).await?,
                quorum,
                changes: cmap.watch_prefix("runtime.members.").await?,
                cmap,
                stats: stats.connect().await?,
                cfg: cfg.connect().await?,
                _member: member,
                group,
                latest: Facts::new(),
                during_step: StepEvents::default(),
                was_paused: false,
            };
            observer.receive_events()?;
            Ok(observer)
        };
        lab.spawn(node, connect).await.unwrap()
    }

    /// Forgets the events of the last step.
    pub(super) fn begin_step(&mut self, step: &Step) {
        self.was_paused |= *step == Step::Pause(self.node);
        self.during_step = StepEvents::default();
    }

    /// Returns the members of each ring that has formed during this step.
    pub(super) fn rings(&self) -> &[Vec<NodeId>] {
        &self.during_step.rings
    }

    /// Returns the current state, and the events of this step.
    ///
    /// `stopped` is a node that has shut down cleanly. corosync races its last cpg message against
    /// its departure from the ring, so either reason is right for it.
    pub(super) async fn facts(&mut self, stopped: Option<u32>) -> Result<Facts, Error> {
        let mut facts = Facts::new();
        self.read_votes(&mut facts).await?;
        self.read_links(&mut facts).await?;
        self.read_cmap(&mut facts).await?;
        facts.insert("quorum: quorate".into(), self.quorum.quorate().await?.to_string());

        self.receive_events()?;
        facts.extend(self.latest.clone());
        let happened = |event: &String| (event.clone(), "happened".to_owned());
        facts.extend(self.during_step.changes.iter().map(happened));
        for (node, reason) in &self.during_step.departures {
            let reason = if stopped == Some(*node) { "ProcDown or NodeDown" } else { reason };
            facts.insert(format!("cpg: {node} left"), reason.to_owned());
        }
        Ok(facts)
    }

    /// Returns how often this node was the one to notice that the token was lost.
    pub(super) async fn tokens_lost(&self) -> Result<u64, Error> {
        self.stats.get("stats.srp.operational_token_lost").await
    }

    async fn read_votes(&self, facts: &mut Facts) -> Result<(), Error> {
        for host in HOSTS {
            let info = match self.votequorum.get_info(host).await {
                Ok(info) => info,
                Err(error) if error.status().is_some() => continue,
                Err(error) => return Err(error),
            };
            let mut fact = |name: &str, value: String| {
                facts.insert(format!("votequorum: {name} of {host}"), value);
            };
            fact("state", format!("{:?}", info.state));
            fact("votes", info.votes.to_string());
            // What is stored of another node depends on the order of the nodes' announcements.
            if host == self.node {
                fact("expected votes", info.expected_votes.to_string());
                fact("highest expected votes", info.highest_expected.to_string());
                fact("total votes", info.total_votes.to_string());
                fact("quorum", info.quorum.to_string());
                fact("flags", format!("{:?}", info.flags));
                fact("device", format!("{:?} with {}", info.qdevice_name, info.qdevice_votes));
            }
        }
        Ok(())
    }

    async fn read_links(&self, facts: &mut Facts) -> Result<(), Error> {
        for host in HOSTS {
            let status = match self.cfg.node_status(host).await {
                Ok(status) => {
                    let link = &status.links[0];
                    format!("{:?}", (status.reachable, link.enabled, link.connected))
                }
                Err(error) => format!("{:?}", error.status().ok_or(error)?),
            };
            facts.insert(format!("cfg: {host} is reachable, enabled, connected"), status);
        }
        for entry in self.stats.entries("stats.knet.node").await? {
            let name = entry.key.as_str().rsplit('.').next().unwrap();
            // After a pause, knet's heartbeat may or may not run before the first pong arrives.
            let is_count = ["down_count", "up_count"].contains(&name) && !self.was_paused;
            if is_count || ["connected", "enabled"].contains(&name) {
                facts.insert(format!("stats: {}", entry.key), format!("{:?}", entry.value));
            }
        }
        Ok(())
    }

    async fn read_cmap(&self, facts: &mut Facts) -> Result<(), Error> {
        for prefix in PREFIXES {
            for entry in self.cmap.entries(prefix).await? {
                facts.insert(format!("cmap: {}", entry.key), format!("{:?}", entry.value));
            }
        }
        Ok(())
    }

    fn receive_events(&mut self) -> Result<(), Error> {
        while let Some(event) = self.votes.try_next()? {
            self.record_votequorum(event);
        }
        while let Some(event) = self.rings.try_next()? {
            self.record_quorum(event);
        }
        while let Some(event) = self.group.try_next()? {
            self.record_cpg(event);
        }
        while let Some(event) = self.changes.try_next()? {
            let corosync_cmap::Event::Changed(change) = event else { panic!("{event:?}") };
            if change.key.as_str().ends_with(".status") {
                let status = change.new.as_ref().and_then(|value| value.as_str()).unwrap();
                self.during_step.changes.insert(format!("cmap: {} became {status}", change.key));
            }
        }
        Ok(())
    }

    fn record_votequorum(&mut self, event: votequorum::Event) {
        let (kind, value) = match event {
            votequorum::Event::Nodelist(ring) => ("ring", format!("{:?}", ring.nodes)),
            votequorum::Event::Quorum(quorum) => {
                ("quorum", format!("{:?}", (quorum.quorate, quorum.node_list)))
            }
            votequorum::Event::ExpectedVotes(change) => {
                ("expected votes", change.expected_votes.to_string())
            }
            other => panic!("{other:?}"),
        };
        self.latest.insert(format!("votequorum: last event of {kind}"), value);
    }

    fn record_quorum(&mut self, event: corosync_quorum::Event) {
        match event {
            corosync_quorum::Event::Nodelist(ring) => {
                let StepEvents { changes, rings, .. } = &mut self.during_step;
                changes.extend(ring.joined.iter().map(|node| format!("quorum: {node} joined")));
                changes.extend(ring.left.iter().map(|node| format!("quorum: {node} left")));
                if !ring.joined.is_empty() || !ring.left.is_empty() {
                    rings.push(ring.members.to_vec());
                }
            }
            corosync_quorum::Event::Quorum(quorum) => {
                let value = format!("{:?}", (quorum.quorate, quorum.members));
                self.latest.insert("quorum: last event".into(), value);
            }
            other => panic!("{other:?}"),
        }
    }

    fn record_cpg(&mut self, event: corosync_cpg::Event) {
        let corosync_cpg::Event::Configuration(group) = event else { return };
        let nodes = Vec::from_iter(group.members.iter().map(|member| member.node));
        self.latest.insert("cpg: members".into(), format!("{nodes:?}"));
        for (member, reason) in group.joined.iter() {
            // The observer of a started node may join before the others have seen its ring.
            if *reason != Reason::Join {
                self.during_step.changes.insert(format!("cpg: {} joined: {reason:?}", member.node));
            }
        }
        for (member, reason) in group.left.iter() {
            self.during_step.departures.insert((member.node.get(), format!("{reason:?}")));
        }
    }
}
