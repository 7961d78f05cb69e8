//! Reads a quorum device's settings from the daemon, between its votes.

use std::time::Duration;

use qbipc::engine;
use quorate_codec::cmap::{Cmap, Value};
use quorate_support::timer::{sleep, timeout};
use tokio::time::Instant;
use tracing::{debug, warn};

use super::QuorumDevice;
use crate::{Client, Error, sibling};

/// The shortest time between two votes.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// What a device knows about its settings in one run of the daemon.
pub(super) struct Settings<'a> {
    device: &'a QuorumDevice,
    client: &'a Client,
    cmap: Option<engine::Client<Cmap>>,
    /// The value of `quorum.device.timeout` that the daemon uses, if it has one.
    setting: Option<Value>,
    /// The daemon's timeout, once it has been read.
    configured: Option<Duration>,
    has_checked_votes: bool,
    has_warned_unreadable: bool,
}

impl<'a> Settings<'a> {
    pub(super) fn new(device: &'a QuorumDevice, client: &'a Client) -> Self {
        Self {
            device,
            client,
            cmap: None,
            setting: None,
            configured: None,
            has_checked_votes: false,
            has_warned_unreadable: false,
        }
    }

    /// Waits until the vote that was just counted has to be renewed. Returns when it expires.
    ///
    /// The daemon applies a reloaded timeout from the next vote on, so it is read after each vote.
    /// Reading never delays a vote: corosync can suspend cmap until the device has voted.
    pub(super) async fn wait_for_renewal(&mut self) -> Option<Instant> {
        let voted = Instant::now();
        let interval = self.interval();
        let read = timeout(interval, self.read()).await;
        if let Err(error) = read.unwrap_or_else(|_| Err(Error::not_answered("GET", Some(interval))))
        {
            self.report_unreadable(&error);
        }
        sleep(self.interval().saturating_sub(voted.elapsed())).await;
        let lifetime = self.configured.or(self.device.timeout);
        voted.checked_add(lifetime.unwrap_or(QuorumDevice::DEFAULT_TIMEOUT))
    }

    /// Closes the connection to cmap, which corosync suspends until every device has voted.
    ///
    /// A request on a suspended connection makes the daemon spin. It does serve a new connection.
    pub(super) fn membership_changed(&mut self) {
        self.cmap = None;
    }

    /// Starts over with the same daemon, whose cmap may no longer have the setting.
    pub(super) fn unregistered(&mut self) {
        *self = Self { setting: self.setting.take(), ..Self::new(self.device, self.client) };
    }

    fn interval(&self) -> Duration {
        let default = QuorumDevice::DEFAULT_TIMEOUT;
        // Following a longer timeout would delay a change of the vote.
        let followed = self.configured.unwrap_or(default).min(default);
        (self.device.timeout.unwrap_or(followed) / 3).max(MIN_INTERVAL)
    }

    async fn read(&mut self) -> Result<(), Error> {
        if !self.has_checked_votes {
            self.check_votes().await;
        }
        // An explicit timeout is compared with the daemon's only once.
        if self.device.timeout.is_some() && self.configured.is_some() {
            self.cmap = None;
            return Ok(());
        }
        let configured = self.read_timeout().await?;
        self.configured = Some(configured);
        if let Some(timeout) = self.device.timeout.filter(|timeout| *timeout > configured) {
            let device = &self.device.name;
            warn!(
                device,
                ?timeout,
                ?configured,
                "the vote may expire: corosync's timeout is shorter"
            );
        }
        Ok(())
    }

    /// Keeps the connection only if it has answered.
    async fn read_timeout(&mut self) -> Result<Duration, Error> {
        let cmap = match self.cmap.take() {
            Some(cmap) => cmap,
            None => sibling::builder(self.client).connect().await?,
        };
        self.setting =
            sibling::setting(&cmap, "quorum.device.timeout", self.setting.as_ref()).await?;
        self.cmap = Some(cmap);
        Ok(match self.setting {
            Some(Value::U32(millis)) => Duration::from_millis(millis.into()),
            // corosync ignores a value of another type.
            _ => QuorumDevice::DEFAULT_TIMEOUT,
        })
    }

    /// Warns if the device's vote does not count.
    async fn check_votes(&mut self) {
        let device = &self.device.name;
        let info = match self.client.local_info().await {
            Ok(info) => info,
            Err(error) => return debug!(device, %error, "cannot check the device's votes"),
        };
        self.has_checked_votes = true;
        if info.qdevice_votes == 0 {
            warn!(
                device,
                "corosync has no votes for a quorum device; in corosync.conf of every node, the \
                 section `quorum` needs a `device` with `model: net` and `votes: 1`, and no `two_node`"
            );
        }
    }

    fn report_unreadable(&mut self, error: &Error) {
        let device = &self.device.name;
        let is_assumed = self.device.timeout.or(self.configured).is_none();
        if is_assumed && !self.has_warned_unreadable {
            self.has_warned_unreadable = true;
            let assumed = QuorumDevice::DEFAULT_TIMEOUT;
            warn!(device, %error, ?assumed, "cannot read quorum.device.timeout");
        } else {
            debug!(device, %error, "cannot read the device's settings");
        }
    }
}
