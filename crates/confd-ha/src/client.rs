use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::handshake::HandshakeReply;
use quorate_codec::confd_ha::session::Answered;
use quorate_codec::confd_ha::{
    BePrimary, BeSecondary, Node, NodeId, Order, Reply, SecondaryDead, Status, StatusReply, Wait,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tracing::{Instrument, debug_span};

use crate::Error;
use crate::builder::Builder;
use crate::events::EventsBuilder;
use crate::ha::{Command, Driver, HaSocket, Link, Pending};
use crate::options::Options;
use crate::reconnect::connect_first;

/// A controller of one daemon's HA role, over its one HA socket.
///
/// Cheap to clone; clones share the socket. Orders given at the same time are sent one after the
/// other, since the protocol has no ids: a long [`be_secondary`](Self::be_secondary) delays the
/// others. When the last clone is dropped, the socket is closed; the role stays as it is.
///
/// A task owns the socket, on the runtime that the client was connected in. It notices the end of
/// the socket when it happens, also while no order is given ([`lost`](Self::lost)), and finds out
/// why: a daemon that went away is [connected to again](Builder::reconnect), one that prefers
/// another controller ([`Evicted`](crate::ErrorKind::Evicted)) is not. A client that connects again
/// has an event socket of its own for that, which only a daemon that stops closes as well. Without
/// it, a daemon that still accepts connections right afterwards is taken to prefer another
/// controller.
///
/// ```
/// use confd_ha::{Client, HaState};
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("it listens")?.to_string();
/// let client = Client::builder().tcp(address).token("secret").connect().await?;
/// client.be_primary("node1").await?;
/// assert_eq!(client.status().await?.state, HaState::Primary);
/// # Ok(())
/// # }
/// ```
///
/// # Cancel safety
///
/// An order whose future is dropped before it was sent has no effect. One that was sent cannot be
/// taken back: the daemon may obey it, and answers it. That answer stays owed, and is read before the
/// next order is sent, within the next order's deadline; the socket stays usable. So an order may be
/// given in a loop of `select!`, as long as it is the same future each time round:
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
/// A future that is made anew in each round gives the order anew: harmless with orders that change
/// nothing when repeated, but the answer that counts is that of the last one.
///
/// # Panics
///
/// Connecting needs a tokio runtime with I/O and time enabled.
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
}

impl Client {
    /// Returns a builder for a connection.
    pub fn builder() -> Builder {
        Builder::new()
    }

    pub(crate) async fn connect(options: Arc<Options>) -> Result<Self, Error> {
        let span = debug_span!("confd_ha_connect", endpoint = %options.endpoint);
        let open = || HaSocket::open(&options);
        let socket = connect_first(options.reconnect, open).instrument(span).await?;
        let daemon = socket.daemon;
        let (commands, link) = Driver::spawn(Arc::clone(&options), socket);
        let shared = Shared { options, daemon, commands, link };
        Ok(Self { shared: Arc::new(shared), timeout: None })
    }

    /// Returns the daemon's reply to the handshake, from when the client was made.
    pub fn daemon(&self) -> HandshakeReply {
        self.shared.daemon
    }

    /// Returns a handle to the same connection whose orders use `timeout`; `None` disables the
    /// timeout.
    ///
    /// A timeout that passes after the order was sent leaves its answer owed, as dropping the future
    /// [does](Client#cancel-safety). The connection stays as it is in any case.
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { shared: Arc::clone(&self.shared), timeout: Some(timeout.into()) }
    }

    /// Makes the node primary under this id. Order 1, allowed in every role.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused), documented with `HA_BIND` and `BADSTATE`; and those of the
    /// [connection](#errors-of-every-order).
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

    /// Makes the node a secondary of `primary` under this id. Order 2, allowed in every role.
    ///
    /// With [`Wait::ForSync`] it returns when the node has the primary's database, which may take
    /// minutes; its timeout is [`Builder::sync_timeout`], none by default. With [`Wait::No`] it
    /// returns when the order was sent, and the result comes as the event `BeSecondaryResult`; see
    /// [`be_secondary_joined`](Self::be_secondary_joined) for both in one.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused), documented with `HA_CONNECT`, `HA_BADNAME`, `HA_BADTOKEN`,
    /// `HA_BADFXS`, `HA_BADVSN`, `HA_CLOSED`, `HA_BADCONFIG` and `BADSTATE`; and those of the
    /// [connection](#errors-of-every-order).
    ///
    /// # Cancel safety
    ///
    /// See [`Client`](Client#cancel-safety). The daemon goes on synchronising.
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
        self.expect_ok(Order::BeSecondary(BeSecondary { node: node.into(), primary, wait })).await
    }

    /// Makes the node neither primary nor secondary. Order 3, allowed in every role.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused), documented with `BADSTATE`; and those of the
    /// [connection](#errors-of-every-order).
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

    /// Makes an established secondary a relay for other secondaries. Order 6.
    ///
    /// Documented as no longer supported from version 6.7 on.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused) with `HaBind` if the relay's own port is taken, `BadState` if the
    /// node is no established secondary; and those of the [connection](#errors-of-every-order).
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

    /// Tells a primary that one of its secondaries is gone. Order 5.
    ///
    /// A primary waits for a secondary that is gone unnoticed, for up to three ticks. The id has to be of
    /// the same type as in the secondary's own order: `10.0.0.2` as text is not the address.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::ErrorKind::Refused), documented with `BADSTATE`; and those of the
    /// [connection](#errors-of-every-order).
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

    /// Asks for the role of the node and the nodes it is connected to, any number of them. Order 4,
    /// allowed even in start phase 0.
    ///
    /// It needs an HA socket, like any order. A client that was connected only to ask this has taken the
    /// socket from the controller that had it, and has replaced the daemon's
    /// [token](Builder::token): watch the events instead, with [`watch`](Self::watch) or
    /// [`Watch::new`](crate::Watch::new).
    ///
    /// # Errors
    ///
    /// Those of the connection, which are the errors of every order.
    ///
    /// ## Errors of every order
    ///
    /// - [`Timeout`](crate::ErrorKind::Timeout): the timeout passed.
    /// - [`Lost`](crate::ErrorKind::Lost): the connection was lost, and the client [connects
    ///   again](Builder::reconnect). Later orders wait for the new connection until their deadline.
    /// - [`Closed`](crate::ErrorKind::Closed): the client is closed.
    /// - [`Evicted`](crate::ErrorKind::Evicted): the same, since another controller has taken over.
    /// - [`Protocol`](crate::ErrorKind::Protocol): the daemon violated the protocol. A malformed answer
    ///   fails its order alone; anything worse ends the client.
    ///
    /// A client that connects again and gives up fails the first order after that with the error of
    /// its last attempt, and is closed.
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
        match self.send(Order::Status).await? {
            Some(Answered::Status(StatusReply::Status(status))) => Ok(status),
            Some(Answered::Status(StatusReply::Refused(refusal))) => {
                Err(Error::refused("status", refusal))
            }
            Some(Answered::Status(StatusReply::Unexpected(term))) => {
                Err(Error::unexpected("status", &term).sent())
            }
            Some(Answered::Malformed(error)) => Err(Error::malformed_answer("status", error)),
            _ => Err(Error::unexpected("status", &"nothing").sent()),
        }
    }

    /// Returns a builder for a subscription to events, on a socket of their own.
    #[doc(alias("confd_notifications_connect", "confd_notifications_connect2"))]
    pub fn events(&self) -> EventsBuilder {
        EventsBuilder::new(Arc::clone(&self.shared.options))
    }

    /// Waits until the HA socket is lost, and returns why; at once if it is lost already.
    ///
    /// It is lost when the daemon went away ([`Lost`](crate::ErrorKind::Lost) if the client [connects
    /// again](Builder::reconnect), [`Closed`](crate::ErrorKind::Closed) if not) or prefers another
    /// controller ([`Evicted`](crate::ErrorKind::Evicted)), and noticed when that happens. Together with
    /// [`restored`](Self::restored) it reports each outage once.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn lost(&self) -> Error {
        self.shared.link.lost().await
    }

    /// Waits until the HA socket is there again; returns at once if it is there.
    ///
    /// # Errors
    ///
    /// Why it does not come back by itself: [`reconnect`](Self::reconnect) may help.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn restored(&self) -> Result<(), Error> {
        self.shared.link.restored().await
    }

    /// Opens a new HA socket in place of one that is closed, or that owes the answer to an order that
    /// was given up. Returns at once otherwise, also while an order is in progress.
    ///
    /// A controller calls this once it knows that it is in charge: another one that has taken over
    /// loses its socket.
    ///
    /// # Errors
    ///
    /// Those of [`Builder::connect`].
    ///
    /// # Cancel safety
    ///
    /// The socket is opened all the same if the future is dropped.
    pub async fn reconnect(&self) -> Result<(), Error> {
        let (reply, result) = oneshot::channel();
        self.command(Command::Reconnect(reply))?;
        result.await.unwrap_or_else(|_| Err(Error::runtime_gone()))
    }

    /// Waits until the role may have changed without an event.
    pub(crate) fn role_doubted(&self) -> impl Future<Output = ()> + Send + Sync + use<> {
        self.shared.link.role_doubted()
    }

    pub(crate) fn options(&self) -> &Arc<Options> {
        &self.shared.options
    }

    /// The timeout that overrides the builder's, if there is one.
    pub(crate) fn timeout(&self) -> Option<Option<Duration>> {
        self.timeout
    }

    async fn expect_ok(&self, order: Order) -> Result<(), Error> {
        let name = name(&order);
        match self.send(order).await? {
            None | Some(Answered::Reply(Reply::Ok)) => Ok(()),
            Some(Answered::Reply(Reply::Refused(refusal))) => Err(Error::refused(name, refusal)),
            Some(Answered::Reply(Reply::Unexpected(term))) => {
                Err(Error::unexpected(name, &term).sent())
            }
            Some(Answered::Malformed(error)) => Err(Error::malformed_answer(name, error)),
            _ => Err(Error::unexpected(name, &"something else").sent()),
        }
    }

    /// Has the order sent, and waits for how it ends: a deadline is judged by the task that reads the
    /// answer.
    async fn send(&self, order: Order) -> Result<Option<Answered>, Error> {
        let (reply, answered) = oneshot::channel();
        let name = name(&order);
        let deadline = deadline_after(self.timeout_of(&order));
        self.command(Command::Order(Pending { order, name, deadline, reply }))?;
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

    fn command(&self, command: Command) -> Result<(), Error> {
        self.shared.commands.send(command).map_err(|_| Error::runtime_gone())
    }
}

fn name(order: &Order) -> &'static str {
    order.number().name().unwrap_or("a command")
}

/// The deadline of something that starts now.
pub(crate) fn deadline_after(patience: Option<Duration>) -> Option<Instant> {
    // A deadline beyond the range of the clock never passes.
    patience.and_then(|patience| Instant::now().checked_add(patience))
}
