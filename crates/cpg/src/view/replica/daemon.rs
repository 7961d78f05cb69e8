//! Takes a replica's [`Census`] from votequorum and cmap, for each view and after each reload.

use std::collections::BTreeMap;
use std::future::pending;
use std::num::NonZeroU32;
use std::task::{Context, Poll};
use std::time::Duration;

use corosync_cmap::node_list::{NodeList, NodeListReader, Notifications, subscribe};
use qbipc::ConnectError;
use qbipc::engine::Client;
use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::{NodeInfo, Reply, Request, Votequorum};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{debug, warn};

use super::{Census, NodeConfig};
use crate::{ConnectOptions, Error, ErrorKind};

/// How often a census is repeated after an error, or for a view that lacks nodes. corosync does not
/// announce it when `last_man_standing` lowers the expected votes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

const VOTES_IN_DOUBT: &str = "corosync refused its last reload, and vote settings may be missing from \
    cmap: lowering the expected votes may have no effect, which can make this node wait. A successful reload \
    of corosync.conf repairs this. That also restores the configured votes, so lower them again if needed";

/// A task that takes the census on one daemon. It ends when this is dropped.
pub(super) struct Daemon {
    demand: watch::Sender<Demand>,
    /// Each census, with the view for which it was taken.
    results: mpsc::Receiver<(u64, Census)>,
    _task: JoinSet<()>,
}

#[derive(Clone, Copy, Default)]
struct Demand {
    /// Counts the views.
    view: u64,
    is_polling: bool,
}

impl Daemon {
    /// Starts with a census for the current view. `cpg` has the options of the group's connection.
    pub(super) fn spawn(
        cpg: ConnectOptions,
        has_votes: bool,
        replicas: Option<NonZeroU32>,
    ) -> Self {
        let (demand, demands) = watch::channel(Demand::default());
        let (sender, results) = mpsc::channel(1);
        let reader = Reader {
            options: cpg,
            needs_votes: has_votes && replicas.is_none(),
            replicas,
            votequorum: None,
            cmap: None,
            node_list: NodeListReader::default(),
            warning: None,
        };
        let mut task = JoinSet::new();
        task.spawn(reader.run(demands, sender));
        Self { demand, results, _task: task }
    }

    /// Asks for a new census, and discards those that were begun earlier.
    pub(super) fn view_began(&mut self) {
        self.demand
            .send_modify(|demand| *demand = Demand { view: demand.view + 1, is_polling: false });
    }

    /// Returns the next census. While the view `needs_polling`, one is taken at intervals.
    pub(super) fn poll(&mut self, needs_polling: bool, cx: &mut Context<'_>) -> Option<Census> {
        let Demand { view, is_polling } = *self.demand.borrow();
        if needs_polling != is_polling {
            self.demand.send_replace(Demand { view, is_polling: needs_polling });
        }
        while let Poll::Ready(Some((taken_for, census))) = self.results.poll_recv(cx) {
            if taken_for == view {
                return Some(census);
            }
        }
        None
    }
}

struct Reader {
    options: ConnectOptions,
    needs_votes: bool,
    replicas: Option<NonZeroU32>,
    votequorum: Option<Client<Votequorum>>,
    cmap: Option<Cmap>,
    /// Outlives the connection, to keep what a refused reload deletes.
    node_list: NodeListReader,
    /// What has been logged about a refused reload.
    warning: Option<&'static str>,
}

struct Cmap {
    client: corosync_cmap::Client,
    node_list: Notifications,
    expected_votes: Notifications,
    device: Notifications,
    list: NodeList,
    /// Whether `list` has to be read again.
    is_stale: bool,
}

impl Reader {
    async fn run(
        mut self,
        mut demands: watch::Receiver<Demand>,
        results: mpsc::Sender<(u64, Census)>,
    ) {
        let mut has_failed = false;
        loop {
            let demand = *demands.borrow_and_update();
            let census = Box::pin(self.read()).await;
            if let (Err(error), false) = (&census, has_failed) {
                warn!(%error, "cannot read the node list and the votes; retrying");
            }
            has_failed = census.is_err();
            // A majority of voters can serve without a census. Any other view waits for one.
            let census = census.unwrap_or_else(|_| {
                self.votequorum = None;
                self.cmap = None;
                Census { replicas: self.replicas, ..Census::default() }
            });
            if results.send((demand.view, census)).await.is_err() {
                return;
            }
            tokio::select! {
                changed = demands.changed() => if changed.is_err() { return },
                () = Cmap::changed(self.cmap.as_mut()) => {}
                () = sleep(POLL_INTERVAL), if demand.is_polling || has_failed => {}
            }
        }
    }

    async fn read(&mut self) -> Result<Census, Error> {
        if self.cmap.is_none() {
            self.cmap = Cmap::connect(&self.options).await?;
        }
        loop {
            let list = match &mut self.cmap {
                Some(cmap) => cmap.read(&mut self.node_list).await?,
                None => NodeList::default(),
            };
            let info = if self.needs_votes { Some(self.node_info().await?) } else { None };
            // A reload between the reads would make the expected votes look lowered, or hide a node.
            if !self.cmap.as_mut().map_or(Ok(false), Cmap::has_changed)? {
                return Ok(self.census_of(&list, info));
            }
        }
    }

    /// Also logs what a refused reload means for the census, unless that has been logged.
    fn census_of(&mut self, list: &NodeList, info: Option<NodeInfo>) -> Census {
        let mut config = config_of(list);
        let mut warning = list.warning();
        if let (Some(config), Some(votes)) = (&mut config, list.first_expected_votes)
            && self.needs_votes
            && config.limit_initial_votes(votes)
        {
            warning = warning.or(Some(VOTES_IN_DOUBT));
        }
        if let Some(warning) = warning.filter(|_| warning != self.warning) {
            warn!("{warning}");
        }
        self.warning = warning;
        Census { replicas: self.replicas, info, config, is_uncertain: is_uncertain(list) }
    }

    async fn node_info(&mut self) -> Result<NodeInfo, Error> {
        let client = match &mut self.votequorum {
            Some(client) => client,
            unconnected => {
                let options = self.options.clone();
                let builder = Client::<Votequorum>::builder().connect_options(options).small();
                unconnected.insert(builder.connect().await?)
            }
        };
        match client.call(Request::GetInfo(GetInfo { node: None })).await? {
            Reply::GetInfo(info) => Ok(info),
            _ => Err(Error::unexpected_reply("GETINFO")),
        }
    }
}

impl Cmap {
    /// Returns `None` if the daemon does not offer cmap to this process.
    async fn connect(cpg: &ConnectOptions) -> Result<Option<Self>, Error> {
        let builder = corosync_cmap::Client::builder().connect_options(cpg.clone()).small();
        let client = match builder.connect().await {
            Ok(client) => client,
            Err(error) if is_not_offered(&error) => {
                debug!(%error, "cmap is not offered; the expected votes stand in for the node list");
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        let node_list = subscribe(&client, "nodelist.").await?;
        // Not all of `quorum.`: corosync can crash while it reports `quorum.cancel_wait_for_all`.
        let expected_votes = subscribe(&client, "quorum.expected_votes").await?;
        let device = subscribe(&client, "quorum.device.").await?;
        Ok(Some(Self {
            client,
            node_list,
            expected_votes,
            device,
            list: NodeList::default(),
            is_stale: true,
        }))
    }

    /// Waits until a key changes, or the connection ends.
    async fn changed(cmap: Option<&mut Self>) {
        let Some(cmap) = cmap else { return pending().await };
        tokio::select! {
            _ = cmap.node_list.next() => {}
            _ = cmap.expected_votes.next() => {}
            _ = cmap.device.next() => {}
        }
        cmap.is_stale = true;
    }

    /// Returns whether a key has changed since the configuration was read.
    fn has_changed(&mut self) -> Result<bool, Error> {
        for changes in [&mut self.node_list, &mut self.expected_votes, &mut self.device] {
            while changes.try_next()?.is_some() {
                self.is_stale = true;
            }
        }
        Ok(self.is_stale)
    }

    async fn read(&mut self, reader: &mut NodeListReader) -> Result<NodeList, Error> {
        if self.has_changed()? || is_uncertain(&self.list) {
            self.list = reader.read(&self.client).await?;
            self.is_stale = false;
        }
        Ok(self.list.clone())
    }
}

/// Returns whether the daemon may run with nodes that `list` does not name.
fn is_uncertain(list: &NodeList) -> bool {
    list.is_estimate || list.unidentified > 0
}

/// Returns `None` if there is no list.
fn config_of(list: &NodeList) -> Option<NodeConfig> {
    let listed = list.nodes.iter().filter(|node| !is_uncertain(list) || node.position.is_some());
    let nodes = BTreeMap::from_iter(listed.map(|node| (node.id, node.votes.unwrap_or(1))));
    (!nodes.is_empty()).then_some(NodeConfig {
        nodes,
        expected_votes: list.expected_votes,
        has_default_device: list.has_default_device,
        is_tracking: list.is_tracking,
    })
}

/// Returns whether connecting failed because access is denied, or nothing listens.
fn is_not_offered(error: &Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<ConnectError>());
    error.kind() == ErrorKind::AccessDenied
        || matches!(cause, Some(ConnectError::Unavailable { .. }))
}
