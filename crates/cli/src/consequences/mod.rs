//! Predicts the consequences of a reload, a restart or a change of votes.
//!
//! [`predict`] is the only place that decides this. `doctor`, `reload` and `votes` present its answer.

mod daemon;

use std::collections::BTreeSet;

use quorate_codec::cmap::conf::Conf;
use votequorum::{NodeId, NodeInfoFlags, Reason};

use self::daemon::{Daemon, Message};
use crate::conf::{Checked, Difference, Outcome, Takes};
use crate::output::join;
use crate::state::{Config, Links, Map, Observed, Partition, Quorate, Quorum, Rules, Split};

/// The members send in the order of the ring, and any of them may be first. This many are tried.
const MAX_ORDERS: usize = 16;

/// The state that the local corosync reports.
#[derive(Clone, Copy)]
pub(crate) struct Running<'a> {
    pub(crate) map: &'a Map,
    pub(crate) config: &'a Config,
    pub(crate) quorum: Option<&'a Quorum>,
    pub(crate) links: Option<&'a Links>,
}

/// A proposed change.
#[derive(Clone, Copy)]
pub(crate) enum Change<'a> {
    /// Every member reloads this file after the edit. `None` stands for the running configuration.
    Reload(Option<&'a Checked>, &'a Edit),
    /// The members restart with this file, one after the other.
    Restart(Option<&'a Checked>),
    ExpectedVotes(u32),
    /// The votes of a node, or of the quorum device.
    Votes(NodeId, u32),
}

/// An edit of corosync.conf.
pub(crate) enum Edit {
    None,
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
    /// The configured nodes that are not members, and so do not take part.
    pub(crate) missing: Vec<NodeId>,
    /// The nodes that the file adds. They join if they run, and the prediction is for the time until then.
    pub(crate) added: Vec<NodeId>,
    /// Former members that are no longer configured. They may still run with an older file.
    pub(crate) removed: Vec<NodeId>,
    pub(crate) was_quorate: Option<bool>,
    /// Whether this node is quorate afterwards.
    pub(crate) is_quorate: Option<bool>,
    pub(crate) expected_votes: Option<u64>,
    /// Whether this node loses its quorum only if the other members' files lack the change.
    needs_same_file: bool,
    /// Whether the quorum is lost while a member restarts.
    is_interrupted: bool,
    /// Whether two partitions can be quorate afterwards.
    pub(crate) split: Split,
    /// Whether the change makes that possible, or easier.
    pub(crate) adds_split: bool,
}

/// Whether corosync refuses a change, with the reason.
#[derive(Debug, Default)]
pub(crate) enum Refusal {
    #[default]
    No,
    Possible(String),
    Certain(String),
}

/// A file whose `config_version` is lower than one that a node has announced.
#[derive(Debug)]
struct Outdated {
    version: u64,
    newest: u64,
    /// Another node that has the newest version.
    source: Option<NodeId>,
}

impl Outdated {
    fn text(&self, running: Running<'_>) -> String {
        let Self { version, newest, source } = self;
        let fix = match source {
            Some(node) => format!("Fetch the current file from {}", running.config.name(*node)),
            None => "Restore the current file, or raise config_version in this one".into(),
        };
        format!(
            "the file is outdated: it has config_version {version}, and the cluster runs {newest}. {fix}"
        )
    }
}

/// Predicts the consequences of `change`, assuming that every member has the same file.
pub(crate) fn predict(running: Running<'_>, change: Change<'_>) -> Consequences {
    let members = running.members();
    let configured = running.config.nodes.iter().map(|node| node.id);
    let seen = running.quorum.iter().flat_map(|quorum| &quorum.nodes).map(|node| node.node_id);
    let mut consequences = Consequences {
        removed: seen
            .filter(|node| !members.contains(node) && running.config.omits(*node))
            .collect(),
        missing: configured.filter(|node| !members.contains(node)).collect(),
        was_quorate: running.is_quorate(),
        ..Consequences::default()
    };
    let old = Rules::running(running.map, running.config, running.quorum);
    let new = match change {
        Change::Reload(file, edit) => {
            consequences.refusal = refusal(running, file, edit);
            consequences.stranded = stranded(running, file, edit);
            consequences.read_file(running, file, edit, &old)
        }
        Change::Restart(file) => consequences.read_file(running, file, &Edit::None, &old),
        Change::ExpectedVotes(_) | Change::Votes(..) => old.clone(),
    };
    if let Some((quorum, was_quorate)) = running.quorum.zip(consequences.was_quorate) {
        let daemons = Daemon::candidates(quorum, running.map, was_quorate);
        consequences.count_votes(quorum, &daemons, change, &old, &new);
    }
    consequences
}

impl<'a> From<&'a Observed> for Running<'a> {
    fn from(observed: &'a Observed) -> Self {
        let Observed { map, config, quorum, links } = observed;
        Self { map, config, quorum: quorum.as_ref(), links: links.as_ref() }
    }
}

impl Running<'_> {
    pub(crate) fn members(&self) -> Vec<NodeId> {
        match self.quorum {
            Some(quorum) => quorum.members.to_vec(),
            None => {
                let members = self.config.nodes.iter().filter(|node| node.is_member());
                members.map(|node| node.id).collect()
            }
        }
    }

    pub(crate) fn local(&self) -> Option<NodeId> {
        self.quorum.map(|quorum| quorum.local.node_id).or_else(|| Some(self.links?.local))
    }

    fn is_quorate(&self) -> Option<bool> {
        let quorum = self.quorum?;
        match quorum.quorate {
            Quorate::Yes => Some(true),
            Quorate::No => Some(false),
            // The token's age is unknown, so votequorum's own answer is the best evidence.
            Quorate::Undecided(Reason::NoToken | Reason::TokenUnreadable)
                if quorum.token_age.is_none() =>
            {
                Some(quorum.reports_quorum)
            }
            Quorate::Undecided(_) => None,
        }
    }

    pub(crate) fn names(&self, nodes: &[NodeId]) -> String {
        join(nodes.iter().map(|node| self.config.name(*node)), ", ")
    }
}

impl Consequences {
    /// Whether this partition lacks quorum, and may have it afterwards.
    fn may_gain(&self) -> bool {
        self.was_quorate != Some(true) && self.is_quorate != Some(false)
    }

    /// Whether the change can leave this partition and the missing nodes quorate.
    ///
    /// Any gain of quorum can: the votes of the missing nodes may have been changed too.
    pub(crate) fn endangers_missing_nodes(&self) -> bool {
        !self.missing.is_empty() && (self.adds_split || self.may_gain())
    }

    /// Like [`endangers_missing_nodes`](Self::endangers_missing_nodes), for the removed ones.
    pub(crate) fn endangers_removed_nodes(&self) -> bool {
        !self.removed.is_empty() && self.may_gain()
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
        let conf = file.and_then(|file| file.conf.as_ref().ok());
        let mut rules =
            conf.map_or_else(|| old.clone(), |conf| Rules::of_file(conf, running.config));
        match edit {
            Edit::RemoveExpectedVotes => rules.expected = None,
            Edit::TwoNode(is_on) => rules.two_node = *is_on,
            Edit::RemoveNodes(nodes) => rules.votes.retain(|node, _| !nodes.contains(node)),
            Edit::None | Edit::RemoveLinks(_) => {}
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
        let drops_peers = running.config.transport.as_deref() != Some("udp") && members.len() > 1;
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
            Change::Reload(..) | Change::Restart(_) => Ok(()),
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
            Change::Reload(..) | Change::Restart(_) => reloaded(daemons, new, new, &self.expelled),
        };
        if matches!(self.refusal, Refusal::Possible(_)) {
            outcomes.extend_from_slice(daemons);
        }
        if is_refused || self.is_predictable(quorum, daemon) {
            self.is_quorate = unanimous(&outcomes, |outcome| outcome.is_quorate);
            self.expected_votes = unanimous(&outcomes, Daemon::expected);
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
            _ => {}
        }
        self.compare_splits(
            &daemon.partition(),
            &outcomes,
            old,
            if is_refused { old } else { new },
        );
    }

    fn keeps_quorum(&self) -> bool {
        self.was_quorate == Some(true) && self.is_quorate == Some(true)
    }

    /// Whether the simulation models this case.
    fn is_predictable(&self, quorum: &Quorum, daemon: &Daemon) -> bool {
        // corosync finds its entry by name or address, and may take that of another id.
        let has_other_entry = self.unlisted.contains(&quorum.local.node_id)
            || self.unlisted.len() != self.expelled.len();
        // Options that conflict with a quorum device make corosync ignore its next votes.
        let may_lose_device = self.start_error.is_some() && daemon.partition().has_device_vote;
        !has_other_entry && !may_lose_device && self.stranded.is_empty()
    }

    /// A restart differs from a reload in that each member is absent for a while, and forgets its past.
    fn restart(&mut self, daemons: &[Daemon], reloaded: &[Daemon], new: &Rules) {
        let is_fragile = |daemon: &Daemon| {
            daemon.members().into_iter().any(|member| !daemon.survives_without(member))
        };
        self.expected_votes = None;
        if self.was_quorate == Some(true) {
            self.is_interrupted = daemons.iter().chain(reloaded.first()).any(is_fragile);
            self.is_quorate = self.is_quorate.filter(|_| !self.is_interrupted);
        } else {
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
    }

    fn compare_splits(
        &mut self,
        before: &Partition,
        outcomes: &[Daemon],
        old: &Rules,
        new: &Rules,
    ) {
        let split_before = before.split(old, old);
        let mut partitions: Vec<_> = outcomes.iter().map(Daemon::partition).collect();
        partitions.dedup();
        for mut after in partitions {
            after.is_quorate |= self.is_quorate.is_none();
            let split = after.split(old, new);
            let is_easier = split != Split::Impossible && after.margin() > before.margin();
            self.adds_split |= split > split_before || is_easier;
            self.split = self.split.max(split);
        }
    }

    /// Describes the problems that should stop the file from being applied, each with its fix.
    pub(crate) fn obstacles(&self, running: Running<'_>) -> Vec<String> {
        let mut obstacles = Vec::new();
        obstacles.extend(self.outdated.as_ref().map(|outdated| outdated.text(running)));
        if !self.unlisted.is_empty() {
            obstacles.push(self.unlisted_text(running));
        }
        if !self.stranded.is_empty() {
            obstacles.push(format!(
                "a reload may expel {}, which only the removed links reach: repair another link",
                running.names(&self.stranded)
            ));
        }
        obstacles
    }

    fn unlisted_text(&self, running: Running<'_>) -> String {
        let nodes = running.names(&self.unlisted);
        let ids = join(&self.unlisted, ", ");
        let effect = match self.expelled.is_empty() {
            true => format!("corosync would go on running on {nodes}"),
            false => format!("a reload expels {nodes}"),
        };
        format!(
            "{effect}, as the file has no nodeid {ids}. Restore that; or, to remove or renumber a node, \
             stop its corosync first"
        )
    }

    /// Describes the loss of quorum and the risk of split brain that the change brings.
    pub(crate) fn costs(&self, running: Running<'_>) -> Vec<String> {
        let loss = match (self.was_quorate, self.is_quorate) {
            _ if self.is_interrupted => {
                Some("this partition may lose its quorum while a node is down")
            }
            (Some(true), Some(false)) if !self.added.is_empty() => {
                Some("this partition loses its quorum until enough other nodes join")
            }
            (Some(true), Some(false)) => Some("this partition loses its quorum"),
            (Some(true), None) => Some("this partition may lose its quorum"),
            (None, _) => Some("the effect on the quorum is unknown, because it is not decided"),
            _ => None,
        };
        loss.map(String::from).into_iter().chain(self.split_text(running)).collect()
    }

    fn split_text(&self, running: Running<'_>) -> Option<String> {
        const KEEP_OFF: &str = "Keep the missing nodes off until they can join this partition";
        let is_gain = self.was_quorate == Some(false) && self.may_gain();
        let gain = match self.is_quorate {
            Some(true) => "this partition gains quorum",
            _ => "this partition may gain quorum",
        };
        let absent = [&self.missing[..], &self.removed].concat();
        let risk = match self.split {
            Split::Now if self.adds_split => {
                "two partitions may be quorate at once (split brain)".to_owned()
            }
            Split::Later if self.adds_split => {
                "two partitions can both be quorate if nodes lose each other (split brain)"
                    .to_owned()
            }
            _ if is_gain && !absent.is_empty() => {
                let missing = running.names(&absent);
                return Some(format!(
                    "{gain} without {missing}, whose votes cannot be seen from here"
                ));
            }
            _ => return None,
        };
        let risk = if is_gain { format!("{gain}, and {risk}") } else { risk };
        Some(if self.missing.is_empty() { risk } else { format!("{risk}. {KEEP_OFF}") })
    }

    /// Returns all warnings about the change.
    pub(crate) fn warnings(&self, running: Running<'_>) -> Vec<String> {
        if let Refusal::Certain(reason) = &self.refusal {
            return vec![format!("corosync refuses this: {reason}")];
        }
        let mut warnings = Vec::new();
        if let Some(error) = &self.start_error {
            warnings.push(format!("corosync would not start with this file: {error}"));
        }
        warnings.extend(self.obstacles(running));
        // Without votequorum there is no quorum to lose.
        if running.quorum.is_some() {
            warnings.extend(self.costs(running));
        }
        if self.needs_same_file {
            warnings.push("this node may lose its quorum unless every member has this file".into());
        }
        warnings
    }
}

/// Why corosync would refuse to reload a file.
fn refusal(running: Running<'_>, file: Option<&Checked>, edit: &Edit) -> Refusal {
    let Some(file) = file else { return Refusal::No };
    let conf = match &file.conf {
        Ok(conf) => conf,
        Err(error) => return Refusal::Certain(error.clone()),
    };
    let transport = running.config.transport.as_deref().unwrap_or("knet");
    // A reload checks part of what a start checks, but it keeps the running transport.
    let is_tested = matches!(file.test, Outcome::Accepted) && conf.transport() == transport;
    if let Some(error) = conf.check_reload(transport).err().filter(|_| !is_tested) {
        return Refusal::Certain(error.to_string());
    }
    let changes: Vec<_> =
        file.taking(Takes::Relink).filter(|difference| !edit.removes(difference)).collect();
    if let Some(change) = changes.iter().find(|change| !change.involves_name) {
        return Refusal::Certain(format!("a link that is in use cannot change: {change}"));
    }
    match (changes.first(), &file.test) {
        (Some(change), _) => {
            Refusal::Possible(format!("both names must resolve to the same address: {change}"))
        }
        (None, Outcome::Rejected(_)) => Refusal::Possible("`corosync -t` rejects the file".into()),
        (None, _) => Refusal::No,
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
