//! `quorate cmap watch`: a line for each change.

mod show;
mod stats;

use corosync_cmap::{Error, Event, Prefix, Watched};

use self::stats::Statistics;
use crate::cluster::Cluster;
use crate::ending::{Ending, Until};
use crate::failure::Failure;
use crate::output::{Timestamps, stream};
use crate::reconnect;

/// Shows each change of a key, with its old and its new value; without KEY those of all keys.
///
/// With --stats, corosync polls the value of a single key. For a prefix it reports only keys that are
/// created or deleted.
#[derive(Debug, clap::Args)]
#[command(after_help = show::HELP)]
pub(crate) struct Watch {
    /// It need not exist.
    #[arg(value_name = "KEY", default_value = "", hide_default_value = true)]
    name: Prefix,
    /// Shows changes of all keys that begin with KEY.
    #[arg(long)]
    prefix: bool,
    /// Watches statistics.
    #[arg(long)]
    stats: bool,
    #[command(flatten)]
    until: Until,
    #[command(flatten)]
    timestamps: Timestamps,
    /// Waits for a corosync that does not run yet, and connects again when it is restarted.
    #[arg(long)]
    reconnect: bool,
}

/// What changes come from.
enum Changes {
    Icmap(corosync_cmap::Changes),
    Stats(Statistics),
}

impl Watch {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let mut ending = Ending::after(self.until.seconds)?;
        let mut changes = ending.or_fail(self.begin(cluster)).await?;
        let shown = async {
            let mut left = self.until.count;
            while left != Some(0) {
                let Some(event) = changes.next().await.transpose()? else { break };
                stream(self.timestamps.add(show::line(&event, json), json)).await?;
                left = left.map(|left| left - 1);
            }
            Ok(())
        };
        ending.or(shown).await.unwrap_or(Ok(()))
    }

    async fn begin(&self, cluster: &Cluster) -> Result<Changes, Failure> {
        let several = self.prefix || self.name.as_str().is_empty();
        if self.stats {
            let stats = reconnect::connect(cluster.stats(), self.reconnect).await?;
            let watch = async || Statistics::watch(&stats, &self.name, several).await;
            return reconnect::call(self.reconnect, watch).await.map(Changes::Stats);
        }
        let watched = match several {
            true => self.name.clone().into(),
            false => Watched::key(self.name.as_str()).map_err(Failure::usage)?,
        };
        let client = reconnect::connect(cluster.cmap(), self.reconnect).await?;
        let watch = async || client.watch(watched.clone()).await;
        reconnect::call(self.reconnect, watch).await.map(Changes::Icmap)
    }
}

impl Changes {
    async fn next(&mut self) -> Option<Result<Event, Error>> {
        match self {
            Self::Icmap(changes) => changes.next().await,
            Self::Stats(changes) => changes.next().await,
        }
    }
}
