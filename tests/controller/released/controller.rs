//! Gives the local ConfD its role, from corosync's quorum and the reports of the other controllers.
//!
//! Each pass of the loop observes ConfD, [decides](Controller::decide) on one action, and performs
//! it. ConfD is read-only unless that action is [`Action::Serve`].
//!
//! A primary serves in a *term*, which a majority of the nodes has promised to follow and has then
//! stored as in sync. Any two majorities share a node, so the next primary learns of the latest
//! term, and is chosen among the nodes that have its writes.
//!
//! Nothing here fences: `docs/guide/controller.md` lists what can still be lost.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::future::pending;
use std::net::IpAddr;
use std::pin::Pin;
use std::time::Duration;

use quorate::confd_ha::{self, Client, ErrorKind, HaState, Watch};
use quorate::cpg::view::ViewId;
use quorate::votequorum::{ConnectOptions, Monitor, NodeId, Verdict};
use tokio::sync::watch;
use tokio::time::sleep;

use super::reports::{Error, Exchange, Facts, RecordFile, Report, Term};

/// How often ConfD is checked when nothing happens, and how long to wait after an error.
const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Settings {
    /// The corosync id and the HA address of every node. Equal on all nodes.
    pub(crate) nodes: BTreeMap<u32, IpAddr>,
    /// The node whose database the others copy at the first start.
    pub(crate) first: Option<u32>,
    /// The operator accepts that this node may lack the last writes of this term.
    pub(crate) accept_term: Option<u64>,
    pub(crate) record: RecordFile,
    pub(crate) corosync: ConnectOptions,
    pub(crate) confd: confd_ha::Builder,
}

/// What the node is doing.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum State {
    Primary,
    Secondary { primary: u32 },
    Copying { primary: u32 },
    Blocked(String),
}

/// Controls one node, and publishes its state. Returns only on a permanent error from corosync.
pub(crate) async fn run(
    settings: Settings,
    state: watch::Sender<State>,
) -> Result<Infallible, Error> {
    let mut controller = tokio::select! {
        controller = Controller::join(settings.clone(), state.clone()) => controller?,
        never = block_until_joined(&settings, &state) => match never {},
    };
    loop {
        let connect = Confd::connect(&settings.confd);
        let error = match controller.exchange.during(connect).await? {
            Ok(confd) => controller.control(confd).await,
            Err(error) => error,
        };
        controller.show(State::Blocked(error.to_string()));
        let report = controller.exchange.during(block_writes(&settings)).await?;
        controller.exchange.publish(report);
        controller.exchange.during(sleep(INTERVAL)).await?;
    }
}

async fn block_until_joined(settings: &Settings, state: &watch::Sender<State>) -> Infallible {
    state.send_replace(State::Blocked("waiting for corosync".to_owned()));
    loop {
        block_writes(settings).await;
        sleep(INTERVAL).await;
    }
}

/// Makes ConfD read-only, and returns whether the other nodes can rely on that.
pub(crate) async fn block_writes(settings: &Settings) -> Report {
    match settings.confd.set_read_only(true).await {
        Ok(()) => Report::Closed,
        // A daemon that is not running takes no writes either.
        Err(error) if error.kind() == ErrorKind::Unavailable => Report::Closed,
        Err(_) => Report::Unknown,
    }
}

enum Action {
    /// Give up the role and any copy, for this reason.
    StepDown(String),
    /// Keep the role, for this reason.
    Wait(String),
    /// Begin this term, or promise to follow its primary.
    Promise(Term),
    Promote,
    /// Accept writes, without waiting for these secondaries.
    Serve {
        absent: Vec<u32>,
    },
    /// Start or continue a copy from the primary of this term.
    Copy(Term),
    /// Record that this secondary has stayed in sync into the promised term.
    Confirm,
    Follow(Term),
}

/// The nodes whose ConfD is under control.
type Nodes = BTreeMap<u32, Facts>;

struct Controller {
    settings: Settings,
    state: watch::Sender<State>,
    id: u32,
    quorum: Monitor,
    exchange: Exchange,
    /// See [`Facts::uninterrupted`].
    uninterrupted: bool,
    /// The view in which this node last began a term.
    began_in: Option<ViewId>,
}

impl Controller {
    async fn join(settings: Settings, state: watch::Sender<State>) -> Result<Self, Error> {
        let quorum = Monitor::builder().connect_options(settings.corosync.clone());
        let quorum = quorum.connect().await?;
        let id = quorum.node_id().ok_or("corosync has not named the local node")?.get();
        if !settings.nodes.contains_key(&id) {
            return Err(format!("this is node {id}, which has no --node option").into());
        }
        let exchange = Exchange::join(settings.corosync.clone()).await?;
        Ok(Self { settings, state, id, quorum, exchange, uninterrupted: false, began_in: None })
    }

    /// Reconciles until something fails.
    async fn control(&mut self, mut confd: Confd) -> Error {
        loop {
            if let Err(error) = self.reconcile(&mut confd).await {
                self.uninterrupted = false;
                self.exchange.publish(Report::Unknown);
                return error;
            }
        }
    }

    async fn reconcile(&mut self, confd: &mut Confd) -> Result<(), Error> {
        let own = self.observe(confd).await?;
        let verdict = self.quorum.now();
        let action = self.decide(&own, &verdict);

        // Set on every pass, because a restart or a change of role may have cleared it.
        let serves = matches!(action, Action::Serve { .. });
        self.settings.confd.set_read_only(!serves).await?;
        let report =
            if verdict.is_quorate() { Report::Running(own.clone()) } else { Report::Closed };
        self.exchange.publish(report);
        let Some(state) = self.perform(action, &own, confd).await? else { return Ok(()) };
        self.show(state);

        tokio::select! {
            changed = self.quorum.changed() => drop(changed?),
            changed = self.exchange.changed() => changed?,
            changed = confd.watch.changed() => drop(changed?),
            copied = finished(&mut confd.copy) => self.settings.record.finish_copy(copied?)?,
            () = sleep(INTERVAL) => {}
        }
        Ok(())
    }

    async fn observe(&mut self, confd: &mut Confd) -> Result<Facts, Error> {
        let state = confd.watch.refresh().await?;
        let view = state.known().ok_or("the role of ConfD is unknown")?;
        let record = self.settings.record.load()?;
        let source = view.primary.as_ref().map(|primary| &primary.id);
        let following = !record.copying && source == Some(&name(record.synced.primary));
        self.uninterrupted |= following;
        let is_accepted = self.settings.accept_term == Some(record.synced.number);
        let is_connected = |id: &u32| view.secondary(&name(*id)).is_some();
        Ok(Facts {
            record,
            is_primary: view.role == HaState::Primary && record.synced.primary == self.id,
            following,
            uninterrupted: self.uninterrupted || is_accepted,
            secondaries: self.settings.nodes.keys().copied().filter(is_connected).collect(),
        })
    }

    fn decide(&self, own: &Facts, verdict: &Verdict) -> Action {
        let quorum = match verdict {
            Verdict::Yes(quorum) if quorum.forming.is_none() => quorum,
            Verdict::Yes(_) => return Action::Wait("the quorum is undecided".to_owned()),
            _ => return Action::StepDown(verdict.to_string()),
        };
        let is_member = |id: u32| quorum.members.contains(&NodeId::new(id));
        // Votes can be forced, and then two partitions are quorate. Only one has most nodes.
        if !self.is_majority(self.settings.nodes.keys().filter(|id| is_member(**id)).count()) {
            return Action::StepDown("quorate, but without a majority of the nodes".to_owned());
        }

        let reports = match self.exchange.reports() {
            Ok(reports) => reports,
            Err(reason) => return Action::Wait(reason.to_owned()),
        };
        let facts = |id: &u32| Some((*id, reports.get(id)?.facts()?.clone()));
        let mut nodes: Nodes = self.settings.nodes.keys().filter_map(facts).collect();
        nodes.insert(self.id, own.clone());

        if !self.is_majority(nodes.len()) {
            let ids: Vec<_> = nodes.keys().collect();
            return Action::Wait(format!("too few nodes can take part: only {ids:?}"));
        }
        // Its controller is gone, or cannot make ConfD read-only.
        let last = latest_term(&nodes).primary;
        let is_accounted_for =
            nodes.contains_key(&last) || reports.get(&last) == Some(&Report::Closed);
        if is_member(last) && !is_accounted_for {
            return Action::Wait(format!("node {last} was primary, and may still take writes"));
        }
        match self.choose_primary(&nodes) {
            Ok(primary) if primary == self.id => self.lead(own, &nodes, is_member),
            Ok(primary) => self.follow(own, primary, &nodes[&primary]),
            Err(reason) => Action::Wait(reason),
        }
    }

    /// Returns a node that has every write of the latest term, or why there is none.
    fn choose_primary(&self, nodes: &Nodes) -> Result<u32, String> {
        let latest = latest_term(nodes);
        let is_candidate = |(id, node): &(&u32, &Facts)| {
            // A secondary that was away may have missed writes before its primary noticed.
            let missed_nothing = **id == latest.primary || node.uninterrupted;
            let is_complete = node.record.synced == latest && !node.record.copying;
            is_complete && (missed_nothing || latest == Term::NONE)
        };
        let mut candidates = nodes.iter().filter(is_candidate);

        // An empty node may have lost the only evidence here of a later term, so it does not count.
        let witnesses = nodes.values().filter(|node| node.record.synced != Term::NONE).count();
        if !self.is_majority(witnesses) {
            let all_present = nodes.len() == self.settings.nodes.len();
            return match self.settings.first {
                Some(first) if all_present && candidates.any(|(id, _)| *id == first) => Ok(first),
                _ => Err("most nodes are absent or have never been in sync; a first start needs \
                          every node, and --first to name the latest database"
                    .to_owned()),
            };
        }

        let best = candidates
            .max_by_key(|(id, node)| (**id == latest.primary, node.following, Reverse(**id)));
        best.map(|(id, _)| *id).ok_or_else(|| {
            let Term { number, primary } = latest;
            format!("no node is known to have all writes of term {number}; node {primary} had them")
        })
    }

    fn lead(&self, own: &Facts, nodes: &Nodes, is_member: impl Fn(u32) -> bool) -> Action {
        let term = own.record.promised;
        let highest = nodes.values().map(|node| node.record.promised).fold(term, Term::max);
        let in_sync: Vec<_> = nodes.iter().filter(|(_, node)| node.record.synced == term).collect();

        // A node that drops out keeps its record, so later writes have to be in a later term.
        let has_dropped_out = |(id, node): &(&u32, &Facts)| {
            **id != self.id && !(node.following && own.secondaries.contains(id))
        };
        let is_current = term == highest && self.began_in == self.exchange.view();
        if term.primary != self.id || !is_current || in_sync.iter().any(has_dropped_out) {
            return Action::Promise(Term {
                number: highest.number.saturating_add(1),
                primary: self.id,
            });
        }

        if own.record.synced != term || !own.is_primary {
            // Only those that have promised count: another may yet be in sync in an earlier term.
            let mut promised = nodes.clone();
            promised.retain(|_, node| node.record.promised == term);
            return match self.choose_primary(&promised) {
                Ok(primary) if primary == self.id => Action::Promote,
                _ => Action::Wait("waiting for the others to follow this node".to_owned()),
            };
        }
        if !self.is_majority(in_sync.len()) {
            return Action::Wait("primary, waiting until most nodes are in sync".to_owned());
        }
        let absent = own.secondaries.iter().copied().filter(|id| !is_member(*id)).collect();
        Action::Serve { absent }
    }

    fn follow(&self, own: &Facts, id: u32, primary: &Facts) -> Action {
        let term = primary.record.promised;
        if term.primary == id && term > own.record.promised {
            return Action::Promise(term);
        }
        if term != own.record.promised || term != primary.record.synced || !primary.is_primary {
            return Action::Wait(format!("waiting for node {id} to become primary"));
        }
        // Both ends have to agree: a secondary can be slow to notice that it was dropped.
        let is_linked = own.following && primary.secondaries.contains(&self.id);
        match (own.record.synced == term, is_linked) {
            (true, true) => Action::Follow(term),
            // If the primary is dead, starting a copy would spoil the database that has to take
            // over. If it is alive, it begins a new term.
            (true, false) => Action::Wait(format!("lost the connection to node {id}")),
            (false, true) => Action::Confirm,
            (false, false) => Action::Copy(term),
        }
    }

    /// Returns the node's state, or `None` if the record has changed and another pass is due.
    async fn perform(
        &mut self,
        action: Action,
        own: &Facts,
        confd: &mut Confd,
    ) -> Result<Option<State>, Error> {
        let record = &self.settings.record;
        match action {
            Action::StepDown(reason) => {
                self.uninterrupted = false;
                confd.leave().await?;
                return Ok(Some(State::Blocked(reason)));
            }
            Action::Wait(reason) => return Ok(Some(State::Blocked(reason))),
            Action::Promise(term) => {
                // The others leave the former primary first, so its successor misses no write
                // that they have.
                if term.primary == self.id {
                    self.began_in = self.exchange.view();
                } else if term.primary != own.record.promised.primary {
                    confd.leave().await?;
                }
                record.update(|record| record.promised = term)?;
            }
            Action::Promote => {
                if !own.is_primary {
                    confd.client.be_primary(name(self.id)).await?;
                }
                record.update(|record| record.synced = record.promised)?;
            }
            Action::Serve { absent } => {
                for id in absent {
                    confd.client.secondary_dead(name(id)).await?;
                }
                return Ok(Some(State::Primary));
            }
            Action::Copy(term) if confd.copy.is_some() => {
                return Ok(Some(State::Copying { primary: term.primary }));
            }
            Action::Copy(term) => {
                confd.leave().await?;
                // Stored first, so that half a database is never promoted.
                record.update(|record| record.copying = true)?;
                confd.start_copy(self.id, term, self.settings.nodes[&term.primary]);
            }
            Action::Confirm => record.update(|record| record.synced = record.promised)?,
            Action::Follow(term) => return Ok(Some(State::Secondary { primary: term.primary })),
        }
        Ok(None)
    }

    fn is_majority(&self, count: usize) -> bool {
        count > self.settings.nodes.len() / 2
    }

    fn show(&self, new: State) {
        self.state.send_if_modified(|state| std::mem::replace(state, new) != *state);
    }
}

fn latest_term(nodes: &Nodes) -> Term {
    nodes.values().map(|node| node.record.synced).fold(Term::NONE, Term::max)
}

/// A node's id in ConfD.
fn name(id: u32) -> confd_ha::NodeId {
    format!("node{id}").into()
}

/// A copy in progress. It yields the term in which it began.
type RunningCopy = Pin<Box<dyn Future<Output = Result<Term, confd_ha::Error>> + Send>>;

/// The connections to one run of ConfD. They do not reconnect, so no restart goes unnoticed.
struct Confd {
    client: Client,
    watch: Watch,
    copy: Option<RunningCopy>,
}

impl Confd {
    async fn connect(builder: &confd_ha::Builder) -> Result<Self, Error> {
        let client = builder.clone().connect().await?;
        let watch = client.watch().await?;
        Ok(Self { client, watch, copy: None })
    }

    fn start_copy(&mut self, id: u32, term: Term, address: IpAddr) {
        let client = self.client.clone();
        let primary = confd_ha::Node::new(name(term.primary), address);
        // Unlike `be_secondary`, this leaves the HA socket free for `leave`.
        let copy =
            async move { client.be_secondary_joined(name(id), primary).await.map(|()| term) };
        self.copy = Some(Box::pin(copy));
    }

    async fn leave(&mut self) -> Result<(), confd_ha::Error> {
        self.copy = None;
        self.client.be_none().await
    }
}

/// Waits for the end of the copy, or for ever if there is none.
async fn finished(copy: &mut Option<RunningCopy>) -> Result<Term, confd_ha::Error> {
    let Some(running) = copy else { return pending().await };
    let result = running.await;
    *copy = None;
    result
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Primary => write!(f, "primary, accepts writes"),
            Self::Secondary { primary } => write!(f, "secondary of node {primary}"),
            Self::Copying { primary } => write!(f, "copying from node {primary}"),
            Self::Blocked(reason) => write!(f, "blocked: {reason}"),
        }
    }
}
