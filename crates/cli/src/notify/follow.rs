//! Follows the quorum and the configuration of the local corosync, across its restarts.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use corosync_cmap::Prefix;
use futures::{FutureExt, StreamExt, stream};
use tokio::sync::watch::Sender;
use tokio::time::sleep;
use votequorum::{Client, Error, ErrorKind, QuorumState};

use super::limits::Limits;
use super::state::{Quorum, State};
use crate::cluster::Cluster;
use crate::state::{self, Config, decision};

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Keeps `latest` up to date.
pub(super) struct Follower<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) limits: &'a Limits,
    pub(super) latest: &'a Sender<State>,
}

impl Follower<'_> {
    pub(super) async fn run(&self) -> Infallible {
        loop {
            let Err(error) = Box::pin(self.follow_connection()).await;
            self.publish(match error.kind() {
                ErrorKind::Timeout => Quorum::Silent,
                _ => Quorum::Lost(error),
            });
            sleep(RETRY_DELAY).await;
        }
    }

    async fn follow_connection(&self) -> Result<Infallible, Error> {
        let client = self.cluster.votequorum().connect().await?;
        let local = client.local_info().await?.node_id;
        self.update(|state| state.local = Some(local));
        // Quorum is followed without cmap as well, with ids for names and default limits.
        let _ = self.read_config().await;
        // From here on, only `--max-silence` decides whether corosync is unresponsive.
        let client = client.with_timeout(None);
        let config = async {
            loop {
                let _ = self.follow_config().await;
                sleep(RETRY_DELAY).await;
            }
        };
        tokio::select! {
            ended = self.follow_quorum(&client) => ended,
            ended = self.ping(&client) => ended,
            ended = config => ended,
        }
    }

    async fn follow_quorum(&self, client: &Client) -> Result<Infallible, Error> {
        // A watch that starts during a membership change may hold the previous quorum.
        let mut watch = loop {
            if state::Quorum::settled(self.cluster, client, RETRY_DELAY).await?.decided().is_none()
            {
                self.publish(Quorum::Undecided);
                continue;
            }
            let watch = client.watch().await?;
            if let Some(view) = watch.now().known() {
                if decision(self.cluster, view.ring_id, view.quorate).await? == Some(view.quorate) {
                    break watch;
                }
            }
            sleep(RETRY_DELAY / 10).await;
        };
        loop {
            let limit = self.limits.undecided(&self.latest.borrow().config);
            let state = tokio::select! {
                biased;
                state = watch.wait_for(is_decided) => state?,
                () = sleep(limit) => watch.now(),
                () = Box::pin(self.certain_loss()) => watch.now(),
            };
            self.publish(match state.known() {
                Some(view) if view.forming.is_some() => Quorum::Undecided,
                Some(view) => Quorum::Known(view.clone()),
                None => Quorum::Silent,
            });
            watch.changed().await?;
        }
    }

    /// Resolves if the last state is quorate and the undecided membership cannot be.
    async fn certain_loss(&self) {
        if !self.latest.borrow().quorum.is_quorate() {
            return pending().await;
        }
        // Most decisions take less.
        sleep(Duration::from_millis(100)).await;
        loop {
            // On the watch's connection, the answer to a track request could pass for the decision.
            let read = async {
                let client = self.cluster.votequorum().connect().await?;
                state::Quorum::read(self.cluster, &client, None).await
            };
            if read.await.is_ok_and(|quorum| quorum.decided().is_none() && !quorum.is_attainable())
            {
                return;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Fails when corosync has not answered for `--max-silence`.
    async fn ping(&self, client: &Client) -> Result<Infallible, Error> {
        loop {
            let limit = self.limits.silence(&self.latest.borrow().config);
            let interval = RETRY_DELAY.min(limit / 4);
            sleep(interval).await;
            client.with_timeout(limit - interval).local_info().await?;
        }
    }

    /// Reads the configuration whenever it changes. A quorum change never waits for this.
    async fn follow_config(&self) -> Result<(), Error> {
        let cmap = self.cluster.cmap().connect().await?;
        let mut changes = stream::SelectAll::new();
        for prefix in ["nodelist.", "quorum.device.", Config::TOKEN] {
            changes.push(cmap.watch(Prefix::new(prefix).map_err(Error::invalid_input)?).await?);
        }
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

fn is_decided(state: &QuorumState) -> bool {
    state.known().is_none_or(|view| view.forming.is_none())
}
