mod settings;

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use qbipc::engine::{Begin, Item, Reader};
use quorate_codec::qb::CsError;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::{
    Event, Node, NodeId, Request, RingId, TrackFlags, Vote, Votequorum,
};
use quorate_support::timer::{sleep, timeout_at};
use tokio::sync::Mutex;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use self::settings::Settings;
use crate::{Client, Error};

/// How long to wait before what the daemon could not do is tried again.
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// How many events wait for a device. It needs only the membership they lead to.
const CAPACITY: usize = 64;

/// A quorum device that registers, votes in every membership, and renews its vote.
///
/// ```
/// use votequorum::{Client, QuorumDevice, Reconnect, Vote};
///
/// # use quorate_fixtures::corosync::{FakeCorosync, engine::{Config, Device}};
/// # async fn arbiter_prefers(_: &[votequorum::NodeId]) -> bool { true }
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::builder(Config::new([1, 2]).device(Device::new())).unique_name().start()?;
/// let builder = Client::builder().reconnect(Reconnect::new());
/// # let builder = builder.service(fake.service()).server_uids([fake.uid()]);
/// let client = builder.connect().await?;
/// // Usually a signal.
/// let shutdown = tokio::time::sleep(std::time::Duration::from_millis(100));
/// QuorumDevice::new("Example")
///     .run(&client, shutdown, |membership| {
///         // The future cannot borrow the membership, so copy what it needs.
///         let members = membership.members.clone();
///         async move { if arbiter_prefers(&members).await { Vote::Yes } else { Vote::No } }
///     })
///     .await?;
/// # Ok(())
/// # }
/// ```
///
/// A vote expires after `quorum.device.timeout`. In a new membership, the daemon waits up to
/// `quorum.device.sync_timeout` for a vote before it decides on quorum. So the device votes as soon
/// as the membership changes, and three times per timeout, at most once every 50 ms. If the daemon's
/// timeout is longer than the default, the device still votes every 3.3 s, so that a no is not delayed.
///
/// # The daemon's settings
///
/// The device reads the timeout from cmap after each vote, over a second connection, so it follows
/// reloads and restarts. With a custom service name `NAME`, it connects to `NAME-cmap`. If it cannot
/// read the timeout, it logs a warning and assumes [`DEFAULT_TIMEOUT`](Self::DEFAULT_TIMEOUT).
///
/// If a reload that corosync refuses deletes the timeout from cmap, the device keeps the one that it
/// has read. A device that connects after that assumes the default, until a reload succeeds.
///
/// A daemon without a `quorum.device` section accepts the device, but gives it no votes. The device
/// logs a warning then.
#[derive(Clone, Debug)]
#[doc(alias = "VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT")]
pub struct QuorumDevice {
    name: String,
    timeout: Option<Duration>,
}

/// The membership in which a quorum device is to vote.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Membership {
    /// The ring id.
    pub ring_id: RingId,
    /// The members, sorted by id.
    pub members: Vec<NodeId>,
    /// All known nodes, with their states as of the last quorum notification.
    pub nodes: Vec<Node>,
}

impl QuorumDevice {
    /// The default of `quorum.device.timeout` in corosync.
    #[doc(alias = "VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT")]
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

    /// Creates a device. [`run`](Self::run) validates its name.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), timeout: None }
    }

    /// Votes three times per `timeout`, instead of per the daemon's `quorum.device.timeout`.
    ///
    /// This does not configure the daemon. The device logs a warning if the daemon's timeout is
    /// shorter, because the vote may then expire.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Registers the device, votes with the result of `decide` until `shutdown` resolves, then
    /// unregisters.
    ///
    /// `decide` is called on every membership change, and for each renewal. If the
    /// membership changes while its future is pending, the future is dropped and `decide` is called
    /// again. The future cannot borrow the membership, which rules out an `async` closure that
    /// reads it; see the [example](Self).
    ///
    /// The future has two thirds of the timeout, because the device waits for up to a third first.
    /// If it takes longer, the previous vote can expire. The device then logs a warning, and goes
    /// on waiting for the future.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) the device survives daemon restarts.
    /// Otherwise it stops when the connection is lost.
    ///
    /// If corosync has [deferred the registration](Client::qdevice_register) when `shutdown`
    /// resolves, this waits for the reply, so that the process can exit safely. It gives up after
    /// 80 s (or the call timeout, if that is longer), or once corosync has not answered a ping within the
    /// call timeout. Closing the client also ends the wait, so close it only after this has returned.
    ///
    /// # Errors
    ///
    /// - [`CsError::Exist`]: a device with a different name is registered.
    /// - [`CsError::Access`]: a reload has made the daemon's device configuration invalid.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): the name is invalid.
    /// - [`ErrorKind::Closed`](crate::ErrorKind::Closed): the client is closed.
    /// - [`ErrorKind::Timeout`](crate::ErrorKind::Timeout): the device could not unregister in
    ///   time, for example because a reconnecting client's daemon has stopped.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the device registered, and its vote expires.
    ///
    /// # Panics
    /// Panics outside of a tokio runtime with time enabled.
    pub async fn run<F>(
        &self,
        client: &Client,
        shutdown: impl Future<Output = ()>,
        decide: impl FnMut(&Membership) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Vote>,
    {
        let mut shutdown = pin!(shutdown);
        let voter = Voter { device: self, client };
        let voting = pin!(voter.vote(decide));
        tokio::select! {
            outcome = voting => outcome?,
            () = shutdown.as_mut() => {}
        }
        info!(device = self.name, "unregistering");
        let name = Client::device_name(&self.name)?;
        let unregister = Request::QdeviceUnregister(QdeviceUnregister { name });
        match client.inner.send_before_exit(unregister).await {
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(()),
            outcome => outcome,
        }
    }
}

/// A device at work.
struct Voter<'a> {
    device: &'a QuorumDevice,
    client: &'a Client,
}

/// The answer to a vote.
#[derive(Clone, Copy)]
enum Voted {
    /// It counts.
    Counted,
    /// It came too late for this membership, or the daemon did not answer.
    NotNow,
    /// The daemon does not know the device (any more).
    NotRegistered,
}

/// What an event means for a vote that is being decided on.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Happened {
    Nothing,
    /// The membership is another.
    NewMembership,
    /// The daemon is another, and does not know the device.
    NewDaemon,
}

impl Voter<'_> {
    async fn vote<F: Future<Output = Vote>>(
        &self,
        mut decide: impl FnMut(&Membership) -> F,
    ) -> Result<(), Error> {
        let mut reader = self.subscribe().await?;
        // Events update it while the next vote waits.
        let membership = Mutex::new(Membership::default());
        let mut settings = Settings::new(self.device, self.client);
        let mut registered = false;
        // The answer to the last vote in this membership.
        let mut last = None;
        loop {
            if !registered {
                self.register().await?;
                registered = true;
            }
            let mut voting = Box::pin(async {
                if membership.lock().await.ring_id == RingId::default() {
                    // No membership is known yet.
                    return std::future::pending().await;
                }
                let expiry = match last {
                    Some(Voted::Counted) => settings.wait_for_renewal().await,
                    Some(Voted::NotNow | Voted::NotRegistered) => {
                        sleep(TRY_AGAIN_AFTER).await;
                        None
                    }
                    None => None,
                };
                let current = membership.lock().await.clone();
                let vote = self.warn_if_late(expiry, decide(&current)).await;
                self.poll(vote, current.ring_id).await
            });
            let happened = loop {
                tokio::select! {
                    // A new membership comes before a vote in the old one.
                    biased;
                    item = reader.next() => {
                        let Some(item) = item.transpose()? else { return Ok(()) };
                        let happened = membership.lock().await.take(item);
                        if happened != Happened::Nothing {
                            break Err(happened);
                        }
                    }
                    voted = voting.as_mut() => break Ok(voted?),
                }
            };
            drop(voting);
            last = happened.ok();
            match happened {
                Ok(Voted::NotRegistered) => {
                    registered = false;
                    settings.unregistered();
                }
                Err(Happened::NewDaemon) => {
                    registered = false;
                    settings = Settings::new(self.device, self.client);
                }
                Err(Happened::NewMembership) => settings.membership_changed(),
                _ => {}
            }
        }
    }

    /// Waits for a decision, and warns if it is still pending at the previous vote's `expiry`.
    async fn warn_if_late(
        &self,
        expiry: Option<Instant>,
        decision: impl Future<Output = Vote>,
    ) -> Vote {
        // If the vote has expired already, the cause is another, such as a pause of this process.
        let Some(expiry) = expiry.filter(|expiry| Instant::now() < *expiry) else {
            return decision.await;
        };
        let mut decision = pin!(decision);
        if let Ok(vote) = timeout_at(expiry, &mut decision).await {
            return vote;
        }
        warn!(
            device = self.device.name,
            "the check has outlasted the previous vote; shorten it, or raise quorum.device.timeout"
        );
        decision.await
    }

    /// Follows the membership, however long the daemon takes to report it.
    async fn subscribe(&self) -> Result<Reader<Votequorum>, Error> {
        loop {
            let topic = TrackFlags::CHANGES;
            match self.client.inner.subscribe_with(topic, Begin::Snapshot, CAPACITY).await {
                Err(error) if error.is_retryable() => debug!(%error, "no membership yet"),
                outcome => return outcome.map(Reader::into_internal),
            }
            sleep(TRY_AGAIN_AFTER).await;
        }
    }

    async fn register(&self) -> Result<(), Error> {
        loop {
            match self.client.qdevice_register(&self.device.name).await {
                Ok(()) => {
                    info!(device = self.device.name, "registered");
                    return Ok(());
                }
                Err(error) if error.is_retryable() => debug!(%error, "not registered yet"),
                Err(error) => return Err(error),
            }
            sleep(TRY_AGAIN_AFTER).await;
        }
    }

    async fn poll(&self, vote: Vote, ring_id: RingId) -> Result<Voted, Error> {
        let polled = self.client.qdevice_poll(&self.device.name, vote, ring_id).await;
        debug!(?vote, %ring_id, ?polled, "voted");
        match polled {
            Ok(()) => Ok(Voted::Counted),
            Err(error) if error.status() == Some(CsError::NotExist) => Ok(Voted::NotRegistered),
            Err(error) if error.status() == Some(CsError::MessageError) => Ok(Voted::NotNow),
            Err(error) if error.is_retryable() => Ok(Voted::NotNow),
            Err(error) => Err(error),
        }
    }
}

impl Membership {
    fn take(&mut self, item: Item<Event>) -> Happened {
        match item {
            Item::Event(Event::Nodelist(nodelist)) => {
                let is_new = self.ring_id != nodelist.ring_id;
                self.ring_id = nodelist.ring_id;
                self.members = nodelist.nodes.to_vec();
                if is_new { Happened::NewMembership } else { Happened::Nothing }
            }
            Item::Event(Event::Quorum(quorum)) => {
                self.nodes = quorum.nodes().collect();
                Happened::Nothing
            }
            Item::Lost { .. } => {
                *self = Self::default();
                Happened::NewDaemon
            }
            _ => Happened::Nothing,
        }
    }
}
