use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::handshake::HandshakeReply;
use quorate_codec::confd_ha::session::Answered;
use quorate_codec::confd_ha::{
    BePrimary, BeSecondary, Node, NodeId, Order, Refusal, Reply, SecondaryDead, Status,
    StatusReply, Wait,
};
use quorate_support::timer::timeout_at;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tracing::{Instrument, debug_span, warn};

use crate::builder::{Builder, Options};
use crate::connect::connect_first;
use crate::error::Cause;
use crate::events::{EventsBuilder, Resubscribers};
use crate::ha::{Command, Driver, HaSocket, JoinOptions, Link, Pending};
use crate::join::Join;
use crate::watch::Watch;
use crate::{Address, Error, Hint};

/// A client that controls the HA role of one daemon.
///
/// `Client` is cheap to clone, and clones share the daemon's single HA socket. The protocol has no
/// request ids, so concurrent commands are sent one at a time: a long
/// [`be_secondary`](Self::be_secondary) delays the others. Dropping the last clone closes the
/// socket and leaves the role unchanged.
///
/// Read-only mode needs no HA socket, so it is set with [`Builder::set_read_only`].
///
/// # Examples
///
/// ```
/// use confd_ha::{Client, HaState};
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("it listens")?.to_string();
/// let daemon = Client::builder().tcp(address).token("secret");
/// # let daemon = daemon.trust_any_listener(true);
/// let client = daemon.connect().await?;
/// client.be_primary("node1").await?;
/// assert_eq!(client.status().await?.state, HaState::Primary);
/// # Ok(())
/// # }
/// ```
///
/// # Disconnection
///
/// A background task owns the socket. It runs on the runtime that created the client, and detects a
/// disconnection even while the client is idle; see [`lost`](Self::lost). If the daemon stopped,
/// or its host or the network failed, the client can [reconnect](Builder::reconnect). If it
/// [sees another controller take over](Builder::reconnect), it is
/// [`Evicted`](crate::ErrorKind::Evicted) and does not reconnect.
///
/// To tell the two apart, a reconnecting client also holds a *liveness connection*: an event socket,
/// which an eviction leaves open. If only the HA socket is closed or reset, it assumes an eviction.
/// Other clients assume one if the daemon accepts connections immediately afterwards, even if its
/// host has restarted.
///
/// # Command errors
///
/// Every command can fail with these errors:
///
/// - [`Timeout`](crate::ErrorKind::Timeout) if the timeout elapses.
/// - [`Lost`](crate::ErrorKind::Lost) if the connection is lost and the client is
///   [reconnecting](Builder::reconnect). Later commands wait for the new connection until their
///   deadline.
/// - [`Closed`](crate::ErrorKind::Closed) if the client is closed.
/// - [`Evicted`](crate::ErrorKind::Evicted) if the client is closed because another controller took
///   over.
/// - [`Protocol`](crate::ErrorKind::Protocol) if the daemon violates the protocol. A malformed
///   reply fails only its command; any other violation closes the client. An extra reply that
///   arrives while a command is in flight is mistaken for that command's reply.
///
/// If the client gives up reconnecting, the next command returns the error of the last attempt, and
/// the client is closed.
///
/// # Cancel safety
///
/// Dropping a command's future before the command is sent has no effect on the daemon. Once sent,
/// the command may still be executed. The client discards its reply before sending the next
/// command, within that command's deadline, and remains usable.
///
/// In a partition, TCP retransmits such a command for up to 30 s. To stop that, drop every clone of
/// the client, or call [`reconnect`](Self::reconnect) while no other command is in flight: both reset
/// the connection. A join with [`Wait::No`] is still delivered, unless a later command was abandoned.
///
/// To use a command in a `select!` loop, create the future once, outside the loop:
///
/// ```no_run
/// # use confd_ha::{Client, Error, Events};
/// # async fn example(client: Client, mut events: Events) -> Result<(), Error> {
/// let mut order = std::pin::pin!(client.be_primary("node1"));
/// let ordered = loop {
///     tokio::select! {
///         ordered = &mut order => break ordered,
///         Some(event) = events.next() => println!("meanwhile: {event:?}"),
///     }
/// };
/// # ordered
/// # }
/// ```
///
/// A future created inside the loop resends the command on every iteration. That is harmless for
/// idempotent commands, but only the last reply is returned.
///
/// # Panics
///
/// Connecting panics outside a tokio runtime with I/O and time enabled.
#[derive(Clone, Debug)]
pub struct Client {
    shared: Arc<Shared>,
    /// Overrides the timeouts of the builder.
    timeout: Option<Option<Duration>>,
}

#[derive(Debug)]
struct Shared {
    options: Arc<Options>,
    daemon: HandshakeReply,
    commands: mpsc::UnboundedSender<Command>,
    link: Link,
    resubscribers: Resubscribers,
}

impl Client {
    /// Returns a [`Builder`] to configure and open a connection.
    pub fn builder() -> Builder {
        Builder::new()
    }

    pub(crate) async fn connect(options: Arc<Options>) -> Result<Self, Error> {
        let span = debug_span!("confd_ha_connect", endpoint = %options.endpoint);
        let open = || HaSocket::open(&options);
        let socket = connect_first(options.reconnect, open).instrument(span).await?;
        let daemon = socket.daemon;
        let (commands, link) = Driver::spawn(Arc::clone(&options), socket);
        let shared =
            Shared { options, daemon, commands, link, resubscribers: Resubscribers::new() };
        Ok(Self { shared: Arc::new(shared), timeout: None })
    }

    /// Returns the daemon's handshake reply from the initial connection.
    pub fn daemon(&self) -> HandshakeReply {
        self.shared.daemon
    }

    /// Returns a handle to the same connection with a different command timeout.
    ///
    /// `None` disables the timeout. A timeout never closes the connection: a command that times out
    /// after being sent behaves like a [cancelled](Client#cancel-safety) one.
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { shared: Arc::clone(&self.shared), timeout: Some(timeout.into()) }
    }

    /// Makes the node the primary, with the id `node`.
    ///
    /// Allowed in every role. This is order 1 of the HA protocol.
    ///
    /// # Errors
    ///
    /// Returns [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the command; the
    /// documented codes are `HA_BIND` and `BADSTATE`. See also the [common
    /// errors](Client#command-errors).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("confd_ha_bemaster", "confd_ha_beprimary"))]
    pub async fn be_primary(&self, node: impl Into<NodeId>) -> Result<(), Error> {
        self.expect_ok(Order::BePrimary(BePrimary { node: node.into() })).await
    }

    /// Makes the node a secondary of `primary`, with the id `node`.
    ///
    /// With [`Wait::ForSync`], this returns once the node has the primary's database. That may take
    /// minutes, so [`Builder::sync_timeout`] applies, which is unlimited by default. With
    /// [`Wait::No`], it returns once the command is sent, and the result arrives as a
    /// `BeSecondaryResult` event. [`be_secondary_joined`](Self::be_secondary_joined) sends the
    /// command and waits for that event.
    ///
    /// The primary needs an [IP address](Node::new), unless the daemon has an external IPC driver. For
    /// any other address the error has a hint, or with [`Wait::No`] a warning is logged.
    ///
    /// Allowed in every role. Repeating the command with the same arguments has no effect on a
    /// secondary, but makes a [relay](Self::be_relay) stop relaying. This is order 2 of the HA
    /// protocol.
    ///
    /// # Errors
    ///
    /// Returns [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the command; the
    /// documented codes are `HA_CONNECT`, `HA_BADNAME`, `HA_BADTOKEN`, `HA_BADFXS`, `HA_BADVSN`,
    /// `HA_CLOSED`, `HA_BADCONFIG` and `BADSTATE`. See also the [common
    /// errors](Client#command-errors).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety). Cancelling does not stop the synchronisation. With
    /// [`Wait::ForSync`], later commands wait for its end, even [`be_none`](Self::be_none).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("confd_ha_beslave", "confd_ha_besecondary"))]
    pub async fn be_secondary(
        &self,
        node: impl Into<NodeId>,
        primary: Node,
        wait: Wait,
    ) -> Result<(), Error> {
        let address = primary.address.clone();
        let order = Order::BeSecondary(join_order(node.into(), primary, wait));
        self.expect_ok(order).await.map_err(|error| error.with_primary(&address))
    }

    /// Clears the node's role, so that it is neither primary nor secondary.
    ///
    /// Allowed in every role. This is order 3 of the HA protocol.
    ///
    /// # Errors
    ///
    /// Returns [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the command; the
    /// documented code is `BADSTATE`. See also the [common errors](Client#command-errors).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias = "confd_ha_benone")]
    pub async fn be_none(&self) -> Result<(), Error> {
        self.expect_ok(Order::BeNone).await
    }

    /// Makes an established secondary a relay for other secondaries.
    ///
    /// The vendor documents relays as unsupported since version 6.7. This is order 6 of the HA
    /// protocol.
    ///
    /// # Errors
    ///
    /// Returns [`Refused`](crate::ErrorKind::Refused) with `HaBind` if the relay's port is in use,
    /// or with `BadState` if the node is not an established secondary. See also the [common
    /// errors](Client#command-errors).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias = "confd_ha_berelay")]
    pub async fn be_relay(&self) -> Result<(), Error> {
        self.expect_ok(Order::BeRelay).await
    }

    /// Tells the primary that one of its secondaries has failed.
    ///
    /// Without this, the primary waits up to three ticks for the secondary. The id must have the
    /// same type as the one that the secondary joined with: the string `10.0.0.2` does not match
    /// the IP address. This is order 5 of the HA protocol.
    ///
    /// # Errors
    ///
    /// Returns [`Refused`](crate::ErrorKind::Refused) if the daemon rejects the command; the
    /// documented code is `BADSTATE`, which ConfD also gives on a relay. See also the [common
    /// errors](Client#command-errors).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("confd_ha_slave_dead", "confd_ha_secondary_dead"))]
    pub async fn secondary_dead(&self, node: impl Into<NodeId>) -> Result<(), Error> {
        self.expect_ok(Order::SecondaryDead(SecondaryDead { node: node.into() })).await
    }

    /// Returns the node's role and all nodes that it is connected to.
    ///
    /// Allowed even in start phase 0. This is order 4 of the HA protocol.
    ///
    /// Like every command, this needs the HA socket. Connecting only to query the status evicts the
    /// controller and replaces the daemon's [token](Builder::token). To monitor the role, use
    /// [`watch`](Self::watch) in the controller, or [`Builder::events`] elsewhere.
    ///
    /// # Errors
    ///
    /// See the [common errors](Client#command-errors). A query has no effect, so one that has timed
    /// out is [retryable](Error::is_retryable).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety).
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("confd_ha_status", "confd_ha_get_status"))]
    pub async fn status(&self) -> Result<Status, Error> {
        match self.send(Order::Status).await.map_err(Error::of_read)? {
            Some(Answered::Status(StatusReply::Status(status))) => Ok(status),
            Some(Answered::Status(StatusReply::Refused(refusal))) => {
                Err(self.refused("status", refusal))
            }
            Some(Answered::Status(StatusReply::Unexpected(term))) => {
                Err(Error::unexpected("status", &term))
            }
            Some(Answered::Malformed(error)) => {
                Err(Error::malformed_answer("status", error).of_read())
            }
            _ => Err(Error::unexpected("status", &"nothing")),
        }
    }

    /// Returns a builder for an event subscription, which uses a separate socket.
    #[doc(alias("confd_notifications_connect", "confd_notifications_connect2"))]
    pub fn events(&self) -> EventsBuilder {
        EventsBuilder::new(Arc::clone(&self.shared.options))
    }

    /// Waits until the HA socket is disconnected, and returns the reason.
    ///
    /// Returns immediately if it is already disconnected. If the daemon stopped, the error is
    /// [`Lost`](crate::ErrorKind::Lost) for a client that [reconnects](Builder::reconnect), and
    /// [`Closed`](crate::ErrorKind::Closed) otherwise. If another controller took over, it is
    /// [`Evicted`](crate::ErrorKind::Evicted).
    ///
    /// Alternate this method with [`restored`](Self::restored) to observe each outage once. A future
    /// that has been polled completes even if the outage is over before it is polled again.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn lost(&self) -> Error {
        self.shared.link.lost().await
    }

    /// Waits until the HA socket is connected. Returns immediately if it already is.
    ///
    /// # Errors
    ///
    /// Fails if the client will not reconnect automatically. [`reconnect`](Self::reconnect) may
    /// still succeed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn restored(&self) -> Result<(), Error> {
        self.shared.link.restored().await
    }

    /// Reopens the HA socket if it is closed or has a cancelled command outstanding.
    ///
    /// Otherwise this keeps the socket, and does not test it. That includes the time while a command
    /// is in flight, even the status query of a [`Watch`]. Success therefore does not prove that the
    /// daemon answers, or has read the [token](Builder::token); call [`status`](Self::status) for that.
    ///
    /// Once the HA socket has been replaced, each watch of this client needs a new subscription. This
    /// method waits for those, up to the [connect timeout](Builder::connect_timeout), so that they
    /// receive the events of later commands. If a subscription fails, this call still succeeds, and
    /// the watch treats that as the loss of its event socket.
    ///
    /// **First drop any [synchronous](EventsBuilder::sync) watch that you are not polling.** It gets a
    /// new subscription even if its socket has ended, as after a restart. The daemon then blocks at its
    /// first event, and a join hangs, until the watch is read or dropped.
    ///
    /// Reconnecting evicts any controller that has taken over, so call this only when this
    /// controller should be in charge.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`Builder::connect`]. Unless the client was already reconnecting
    /// by itself, it then stays closed until another call succeeds.
    ///
    /// # Cancel safety
    ///
    /// The socket is reopened even if the future is dropped.
    pub async fn reconnect(&self) -> Result<(), Error> {
        let (reply, result) = oneshot::channel();
        self.command(Command::Reconnect(reply))?;
        result.await.unwrap_or_else(|_| Err(Error::runtime_gone()))?;
        let replaced = self.link().history().replaced();
        self.resubscribers().renew_older_than(replaced, self.shared.options.connect_timeout).await;
        Ok(())
    }

    /// Makes the node a secondary of `primary` and waits for the result, leaving the HA socket free
    /// for other commands.
    ///
    /// This method opens an event socket, sends the command with [`Wait::No`], and completes when
    /// the `BeSecondaryResult` event (type 7) arrives. The whole operation has the same timeout as
    /// [`be_secondary`](Self::be_secondary) with [`Wait::ForSync`].
    ///
    /// Use it if the node may have to step down during its copy: [`be_none`](Self::be_none) then ends
    /// the join, which fails with `HA_ABORT`.
    ///
    /// The event does not name its join. If it may be that of an earlier one, as after a cancelled call
    /// or on a new client, this method queries the status. If that does not settle an abort, or the result
    /// of this client's different join, the join is sent once more, unless another command has set the role
    /// since. A refusal has [`Error::may_have_executed`] set if an equal join may still go ahead, or if it
    /// is `HA_ABORT`.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`be_secondary`](Self::be_secondary) and of the event socket. If that
    /// socket is lost before the result arrives, the outcome is unknown. The error is then
    /// [`Lost`](crate::ErrorKind::Lost) if the client [reconnects](crate::Builder::reconnect), and
    /// [`Closed`](crate::ErrorKind::Closed) otherwise.
    ///
    /// The error is [`Unconfirmed`](crate::ErrorKind::Unconfirmed) if the daemon reports a success that
    /// its status does not show.
    ///
    /// The call also fails, with an unknown outcome, if the HA socket fails and the daemon may not
    /// have read the command. After an orderly eviction, it goes on waiting for the result. A proxy
    /// can hide that the command was lost, so set a [timeout](Builder::sync_timeout) behind one.
    ///
    /// # Cancel safety
    ///
    /// Once the command has been sent, dropping the future only closes the event socket. The client
    /// remains usable, and the daemon continues to synchronise.
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("HA_INFO_BESLAVE_RESULT", "HA_INFO_BESECONDARY_RESULT"))]
    pub async fn be_secondary_joined(
        &self,
        node: impl Into<NodeId>,
        primary: Node,
    ) -> Result<(), Error> {
        let deadline = deadline_after(self.timeout.unwrap_or(self.shared.options.sync_timeout));
        let address = primary.address.clone();
        let mut submitted = false;
        let joined = async {
            let events = self.events().once().subscribe().await?;
            submitted = true;
            let order = join_order(node.into(), primary, Wait::No);
            let result = Join { client: self, order, deadline }.run(events).await;
            result.map_err(|error| error.with_primary(&address))
        };
        match deadline {
            None => joined.await,
            Some(deadline) => match timeout_at(deadline, joined).await {
                Ok(result) => result,
                Err(_elapsed) if submitted => Err(Error::from(Cause::SyncTimeout).sent()),
                Err(_elapsed) => Err(Cause::JoinNotSent.into()),
            },
        }
    }

    /// Creates a [`Watch`] of the daemon's role and secondaries, and waits for the initial state.
    ///
    /// The watch subscribes to events with a 10 s heartbeat, and queries the status on this
    /// client's HA socket like any other command. With
    /// [`Builder::reconnect`] it survives daemon restarts, during which
    /// the state is [`WatchState::Unknown`](crate::WatchState::Unknown).
    ///
    /// A watch has to be polled. To only read the role, pass it to
    /// [`Monitor::spawn`](crate::Monitor::spawn).
    ///
    /// # Errors
    ///
    /// Returns the errors of [`subscribe`](crate::events::EventsBuilder::subscribe) and
    /// [`status`](Self::status).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future ends the subscription.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    pub async fn watch(&self) -> Result<Watch, Error> {
        self.watch_with_heartbeat(Duration::from_secs(10)).await
    }

    /// Like [`watch`](Self::watch), with a [heartbeat](EventsBuilder::heartbeat) every `interval`.
    ///
    /// The watch notices a hang within one and a half intervals. The shortest interval is 1 s.
    ///
    /// # Errors
    ///
    /// Fails like [`watch`](Self::watch).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future ends the subscription.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    pub async fn watch_with_heartbeat(&self, interval: Duration) -> Result<Watch, Error> {
        Watch::start(self, interval).await
    }

    /// Returns whether the HA socket has ended, even if the runtime has not noticed that yet.
    ///
    /// The driver reads whatever has arrived before it fails a command that has expired. A query without any
    /// time therefore brings the history up to date, and is never sent.
    pub(crate) async fn has_socket_ended(&self) -> bool {
        let has_ended = || self.link().history().outage().is_some();
        if !has_ended() {
            let _expired = self.with_timeout(Duration::ZERO).status().await;
        }
        has_ended()
    }

    pub(crate) fn link(&self) -> &Link {
        &self.shared.link
    }

    pub(crate) fn resubscribers(&self) -> &Resubscribers {
        &self.shared.resubscribers
    }

    pub(crate) fn options(&self) -> &Options {
        &self.shared.options
    }

    pub(crate) fn refused(&self, what: &'static str, refusal: Refusal) -> Error {
        Error::refused(what, refusal, self.shared.options.nso)
    }

    async fn expect_ok(&self, order: Order) -> Result<(), Error> {
        let name = order_name(&order);
        match self.send(order).await? {
            None | Some(Answered::Reply(Reply::Ok)) => Ok(()),
            Some(Answered::Reply(Reply::Refused(refusal))) => Err(self.refused(name, refusal)),
            Some(Answered::Reply(Reply::Unexpected(term))) => {
                Err(Error::unexpected(name, &term).sent())
            }
            Some(Answered::Malformed(error)) => Err(Error::malformed_answer(name, error)),
            _ => Err(Error::unexpected(name, &"something else").sent()),
        }
    }

    async fn send(&self, order: Order) -> Result<Option<Answered>, Error> {
        self.submit(order, None, JoinOptions::default()).await
    }

    /// Queues the order, and waits for its outcome until its timeout or `limit`. The driver enforces
    /// both, because only it knows whether the reply has already arrived.
    pub(crate) async fn submit(
        &self,
        order: Order,
        limit: Option<Instant>,
        join: JoinOptions,
    ) -> Result<Option<Answered>, Error> {
        let deadline = deadline_after(self.timeout_of(&order)).into_iter().chain(limit).min();
        let (reply, answered) = oneshot::channel();
        let name = order_name(&order);
        self.command(Command::Order(Pending { order, name, deadline, reply, join }))?;
        let span = debug_span!("confd_ha_order", order = name);
        answered.instrument(span).await.unwrap_or_else(|_| Err(Error::runtime_gone().sent()))
    }

    fn timeout_of(&self, order: &Order) -> Option<Duration> {
        let options = &self.shared.options;
        self.timeout.unwrap_or(match order {
            Order::BeSecondary(BeSecondary { wait, .. }) if *wait != Wait::No => {
                options.sync_timeout
            }
            _ => options.call_timeout,
        })
    }

    pub(crate) fn command(&self, command: Command) -> Result<(), Error> {
        self.shared.commands.send(command).map_err(|_| Error::runtime_gone())
    }
}

fn join_order(node: NodeId, primary: Node, wait: Wait) -> BeSecondary {
    if wait == Wait::No && matches!(primary.address, Address::Text(_)) {
        // No reply will carry this hint.
        warn!(address = %primary.address, "{}", Hint::USE_IP_ADDRESS);
    }
    BeSecondary { node, primary, wait }
}

fn order_name(order: &Order) -> &'static str {
    order.number().name().unwrap_or("a command")
}

/// Returns the deadline of an operation that starts now.
fn deadline_after(timeout: Option<Duration>) -> Option<Instant> {
    // A deadline beyond the range of the clock never passes.
    timeout.and_then(|timeout| Instant::now().checked_add(timeout))
}
