use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::qdevice_master_wins::QdeviceMasterWins;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::qdevice_update::QdeviceUpdate;
use quorate_codec::votequorum::setexpected::SetExpected;
use quorate_codec::votequorum::setvotes::SetVotes;
use quorate_codec::votequorum::{
    MasterWins, NodeId, NodeInfo, QdeviceName, Reply, Request, RingId, TrackFlags, Vote, Votequorum,
};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::{Builder, CompanionSlot, Corosync3, CsError, Error, ExtraInfo, Track, Watch, sibling};

/// A client of the votequorum service of the local corosync.
///
/// Clones share the connection. Calls take `&self` and are pipelined: a request is queued when its future is
/// first polled, and sent [within 2 ms](crate::Builder::window) even if earlier replies are outstanding.
///
/// Dropping the last clone, [`Track`] or [`Watch`] closes the connection
/// without blocking.
///
/// ```
/// use votequorum::Client;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// // Both requests are sent before the first reply arrives.
/// let (local, other) = tokio::try_join!(client.local_info(), client.get_info(2))?;
/// println!("{} of {} votes are present", local.total_votes, local.expected_votes);
/// println!("node 2 is {} with {} votes", other.state, other.votes);
/// # Ok(())
/// # }
/// ```
///
/// # Deadlines
///
/// Every call has a deadline, set by [`Builder::call_timeout`] or
/// [`with_timeout`](Self::with_timeout). A timeout leaves the connection usable.
///
/// # Cancel safety
///
/// Any call can be cancelled. A request that has not been sent is dropped. One that has been sent takes
/// effect, and its reply is discarded. Other calls are not affected.
///
/// # Panics
///
/// Panics if a call with a deadline is polled in another runtime that does not have time enabled.
#[derive(Clone)]
#[doc(alias = "votequorum_handle_t")]
#[doc(alias = "Handle")]
pub struct Client {
    pub(crate) inner: qbipc::engine::Client<Votequorum>,
    context: Arc<AtomicU64>,
    /// The runtime that drives the connection.
    pub(crate) runtime: Option<Handle>,
    pub(crate) companion: CompanionSlot,
}

impl Client {
    /// Connects to the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`Builder::connect`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the connection.
    ///
    /// # Panics
    ///
    /// See [`Builder::connect`].
    #[doc(alias("votequorum_initialize", "votequorum_model_initialize"))]
    pub async fn connect() -> Result<Self, Error> {
        Self::builder().connect().await
    }

    /// Returns a builder for a client with custom settings.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), votequorum::Error> {
    /// use std::time::Duration;
    ///
    /// let client = votequorum::Client::builder()
    ///     .call_timeout(Duration::from_secs(1))
    ///     .connect()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias = "initialize")]
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Returns a handle to the same connection whose calls use `timeout`; `None` disables the
    /// deadline.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { inner: self.inner.with_timeout(timeout), ..self.clone() }
    }

    /// Returns the value set by [`set_context`](Self::set_context), initially 0.
    ///
    /// It is not sent to the daemon, and is unrelated to the context of a [`Track`].
    #[doc(alias = "votequorum_context_get")]
    #[doc(alias = "context_get")]
    pub fn context(&self) -> u64 {
        self.context.load(Ordering::Relaxed)
    }

    /// Sets a user-defined value, shared by all clones.
    #[doc(alias = "votequorum_context_set")]
    #[doc(alias = "context_set")]
    pub fn set_context(&self, context: u64) {
        self.context.store(context, Ordering::Relaxed);
    }

    /// Returns the votes, quorum and flags of the local node.
    ///
    /// GETINFO, request id 0, for node 0.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_getinfo")]
    pub fn local_info(&self) -> impl Future<Output = Result<NodeInfo, Error>> + Send + '_ {
        self.info(None)
    }

    /// Returns the votes, quorum and flags of a node.
    ///
    /// GETINFO, request id 0.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: this daemon has not seen the node since it started.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): `node` is 0, the daemon's alias for the
    ///   local node; see [`local_info`](Self::local_info).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_getinfo")]
    #[doc(alias = "getinfo")]
    pub async fn get_info(&self, node: impl Into<NodeId>) -> Result<NodeInfo, Error> {
        let node = node.into();
        if node.get() == 0 {
            return Err(Error::invalid_input(
                "there is no node 0; use `local_info` for the local node",
            ));
        }
        self.info(Some(node)).await
    }

    /// Sends a cheap request, and returns its round-trip time.
    ///
    /// A busy daemon replies within milliseconds, even during a membership change. No reply means
    /// that it is stopped or has exited.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    pub async fn ping(&self) -> Result<Duration, Error> {
        let start = Instant::now();
        self.local_info().await?;
        Ok(start.elapsed())
    }

    /// Starts tracking cluster changes.
    ///
    /// | flags | reports the current state first | then every change |
    /// |---|---|---|
    /// | [`CURRENT`](TrackFlags::CURRENT) | yes | no |
    /// | [`CHANGES`](TrackFlags::CHANGES) | yes | yes |
    /// | [`CHANGES_ONLY`](TrackFlags::CHANGES_ONLY) | no | yes |
    ///
    /// The current state is an [`Event::Nodelist`](crate::Event::Nodelist), then an [`Event::Quorum`](crate::Event::Quorum). It is available when
    /// this method returns. `context` is a user-defined value that is copied into this track's
    /// events.
    ///
    /// While corosync waits for a quorum device, that first state pairs the new members with the
    /// previous quorum. A [`Watch`] is unknown then; a track reports what was sent.
    ///
    /// TRACKSTART, request id 3; nothing is sent if the client is already tracking.
    ///
    /// # Errors
    ///
    /// Fails on timeout, or if the client is closed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(alias = "votequorum_trackstart")]
    #[doc(alias = "trackstart")]
    pub async fn track(&self, flags: TrackFlags, context: u64) -> Result<Track, Error> {
        Track::start(self, flags, context).await
    }

    /// Watches the cluster's quorum. Returns with the initial state, which is
    /// [unknown](Watch#when-the-state-is-unknown) if the quorum is in doubt for more than a second.
    ///
    /// With [`Builder::reconnect`](crate::Builder::reconnect) it survives restarts of the
    /// daemon; the state is [`QuorumState::Unknown`](crate::QuorumState::Unknown) meanwhile.
    ///
    /// # Errors
    ///
    /// Fails on timeout, if the client is closed, or if [its monitor](Watch#cost) is not allowed to
    /// connect, as after the process has dropped its privileges.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn watch(&self) -> Result<Watch, Error> {
        Watch::start(self).await
    }

    /// Sets the expected votes, at least 1, on every node.
    ///
    /// Returns before the change has propagated to all nodes; an
    /// [`Event::ExpectedVotes`](crate::Event::ExpectedVotes) reports when it has.
    ///
    /// Success does not mean that corosync keeps the value, or that the node is quorate. To find out,
    /// call [`local_info`](Self::local_info) after that event; before it, the daemon shows the value
    /// that was asked for. corosync then raises the value:
    ///
    /// - to the votes of the members and the quorum device, **even if the device does not vote**. The
    ///   members then need more votes than the device has, and with `wait_for_all` none are enough.
    /// - with `expected_votes_tracking` or `allow_downscale`, to the highest value that the daemon has
    ///   seen.
    ///
    /// "Restoring the quorum", in the manual and in `quorate votes set-expected --help`, has the steps for
    /// both cases, and the way back.
    ///
    /// **With fewer than the configured votes, two partitions can be quorate at once.** First make
    /// sure that the missing nodes are off, and stay off.
    ///
    /// SETEXPECTED, request id 1.
    ///
    /// # Errors
    ///
    /// - [`CsError::InvalidParam`]: the value is below the votes
    ///   present, or so high that a quorate cluster would lose quorum. Before corosync 2.4.3, this node
    ///   keeps the refused value, although [`Error::may_have_executed`] is `false`.
    /// - [`CsError::NoResources`]: the daemon could not send the
    ///   change to the other nodes, but [may have applied it](Error::may_have_executed) itself. Repeat
    ///   the call, so that the nodes agree. corosync 2 reports success instead.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): `u32::MAX - 1` or more, which
    ///   overflows in the daemon.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_setexpected")]
    #[doc(alias = "setexpected")]
    pub async fn set_expected(&self, expected_votes: u32) -> Result<(), Error> {
        if expected_votes >= u32::MAX - 1 {
            return Err(Error::invalid_input(
                "expected votes must be less than u32::MAX - 1: larger values overflow in the daemon",
            ));
        }
        self.change_votes(Request::SetExpected(SetExpected { expected_votes })).await
    }

    /// Sets the votes of a node.
    ///
    /// Returns before the change has propagated to all nodes. It may raise the expected
    /// votes, but never lowers them.
    ///
    /// **With the algorithm `ffsplit`, any value but 1 makes corosync-qdevice exit**, which can cost
    /// the quorum. It exits on every node as soon as the expected votes rise or are set.
    ///
    /// SETVOTES, request id 2.
    ///
    /// # Errors
    ///
    /// - [`CsError::NameNotFound`]: this daemon has not seen the node since it started.
    /// - [`CsError::InvalidParam`]: the resulting quorum would be
    ///   less than half of the votes present, or more than all of them.
    /// - [`CsError::NoResources`]: the daemon could not send the
    ///   change to the other nodes, but [may have applied it](Error::may_have_executed) itself. Repeat
    ///   the call, so that the nodes agree. corosync 2 reports success instead.
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): node 0, which is the
    ///   quorum device here; see [`set_qdevice_votes`](Self::set_qdevice_votes).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_setvotes")]
    #[doc(alias = "setvotes")]
    pub async fn set_votes(&self, node: impl Into<NodeId>, votes: u32) -> Result<(), Error> {
        let node = node.into();
        if node == NodeId::QDEVICE {
            return Err(Error::invalid_input(
                "node 0 is the quorum device here, not the local node; pass the node's id, or use \
                 `set_qdevice_votes`",
            ));
        }
        self.change_votes(Request::SetVotes(SetVotes { node, votes })).await
    }

    /// Sets the votes of the quorum device.
    ///
    /// As with [`set_votes`](Self::set_votes), **any value but 1 can make corosync-qdevice exit**.
    ///
    /// SETVOTES, request id 2, for node 0. It follows a GETINFO, and a read of cmap if the call raises
    /// the votes while no device is registered.
    ///
    /// # Errors
    ///
    /// - [`ErrorKind::InvalidInput`](crate::ErrorKind::InvalidInput): the call would raise the votes,
    ///   and no device is configured or registered. corosync would expect votes that nothing casts,
    ///   which can cost the quorum.
    /// - The daemon's refusals of [`set_votes`](Self::set_votes), except that of an unknown node.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    pub async fn set_qdevice_votes(&self, votes: u32) -> Result<(), Error> {
        // Whatever becomes of these reads, the change has not been sent.
        let is_phantom = match self.adds_votes_without_a_device(votes).await {
            // corosync supports both reads. A stand-in, such as a replay, may not.
            Err(error) if error.status() == Some(CsError::NotSupported) => false,
            checked => checked.map_err(|error| error.with_may_have_executed(false))?,
        };
        if is_phantom {
            return Err(Error::invalid_input(
                "no quorum device is configured or registered, so nothing would cast these votes; \
                 add `quorum.device` to corosync.conf and reload it, or register a device first",
            ));
        }
        self.change_votes(Request::SetVotes(SetVotes { node: NodeId::QDEVICE, votes })).await
    }

    /// Returns a handle to the extra information of quorum devices. **The daemon has to be
    /// corosync 3.0 or later**: see [`Corosync3`].
    pub fn extra_info(&self, _version: Corosync3) -> ExtraInfo<'_> {
        ExtraInfo { client: self }
    }

    async fn adds_votes_without_a_device(&self, votes: u32) -> Result<bool, Error> {
        let local = self.local_info().await?;
        if votes <= local.qdevice_votes || local.qdevice_name.is_some() {
            return Ok(false);
        }
        match sibling::fetch(self, "quorum.device.model").await {
            Ok(model) => Ok(model.is_none()),
            // Without cmap, only its votes show that a device is configured.
            Err(error) if sibling::is_absent(&error) => Ok(local.qdevice_votes == 0),
            Err(error) => Err(error),
        }
    }

    /// The daemon changes its own copy before it sends the change, and keeps that if sending fails.
    async fn change_votes(&self, request: Request) -> Result<(), Error> {
        self.inner.send(request).await.map_err(|error| match error.status() {
            Some(CsError::NoResources) => error.with_may_have_executed(true),
            _ => error,
        })
    }

    async fn info(&self, node: Option<NodeId>) -> Result<NodeInfo, Error> {
        match self.inner.call(Request::GetInfo(GetInfo { node })).await? {
            Reply::GetInfo(info) => Ok(info),
            _ => Err(Error::unexpected_reply("GETINFO")),
        }
    }
}

/// Low-level quorum device calls. [`QuorumDevice`](crate::QuorumDevice) wraps them.
///
/// A device is registered with the daemon, not with the connection: it stays registered when the
/// connection closes, and any connection may poll in its name. A name must be 1 to 254 bytes long,
/// without NUL. Invalid names are rejected before anything is sent.
///
/// A refusal of these calls changes nothing. Except for a registration, they succeed even if the daemon's
/// send queue is full; the other nodes then miss the change, and a new name is lost.
impl Client {
    /// Registers a quorum device.
    ///
    /// Returns when the registration has propagated to all nodes. Other calls on this connection
    /// wait until then, because their replies would overtake this one and could not be told from
    /// it. [Keep-alives](crate::Builder::keep_alive) continue.
    ///
    /// If a node has just failed, corosync defers the reply for up to its token and consensus timeouts:
    /// by default 8 s on 3 nodes, and 50 s on 32. The call then times out, but the connection stays open
    /// until the reply, even if the client is closed or its runtime is dropped.
    ///
    /// **If the process exits or is killed before the reply, corosync uses freed memory.** It may
    /// crash, or send the reply to another program, which takes it for the result of its own call. Before
    /// exiting, wait until a later call on this client is answered, as
    /// [`QuorumDevice::run`](crate::QuorumDevice::run) does.
    ///
    /// QDEVICE_REGISTER, request id 5.
    ///
    /// # Errors
    ///
    /// - [`CsError::Exist`]: a device with a different name is registered, here or on another node.
    /// - [`CsError::TryAgain`]: another registration is in progress on this node, or the daemon's
    ///   send queue is full.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// The device may be registered even if the future is dropped.
    #[doc(alias = "votequorum_qdevice_register")]
    pub async fn qdevice_register(&self, name: &str) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceRegister(QdeviceRegister { name })).await
    }

    /// Unregisters a quorum device.
    ///
    /// QDEVICE_UNREGISTER, request id 6.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_unregister")]
    pub async fn qdevice_unregister(&self, name: &str) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceUnregister(QdeviceUnregister { name })).await
    }

    /// Renames a quorum device.
    ///
    /// Returns before the new name has propagated to all nodes.
    ///
    /// QDEVICE_UPDATE, request id 7.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device is not named `old_name`.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_update")]
    pub async fn qdevice_update(&self, old_name: &str, new_name: &str) -> Result<(), Error> {
        let old_name = Self::device_name(old_name)?;
        let new_name = Self::device_name(new_name)?;
        self.inner.send(Request::QdeviceUpdate(QdeviceUpdate { old_name, new_name })).await
    }

    /// Reports that the quorum device is alive, and casts its vote.
    ///
    /// Must be repeated within `quorum.device.timeout`, which defaults to 10 s. After a membership
    /// change the daemon waits for a poll with the new ring id, which arrives in an
    /// [`Event::Nodelist`](crate::Event::Nodelist), before it decides on quorum: at most for
    /// `quorum.device.sync_timeout`, which defaults to 30 s.
    ///
    /// QDEVICE_POLL, request id 8.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::MessageError`]: `ring_id` is not the current one.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_poll")]
    pub async fn qdevice_poll(&self, name: &str, vote: Vote, ring_id: RingId) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdevicePoll(QdevicePoll { name, vote, ring_id })).await
    }

    /// Sets whether the quorum device's vote alone makes a partition quorate.
    ///
    /// QDEVICE_MASTER_WINS, request id 9.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_master_wins")]
    pub async fn qdevice_master_wins(&self, name: &str, allow: MasterWins) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceMasterWins(QdeviceMasterWins { name, allow })).await
    }

    /// Validates a device's name.
    pub(crate) fn device_name(name: &str) -> Result<QdeviceName, Error> {
        QdeviceName::new(name).map_err(Error::invalid_input)
    }
}

qbipc::client_methods! {
    impl Client {
        #[doc(alias = "votequorum_fd_get")]
        #[doc(alias = "fd_get")]
        event_fd;
        #[doc(alias = "votequorum_finalize")]
        #[doc(alias = "finalize")]
        close;
    }
}

impl From<qbipc::engine::Client<Votequorum>> for Client {
    fn from(inner: qbipc::engine::Client<Votequorum>) -> Self {
        let runtime = Handle::try_current().ok();
        Self { inner, context: Arc::default(), runtime, companion: CompanionSlot::for_new_client() }
    }
}
