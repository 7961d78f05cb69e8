//! What corosync answers.

use std::time::Duration;

use qbipc::engine::{Error, ErrorKind};
use quorate_codec::cmap::conf::Conf;

use super::delivery;
use crate::model::conf::needs_single_votes;
use crate::model::state::{Config, Links, Map, Pause, Quorum, Running, Totem};
use crate::util::cluster::Cluster;

/// Longer than an ordinary membership change takes.
const PATIENCE: Duration = Duration::from_secs(1);

/// An answer of each service, or why there is none.
pub(crate) struct Answers {
    pub(crate) cmap: Result<(Map, Config), Error>,
    cfg: Result<(), Error>,
    cpg: Result<(), Error>,
    quorum: Result<(), Error>,
    pub(crate) votequorum: Result<Quorum, Error>,
    pub(crate) links: Result<Links, Error>,
    /// Whether the quorum was undecided while the services were asked.
    was_undecided: bool,
    pub(crate) totem: Result<Totem, Error>,
    pub(crate) pauses: Result<Vec<Pause>, Error>,
}

impl Answers {
    /// Asks all services at the same time: each has the whole of the timeout.
    pub(crate) async fn ask(cluster: &Cluster) -> Self {
        let mut was_undecided = false;
        let (cmap, cfg, cpg, quorum, votequorum) = tokio::join!(
            Map::fetch(cluster),
            async { cluster.cfg().connect().await?.local_node().await.map(drop) },
            async { cluster.cpg().connect().await?.local_node().await.map(drop) },
            async { cluster.quorum().connect().await?.quorate().await.map(drop) },
            async {
                let client = cluster.votequorum().connect().await?;
                let mut monitor = cluster.monitor().start().await;
                let first = Quorum::read(&client, &mut monitor).await?;
                was_undecided = first.is_synchronizing();
                if first.has_counted_no_token() {
                    // An idle ring holds the token for a fifth of its timeout. A message releases it.
                    delivery::wake_token(cluster).await;
                }
                if first.undecided().is_some() {
                    Quorum::settled(&client, &mut monitor, PATIENCE).await
                } else {
                    Ok(first)
                }
            },
        );
        let (links, statistics) = match (&cmap, &cfg) {
            (Ok((_, config)), Ok(())) => {
                tokio::join!(Links::fetch(cluster, config), statistics(cluster, config))
            }
            (Err(error), _) | (_, Err(error)) => (Err(error.clone()), Err(error.clone())),
        };
        let totem = statistics.as_ref().map(|(totem, _)| *totem).map_err(Error::clone);
        let pauses = statistics.map(|(_, pauses)| pauses);
        Self { cmap, cfg, cpg, quorum, votequorum, links, was_undecided, totem, pauses }
    }

    /// See [`Config::restore_nodes`].
    pub(crate) async fn restore_nodes(&mut self, cluster: &Cluster, conf: Option<&Conf>) {
        let Ok((map, config)) = &mut self.cmap else { return };
        let quorum = self.votequorum.as_ref().ok();
        if let Some(links) = config.restore_nodes(cluster, map, quorum, conf).await {
            self.links = links;
        }
    }

    /// The running state, if cmap has answered.
    pub(crate) fn running(&self) -> Option<Running<'_>> {
        let (map, config) = self.cmap.as_ref().ok()?;
        Some(Running {
            map,
            config,
            quorum: self.votequorum.as_ref().ok(),
            links: self.links.as_ref().ok(),
            uses_ffsplit: Some(needs_single_votes(map)),
        })
    }

    /// Whether the quorum is still what these answers say. An undecided one promises nothing.
    pub(crate) async fn are_current(&self, cluster: &Cluster) -> bool {
        let Some(then) = self.decided() else { return true };
        let state = |quorum: &Quorum| (quorum.ring_id, quorum.reports_quorum, quorum.local.quorum);
        let now = Box::pin(Quorum::fetch(cluster, Duration::ZERO)).await;
        // Statistics that were cleared meanwhile change nothing.
        now.is_ok_and(|now| {
            state(&now) == state(then)
                && (now.undecided().is_none() || now.token_age.is_none())
                && !now.is_synchronizing()
        })
    }

    /// Whether cmap and votequorum, which are asked at the same time, have described one membership.
    pub(crate) fn are_consistent(&self) -> bool {
        let Some((quorum, (_, config))) = self.decided().zip(self.cmap.as_ref().ok()) else {
            return true;
        };
        config.nodes.may_be_corosync_2()
            || config.nodes.iter().all(|node| node.is_member() == quorum.members.contains(&node.id))
    }

    fn decided(&self) -> Option<&Quorum> {
        self.votequorum.as_ref().ok().filter(|quorum| quorum.undecided().is_none())
    }

    /// Why it is unknown whether corosync records something that it has since `release`.
    pub(crate) fn doubt_about(&self, release: &str) -> String {
        let doubt = match &self.links {
            Err(error) if error.kind() == ErrorKind::NotSupported => "this one may be older",
            _ => "its version is unknown while cfg reports no links",
        };
        format!("corosync records that since {release}, and {doubt}")
    }

    /// Whether corosync is known to be 3.1.1 or later, the first version that it reveals to clients.
    pub(crate) fn is_recent(&self) -> bool {
        self.links.is_ok()
    }

    /// Whether corosync held a request back because the quorum was undecided.
    pub(crate) fn is_suspended(&self, error: &Error) -> bool {
        self.was_undecided && self.votequorum.is_ok() && error.is_timeout()
    }

    /// The services, each with the reason why it has not answered.
    pub(crate) fn services(&self) -> [(&'static str, Option<&Error>); 5] {
        [
            ("cmap", self.cmap.as_ref().err()),
            ("cfg", self.cfg.as_ref().err()),
            ("cpg", self.cpg.as_ref().err()),
            ("quorum", self.quorum.as_ref().err()),
            ("votequorum", self.votequorum.as_ref().err()),
        ]
    }

    /// Whether any service has answered, even with a refusal.
    pub(crate) fn is_there(&self) -> bool {
        use ErrorKind::{Closed, Lost, Timeout, Unavailable};
        self.services().iter().any(|(_, error)| {
            error.is_none_or(|error| !matches!(error.kind(), Unavailable | Timeout | Lost | Closed))
        })
    }
}

async fn statistics(cluster: &Cluster, config: &Config) -> Result<(Totem, Vec<Pause>), Error> {
    // It would abort.
    if config.nodes.may_be_corosync_2() {
        return Err(Error::not_supported("SET_CURRENT_MAP", "requires corosync 3.0 or later"));
    }
    let stats = cluster.stats().connect().await?;
    tokio::try_join!(Totem::read(&stats), Pause::read(&stats))
}
