//! Predicts the consequences of a reload, a restart or a change of votes.
//!
//! [`predict`] is the only place that decides this. `doctor`, `reload` and `votes` present its answer.
//!
//! It simulates votequorum's messages, starting from the state that one node can read. The
//! simulation runs several times: with each of up to 16 members as the first sender, and with each
//! possible value of the state that corosync does not expose. `predict` gives an answer only if all
//! runs agree.
//!
//! `predict` does not use the fake's engine, so tests can compare the two.
//!
//! The dry run also inspects the host. Besides the file, it looks at the key file's size and times,
//! and resolves host names. It warns of two nodes with one address, a name that resolves to
//! loopback, a new address of this node that no interface has, exchanged names, a `config_version`
//! that was not raised, and votes with which corosync-qdevice's ffsplit exits. As root, it also
//! runs `corosync -t`, and asks corosync-qdevice for its qnetd, algorithm, tie breaker, TLS and
//! timeouts.

mod daemon;
mod refusal;
mod report;

use std::collections::BTreeSet;

use quorate_codec::cmap::conf::Conf;
use votequorum::{NodeId, NodeInfoFlags};

use self::daemon::{Daemon, Message};
pub(crate) use self::refusal::Refusal;
pub(crate) use self::report::{Report, Verdict, leaves_version};
use crate::conf::{Checked, Difference, Takes};
use crate::state::{Partition, Quorum, Rules, Running, Split};

/// The members send in the order of the ring, and any of them may be first. This many are tried.
const MAX_ORDERS: usize = 16;

/// A proposed change.
#[derive(Clone, Copy)]
pub(crate) enum Change<'a> {
    /// Every member reloads this file after the edit. `None` stands for the running configuration.
    Reload(Option<&'a Checked>, &'a Edit),
    /// The members restart with this file, one after the other.
    Restart(Option<&'a Checked>),
    /// All members stop, and then start with this file.
    FullRestart(Option<&'a Checked>),
    /// The members reload this file. Then the quorum device stops on all of them, and starts again.
    DeviceRestart(Option<&'a Checked>),
    /// These members stop.
    Stop(&'a [NodeId]),
    ExpectedVotes(u32),
    /// The votes of a node, or of the quorum device.
    Votes(NodeId, u32),
}

/// An edit of corosync.conf.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Edit {
    None,
    RaiseToken,
    RemoveExpectedVotes,
    TwoNode(bool),
    RemoveLinks(BTreeSet<u8>),
    RemoveNodes(BTreeSet<NodeId>),
}

impl Edit {
    /// Whether the edit removes the link or the node that differs.
    fn removes(&self, difference: &Difference) -> bool {
        match self {
            Self::RemoveLinks(links) => difference.link.is_some_and(|link| links.contains(&link)),
            Self::RemoveNodes(nodes) => difference.node.is_some_and(|node| nodes.contains(&node)),
            _ => false,
        }
    }
}

/// The consequences of a change. `None` means unknown, unless a field says otherwise.
#[derive(Debug, Default)]
pub(crate) struct Consequences {
    pub(crate) refusal: Refusal,
    /// What a file that is refused would do if corosync accepted it.
    if_accepted: Option<Box<Self>>,
    /// Why corosync would not start with the file; `None` if it would.
    pub(crate) start_error: Option<String>,
    /// `None` unless a node runs a newer file.
    outdated: Option<Outdated>,
    /// The members that the file does not list.
    pub(crate) unlisted: Vec<NodeId>,
    /// Those of them that leave the membership.
    pub(crate) expelled: Vec<NodeId>,
    /// The members that are reached only over links that the file removes.
    stranded: Vec<NodeId>,
    /// See [`Checked::mistakes`].
    mistakes: Vec<String>,
    /// The nodes that stay configured, but are not members, and so do not take part.
    pub(crate) missing: Vec<NodeId>,
    /// The nodes that the file adds. They join if they run, and the prediction is for the time until then.
    pub(crate) added: Vec<NodeId>,
    /// The absent nodes that this or an earlier file has removed. They may still run with an older file.
    pub(crate) removed: Vec<NodeId>,
    pub(crate) was_quorate: Option<bool>,
    /// Whether this node is quorate afterwards.
    pub(crate) is_quorate: Option<bool>,
    pub(crate) expected_votes: Option<u64>,
    /// Whether this node becomes quorate only if another member already is, which adds no quorate side.
    may_join_quorum: bool,
    /// Whether the quorum device can give this partition a quorum, whatever the absent nodes have.
    may_gain_by_device: bool,
    /// Whether this node loses its quorum only if the other members' files lack the change.
    needs_same_file: bool,
    /// When the quorum may be lost during the change; `None` if it is not.
    interruption: Option<&'static str>,
    /// Whether two partitions can be quorate afterwards.
    pub(crate) split: Split,
    /// Whether the change makes that possible, or easier.
    pub(crate) adds_split: bool,
}

/// A file whose `config_version` is lower than one that a node has announced.
#[derive(Debug)]
struct Outdated {
    version: u64,
    newest: u64,
    /// Another node that has the newest version.
    source: Option<NodeId>,
}

/// Predicts the consequences of `change`, assuming that every member has the same file.
pub(crate) fn predict(running: Running<'_>, change: Change<'_>) -> Consequences {
    let refusal = match change {
        Change::Reload(Some(file), edit) => Refusal::of_reload(running, file, edit),
        Change::DeviceRestart(Some(file)) => Refusal::of_reload(running, file, &Edit::None),
        _ => Refusal::No,
    };
    let has_settings = change.file().is_some_and(|file| file.conf.is_ok());
    let if_accepted = (has_settings && matches!(refusal, Refusal::Certain(_)))
        .then(|| Box::new(simulate(running, change, Refusal::No)));
    Consequences { if_accepted, ..simulate(running, change, refusal) }
}

fn simulate(running: Running<'_>, change: Change<'_>, refusal: Refusal) -> Consequences {
    let mut consequences =
        Consequences { refusal, was_quorate: running.is_quorate(), ..Consequences::default() };
    let old = Rules::running(running.map, running.config, running.quorum);
    let new = match change {
        Change::Reload(file, edit) => {
            consequences.stranded = stranded(running, file, edit);
            consequences.read_file(running, file, edit, &old)
        }
        Change::Restart(file) | Change::FullRestart(file) | Change::DeviceRestart(file) => {
            consequences.read_file(running, file, &Edit::None, &old)
        }
        Change::Stop(_) | Change::ExpectedVotes(_) | Change::Votes(..) => old.clone(),
    };
    consequences.find_absent_nodes(running, &new);
    if let Some((quorum, was_quorate)) = running.quorum.zip(consequences.was_quorate) {
        let daemons = Daemon::candidates(quorum, running.map, &old, was_quorate);
        match change {
            Change::FullRestart(_) => consequences.restart_all(quorum, &old, &new),
            Change::Stop(nodes) => consequences.stop(&daemons, nodes),
            _ => consequences.count_votes(quorum, &daemons, change, &old, &new),
        }
    }
    consequences
}

impl<'a> Change<'a> {
    pub(crate) fn file(self) -> Option<&'a Checked> {
        match self {
            Self::Reload(file, _)
            | Self::Restart(file)
            | Self::FullRestart(file)
            | Self::DeviceRestart(file) => file,
            Self::Stop(_) | Self::ExpectedVotes(_) | Self::Votes(..) => None,
        }
    }
}

impl Consequences {
    /// Whether this partition lacks quorum, and may have it afterwards.
    fn may_gain(&self) -> bool {
        self.was_quorate != Some(true) && self.is_quorate != Some(false) && !self.may_join_quorum
    }

    /// Whether this partition has quorum, and may lose it if corosync accepts the file.
    pub(crate) fn may_lose_quorum_if_accepted(&self) -> bool {
        let accepted = self.if_accepted.as_deref().unwrap_or(self);
        accepted.was_quorate == Some(true) && accepted.is_quorate != Some(true)
    }

    /// Whether the change can leave this partition and the missing nodes quorate.
    ///
    /// Any gain of quorum can: the votes of the missing nodes may have been changed too.
    pub(crate) fn endangers_missing_nodes(&self) -> bool {
        !self.missing.is_empty() && (self.adds_split || self.may_gain())
    }

    /// Like [`endangers_missing_nodes`](Self::endangers_missing_nodes), for the removed ones.
    pub(crate) fn endangers_removed_nodes(&self) -> bool {
        !self.removed.is_empty() && (self.adds_split || self.may_gain())
    }

    fn find_absent_nodes(&mut self, running: Running<'_>, new: &Rules) {
        let members = running.members();
        let configured = running.config.nodes.iter().map(|node| node.id);
        let seen = running.quorum.iter().flat_map(|quorum| &quorum.nodes).map(|node| node.node_id);
        let former = seen.filter(|node| running.config.omits(*node));
        let absent = configured.chain(former).filter(|node| !members.contains(node));
        (self.missing, self.removed) =
            absent.partition(|node| new.votes.contains_key(node) && !running.config.omits(*node));
    }

    /// Records the consequences that depend only on the file, and returns its rules.
    fn read_file(
        &mut self,
        running: Running<'_>,
        file: Option<&Checked>,
        edit: &Edit,
        old: &Rules,
    ) -> Rules {
        self.start_error = file.and_then(Checked::start_error);
        self.mistakes = file.map(|file| file.mistakes.clone()).unwrap_or_default();
        let conf = file.and_then(|file| file.conf.as_ref().ok());
        let mut rules =
            conf.map_or_else(|| old.clone(), |conf| Rules::of_file(conf, running.config));
        match edit {
            Edit::RemoveExpectedVotes => rules.expected = None,
            Edit::TwoNode(is_on) => rules.two_node = *is_on,
            Edit::RemoveNodes(nodes) => rules.votes.retain(|node, _| !nodes.contains(node)),
            Edit::None | Edit::RaiseToken | Edit::RemoveLinks(_) => {}
        }
        self.outdated = outdated(running, conf);
        self.added =
            rules.votes.keys().copied().filter(|node| !old.votes.contains_key(node)).collect();

        let members = running.members();
        // `old` includes the members that cmap does not list.
        let is_listed = |node: &NodeId| match conf {
            Some(_) => rules.votes.contains_key(node),
            None => !running.config.omits(*node),
        };
        self.unlisted = members.iter().copied().filter(|node| !is_listed(node)).collect();
        // Multicast reaches a node that is not listed.
        let drops_peers = running.transport() != "udp" && members.len() > 1;
        if drops_peers && !matches!(self.refusal, Refusal::Certain(_)) {
            self.expelled.clone_from(&self.unlisted);
        }
        rules
    }

    /// Records the effect on the quorum. `daemons` are the states that the daemon may be in.
    fn count_votes(
        &mut self,
        quorum: &Quorum,
        daemons: &[Daemon],
        change: Change<'_>,
        old: &Rules,
        new: &Rules,
    ) {
        let Some(daemon) = daemons.first() else { return };
        let checked = match change {
            Change::ExpectedVotes(votes) => daemon.check_expected(votes.into()),
            Change::Votes(node, votes) => daemon.check_votes(node, votes.into()),
            _ => Ok(()),
        };
        if let Err(reason) = checked {
            self.refusal = Refusal::Certain(reason);
        }
        let is_refused = matches!(self.refusal, Refusal::Certain(_));
        let mut outcomes = match change {
            _ if is_refused => daemons.to_vec(),
            Change::ExpectedVotes(votes) => received(daemons, Message::ExpectedVotes(votes.into())),
            Change::Votes(node, votes) => {
                received(daemons, Message::Votes { node, votes: votes.into() })
            }
            _ => reloaded(daemons, new, new, &self.expelled),
        };
        let changed = outcomes.len();
        if matches!(self.refusal, Refusal::Possible(_)) {
            outcomes.extend_from_slice(daemons);
        }
        if is_refused && quorum.members.len() > 1 && self.may_be_accepted_elsewhere(change) {
            outcomes.extend(reloaded(daemons, old, new, &[]));
        }
        if is_refused || self.is_predictable(quorum, daemon, old) {
            self.is_quorate = unanimous(&outcomes, |outcome| outcome.is_quorate);
            self.expected_votes = unanimous(&outcomes, Daemon::expected);
            self.may_join_quorum = matches!(change, Change::Reload(..))
                && self.is_quorate.is_none()
                && outcomes.iter().all(|outcome| outcome.has_quorate_peers || !outcome.is_quorate);
        }
        if !self.expelled.is_empty()
            && quorum.local.flags.contains(NodeInfoFlags::LAST_MAN_STANDING)
        {
            // The expected votes drop again after `last_man_standing_window`.
            self.expected_votes = None;
        }
        match change {
            Change::Reload(..) if !is_refused && self.keeps_quorum() => {
                let alone = reloaded(daemons, new, old, &self.expelled);
                self.needs_same_file = alone.iter().any(|outcome| !outcome.is_quorate);
            }
            Change::Restart(_) => self.restart(daemons, &outcomes, new),
            Change::DeviceRestart(_) => self.restart_device(&outcomes),
            _ => {}
        }
        // The absent nodes do not know of the device, or it no longer knows of them.
        let is_shared = old.has_device && self.removed.is_empty();
        self.may_gain_by_device = new.has_device
            && !is_shared
            && !is_refused
            && !daemon.is_quorate
            && new.lets_be_quorate(&daemon.members(), true);
        // An expelled node keeps its votes. It reloads the file too, so `two_node` applies to it.
        let before = daemon.partition();
        let is_quorate_alone = |node: &NodeId| {
            new.two_node || before.votes.get(node).is_some_and(|votes| *votes >= before.quorum)
        };
        if self.expelled.iter().any(is_quorate_alone) {
            self.split = Split::Now;
            self.adds_split = true;
        }
        // A reload that is refused after all adds no split.
        let after = outcomes.iter().take(changed).filter(|outcome| !outcome.has_quorate_peers);
        let after = after.map(Daemon::partition);
        self.compare_splits(&before, after, old, if is_refused { old } else { new });
    }

    /// Whether the file moves an absent node, whose new address another member may have started with.
    fn may_be_accepted_elsewhere(&self, change: Change<'_>) -> bool {
        let mut moved = change.file().into_iter().flat_map(|file| file.taking(Takes::Relink));
        moved.any(|link| link.node.is_some_and(|node| self.missing.contains(&node)))
    }

    fn keeps_quorum(&self) -> bool {
        self.was_quorate == Some(true) && self.is_quorate == Some(true)
    }

    /// Whether the simulation models this case.
    fn is_predictable(&self, quorum: &Quorum, daemon: &Daemon, old: &Rules) -> bool {
        // corosync finds its entry by name or address, and may take that of another id.
        let has_other_entry = self.unlisted.contains(&quorum.local.node_id)
            || self.unlisted.len() != self.expelled.len();
        // Options that conflict with a quorum device make corosync ignore its next votes.
        let may_lose_device = self.start_error.is_some() && daemon.partition().has_device_vote;
        // Each member tracks its own expected votes, which may be lower than this node's.
        let hides_votes = old.is_tracking && daemon.may_need_more_than_peers(old);
        !has_other_entry && !may_lose_device && !hides_votes && self.stranded.is_empty()
    }

    /// A restart differs from a reload in that each member is absent for a while, and forgets its past.
    fn restart(&mut self, daemons: &[Daemon], reloaded: &[Daemon], new: &Rules) {
        const WHEN: &str = "while a node is down";
        let is_fragile = |daemon: &Daemon| {
            daemon.members().into_iter().any(|member| !self.survives(daemon, &[member]))
        };
        if self.was_quorate == Some(true) {
            let restarted = reloaded.first().map(|daemon| daemon.restarted(&daemons[0], new));
            let is_interrupted = daemons.iter().chain(&restarted).any(is_fragile);
            self.interruption = is_interrupted.then_some(WHEN);
            self.is_quorate = self.is_quorate.filter(|_| !is_interrupted);
        } else {
            // A reload that comes first may give the partition a quorum to lose, or let nodes join.
            let mut quorate = reloaded.iter().filter(|daemon| daemon.is_quorate);
            self.interruption = (quorate.any(is_fragile) || !self.added.is_empty()).then_some(WHEN);
            let could_start_quorate = daemons.iter().any(|daemon| {
                let has_device_vote = daemon.partition().has_device_vote;
                new.lets_be_quorate(&daemon.members(), has_device_vote)
            });
            let waits = new.waits_for_all() && !self.missing.is_empty();
            // A member that stops lowers the quorum if it runs with `allow_downscale`, which is not
            // visible from here.
            let is_alone = daemons.iter().all(|daemon| daemon.members().len() == 1);
            self.is_quorate = (is_alone && (waits || !could_start_quorate)).then_some(false);
        }
        self.expected_votes = None;
    }

    fn restart_device(&mut self, reloaded: &[Daemon]) {
        let needs_device = |daemon: &Daemon| daemon.is_quorate && !daemon.survives_without(&[]);
        self.interruption =
            reloaded.iter().any(needs_device).then_some("while the quorum device is down");
        // The missing nodes keep their qnetd, which may then vote for them too.
        if !self.missing.is_empty() {
            self.split = Split::Now;
            self.adds_split = true;
        }
        if self.was_quorate == Some(false) {
            self.is_quorate = self.is_quorate.filter(|is_quorate| *is_quorate);
        }
    }

    /// Nodes that all restart forget their past, and the quorum device votes anew.
    fn restart_all(&mut self, quorum: &Quorum, old: &Rules, new: &Rules) {
        self.interruption =
            (self.was_quorate == Some(true)).then_some("until its members are back");
        // A daemon that is alone may come back with another id.
        if quorum.members.len() == 1 && !self.unlisted.is_empty() {
            return self.unlisted.clear();
        }
        let after = [false, new.has_device].map(|has_vote| new.started(&quorum.members, has_vote));
        let [without_device, with_device] = after.each_ref().map(|partition| partition.is_quorate);
        self.is_quorate = (without_device == with_device).then_some(with_device);
        self.compare_splits(&quorum.partition(), after.into_iter(), old, new);
    }

    fn stop(&mut self, daemons: &[Daemon], nodes: &[NodeId]) {
        let survives = daemons.iter().all(|daemon| self.survives(daemon, nodes));
        self.is_quorate = self.was_quorate.filter(|was_quorate| survives || !was_quorate);
    }

    /// Whether the other members are sure to stay quorate while `nodes` are down.
    fn survives(&self, daemon: &Daemon, nodes: &[NodeId]) -> bool {
        // Each member lowers its own quorum as nodes leave, and this node sees only its own.
        let is_hidden = daemon.lowers_votes && !self.absent().is_empty();
        !is_hidden && daemon.survives_without(nodes)
    }

    fn absent(&self) -> Vec<NodeId> {
        [&self.missing[..], &self.removed].concat()
    }

    fn compare_splits(
        &mut self,
        before: &Partition,
        outcomes: impl Iterator<Item = Partition>,
        old: &Rules,
        new: &Rules,
    ) {
        let split_before = before.split(old, old);
        let mut partitions: Vec<_> = outcomes.collect();
        partitions.dedup();
        for mut after in partitions {
            after.is_quorate |= self.is_quorate.is_none() && !self.may_join_quorum;
            let split = after.split(old, new);
            let is_easier = split != Split::Impossible && after.margin() > before.margin();
            self.adds_split |= split > split_before || is_easier;
            self.split = self.split.max(split);
        }
    }
}

/// The members to which the file keeps no link that works.
fn stranded(running: Running<'_>, file: Option<&Checked>, edit: &Edit) -> Vec<NodeId> {
    let conf = file.and_then(|file| file.conf.as_ref().ok());
    let Some((conf, links)) = conf.zip(running.links) else { return Vec::new() };
    let mut kept: BTreeSet<u8> = conf.nodes().iter().flat_map(|node| node.links()).collect();
    if let Edit::RemoveLinks(removed) = edit {
        kept.retain(|link| !removed.contains(link));
    }
    let stays_connected = |member: NodeId| {
        links.remote().any(|(node, number, link)| {
            node == member && link.is_connected && kept.contains(&number)
        })
    };
    let peers = running.members().into_iter().filter(|member| *member != links.local);
    peers.filter(|member| links.reaches(*member) && !stays_connected(*member)).collect()
}

fn outdated(running: Running<'_>, conf: Option<&Conf>) -> Option<Outdated> {
    let config = running.config;
    let version = match conf {
        Some(conf) => conf
            .get("totem.config_version")
            .and_then(|setting| setting.value.to_integer()?.try_into().ok()),
        None => config.version,
    };
    let version = version.unwrap_or(0);
    let newest =
        config.nodes.iter().filter_map(|node| node.config_version).chain(config.version).max()?;
    let mut peers = config.nodes.iter().filter(|node| Some(node.id) != running.local());
    let source = peers.find(|node| node.config_version == Some(newest)).map(|node| node.id);
    (version < newest).then_some(Outdated { version, newest, source })
}

fn received(daemons: &[Daemon], message: Message) -> Vec<Daemon> {
    let mut outcomes = daemons.to_vec();
    outcomes.iter_mut().for_each(|daemon| daemon.receive(message));
    outcomes
}

/// The states after this node has reloaded `own` and the other members `others`, in each order of events.
fn reloaded(daemons: &[Daemon], own: &Rules, others: &Rules, expelled: &[NodeId]) -> Vec<Daemon> {
    let mut outcomes = Vec::new();
    for daemon in daemons {
        let mut daemon = daemon.clone();
        let senders = daemon.members().into_iter().zip(daemon.reload(own, others));
        let mut batches: Vec<_> =
            senders.filter(|(node, _)| !expelled.contains(node)).map(|(_, batch)| batch).collect();
        for _ in 0..batches.len().clamp(1, MAX_ORDERS) {
            let messages = batches.concat();
            let deliver = |daemon: &mut Daemon| {
                messages.iter().for_each(|message| daemon.receive(*message));
            };
            let mut outcome = daemon.clone();
            deliver(&mut outcome);
            if !expelled.is_empty() {
                outcome.lose(expelled, &[]);
                // The ring may also break before the messages are sent.
                let infos: Vec<_> =
                    batches.iter().filter_map(|batch| batch.first()).copied().collect();
                let mut early = daemon.clone();
                early.lose(expelled, &infos);
                deliver(&mut early);
                outcomes.push(early);
            }
            outcomes.push(outcome);
            batches.rotate_left(usize::from(!messages.is_empty()));
        }
    }
    if !expelled.is_empty() {
        // The quorum device votes again on the smaller membership.
        let revoted: Vec<_> = outcomes.iter().filter_map(Daemon::with_other_device_vote).collect();
        outcomes.extend(revoted);
    }
    outcomes
}

/// The value that all outcomes have, if they agree.
fn unanimous<T: PartialEq>(outcomes: &[Daemon], value: impl Fn(&Daemon) -> T) -> Option<T> {
    let mut values = outcomes.iter().map(value);
    let first = values.next()?;
    values.all(|other| other == first).then_some(first)
}
