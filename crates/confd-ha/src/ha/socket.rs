//! An open HA socket, and how to find out why it closed.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_core::Stream;
use futures_sink::Sink;
use quorate_codec::confd_ha::handshake::{ClientKind, HandshakeReply};
use quorate_codec::confd_ha::session::{Answered, Closed, HaSession, SessionError};
use quorate_codec::confd_ha::{Answer, Order, token};
use rustix::net::sockopt::socket_error;
use tokio::io::AsyncWriteExt;
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep, sleep};
use tokio_util::codec::Framed;
use tracing::{debug, info, trace};
use zeroize::Zeroizing;

use super::queue::Pending;
use super::witness::Witness;
use crate::ErrorKind;
use crate::builder::Options;
use crate::connect::{connect, with_connect_timeout};
use crate::error::{Cause, Error};
use crate::socket::{self, PROBE_WINDOW, SILENCE_LIMIT, Socket, is_hangup};

/// An open HA socket.
pub(crate) struct HaSocket {
    framed: Framed<Socket, HaSession>,
    /// The daemon's reply to the handshake.
    pub(crate) daemon: HandshakeReply,
    pub(super) since: Instant,
    /// Whether the daemon has answered anything on it.
    answered: bool,
    /// Whether an order has been sent since the last answer.
    has_sent: bool,
    /// The callers that wait for the result of a join that was sent since the last answer.
    joins: Vec<oneshot::Sender<Error>>,
    resets_on_close: bool,
    /// Runs while the socket is [suspect](Self::suspect).
    suspicion: Option<Pin<Box<Sleep>>>,
}

impl HaSocket {
    /// Connects, performs the handshake, and sends the token.
    pub(crate) async fn open(options: &Options) -> Result<Self, Error> {
        with_connect_timeout(options, Self::open_untimed(options)).await
    }

    async fn open_untimed(options: &Options) -> Result<Self, Error> {
        let (mut connection, daemon) = connect(options, ClientKind::Ha).await?;
        // Bypass the connection's write buffer, which is not zeroed.
        let mut frame = Zeroizing::new(Vec::new());
        if let Some(secret) = &options.token {
            frame.reserve_exact(4 + secret.as_bytes().len());
            token::encode(secret.as_bytes(), &mut *frame);
        }
        let failed = |error| Error::connect(&options.endpoint, error, options.nso);
        connection.get_mut().write_all(&frame).await.map_err(failed)?;
        info!(endpoint = %options.endpoint, "HA socket open");
        let session = HaSession::new().max_frame(options.max_frame);
        let framed = connection.map_codec(|_handshake| session);
        Ok(Self {
            framed,
            daemon,
            since: Instant::now(),
            answered: false,
            has_sent: false,
            joins: Vec::new(),
            resets_on_close: false,
            suspicion: None,
        })
    }

    /// Buffers an order for [`poll_flush`](Self::poll_flush) to send.
    ///
    /// # Errors
    ///
    /// Returns [`End::TooLong`], and buffers nothing, if the order exceeds the frame limit.
    pub(super) fn begin(&mut self, pending: &mut Pending) -> Result<(), End> {
        Pin::new(&mut self.framed).start_send(&pending.order).map_err(End::of)?;
        trace!(order = ?pending.order, "sending");
        self.has_sent = true;
        if !matches!(pending.order, Order::Status) {
            // A caller that waits for nothing relies on delivery, even if it drops the client.
            let is_awaited =
                pending.order.answer() != Answer::Nothing || pending.join.undelivered.is_some();
            self.set_reset_on_close(is_awaited);
        }
        if let Some(caller) = pending.join.undelivered.take() {
            self.joins.retain(|earlier| !earlier.is_closed());
            self.joins.push(caller);
        }
        Ok(())
    }

    /// Whether a join may be undelivered, and no caller waits for one.
    pub(super) fn has_abandoned_join(&self) -> bool {
        self.resets_on_close
            && !self.joins.is_empty()
            && self.joins.iter().all(oneshot::Sender::is_closed)
    }

    /// Records that the daemon has read every order that was sent.
    pub(super) fn delivered(&mut self) {
        self.has_sent = false;
        self.joins.clear();
        self.set_reset_on_close(false);
        self.end_suspicion();
    }

    fn set_reset_on_close(&mut self, reset: bool) {
        if std::mem::replace(&mut self.resets_on_close, reset) != reset {
            socket::set_reset_on_close(self.framed.get_ref(), reset);
        }
    }

    /// Probes the socket, because the liveness connection has ended. If the socket's next packet is
    /// answered by a reset, the peer has forgotten both connections.
    pub(super) fn suspect(&mut self, cx: &mut Context<'_>) {
        if socket::probe_often(socket::fd(self.framed.get_ref())).is_ok() {
            // TCP sends no probe while it has data to retransmit, and its backoff can be long.
            let window = if self.has_sent { SILENCE_LIMIT } else { PROBE_WINDOW };
            self.suspicion = Some(Box::pin(sleep(window)));
            self.poll_suspicion(cx);
        }
    }

    fn poll_suspicion(&mut self, cx: &mut Context<'_>) {
        if self.suspicion.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_ready())
            && !self.has_arrived()
        {
            self.end_suspicion();
        }
    }

    fn end_suspicion(&mut self) {
        if self.suspicion.take().is_some() {
            // Only a TCP socket is ever suspect.
            let _ = socket::probe_rarely(socket::fd(self.framed.get_ref()));
        }
    }

    /// Sends the buffered order.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        Sink::<&Order>::poll_flush(Pin::new(&mut self.framed), cx).map_err(End::of)
    }

    /// Polls for the next reply, or for the end of the socket.
    pub(super) fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<Answered, End>> {
        self.poll_suspicion(cx);
        Pin::new(&mut self.framed).poll_next(cx).map(|item| match item {
            Some(Ok(answered)) => {
                trace!(reply = ?answered, "received");
                self.answered = true;
                self.delivered();
                Ok(answered)
            }
            Some(Err(SessionError::Io(error)))
                if is_hangup(&error) && !self.framed.read_buffer().is_empty() =>
            {
                Err(End::Session(Closed::EofInFrame))
            }
            Some(Err(error)) => Err(End::of(error)),
            None => Err(End::Eof),
        })
    }

    /// Whether the kernel holds unread data, which the runtime may not have noticed yet.
    pub(super) fn has_arrived(&self) -> bool {
        socket::has_arrived(self.framed.get_ref())
    }

    /// Finds out why the socket ended, and fails the joins that may not have reached the daemon.
    pub(super) async fn diagnose(
        mut self,
        end: End,
        options: Arc<Options>,
        witness: Witness,
    ) -> Error {
        let is_orderly = matches!(end, End::Eof);
        let reason = self.reason(end, &options, witness).await;
        // A daemon that has closed the socket answers a later order with a reset.
        let has_read_all =
            is_orderly && socket_error(socket::fd(self.framed.get_ref())) == Ok(Ok(()));
        if reason.kind() != ErrorKind::Evicted || !has_read_all {
            let reconnects = reason.kind() == ErrorKind::Lost && options.reconnect.is_some();
            self.fail_joins(&if reconnects { reason.clone() } else { reason.clone().closed() });
        }
        reason
    }

    /// If the daemon closed the socket but keeps running, another controller has evicted this one.
    async fn reason(&self, end: End, options: &Options, witness: Witness) -> Error {
        let cause = match end {
            End::Session(closed) => return Error::session(&closed),
            End::TooLong(len) => return Error::too_long("a command", len),
            // An eviction closes the socket; it causes no other I/O error.
            End::Io(cause) if !is_hangup(&cause) => {
                debug!(%cause, "lost: the HA socket has failed");
                return Cause::Lost(Some(cause)).into();
            }
            End::Io(cause) => Some(cause),
            End::Eof => None,
        };
        // A broken pipe follows an orderly close.
        let was_reset =
            cause.as_ref().is_some_and(|cause| cause.kind() != io::ErrorKind::BrokenPipe);
        if was_reset && self.suspicion.is_some() {
            debug!("lost: the HA socket was reset after the liveness connection had ended");
            return Cause::Lost(cause).into();
        }
        if witness.daemon_has_gone(options, was_reset).await {
            Cause::Lost(cause).into()
        } else {
            Cause::Evicted { answered: self.answered }.into()
        }
    }

    /// Fails the joins that may not have reached the daemon.
    pub(super) fn fail_joins(&mut self, reason: &Error) {
        for caller in self.joins.drain(..) {
            // Ignored if the receiver was dropped.
            let _ = caller.send(reason.clone().sent());
        }
    }
}

/// How an HA socket ended.
#[derive(Debug)]
pub(super) enum End {
    /// The daemon closed it.
    Eof,
    /// The connection failed.
    Io(io::Error),
    /// The daemon violated the protocol, or closed the socket in the middle of a frame.
    Session(Closed),
    /// The order exceeds the frame limit. The socket remains usable.
    TooLong(usize),
}

impl End {
    /// Whether the peer has closed or reset the socket.
    pub(super) fn is_by_peer(&self) -> bool {
        match self {
            Self::Eof | Self::Session(Closed::Eof | Closed::EofInFrame) => true,
            Self::Io(error) => is_hangup(error),
            Self::Session(_) | Self::TooLong(_) => false,
        }
    }

    fn of(error: SessionError) -> Self {
        match error {
            SessionError::Io(error) => Self::Io(error),
            SessionError::Closed(closed) => Self::Session(closed),
            SessionError::TooLong(len) => Self::TooLong(len),
            // Unreachable, because only one order is in flight at a time.
            _ => Self::Session(Closed::Unsolicited),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use quorate_codec::confd_ha::{BeSecondary, Node, Wait};
    use quorate_fixtures::confd::FakeConfd;
    use rustix::net::sockopt::tcp_keepidle;

    use super::*;
    use crate::Client;
    use crate::ha::JoinOptions;

    async fn open() -> (FakeConfd, Arc<Options>, HaSocket) {
        let daemon = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
        let builder = Client::builder().tcp(daemon.tcp_addr().unwrap().to_string());
        let builder = builder.trust_any_listener(true);
        let options = builder.into_options().unwrap();
        let socket = HaSocket::open(&options).await.unwrap();
        (daemon, options, socket)
    }

    /// Only a real network can cause this error.
    #[tokio::test]
    async fn network_failure_is_no_eviction_even_if_the_daemon_is_reachable_again() {
        let (_daemon, options, socket) = open().await;
        let end = End::Io(io::ErrorKind::TimedOut.into());
        let reason = socket.diagnose(end, options, Witness::Absent).await;
        assert_eq!(reason.kind(), ErrorKind::Lost, "{reason}");
    }

    /// The close has to arrive between the driver's read and its write.
    #[tokio::test]
    async fn broken_pipe_is_an_eviction_even_if_the_socket_is_suspect() {
        let (_daemon, options, mut socket) = open().await;
        socket.suspect(&mut Context::from_waker(Waker::noop()));
        let end = End::Io(io::ErrorKind::BrokenPipe.into());
        let reason = socket.diagnose(end, options, Witness::Absent).await;
        assert_eq!(reason.kind(), ErrorKind::Evicted, "{reason}");
    }

    #[tokio::test]
    async fn socket_is_probed_often_only_while_it_is_suspect() {
        let (_daemon, _, mut ha) = open().await;
        let idle = |ha: &HaSocket| tcp_keepidle(socket::fd(ha.framed.get_ref())).unwrap();
        let usual = idle(&ha);
        ha.suspect(&mut Context::from_waker(Waker::noop()));
        assert!(idle(&ha) < PROBE_WINDOW);
        ha.delivered();
        assert_eq!(idle(&ha), usual);
    }

    #[tokio::test]
    async fn cancelled_joins_do_not_accumulate() {
        let (_daemon, _, mut socket) = open().await;
        for _ in 0..10 {
            let primary = Node::new("n1", "192.0.2.1");
            let mut join = Pending {
                order: Order::BeSecondary(BeSecondary {
                    node: "n2".into(),
                    primary,
                    wait: Wait::No,
                }),
                name: "be-secondary",
                deadline: None,
                reply: oneshot::channel().0,
                join: JoinOptions { undelivered: Some(oneshot::channel().0), is_repetition: false },
            };
            socket.begin(&mut join).unwrap();
        }
        assert_eq!(socket.joins.len(), 1);
    }
}
