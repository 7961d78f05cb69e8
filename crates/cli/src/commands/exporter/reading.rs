//! What one scrape reads from corosync, and the clients that read it.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use corosync_cfg::Interface;
use corosync_cmap::Stats;
use qbipc::engine::{Builder, Client, Error, ErrorKind};
use quorate_codec::qb::service::Service;
use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep, timeout_at};
use votequorum::Reconnect;

use crate::model::state::clients::Programs;
use crate::model::state::{Config, Links, Pause, Quorum, Totem};
use crate::util::bytes::printable;
use crate::util::cluster::Cluster;
use crate::util::{explain, log};

/// The values read from corosync for one scrape. A value is `None` if reading it failed, or if this version
/// of corosync lacks it, which is not an error.
#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) config: Option<Config>,
    pub(super) quorum: Option<Quorum>,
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
        let config = match before(deadline, async { Ok(Config::read(cmap.get()?).await?) }).await {
            Ok(config) => config,
            Err(problem) => return Self { problem: Some(problem), ..Self::default() },
        };
        let mut reading = Self::default();
        reading.quorum = reading.keep(quorum);
        if config.nodes.may_be_corosync_2() {
            // corosync 3 looks the same until it has members.
            if reading.quorum.as_ref().is_some_and(|quorum| quorum.members.is_empty()) {
                reading.problem = Some("corosync has not formed its first ring".into());
            }
            return Self { config: Some(config), ..reading };
        }
        let quorum = reading.quorum.as_ref();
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
            before(deadline, links),
            before(deadline, async { Ok(Totem::read(stats.get()?).await?) }),
            before(deadline, async { Ok(Pause::read(stats.get()?).await?) }),
            before(deadline, async { Ok(Programs::read(cmap.get()?, stats.get()?).await?) }),
        );
        (reading.links, reading.rings) = reading.keep(links).unwrap_or_default();
        reading.totem = reading.keep(totem);
        // A corosync that reports no links may be too old to record pauses.
        let is_recent = reading.links.is_some();
        reading.pauses = reading.keep(pauses).filter(|pauses| is_recent || !pauses.is_empty());
        reading.programs = reading.keep(programs).flatten();
        Self { config: Some(config), ..reading }
    }

    fn keep<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        result.map_err(|problem| self.problem = Some(problem)).ok()
    }
}

/// Fails if `reading` is not done by the deadline, and words a client's error for this command.
pub(super) async fn before<T>(
    deadline: Instant,
    reading: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let read =
        timeout_at(deadline, reading).await.map_err(|_| "corosync did not answer in time")?;
    read.map_err(|problem| {
        problem.downcast().map_or_else(|other| other, |error| explain::text(&error).into())
    })
}

/// Why corosync has not answered.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Silence {
    /// There is no connection.
    Gone,
    /// There is a connection, and no answer in time.
    Silent,
}

impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gone => "there is no connection to corosync",
            Self::Silent => "corosync does not answer",
        })
    }
}

/// The longest backoff between attempts to connect.
const BACKOFF: Duration = Duration::from_secs(1);

/// A client of each service, kept between scrapes.
#[derive(Clone, Debug)]
pub(super) struct Clients {
    pub(super) quorum: Kept<corosync_quorum::Client>,
    pub(super) votequorum: Kept<votequorum::Client>,
    pub(super) cmap: Kept<corosync_cmap::Client>,
    pub(super) stats: Kept<Stats>,
    pub(super) cfg: Kept<corosync_cfg::Client>,
}

/// A client that exists from the first connection on, and reconnects by itself after that.
#[derive(Clone, Debug)]
pub(super) struct Kept<T>(Arc<SetOnce<T>>);

impl Clients {
    /// Connects to all services. Those that are not there yet are tried again in the background.
    pub(super) async fn connect(cluster: &Cluster) -> Self {
        let (quorum, votequorum, cmap, stats, cfg) = tokio::join!(
            Kept::connect(cluster.quorum()),
            Kept::connect(cluster.votequorum()),
            Kept::connect(cluster.cmap()),
            Kept::connect(cluster.stats()),
            Kept::connect(cluster.cfg()),
        );
        // One reason is enough: it is usually the same for all.
        if let Some(error) = quorum.1.or(votequorum.1).or(cmap.1).or(stats.1).or(cfg.1) {
            log::warn(format_args!("{}; retrying", explain::text(&error)));
        }
        Self {
            quorum: quorum.0,
            votequorum: votequorum.0,
            cmap: cmap.0,
            stats: stats.0,
            cfg: cfg.0,
        }
    }

    /// New connections for one scrape. While the quorum is undecided, corosync suspends the existing
    /// ones, except that of votequorum.
    pub(super) async fn renewed(&self, cluster: &Cluster) -> Self {
        Self {
            votequorum: self.votequorum.clone(),
            quorum: cluster.quorum().connect().await.into(),
            cmap: cluster.cmap().connect().await.into(),
            stats: cluster.stats().connect().await.into(),
            cfg: cluster.cfg().connect().await.into(),
        }
    }
}

impl<T> From<Result<T, Error>> for Kept<T> {
    fn from(client: Result<T, Error>) -> Self {
        Self(Arc::new(SetOnce::new_with(client.ok())))
    }
}

impl<T: Send + Sync + 'static> Kept<T> {
    /// Connects. On failure, it also returns the error, and keeps retrying in a task.
    async fn connect<S: Service>(builder: Builder<S, T>) -> (Self, Option<Error>)
    where
        T: From<Client<S>>,
    {
        let builder = builder.reconnect(Reconnect::new().longest_pause(BACKOFF));
        let kept = Self(Arc::default());
        let failed = kept.attempt(&builder).await.err();
        if failed.is_some() {
            let kept = Self(Arc::clone(&kept.0));
            tokio::spawn(async move {
                while kept.attempt(&builder).await.is_err() {
                    sleep(BACKOFF).await;
                }
            });
        }
        (kept, failed)
    }

    async fn attempt<S: Service>(&self, builder: &Builder<S, T>) -> Result<(), Error>
    where
        T: From<Client<S>>,
    {
        let client = builder.connect().await?;
        // There is only one task that connects.
        let _ = self.0.set(client);
        Ok(())
    }

    /// The client, if there has been a connection.
    pub(super) fn get(&self) -> Result<&T, &'static str> {
        self.0.get().ok_or("not all of corosync's services are connected yet")
    }

    /// The client, once there has been a connection.
    pub(super) async fn wait(&self) -> &T {
        self.0.wait().await
    }
}

/// A ring, as ha_cluster_exporter defines it: the links with the same number.
#[derive(Debug)]
pub(super) struct Ring {
    pub(super) number: String,
    pub(super) address: String,
    pub(super) reaches_members: bool,
}

impl Ring {
    fn of_links(links: &Links, config: &Config, quorum: &Quorum) -> Vec<Self> {
        let reaches_members = |ring| {
            links.remote().all(|(node, number, link)| {
                number != ring || link.is_connected || !quorum.members.contains(&node)
            })
        };
        let rings = links.local_faults(config).into_iter().map(|(number, fault)| Self {
            number: number.to_string(),
            address: links.local_address(number).unwrap_or_default().into(),
            reaches_members: fault.is_none() && reaches_members(number),
        });
        rings.collect()
    }

    /// For corosync before 3.1.1. `None` if the status does not fit the configured nodes.
    fn of_interface(interface: &Interface, config: &Config, quorum: &Quorum) -> Option<Self> {
        let name = printable(&interface.name);
        let status = interface.status.to_string();
        let (number, address) = name.split_once(' ')?;
        let is_peer = |id| id != quorum.local.node_id && quorum.members.contains(&id);
        let reaches_members = match &*status {
            "OK" => true,
            "FAULTY" => false,
            // knet has a digit for each node, by id. Its second bit says that the link is connected.
            _ if status.len() == config.nodes.len() => {
                let mut links = config.nodes.iter().zip(status.chars());
                links.all(|(node, state)| !is_peer(node.id) || matches!(state, '3' | '7'))
            }
            _ => return None,
        };
        Some(Self { number: number.into(), address: address.into(), reaches_members })
    }
}

/// Counts corosync's scheduling pauses across scrapes. It keeps only the last few, and forgets them when
/// its statistics are cleared.
#[derive(Debug, Default)]
pub(super) struct PauseCounter {
    count: u64,
    /// When the latest counted pauses ended. They are more than corosync keeps, because a concurrent
    /// scrape can bring an older list. Their order says nothing, since the clock can be set back.
    counted: VecDeque<Duration>,
}

/// The pauses, as one scrape reports them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pauses {
    pub(super) count: u64,
    pub(super) last: Pause,
}

impl PauseCounter {
    /// Adds the pauses that corosync keeps now, the latest first.
    pub(super) fn update(&mut self, kept: &[Pause]) -> Pauses {
        for pause in kept.iter().rev() {
            if !self.counted.contains(&pause.ended) {
                self.counted.push_front(pause.ended);
                self.count += 1;
            }
        }
        self.counted.truncate(2 * Pause::KEPT);
        Pauses { count: self.count, last: kept.first().copied().unwrap_or_default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pause_is_counted_once() {
        let mut counter = PauseCounter::default();
        for (case, times, count) in [
            ("none", 0..0, 0),
            ("the first", 101..104, 3),
            ("more than corosync keeps", 101..113, 12),
            ("two more", 101..115, 14),
            ("a concurrent scrape that ends late", 101..114, 14),
            ("one more", 101..116, 15),
            ("cleared, and two more", 116..118, 17),
            ("cleared, and as many again", 118..120, 19),
            ("cleared", 0..0, 19),
            ("the clock was set back", 1..2, 20),
        ] {
            let pause = |at| Pause { ended: Duration::from_secs(at), ..Pause::default() };
            let kept: Vec<_> = times.rev().take(Pause::KEPT).map(pause).collect();
            let pauses = counter.update(&kept);
            assert_eq!(pauses.count, count, "{case}");
            assert_eq!(pauses.last.ended.is_zero(), kept.is_empty(), "{case}");
        }
    }
}
