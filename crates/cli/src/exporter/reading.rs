use std::future::Future;

use tokio::time::{Instant, timeout_at};

use super::clients::Clients;
use super::ipc::Programs;
use super::totem::Totem;
use super::votes::Votes;
use crate::advice;
use crate::state::{Config, Links, Quorum};

/// What was read from corosync for one scrape. What could not be read is `None`.
#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) config: Option<Config>,
    pub(super) votes: Option<Votes>,
    pub(super) links: Option<Links>,
    pub(super) totem: Option<Totem>,
    pub(super) programs: Option<Programs>,
    /// Why something could not be read.
    pub(super) problem: Option<Problem>,
}

pub(super) type Problem = Box<dyn std::error::Error + Send + Sync>;

impl Reading {
    /// Reads what corosync answers until the deadline.
    pub(super) async fn of(
        clients: &Clients,
        quorum: Result<Quorum, Problem>,
        deadline: Instant,
    ) -> Self {
        let Clients { cmap, stats, cfg, .. } = clients;
        // First, because most metrics have the names of nodes in them.
        let config = match by(deadline, async { Ok(Config::read(cmap.get()?).await?) }).await {
            Ok(config) => config,
            Err(problem) => return Self { problem: Some(problem), ..Self::default() },
        };
        let stats = if config.nodes.may_be_corosync_2() {
            Err("corosync 2 has neither statistics nor the states of links")
        } else {
            stats.get()
        };
        let (links, totem, programs) = tokio::join!(
            by(deadline, async { Ok(Links::read(cfg.get()?, stats?, &config).await?) }),
            by(deadline, async { Ok(Totem::read(stats?).await?) }),
            by(deadline, async { Ok(Programs::read(stats?).await?) }),
        );
        let mut problem = None;
        Self {
            votes: quorum.map(Votes).map_err(|error| problem = Some(error)).ok(),
            links: links.map_err(|error| problem = Some(error)).ok(),
            totem: totem.map_err(|error| problem = Some(error)).ok(),
            programs: programs.map_err(|error| problem = Some(error)).ok(),
            config: Some(config),
            problem,
        }
    }
}

pub(super) async fn by<T>(
    deadline: Instant,
    reading: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let read =
        timeout_at(deadline, reading).await.map_err(|_| "corosync did not answer in time")?;
    read.map_err(|problem| {
        problem.downcast().map_or_else(|other| other, |error| advice::text(&error).into())
    })
}
