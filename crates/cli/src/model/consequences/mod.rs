//! Predicts the consequences of a reload, a restart or a change of votes.
//!
//! [`predict`] is the only place that decides this. `doctor`, `reload` and `votes` present its answer.
//!
//! It starts from the state that one node can read, and bounds the votes of its partition. What depends
//! on a node outside the partition, a tie breaker, tracked votes or an expelled node is unknown. So is a
//! quorum that needs the device's vote, if the change can disturb that vote.
//!
//! `predict` does not use the fake's engine, so tests can compare the two.

mod bounds;
mod device;
mod refusal;
mod report;
mod risks;

use std::collections::BTreeSet;

use quorate_codec::cmap::conf::Conf;
use votequorum::{NodeId, NodeInfoFlags};

use self::bounds::Bounds;
use self::device::DeviceExit;
pub(crate) use self::refusal::Refusal;
use self::refusal::is_refused_by_all;
pub(crate) use self::report::{Report, Verdict, leaves_version};
pub(crate) use self::risks::has_votequorum;
use crate::model::conf::{Checked, Difference};
use crate::model::state::{Device, Partition, Quorum, Rules, Running, Split, Tally};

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
    RemovePingTimers,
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
///
/// They include those of a reload that is refused, which can still cost the quorum.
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
    /// The absent nodes that this file removes and, if the change can split the cluster or affects a
    /// quorum device, those that an earlier one has removed. They may still run with an older file.
    pub(crate) removed: Vec<NodeId>,
    pub(crate) was_quorate: Option<bool>,
    /// Whether this node is quorate afterwards.
    pub(crate) is_quorate: Option<bool>,
    pub(crate) expected_votes: Option<u64>,
    /// The votes afterwards; `None` unless they are known to be too few.
    shortfall: Option<Tally>,
    /// Whether the members are quorate by the new file, but not by the old one.
    pub(crate) needs_same_file: bool,
    /// Whether this partition gains quorum only if the one absent node joins, which leaves no rival.
    needs_absent_node: bool,
    /// How a reload can disturb the vote of the quorum device; empty unless the quorum needs that vote.
    device_risks: Vec<String>,
    /// `None` unless the change makes corosync-qdevice exit.
    device_exit: Option<DeviceExit>,
    /// When the quorum may be lost during the change; `None` if it is not.
    interruption: Option<&'static str>,
    /// Whether two partitions can be quorate afterwards.
    pub(crate) split: Split,
    /// Whether the change makes that possible, or easier.
    pub(crate) adds_split: bool,
    /// Whether that is only because of the added nodes, and only until they have joined.
    split_ends_with_join: bool,
    /// Whether other nodes may count votes in a way that `split` does not cover.
    has_hidden_votes: bool,
}

/// A file whose `config_version` is lower than one that a node has announced.
#[derive(Debug)]
struct Outdated {
    version: u64,
    newest: u64,
    /// Another node that has the newest version.
    source: Option<NodeId>,
}

/// Predicts the consequences of `change`.
///
/// This assumes that every member has the same file, and has started with the quorum options that this
/// node shows.
pub(crate) fn predict(running: Running<'_>, change: Change<'_>) -> Consequences {
    let refusal = match change {
        Change::Reload(Some(file), edit) => Refusal::of_reload(running, file, edit),
        Change::DeviceRestart(Some(file)) => Refusal::of_reload(running, file, &Edit::None),
        _ => Refusal::No,
    };
    let has_settings = change.file().is_some_and(|file| file.conf.is_ok());
    let if_accepted = (has_settings && matches!(refusal, Refusal::Certain(_)))
        .then(|| Box::new(evaluate(running, change, Refusal::No)));
    Consequences { if_accepted, ..evaluate(running, change, refusal) }
}

fn evaluate(running: Running<'_>, change: Change<'_>, refusal: Refusal) -> Consequences {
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
    consequences.device_exit = DeviceExit::of(running, change);
    if let Some(quorum) = running.quorum.filter(|_| consequences.was_quorate.is_some()) {
        match change {
            Change::FullRestart(file) => consequences.restart_all(quorum, file, &old, &new),
            _ => consequences.count_votes(running, quorum, change, &old, &new),
        }
    }
    // When qnetd decides anew, a removed node that still runs can take or block its vote.
    let affects_device = old.has_device && change.affects_device(&old, &new);
    if !consequences.adds_split && !consequences.may_gain() && !affects_device {
        consequences.removed.retain(|node| !running.config.omits(*node));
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

    /// Whether a member's quorum device stops, or gets other settings or another node list.
    fn affects_device(self, old: &Rules, new: &Rules) -> bool {
        match self {
            Self::Reload(file, _) => {
                let mut differences = file.iter().flat_map(|file| &file.differences);
                differences.any(|change| change.key.starts_with("quorum.device."))
                    || old.votes.keys().ne(new.votes.keys())
            }
            Self::Restart(_) | Self::FullRestart(_) | Self::DeviceRestart(_) | Self::Stop(_) => {
                true
            }
            Self::ExpectedVotes(_) | Self::Votes(..) => false,
        }
    }
}

impl Consequences {
    /// Whether two partitions can be quorate afterwards.
    ///
    /// Any gain of quorum leaves that unknown, because the nodes outside may have one too.
    pub(crate) fn may_split(&self) -> Option<bool> {
        match self.split {
            Split::Now | Split::Later => Some(true),
            Split::Impossible if self.may_gain() || self.has_hidden_votes => None,
            Split::Impossible => Some(false),
        }
    }

    /// Replaces the predicted quorum with the one that was read just after the change.
    pub(crate) fn correct(&mut self, is_quorate: bool) {
        if !is_quorate {
            self.is_quorate = Some(false);
            self.split = self.split.min(Split::Later);
        } else if self.device_exit != Some(DeviceExit::Now) {
            // Otherwise that quorum may rest on a device that is about to exit.
            self.is_quorate = Some(true);
        }
    }

    /// Whether this partition has quorum, and may lose it if corosync accepts the file.
    pub(crate) fn may_lose_quorum_if_accepted(&self) -> bool {
        let accepted = self.if_accepted.as_deref().unwrap_or(self);
        accepted.was_quorate == Some(true) && accepted.is_quorate != Some(true)
    }

    /// Whether this partition lacks quorum, and may have it afterwards.
    fn may_gain(&self) -> bool {
        self.was_quorate != Some(true) && self.is_quorate != Some(false)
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
            Edit::None | Edit::RaiseToken | Edit::RemovePingTimers | Edit::RemoveLinks(_) => {}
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

    /// Records the effect on the quorum.
    fn count_votes(
        &mut self,
        running: Running<'_>,
        quorum: &Quorum,
        change: Change<'_>,
        old: &Rules,
        new: &Rules,
    ) {
        let bounds = Bounds::new(quorum, running.map, change, old, new, &self.expelled);
        if let Some(reason) = bounds.refusal(change) {
            self.refusal = Refusal::Certain(reason);
        }
        // Each member tracks its own expected votes, and announces those instead of the file's.
        let is_tracking = old.is_tracking
            || running.map.is_tracking()
            || quorum.local.flags.contains(NodeInfoFlags::ALLOW_DOWNSCALE);
        // A node without quorum adopts the expected votes of any member that has it.
        let may_adopt = !bounds.before.is_quorate && quorum.members.len() > 1;
        if !is_tracking && !may_adopt && self.counts_as_configured(quorum, &bounds, new) {
            self.is_quorate = bounds.is_quorate();
            self.expected_votes = bounds.expected_votes();
            self.shortfall = bounds.shortfall(change);
        }
        if self.depends_on_other_nodes(running, change, old, new) {
            self.needs_absent_node = matches!(change, Change::Reload(..))
                && self.is_quorate == Some(false)
                && self.absent().len() + self.added.len() == 1
                && !new.has_device;
            self.is_quorate = None;
        }
        let is_refused = matches!(self.refusal, Refusal::Certain(_))
            && change.file().is_none_or(|file| is_refused_by_all(running, file));
        self.allow_for_refusal(running, quorum, change, is_refused);
        if let Change::Reload(file, _) = change {
            let absent = self.absent();
            let reload = device::Reload { running, quorum, file, old, new, absent, is_refused };
            self.disturb_device(&reload, &bounds);
        }
        if matches!(self.refusal, Refusal::Certain(_)) {
            self.split = bounds.before.split(old, old);
        }
        if is_refused {
            self.device_exit = None;
            return;
        }
        if self.device_exit == Some(DeviceExit::Now) {
            self.lose_device(&bounds);
        }
        self.has_hidden_votes = is_tracking;
        self.needs_same_file = self.is_quorate == Some(true)
            && quorum.members.len() > 1
            && !old.lets_be_quorate(&quorum.members, bounds.before.has_device_vote);
        self.expel(quorum, &bounds, new);
        self.interrupt(quorum, &bounds, change);
        if !matches!(change, Change::Stop(_)) {
            self.compare_splits(&bounds.before, &bounds.after, old, new);
        }
        self.split_ends_with_join = self.only_added_nodes_can_split(&bounds, old, new);
    }

    /// corosync counts the votes of the device, or raises tracked votes, only once an added node joins.
    fn only_added_nodes_can_split(&self, bounds: &Bounds<'_>, old: &Rules, new: &Rules) -> bool {
        let Bounds { before, after, .. } = bounds;
        let only_adds =
            !self.added.is_empty() && self.absent().is_empty() && self.unlisted.is_empty();
        let all: Vec<_> = new.votes.keys().copied().collect();
        only_adds
            && self.split == Split::Later
            && before.is_quorate
            && after.margin() <= before.margin()
            && after.split(old, old) == Split::Impossible
            && new.started(&all, new.has_device).split(new, new) == Split::Impossible
    }

    /// Whether corosync is sure to count the votes that the file gives to the members.
    fn counts_as_configured(&self, quorum: &Quorum, bounds: &Bounds<'_>, new: &Rules) -> bool {
        // corosync finds its entry by name or address, and may take that of another id.
        let has_other_entry = self.unlisted.contains(&quorum.local.node_id)
            || self.unlisted.len() != self.expelled.len();
        // Options that conflict with a quorum device make corosync ignore its next votes.
        let may_lose_device = self.start_error.is_some() && bounds.before.has_device_vote;
        // corosync gives up on this combination, and keeps its votes.
        let has = |flag| quorum.local.flags.contains(flag);
        let may_keep_votes = has(NodeInfoFlags::LAST_MAN_STANDING)
            && !(has(NodeInfoFlags::WAIT_FOR_ALL) && new.waits_for_all())
            && bounds.may_break_ties()
            && new.node_votes() % 2 == 1;
        !has_other_entry && !may_lose_device && !may_keep_votes && self.stranded.is_empty()
    }

    /// Whether the quorum depends on which nodes are members afterwards, or on a new vote of the device.
    fn depends_on_other_nodes(
        &self,
        running: Running<'_>,
        change: Change<'_>,
        old: &Rules,
        new: &Rules,
    ) -> bool {
        if self.was_quorate == Some(true) {
            let has_new_key = change.file().is_some_and(|file| file.changes_crypto);
            // A member that uses another address for a missing node refuses the file, and keeps its key.
            return has_new_key && !self.missing.is_empty() && running.members().len() > 1;
        }
        let may_change_key = change.file().is_some_and(|file| file.may_change_crypto(running));
        let has_other_device = new.has_device && (!old.has_device || new.votes != old.votes);
        let restarts = matches!(change, Change::Restart(_) | Change::DeviceRestart(_));
        !self.added.is_empty() || may_change_key || has_other_device || restarts
    }

    /// Keeps only what holds whichever members refuse the change.
    fn allow_for_refusal(
        &mut self,
        running: Running<'_>,
        quorum: &Quorum,
        change: Change<'_>,
        is_refused_by_all: bool,
    ) {
        let expected = u64::from(quorum.local.expected_votes);
        if is_refused_by_all {
            self.is_quorate = self.was_quorate;
            self.expected_votes = Some(expected);
        } else if !matches!(self.refusal, Refusal::No) {
            let keeps_key = !change.file().is_some_and(|file| file.may_change_crypto(running));
            self.is_quorate =
                self.is_quorate.filter(|after| keeps_key && Some(*after) == self.was_quorate);
            self.expected_votes = self.expected_votes.filter(|after| *after == expected);
        }
    }

    /// Leaves the quorum unknown if it needs the vote of the device, and the reload can disturb that.
    fn disturb_device(&mut self, reload: &device::Reload<'_>, bounds: &Bounds<'_>) {
        self.device_exit = reload.exit();
        let is_voting =
            reload.quorum.members().any(|node| Device::of(node.flags) == Device::Voting);
        let may_be_refused = !matches!(self.refusal, Refusal::No);
        let is_needed = (may_be_refused && bounds.needs_device_before())
            || (!reload.is_refused && bounds.needs_device_after());
        if is_voting && is_needed && self.is_quorate != Some(false) {
            self.device_risks = reload.risks();
            self.is_quorate = self.is_quorate.filter(|_| self.device_risks.is_empty());
        }
    }

    /// corosync still expects the votes of a quorum device that has exited.
    fn lose_device(&mut self, bounds: &Bounds<'_>) {
        let votes = bounds.without_device_vote();
        if !votes.reaches(votes.quorum()) {
            self.is_quorate = Some(false);
            self.shortfall = Some(votes);
        }
    }

    /// An expelled node goes on running with its votes, and with the options of either file.
    fn expel(&mut self, quorum: &Quorum, bounds: &Bounds<'_>, new: &Rules) {
        if self.expelled.is_empty() {
            return;
        }
        let before = &bounds.before;
        let votes: u64 = self.expelled.iter().filter_map(|node| before.votes.get(node)).sum();
        if votes >= before.quorum || new.two_node || new.expected == Some(1) {
            self.split = Split::Now;
            self.adds_split = true;
        }
        let lowers_votes = quorum.lowered_by().is_some();
        self.has_hidden_votes |=
            lowers_votes || before.device_votes > 0 || new.has_device || bounds.may_break_ties();
        // The expected votes drop again after `last_man_standing_window`.
        if lowers_votes {
            self.expected_votes = None;
            self.is_quorate = self.is_quorate.filter(|is_quorate| *is_quorate);
        }
    }

    /// Records what happens while a member or the quorum device is down.
    fn interrupt(&mut self, quorum: &Quorum, bounds: &Bounds<'_>, change: Change<'_>) {
        match change {
            Change::Stop(nodes) if !bounds.can_spare(nodes) => {
                self.is_quorate = self.was_quorate.filter(|was_quorate| !was_quorate);
            }
            Change::Restart(_)
                if !quorum.members.iter().all(|member| bounds.can_spare(&[*member])) =>
            {
                self.interruption = Some("while a node is down");
            }
            Change::DeviceRestart(_) if !bounds.can_spare(&[]) => {
                self.interruption = Some("while the quorum device is down");
            }
            _ => {}
        }
        // The missing nodes keep their qnetd, which may then vote for them too.
        if matches!(change, Change::DeviceRestart(_)) && !self.missing.is_empty() {
            self.split = Split::Now;
            self.adds_split = true;
        }
    }

    /// Nodes that all restart forget their past, and the quorum device votes anew.
    fn restart_all(&mut self, quorum: &Quorum, file: Option<&Checked>, old: &Rules, new: &Rules) {
        self.interruption = Some("until its members are back");
        // A daemon that is alone may come back in another cluster, with another id.
        let keeps_cluster = file.is_some_and(Checked::restarts_all_for_quorum);
        if quorum.members.len() == 1 && !self.unlisted.is_empty() && !keeps_cluster {
            return self.unlisted.clear();
        }
        let after = [false, new.has_device].map(|has_vote| new.started(&quorum.members, has_vote));
        let [without_device, with_device] = &after;
        let needs_tie_breaker = with_device.is_quorate && with_device.margin() < 0;
        self.is_quorate = match needs_tie_breaker {
            true if new.breaks_ties_at_start() => None,
            true => Some(false),
            false if without_device.is_quorate != with_device.is_quorate => None,
            false => Some(with_device.is_quorate),
        };
        for after in &after {
            self.compare_splits(&quorum.partition(), after, old, new);
        }
    }

    fn absent(&self) -> Vec<NodeId> {
        [&self.missing[..], &self.removed].concat()
    }

    fn compare_splits(&mut self, before: &Partition, after: &Partition, old: &Rules, new: &Rules) {
        let split = after.split(old, new);
        let is_easier = split != Split::Impossible && after.margin() > before.margin();
        self.adds_split |= split > before.split(old, old) || is_easier;
        self.split = self.split.max(split);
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
