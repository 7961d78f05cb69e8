use std::sync::Once;
use std::time::Duration;

use tracing::warn;

use super::Monitor;
use super::evidence::{Evidence, Limits};
use crate::{Builder, Client, ConnectOptions, Error};

/// Configures a [`Monitor`]. Created by [`Monitor::builder`].
///
/// The default limits follow the cluster's running configuration, also across reloads. A reload that
/// corosync refuses can delete the quorum device's settings from cmap. A running monitor keeps them.
/// One that starts later lacks them until a reload succeeds, so its verdict can become unknown early.
///
/// # Heavy cpg traffic
///
/// When another node fails, corosync queues this node's cpg messages until a new membership forms.
/// Once the queue is full, it answers no client, and the verdict can become unknown although the node
/// keeps its quorum. With corosync's defaults on three nodes, this was seen when a local program sent
/// 0.7 MB/s, and not at 0.3 MB/s. With knet, two members of `corosync-cpg` stop before that, by their send
/// windows. More on a node, or a program that uses libcpg, may not.
///
/// To keep the verdict, raise all three limits. These values suit that cluster, which has no quorum
/// device. With one, leave [`max_undecided`](Self::max_undecided) unset.
///
/// ```
/// use std::time::Duration;
///
/// let builder = votequorum::Monitor::builder()
///     .max_silence(Duration::from_secs(10))
///     .max_age(Duration::from_secs(15))
///     .max_undecided(Duration::from_secs(10));
/// ```
///
/// A node that is hung or cut off then keeps its `Yes` longer too, even after the others have formed a
/// quorum without it.
#[derive(Clone, Debug)]
#[must_use = "nothing runs until it is connected or started"]
pub struct MonitorBuilder {
    client: Builder,
    limits: Limits,
}

impl MonitorBuilder {
    pub(super) fn new() -> Self {
        // A reply in the background is not worth a busy wait.
        Self { client: Client::builder().small().spin(Duration::ZERO), limits: Limits::default() }
    }

    /// Sets corosync's socket address and trusted users.
    ///
    /// With a custom service name `NAME`, the monitor also uses `NAME-cmap` and `NAME-quorum`.
    pub fn connect_options(mut self, options: ConnectOptions) -> Self {
        self.client = self.client.connect_options(options);
        self
    }

    /// Sets the name of votequorum's socket; see [`connect_options`](Self::connect_options).
    pub fn service(mut self, name: impl Into<String>) -> Self {
        self.client = self.client.service(name);
        self
    }

    /// Sets the users that corosync may run as. Defaults to root.
    pub fn server_uids(mut self, uids: impl IntoIterator<Item = u32>) -> Self {
        self.client = self.client.server_uids(uids);
        self
    }

    /// Sets the timeout of the requests that set up a connection or read statistics. Defaults to 5 s.
    pub fn call_timeout(mut self, timeout: Duration) -> Self {
        self.client = self.client.call_timeout(timeout);
        self
    }

    /// Sets the maximum age of the evidence for a verdict.
    ///
    /// It limits the token's age, which by default may reach the token timeout plus the consensus
    /// timeout plus 1.5 s. It also caps the defaults of [`max_silence`](Self::max_silence) and
    /// [`max_undecided`](Self::max_undecided).
    ///
    /// When any node fails, the token stops on all nodes for the token plus the consensus timeout,
    /// so a limit below the default interrupts healthy nodes too. A limit below about a third of
    /// the token timeout also interrupts an idle cluster, whose token pauses. No limit can prevent
    /// two partitions from being quorate at once.
    pub fn max_age(mut self, limit: impl Into<Option<Duration>>) -> Self {
        self.limits.age = limit.into();
        self
    }

    /// Sets how long a verdict holds while corosync does not answer. Defaults to the token timeout, and
    /// to at least 1 s.
    ///
    /// A longer value overrides the default of [`max_age`](Self::max_age) during the silence.
    pub fn max_silence(mut self, limit: impl Into<Option<Duration>>) -> Self {
        self.limits.silence = limit.into();
        self
    }

    /// Sets how long the previous verdict holds while the quorum of a new membership is undecided.
    /// Defaults to the token timeout, at least 1 s, plus `quorum.device.sync_timeout` if there is a
    /// quorum device.
    ///
    /// By default, a ring whose nodes lack the votes for a quorum waits only 0.1 s. So while it needs
    /// the quorum device's vote, the verdict is unknown, also on the side that will get the vote.
    ///
    /// **With a limit, such a ring keeps its `Yes` for that long, on both sides of a split.** The
    /// loser can then report `Yes` after the winner has decided. Only a ring that lacks quorum even
    /// with the device's votes still waits 0.1 s.
    pub fn max_undecided(mut self, limit: impl Into<Option<Duration>>) -> Self {
        self.limits.undecided = limit.into();
        self.limits.presumes_device_vote = self.limits.undecided.is_some();
        self
    }

    /// Like [`max_undecided`](Self::max_undecided), but a ring that needs the quorum device's vote
    /// is unknown, as by default.
    #[doc(hidden)]
    pub fn max_undecided_with_enough_votes(mut self, limit: Option<Duration>) -> Self {
        self.limits.undecided = limit;
        self.limits.presumes_device_vote = false;
        self
    }

    /// Trusts the quorum reported by a daemon without statistics: corosync 2, or a fake without
    /// cmap.
    ///
    /// By default its verdict is [`TokenUnreadable`](crate::Reason::TokenUnreadable). With this
    /// option, such a node can report `Yes` for as long as it has no token. [`Monitor::token_age`]
    /// is then `None`, and [`Monitor::last_error`] says why. Statistics that exist but cannot be
    /// read still make the verdict unknown.
    pub fn allow_unknown_age(mut self, allow: bool) -> Self {
        self.limits.allow_unknown_age = allow;
        self
    }

    /// Starts a monitor, and waits until corosync runs and answers.
    ///
    /// It also waits while corosync runs without `provider: corosync_votequorum`, because the socket is
    /// missing just as during a start. If it has to wait, it logs the reason once, as a `tracing` warning.
    /// To show the reason yourself, use [`start`](Self::start) and [`Monitor::last_error`].
    ///
    /// The first verdict can be unknown, for example during a membership change or on corosync 2.
    ///
    /// # Errors
    ///
    /// Fails on a permanent error: corosync denies access, is not trusted, or its shared memory is
    /// unusable.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future stops the monitor.
    ///
    /// # Panics
    ///
    /// Panics outside of a tokio runtime.
    pub async fn connect(&self) -> Result<Monitor, Error> {
        let warned = Once::new();
        let is_over = |evidence: &Evidence| {
            let is_over = evidence.is_connected() || evidence.failure().is_some();
            if let Some(error) = evidence.error().filter(|_| !is_over) {
                warned.call_once(|| warn!(%error, "waiting for corosync's votequorum service"));
            }
            is_over
        };
        let monitor = Monitor::spawn(self.client.clone(), self.limits, is_over).await;
        let failure = monitor.shared().evidence().failure();
        failure.map_or(Ok(monitor), Err)
    }

    /// Starts a monitor, and returns after its first attempt to connect, even if that fails.
    ///
    /// The monitor keeps trying, whatever the error. Use this in a program that has to act while
    /// corosync is down.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future stops the monitor.
    ///
    /// # Panics
    ///
    /// Panics outside of a tokio runtime.
    pub async fn start(&self) -> Monitor {
        Monitor::spawn(self.client.clone(), self.limits, Evidence::is_attempted).await
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use tokio::sync::mpsc;
    use tokio::time::timeout;
    use tracing::field::Field;
    use tracing::span::{Attributes, Id, Record};
    use tracing::{Event, Level, Metadata, Subscriber};

    use super::*;

    /// Sends the `error` field of each warning.
    struct Warnings(mpsc::UnboundedSender<String>);

    impl Subscriber for Warnings {
        fn enabled(&self, metadata: &Metadata<'_>) -> bool {
            *metadata.level() == Level::WARN
        }

        fn event(&self, event: &Event<'_>) {
            event.record(&mut |field: &Field, value: &dyn Debug| {
                if field.name() == "error" {
                    self.0.send(format!("{value:?}")).unwrap();
                }
            });
        }

        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }

        fn record(&self, _: &Id, _: &Record<'_>) {}
        fn record_follows_from(&self, _: &Id, _: &Id) {}
        fn enter(&self, _: &Id) {}
        fn exit(&self, _: &Id) {}
    }

    #[tokio::test]
    async fn connect_warns_that_the_quorum_provider_may_be_missing() {
        let (sender, mut warnings) = mpsc::unbounded_channel();
        let _default = tracing::subscriber::set_default(Warnings(sender));
        let builder = Monitor::builder().service(format!("absent-{}", std::process::id()));
        let warning = tokio::select! {
            outcome = builder.connect() => panic!("it does not wait: {outcome:?}"),
            warning = timeout(Duration::from_secs(60), warnings.recv()) => warning.unwrap().unwrap(),
        };
        assert!(warning.contains("provider: corosync_votequorum"), "{warning}");
    }
}
