use std::future::Future;

use qbipc::engine::ErrorKind;
use tokio::time::{Instant, timeout_at};

use super::clients::Clients;
use super::ipc::Programs;
use super::rings::Ring;
use super::votes::Votes;
use crate::advice;
use crate::state::{Config, Links, Pause, Quorum, Totem};

/// What was read from corosync for one scrape. What could not be read is `None`. So is what its
/// version lacks, which is no problem.
#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) config: Option<Config>,
    pub(super) votes: Option<Votes>,
    pub(super) links: Option<Links>,
    pub(super) rings: Option<Vec<Ring>>,
    pub(super) totem: Option<Totem>,
    pub(super) pauses: Option<Vec<Pause>>,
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
        let mut reading = Self::default();
        reading.votes = reading.keep(quorum).map(Votes);
        if config.nodes.may_be_corosync_2() {
            // corosync 3 looks the same until it has members.
            if reading.votes.as_ref().is_some_and(|votes| votes.0.members.is_empty()) {
                reading.problem = Some("corosync has not formed its first ring".into());
            }
            return Self { config: Some(config), ..reading };
        }
        let quorum = reading.votes.as_ref().map(|votes| &votes.0);
        let links = async {
            match Links::read(cfg.get()?, stats.get()?, &config).await {
                Ok(links) => {
                    let rings = quorum.map(|quorum| Ring::of_links(&links, &config, quorum));
                    Ok((Some(links), rings))
                }
                Err(error) if error.kind() == ErrorKind::NotSupported => {
                    let interfaces = cfg.get()?.ring_status().await?;
                    let ring = |interface| Ring::of_interface(interface, &config, quorum?);
                    Ok((None, interfaces.iter().map(ring).collect()))
                }
                Err(error) => Err(error.into()),
            }
        };
        let (links, totem, pauses, programs) = tokio::join!(
            by(deadline, links),
            by(deadline, async { Ok(Totem::read(stats.get()?).await?) }),
            by(deadline, async { Ok(Pause::read(stats.get()?).await?) }),
            by(deadline, async { Ok(Programs::read(stats.get()?).await?) }),
        );
        (reading.links, reading.rings) = reading.keep(links).unwrap_or_default();
        reading.totem = reading.keep(totem);
        // A corosync that reports no links may be too old to record pauses.
        let is_recent = reading.links.is_some();
        reading.pauses = reading.keep(pauses).filter(|pauses| is_recent || !pauses.is_empty());
        reading.programs = reading.keep(programs);
        Self { config: Some(config), ..reading }
    }

    fn keep<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        result.map_err(|problem| self.problem = Some(problem)).ok()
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
