//! The model of the cluster that all subcommands share: [`Quorum`] from votequorum, [`Config`] from
//! cmap, [`Links`] from cfg, and the [`Node`]s they describe together.

pub(crate) mod clients;
mod config;
mod links;
mod map;
mod node;
mod pings;
mod quorum;
mod running;
mod split;
mod tally;
mod totem;

use std::time::Duration;

use futures::stream::{self, StreamExt, TryStreamExt};
use quorate_codec::cmap::conf::Conf;
use tokio::time::sleep;
use votequorum::{Client, Error, NodeId};

pub(crate) use self::config::{Config, text_of};
pub(crate) use self::links::{Link, Links, LocalFault, is_loopback};
pub(crate) use self::map::Map;
pub(crate) use self::node::{Node, Presence, rejoins};
pub(crate) use self::pings::{SlowPings, knet_links};
pub(crate) use self::quorum::{Device, Quorate, Quorum, counted_device_votes, warn_of_unknown_age};
pub(crate) use self::running::{ForeignVotes, Running};
pub(crate) use self::split::{Ballot, Partition, Rules, Split, TieBreaker};
pub(crate) use self::tally::Tally;
pub(crate) use self::totem::{Pause, Totem};
use crate::model::conf::uses_ffsplit;
use crate::util::cluster::Cluster;
use crate::util::{explain, log};

/// A snapshot of the cluster.
pub(crate) struct State {
    pub(crate) quorum: Quorum,
    pub(crate) config: Config,
    pub(crate) links: Links,
    pub(crate) missing: Option<Missing>,
}

/// What a service did not answer.
pub(crate) struct Missing {
    pub(crate) service: &'static str,
    what: &'static str,
    pub(crate) error: Error,
}

impl State {
    /// Waits up to `patience` for a quorum decision, then reads the rest. Only the quorum is required.
    pub(crate) async fn read(
        cluster: &Cluster,
        client: &Client,
        patience: Duration,
    ) -> Result<Self, Error> {
        let mut monitor = cluster.monitor().start().await;
        let quorum = Quorum::settled(client, &mut monitor, patience).await?;
        Ok(Self::complete(cluster, quorum).await)
    }

    /// Reads the rest of the state that `quorum` belongs to.
    pub(crate) async fn complete(cluster: &Cluster, quorum: Quorum) -> Self {
        let mut state =
            Self { quorum, config: Config::default(), links: Links::default(), missing: None };
        state.missing = state.read_details(cluster).await.err();
        state
    }

    async fn read_details(&mut self, cluster: &Cluster) -> Result<(), Missing> {
        let missing = |service, what| move |error| Missing { service, what, error };
        self.config =
            Config::fetch(cluster).await.map_err(missing("cmap", "names, addresses and links"))?;
        self.links = Links::fetch(cluster, &self.config)
            .await
            .map_err(missing("cfg", "the states of links"))?;
        Ok(())
    }

    pub(crate) fn nodes(&self) -> Vec<Node<'_>> {
        Node::all(&self.quorum, &self.config)
    }

    /// A link to another node, if it is enabled and cfg has answered.
    pub(crate) fn link(&self, node: NodeId, number: u8) -> Option<&Link> {
        self.links.all.get(&(node, number)).filter(|_| node != self.links.local)
    }

    /// The IP address that corosync uses for a node on a link.
    pub(crate) fn resolved(&self, node: NodeId, number: u8) -> Option<&str> {
        self.links.address(node, number)
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.quorum.quorate == Quorate::Yes
    }

    pub(crate) fn warn_if_incomplete(&self) {
        if let Some(Missing { what, error, .. }) = &self.missing {
            log::warn(format_args!("{what} are missing: {}", explain::text(error)));
        }
        if !self.config.nodes.is_complete() {
            log::warn(format_args!(
                "nodes may be missing: cmap does not identify all of them; run `quorate doctor`"
            ));
        }
        warn_of_unknown_age(self.quorum.token_error.as_ref());
    }
}

/// What is needed to predict the consequences of a change. Only cmap is required.
pub(crate) struct Observed {
    pub(crate) map: Map,
    pub(crate) config: Config,
    pub(crate) quorum: Option<Quorum>,
    pub(crate) links: Option<Links>,
    pub(crate) uses_ffsplit: Option<bool>,
}

impl Observed {
    /// Waits up to `patience` for a quorum decision, then reads the rest.
    pub(crate) async fn read(cluster: &Cluster, patience: Duration) -> Result<Self, Error> {
        let quorum = match Box::pin(Quorum::fetch(cluster, patience)).await {
            Err(error) if error.is_timeout() => return Err(error),
            quorum => quorum.ok(),
        };
        let (map, config) = Map::fetch(cluster).await?;
        let links = Links::fetch(cluster, &config).await.ok();
        let uses_ffsplit = uses_ffsplit(cluster, &map).await;
        Ok(Self { map, config, quorum, links, uses_ffsplit })
    }

    /// See [`Config::restore_nodes`].
    pub(crate) async fn restore_nodes(&mut self, cluster: &Cluster, conf: Option<&Conf>) {
        let restored = self.config.restore_nodes(cluster, &self.map, self.quorum.as_ref(), conf);
        if let Some(links) = restored.await {
            self.links = links.ok();
        }
    }
}

/// Runs a request for each item, a bounded number at a time. The results keep their order.
pub(crate) async fn pipelined<I, T, F: Future<Output = Result<T, Error>>>(
    items: Vec<I>,
    request: impl FnMut(I) -> F,
) -> Result<Vec<T>, Error> {
    stream::iter(items).map(request).buffered(16).try_collect().await
}

/// Runs `read`, which connects, and races it with a second attempt after `delay`.
///
/// When a membership change starts, corosync suspends the existing connections of all services but
/// votequorum until the quorum is decided. It does serve connections made after that.
pub(crate) async fn on_new_connection<F: Future>(
    delay: Duration,
    read: impl Fn() -> F,
) -> F::Output {
    let second = async {
        sleep(delay).await;
        Box::pin(read()).await
    };
    tokio::select! {
        output = Box::pin(read()) => output,
        output = second => output,
    }
}
