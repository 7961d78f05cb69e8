use std::sync::Arc;
use std::time::Duration;

use corosync_cmap::Stats;
use qbipc::engine::{Builder, Client, Error};
use quorate_codec::qb::service::Service;
use tokio::sync::SetOnce;
use tokio::time::sleep;
use votequorum::Reconnect;

use crate::cluster::Cluster;
use crate::{advice, log};

/// How long a corosync that has come back may have to wait for us.
const PAUSE: Duration = Duration::from_secs(1);

/// A client of each service, kept between scrapes.
#[derive(Clone, Debug)]
pub(super) struct Clients {
    pub(super) quorum: Kept<corosync_quorum::Client>,
    pub(super) votequorum: Kept<votequorum::Client>,
    pub(super) cmap: Kept<corosync_cmap::Client>,
    pub(super) stats: Kept<Stats>,
    pub(super) cfg: Kept<corosync_cfg::Client>,
}

/// A client that exists from the first connection on, and connects again by itself after that.
#[derive(Clone, Debug)]
pub(super) struct Kept<T>(Arc<SetOnce<T>>);

impl Clients {
    /// Connects to all services. Those that are not there yet are tried again in the background.
    pub(super) async fn connect(cluster: &Cluster) -> Self {
        let ((quorum, first), (votequorum, second), (cmap, third), (stats, fourth), (cfg, fifth)) = tokio::join!(
            Kept::connect(cluster.quorum()),
            Kept::connect(cluster.votequorum()),
            Kept::connect(cluster.cmap()),
            Kept::connect(cluster.stats()),
            Kept::connect(cluster.cfg()),
        );
        // One reason is enough: mostly it is the same for all.
        if let Some(error) = first.or(second).or(third).or(fourth).or(fifth) {
            log::warn(format_args!("{}; retrying", advice::text(&error)));
        }
        Self { quorum, votequorum, cmap, stats, cfg }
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
    /// Connects. If that fails it returns the reason too, and goes on trying in a task.
    async fn connect<S: Service>(builder: Builder<S, T>) -> (Self, Option<Error>)
    where
        T: From<Client<S>>,
    {
        let builder = builder.reconnect(Reconnect::new().longest_pause(PAUSE));
        let kept = Self(Arc::default());
        let failed = kept.attempt(&builder).await.err();
        if failed.is_some() {
            let kept = Self(Arc::clone(&kept.0));
            tokio::spawn(async move {
                while kept.attempt(&builder).await.is_err() {
                    sleep(PAUSE).await;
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
