use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::{EventMask, Subscription};

use super::Events;
use crate::builder::Options;
use crate::{Error, Reconnect};

/// Configures an event subscription.
///
/// Created by [`Client::events`](crate::Client::events) or
/// [`Builder::events`](crate::Builder::events). HA events (`HA_INFO`) are always included. See
/// [`Events`] for an example.
#[derive(Clone, Debug)]
#[must_use = "nothing happens until it subscribes"]
pub struct EventsBuilder {
    pub(super) options: Arc<Options>,
    pub(super) subscription: Subscription,
    pub(super) silence: Option<Duration>,
    pub(super) reconnect: Option<Reconnect>,
    /// Whether a heartbeat counts from its arrival, and not from when it is read.
    pub(super) times_arrivals: bool,
    grace: Option<Duration>,
}

/// The wire form of a subscription: four or five elements. See
/// [`Builder::subscription_form`](crate::Builder::subscription_form).
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum SubscriptionForm {
    /// Five elements, as sent by clients that support the progress verbosity.
    #[default]
    Five,
    /// Four elements, as sent by older clients. It is not known which daemons require this form.
    Four,
}

impl EventsBuilder {
    pub(crate) fn new(options: Arc<Options>) -> Self {
        let reconnect = options.reconnect;
        let mut subscription = Subscription::new(EventMask::HA_INFO);
        subscription.verbosity = match options.subscription_form {
            SubscriptionForm::Five => Some(0),
            SubscriptionForm::Four => None,
        };
        Self { options, subscription, silence: None, reconnect, times_arrivals: false, grace: None }
    }

    /// Requests a heartbeat every `interval`.
    ///
    /// The interval ranges from 1 s to 24 days; 10 s is recommended. A late heartbeat yields
    /// [`Event::Missed`](super::Event::Missed).
    #[doc(alias = "CONFD_NOTIF_HEARTBEAT")]
    pub fn heartbeat(mut self, interval: Duration) -> Self {
        self.subscription.mask |= EventMask::HEARTBEAT;
        self.subscription.heartbeat_ms = milliseconds(interval);
        self
    }

    /// Sets how late a heartbeat may be before it counts as missed.
    ///
    /// Defaults to half the interval. Any other notification also counts as a heartbeat.
    pub fn heartbeat_grace(mut self, grace: Duration) -> Self {
        self.grace = Some(grace);
        self
    }

    /// Requests a health check of all the daemon's subsystems every `interval`.
    ///
    /// The interval ranges from 1 s to 24 days. Health checks may arrive late.
    #[doc(alias = "CONFD_NOTIF_HEALTH_CHECK")]
    pub fn health_check(mut self, interval: Duration) -> Self {
        self.subscription.mask |= EventMask::HEALTH_CHECK;
        self.subscription.health_check_ms = milliseconds(interval);
        self
    }

    /// Blocks the daemon's HA subsystem after each HA event until its [guard](super::SyncGuard) is
    /// acknowledged.
    ///
    /// A slow subscriber slows down the whole cluster.
    #[doc(alias("CONFD_NOTIF_HA_INFO_SYNC", "confd_sync_ha_notification"))]
    pub fn sync(mut self) -> Self {
        self.subscription.mask |= EventMask::HA_INFO_SYNC;
        self
    }

    /// Requests a notification when the daemon is [about to stop](super::Event::SystemGoingDown).
    ///
    /// The daemon may stop before a controller can react. Only newer daemons support the
    /// notification, and it is not known how older ones respond to the request.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # async fn example(client: confd_ha::Client) -> Result<(), confd_ha::Error> {
    /// use confd_ha::Event;
    ///
    /// let mut events = client.events().system_going_down().subscribe().await?;
    /// while let Some(event) = events.next().await {
    ///     if let Ok(Event::SystemGoingDown(_)) = event {
    ///         // Keep writers away first: a node in the role none can still be written to. Then the
    ///         // framework makes another node primary.
    ///         client.be_none().await?;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias = "CONFD_NOTIF_SYSTEM_GOING_DOWN")]
    pub fn system_going_down(mut self) -> Self {
        self.subscription.mask |= EventMask::SYSTEM_GOING_DOWN;
        self
    }

    /// Requests a notification when the database has been [compacted](super::Event::Compaction).
    ///
    /// Like [`system_going_down`](Self::system_going_down), this requires a newer daemon.
    #[doc(alias = "CONFD_NOTIF_COMPACTION")]
    pub fn compaction(mut self) -> Self {
        self.subscription.mask |= EventMask::COMPACTION;
        self
    }

    /// Subscribes to additional notifications, delivered as [`Event::Other`](super::Event::Other).
    ///
    /// `COMMIT_DIFF`, `AUDIT_SYNC` and `AUDIT_NETWORK_SYNC` are ignored, because they require
    /// replies that this crate does not send. Heartbeats and health checks are ignored too, because
    /// they require an interval.
    pub fn also(mut self, mask: EventMask) -> Self {
        let answered = EventMask::COMMIT_DIFF
            | EventMask::AUDIT_SYNC
            | EventMask::AUDIT_NETWORK_SYNC
            | EventMask::HA_INFO_SYNC;
        let with_interval = EventMask::HEARTBEAT | EventMask::HEALTH_CHECK;
        self.subscription.mask |= mask.difference(answered | with_interval);
        self
    }

    /// Reconnects and resubscribes when the connection is lost.
    ///
    /// Defaults to the schedule set with [`Builder::reconnect`](crate::Builder::reconnect).
    pub fn reconnect(mut self, schedule: Reconnect) -> Self {
        self.reconnect = Some(schedule);
        self
    }

    /// Disables reconnection for this subscription.
    pub fn once(mut self) -> Self {
        self.reconnect = None;
        self
    }

    /// Opens an event socket and subscribes.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`Builder::connect`](crate::Builder::connect), or
    /// [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the subscription.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future closes the socket.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    pub async fn subscribe(mut self) -> Result<Events, Error> {
        if self.subscription.mask.contains(EventMask::HEARTBEAT) {
            let interval = self.heartbeat_interval();
            self.silence = Some(interval.saturating_add(self.grace.unwrap_or(interval / 2)));
        }
        Events::subscribe(self).await
    }

    pub(super) fn heartbeat_interval(&self) -> Duration {
        Duration::from_millis(self.subscription.heartbeat_ms.unsigned_abs().into())
    }
}

/// An interval for the wire: at least 1000, to which the daemon raises anything less.
fn milliseconds(interval: Duration) -> i32 {
    i32::try_from(interval.as_millis()).unwrap_or(i32::MAX).max(1000)
}
