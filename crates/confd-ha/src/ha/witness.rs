//! Tells a daemon that has gone from one that has accepted another controller.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::confd_ha::handshake::ClientKind;
use quorate_support::trust::Refusal;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, Sleep, sleep, timeout};
use tracing::debug;

use super::socket::HaSocket;
use crate::builder::Options;
use crate::connect::{connect, with_connect_timeout};
use crate::events::EventsBuilder;
use crate::socket::{self, PROBE_WINDOW, SILENCE_LIMIT};
use crate::{Error, Events};

/// The longest time that a stopping daemon takes to close all its sockets.
const CLOSE_WINDOW: Duration = Duration::from_secs(1);

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A liveness connection: an event socket that distinguishes a stopped daemon, which closes both
/// sockets, from an eviction, which closes only the HA socket.
///
/// A new connection cannot tell, because the daemon may have restarted meanwhile. Only reconnecting
/// clients depend on the difference, so only they have a witness.
///
/// A host that has lost power closes nothing. Once it is back, it resets each connection at that
/// connection's next packet, so when one socket ends, the other is probed.
pub(super) enum Witness {
    /// Reconnection is disabled, or the daemon refused the subscription.
    Absent,
    Opening(Pin<Box<dyn Future<Output = Result<Events, Error>> + Send>>),
    Open(Box<Events>),
    /// The event socket has closed. If the daemon stopped, the HA socket closes before this timer
    /// fires.
    Ended(Pin<Box<Sleep>>),
}

impl Witness {
    pub(super) fn open(options: &Arc<Options>) -> Self {
        if options.reconnect.is_none() {
            return Self::Absent;
        }
        Self::Opening(Box::pin(subscribe(Arc::clone(options))))
    }

    /// Discards events, because the daemon disconnects a subscriber that stops reading.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>, options: &Arc<Options>, ha: &mut HaSocket) {
        loop {
            *self = match self {
                Self::Absent => return,
                Self::Opening(opening) => match opening.as_mut().poll(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Ok(events)) => Self::Open(Box::new(events)),
                    Poll::Ready(Err(_refused)) => Self::Absent,
                },
                Self::Open(events) => match Pin::new(events).poll_next(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Some(_)) => continue,
                    Poll::Ready(None) => {
                        debug!("the liveness connection has ended");
                        ha.suspect(cx);
                        Self::Ended(Box::pin(sleep(CLOSE_WINDOW)))
                    }
                },
                Self::Ended(pause) => match pause.as_mut().poll(cx) {
                    Poll::Pending => return,
                    Poll::Ready(()) => Self::open(options),
                },
            };
        }
    }

    /// After the peer has closed or reset the HA socket, returns whether the daemon has gone.
    pub(super) async fn daemon_has_gone(self, options: &Options, was_reset: bool) -> bool {
        let mut events = match self {
            Self::Absent => return !is_alive(options).await,
            Self::Opening(opening) => match timeout(CLOSE_WINDOW, opening).await {
                Ok(Ok(events)) => Box::new(events),
                _ => return !is_alive(options).await,
            },
            Self::Open(events) => events,
            Self::Ended(_) => {
                debug!("lost: the liveness connection ended before the HA socket");
                return true;
            }
        };
        // After an orderly close, the host has not restarted. A probe could then only find a
        // firewall that has forgotten the connection, and hide the eviction.
        let is_probing = was_reset && events.fd().is_some_and(|fd| socket::probe_often(fd).is_ok());
        let window = if is_probing { PROBE_WINDOW } else { CLOSE_WINDOW };
        let end = async { while events.next().await.is_some() {} };
        let eviction = async {
            sleep(window).await;
            // A daemon that stops slowly admits nobody, and ends this connection in time.
            while options.is_for_holder && admits_nobody(options).await {
                sleep(RETRY_DELAY).await;
            }
        };
        let start = Instant::now();
        let has_ended = tokio::select! {
            biased;
            () = end => true,
            () = eviction => false,
        };
        if has_ended {
            debug!(after = ?start.elapsed(), "lost: the liveness connection has ended too");
        } else {
            debug!(?window, "evicted: the liveness connection stays open");
        }
        has_ended
    }
}

async fn subscribe(options: Arc<Options>) -> Result<Events, Error> {
    let events = loop {
        let subscribed = EventsBuilder::new(Arc::clone(&options)).once().subscribe().await;
        match subscribed.inspect_err(|error| debug!(%error, "cannot open a liveness connection")) {
            Err(error) if error.is_unreachable() => sleep(RETRY_DELAY).await,
            result => break result?,
        }
    };
    // In an outage, the HA socket must time out first. A command can double its limit.
    if let Some(fd) = events.fd() {
        let _not_tcp = socket::set_silence_limit(fd, 3 * SILENCE_LIMIT);
    }
    Ok(events)
}

/// Whether a new connection is refused, or its handshake is cut off or gets no reply.
async fn admits_nobody(options: &Options) -> bool {
    let handshake = with_connect_timeout(options, connect(options, ClientKind::Maapi)).await;
    handshake.is_err_and(|error| error.is_turned_away())
}

/// Probes whether the daemon is running. Nothing is sent, so no other client is disturbed.
///
/// The kernel still accepts connections for a daemon that is exiting, so the probe waits briefly to
/// see whether it is closed.
async fn is_alive(options: &Options) -> bool {
    const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
    const EXIT_GRACE: Duration = Duration::from_millis(200);
    let opening = socket::open(&options.endpoint);
    let Ok(Ok((mut probe, place))) = timeout(CONNECT_TIMEOUT, opening).await else {
        debug!("lost: no liveness connection is open, and the daemon accepts no connection");
        return false;
    };
    // A running daemon stays silent. One that is starting sends a byte.
    let rejection = async {
        match socket::check_listener(&mut probe, place, &options.trust).await {
            Err(untrusted @ Refusal::Untrusted { .. }) => Err(untrusted),
            _ => Ok(probe.read_u8().await),
        }
    };
    let Ok(read) = timeout(EXIT_GRACE, rejection).await else {
        debug!(window = ?EXIT_GRACE, "evicted: no liveness connection is open, and a new connection stays open");
        return true;
    };
    debug!(?read, "lost: no liveness connection is open, and a new one is rejected or not trusted");
    false
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use quorate_fixtures::confd::FakeConfd;
    use rustix::net::sockopt::{tcp_keepidle, tcp_user_timeout};

    use super::*;
    use crate::Client;

    /// Only a real network shows the effect of these options.
    #[tokio::test]
    async fn connection_outlasts_the_ha_socket_and_is_probed_only_after_a_reset() {
        let daemon = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
        let builder = Client::builder().tcp(daemon.tcp_addr().unwrap().to_string());
        let builder = builder.trust_any_listener(true);
        let options = builder.into_options().unwrap();
        for was_reset in [false, true] {
            let events = subscribe(Arc::clone(&options)).await.unwrap();
            let fd = events.fd().unwrap().try_clone_to_owned().unwrap();
            let limit = Duration::from_millis(tcp_user_timeout(&fd).unwrap().into());
            assert!(limit > 2 * SILENCE_LIMIT);
            let witness = Witness::Open(Box::new(events));
            assert_eq!(witness.daemon_has_gone(&options, was_reset).now_or_never(), None);
            assert_eq!(tcp_keepidle(&fd).unwrap() < PROBE_WINDOW, was_reset);
        }
    }
}
