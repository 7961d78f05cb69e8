//! One node's ConfD and controller, and the faults of a link that the fake does not have.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;

use confd_ha::{ErrorCode, HaState, Node};
use quorate_codec::confd_ha::Order;
use quorate_fixtures::confd::FakeConfd;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::Error;
use super::example::State;

/// The address under which a primary lists a secondary whose link is stalled.
pub(super) const STALLED: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

#[derive(Default)]
pub(super) struct Host {
    pub(super) directory: PathBuf,
    pub(super) confd: Option<Arc<FakeConfd>>,
    /// The database, while ConfD is stopped.
    pub(super) disk: BTreeMap<String, String>,
    pub(super) is_hung: bool,
    /// Runs while ConfD reports a primary that it has lost.
    half_open: Option<JoinHandle<()>>,
    /// The write that waits for a stalled link.
    pub(super) in_flight: Option<String>,
    /// The keys that the latest copy has to bring. The fake copies at once; a real daemon might
    /// hold half a database until they have arrived.
    pub(super) awaited: Vec<String>,
    pub(super) controller: Option<Controller>,
}

pub(super) struct Controller {
    pub(super) task: JoinHandle<Result<(), Error>>,
    pub(super) state: watch::Receiver<State>,
}

impl Drop for Controller {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Host {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, ..Self::default() }
    }

    pub(super) fn responsive(&self) -> Option<&FakeConfd> {
        self.confd.as_deref().filter(|_| !self.is_hung)
    }

    pub(super) fn is_serving(&self) -> bool {
        self.controller
            .as_ref()
            .is_some_and(|controller| *controller.state.borrow() == State::Primary)
    }

    /// Returns the nodes that ConfD lists in its status.
    pub(super) fn linked(&self) -> Vec<Node> {
        self.confd.as_ref().map(|confd| confd.status().nodes).unwrap_or_default()
    }

    pub(super) fn has_stalled_link(&self) -> bool {
        self.linked().iter().any(|node| node.address == STALLED.into())
    }

    pub(super) fn is_half_open(&self) -> bool {
        self.half_open.as_ref().is_some_and(|task| !task.is_finished())
    }

    /// Writes `key`, unless an earlier write is in flight. Returns the key that is acknowledged.
    ///
    /// A write that has waited counts only if the primary still has `needed` secondaries.
    pub(super) fn commit(&mut self, key: String, needed: usize) -> Option<String> {
        let confd = self.responsive().filter(|_| !self.is_half_open())?;
        let has_waited = self.in_flight.is_some();
        if !has_waited {
            confd.write(&key, "").ok()?;
            self.in_flight = Some(key);
        }
        if self.has_stalled_link() {
            return None;
        }
        let status = self.responsive()?.status();
        let still_leads = status.state == HaState::Primary && status.nodes.len() >= needed;
        self.in_flight.take().filter(|_| !has_waited || still_leads)
    }

    /// Ends the link of a secondary, which reports its primary until it is given another role.
    ///
    /// Returns that primary. The fake by itself always closes both ends of a link at once.
    pub(super) fn lose_primary_unnoticed(&mut self) -> Option<Node> {
        let confd =
            self.confd.clone().filter(|confd| !self.is_half_open() && !confd.is_copying())?;
        let status = confd.status();
        let primary = status.nodes.first().filter(|_| status.state == HaState::Secondary)?.clone();
        confd.report(Some(status));
        confd.lose_primary(ErrorCode::HaClosed);
        self.awaited.clear();
        let mut seen = confd.orders().len();
        self.half_open = Some(tokio::spawn(async move {
            loop {
                confd.wait_for_orders(seen + 1).await;
                if confd.orders()[seen] != Order::Status {
                    return confd.report(None);
                }
                seen += 1;
            }
        }));
        Some(primary)
    }

    pub(super) async fn close_half_open_link(&mut self) {
        if let Some(task) = self.half_open.take() {
            task.abort();
            let _cancelled = task.await;
            self.confd.iter().for_each(|confd| confd.report(None));
        }
    }

    /// Ends the links that are half open or stalled, as missed ticks do.
    pub(super) async fn time_out_links(&mut self) {
        self.close_half_open_link().await;
        if self.has_stalled_link() {
            // The fake cannot end the stalled link alone.
            self.confd.iter().for_each(|confd| confd.lose_all(ErrorCode::HaNoTick));
        }
    }

    pub(super) fn data(&self) -> BTreeMap<String, String> {
        self.confd.as_deref().map_or_else(|| self.disk.clone(), FakeConfd::data)
    }
}
