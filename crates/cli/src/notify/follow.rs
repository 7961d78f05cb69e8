//! Follows the quorum and the configuration of the local corosync, across its restarts.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use corosync_cmap::Prefix;
use futures::FutureExt;
use tokio::sync::watch::Sender;
use tokio::time::sleep;
use votequorum::{Error, Reason, Verdict};

use super::limits::Limits;
use super::state::{Quorum, State};
use crate::cluster::Cluster;
use crate::state::{Config, warn_of_unknown_age};

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Keeps `latest` up to date.
pub(super) struct Follower<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) limits: &'a Limits,
    pub(super) latest: &'a Sender<State>,
}

impl Follower<'_> {
    pub(super) async fn run(&self) -> Result<Infallible, Error> {
        let config = async {
            loop {
                let _ = self.follow_config().await;
                sleep(RETRY_DELAY).await;
            }
        };
        tokio::select! {
            ended = Box::pin(self.follow_quorum()) => ended,
            ended = Box::pin(config) => ended,
        }
    }

    async fn follow_quorum(&self) -> Result<Infallible, Error> {
        let mut monitor = self.limits.apply(self.cluster.monitor()).start().await;
        let mut was_reachable = false;
        loop {
            let verdict = monitor.wait_for(|_| true).await?;
            let is_reachable =
                !matches!(verdict, Verdict::Unknown(Reason::Disconnected | Reason::Silent));
            if !std::mem::replace(&mut was_reachable, is_reachable) && is_reachable {
                // The published state is unknown meanwhile. Without cmap, ids stand in for names.
                let _ = tokio::join!(self.read_local_id(), self.read_config());
                warn_of_unknown_age(monitor.last_error().as_ref());
                continue;
            }
            self.publish(match (verdict, monitor.last_error()) {
                (Verdict::Yes(view) | Verdict::No(view), _) => Quorum::Known(view),
                (Verdict::Unknown(Reason::Disconnected), Some(error)) => Quorum::Lost(error),
                (Verdict::Unknown(Reason::Disconnected | Reason::Silent), _) => Quorum::Silent,
                (Verdict::Unknown(reason), _) => Quorum::Undecided(reason),
            });
            monitor.changed().await?;
        }
    }

    async fn read_local_id(&self) -> Result<(), Error> {
        let local = self.cluster.votequorum().connect().await?.local_info().await?.node_id;
        self.update(|state| state.local = Some(local));
        Ok(())
    }

    /// Reads the names whenever they change. A quorum change never waits for this.
    async fn follow_config(&self) -> Result<(), Error> {
        let cmap = self.cluster.cmap().connect().await?;
        let mut changes =
            cmap.watch(Prefix::new("nodelist.").map_err(Error::invalid_input)?).await?;
        loop {
            self.read_config().await?;
            if changes.next().await.transpose()?.is_none() {
                return Ok(());
            }
            // A reload changes many keys at once.
            while changes.next().now_or_never().flatten().transpose()?.is_some() {}
        }
    }

    async fn read_config(&self) -> Result<(), Error> {
        let config = Arc::new(Config::fetch(self.cluster).await?);
        self.update(|state| state.config = config);
        Ok(())
    }

    fn publish(&self, quorum: Quorum) {
        self.latest.send_modify(|state| state.quorum = quorum);
    }

    /// Changes what the next action sees, without causing one.
    fn update(&self, change: impl FnOnce(&mut State)) {
        self.latest.send_if_modified(|state| {
            change(state);
            false
        });
    }
}
