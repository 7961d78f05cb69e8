//! Drives the protocol over connections to the daemon.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use corosync_quorum::{Event as QuorumEvent, QuorumType, Track, TrackFlags};
use futures_core::Stream;
use quorate_codec::Backoff;
use tokio::time::{Instant, Sleep, sleep};

use super::protocol::{Protocol, Quorum};
use super::{Builder, Event, SendError, View, ViewId};
use crate::{Address, Bytes, Error, Events, GroupName, Member, TrySendError};

/// How long to wait for progress before suspecting a lost frame. Doubles up to [`MAX_STALL`].
const MIN_STALL: Duration = Duration::from_secs(2);
const MAX_STALL: Duration = Duration::from_secs(64);

type Pending<T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send>>;

/// A membership in a group, as a [`Stream`] of [`Event`]s. See the [module documentation](super).
///
/// It rejoins by itself after corosync has restarted. It makes progress only while it is polled, and
/// leaves the group when it is dropped.
#[must_use = "the process leaves the group when this is dropped"]
pub struct Group {
    builder: Builder,
    name: GroupName,
    protocol: Protocol,
    state: State,
    backoff: Backoff,
    /// Why the connection ended. Yielded after the end of the view.
    error: Option<Error>,
    /// The task that waits for an event.
    waker: Option<Waker>,
}

enum State {
    Joined(Box<Connection>),
    Rejoining(Pending<Box<Connection>>),
    Failed,
}

impl Group {
    /// Joins a group on the local corosync with the default settings.
    ///
    /// # Errors
    ///
    /// See [`Builder::join`].
    ///
    /// # Cancel safety
    ///
    /// See [`Builder::join`].
    pub async fn join(group: impl AsRef<[u8]>) -> Result<Self, Error> {
        Self::builder().join(group).await
    }

    /// Returns a builder.
    pub fn builder() -> Builder {
        Builder::new()
    }

    pub(super) async fn start(builder: Builder, name: GroupName) -> Result<Self, Error> {
        let mut backoff = builder.rejoin.backoff();
        let connection = loop {
            match Connection::open(builder.clone(), name.clone()).await {
                Err(error)
                    if builder.rejoin.covers_first()
                        && (error.is_retryable() || error.is_closed()) =>
                {
                    sleep(backoff.pause().ok_or(error)?).await;
                }
                outcome => break outcome?,
            }
        };
        let (protocol, state) = (Protocol::new(builder.limits), State::Failed);
        let mut group = Self { builder, name, protocol, state, backoff, error: None, waker: None };
        group.joined(connection);
        Ok(group)
    }

    /// Returns the node and process id of this member.
    pub fn address(&self) -> Address {
        self.protocol.address()
    }

    /// Returns the view of the last [`Event::View`]; `None` after [`Event::Ended`].
    pub fn view(&self) -> Option<&View> {
        self.protocol.view()
    }

    /// Contributes this member's state to a view, without waiting. Does nothing if that view has ended.
    ///
    /// Every member receives every state. If they are large, share a version number, and let one member
    /// [`send`](Self::send) what others lack.
    ///
    /// # Errors
    ///
    /// [`SendError::TooLong`] or [`SendError::AlreadyShared`].
    pub fn share(&mut self, view: ViewId, state: impl Into<Bytes>) -> Result<(), SendError> {
        self.protocol.share(view, state.into()).map(|()| self.wake())
    }

    /// Queues a message for the members of the current view, without waiting. It goes out as this
    /// group is polled, and either [`Event::Confirmed`] or [`Event::Ended`] follows.
    ///
    /// # Errors
    ///
    /// [`SendError::NotReady`], [`SendError::Full`] or [`SendError::TooLong`].
    pub fn send(&mut self, payload: impl Into<Bytes>) -> Result<(), SendError> {
        self.protocol.send(payload.into()).map(|()| self.wake())
    }

    /// Waits for the next event, and acknowledges the messages returned so far.
    ///
    /// # Errors
    ///
    /// If the attempts to [rejoin](Builder::rejoin) are used up, or a member exceeds
    /// [`max_payload`](Builder::max_payload). After that it returns `None`.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    fn joined(&mut self, connection: Box<Connection>) {
        let quorum = if connection.quorum.is_some() { Quorum::Unknown } else { Quorum::Always };
        self.protocol.joined(connection.member.address(), quorum);
        self.state = State::Joined(connection);
    }

    fn fail(&mut self, error: Error) {
        self.protocol.disconnected();
        (self.state, self.error) = (State::Failed, Some(error));
    }

    fn rejoin(&mut self, error: Error) {
        self.fail(error);
        if let Some(delay) = self.backoff.pause() {
            let open = Connection::open(self.builder.clone(), self.name.clone());
            self.state = State::Rejoining(Box::pin(async move {
                sleep(delay).await;
                open.await
            }));
        }
    }
}

impl Stream for Group {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        // Input is handled only when no event is queued, so the protocol is never in a later view
        // than the caller.
        loop {
            if let Some(event) = this.protocol.poll_event() {
                return Poll::Ready(Some(Ok(event)));
            }
            match (&mut this.state, this.error.take()) {
                (State::Failed, error) => return Poll::Ready(error.map(Err)),
                (_, Some(error)) => return Poll::Ready(Some(Ok(Event::Disconnected(error)))),
                (State::Rejoining(open), None) => match ready!(open.as_mut().poll(cx)) {
                    Ok(connection) => this.joined(connection),
                    Err(error) => this.rejoin(error),
                },
                (State::Joined(connection), None) => {
                    match connection.poll(&mut this.protocol, cx) {
                        Poll::Ready(Ok(())) => {}
                        Poll::Ready(Err(Failure::Fatal(error))) => this.fail(error),
                        Poll::Ready(Err(Failure::Lost(error))) => {
                            this.backoff.lost_after(connection.opened.elapsed());
                            this.rejoin(error);
                        }
                        Poll::Pending => {
                            this.waker = Some(cx.waker().clone());
                            return Poll::Pending;
                        }
                    }
                }
            }
        }
    }
}

impl fmt::Debug for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group")
            .field("name", &self.name)
            .field("address", &self.address())
            .field("view", &self.view())
            .finish_non_exhaustive()
    }
}

/// One membership, from joining until it is lost.
struct Connection {
    member: Member,
    events: Events,
    /// `None` without a quorum provider.
    quorum: Option<Track>,
    /// A frame that waits for flow control.
    sending: Option<Pending<()>>,
    opened: Instant,
    progress: Option<(u64, u64)>,
    stall_after: Duration,
    stall: Pin<Box<Sleep>>,
}

enum Failure {
    Lost(Error),
    Fatal(Error),
}

impl Connection {
    async fn open(builder: Builder, name: GroupName) -> Result<Box<Self>, Error> {
        let client = builder.quorum.connect().await?;
        let quorum = match client.quorum_type().await? {
            QuorumType::Free => None,
            _ => Some(client.track(TrackFlags::CHANGES).await?),
        };
        let (member, events) = crate::join::join(&builder.cpg, name).await?;
        Ok(Box::new(Self {
            member,
            events,
            quorum,
            sending: None,
            opened: Instant::now(),
            progress: None,
            stall_after: MIN_STALL,
            stall: Box::pin(sleep(MIN_STALL)),
        }))
    }

    /// Sends what it can, and hands the protocol one input.
    fn poll(&mut self, protocol: &mut Protocol, cx: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        if let Some(track) = &mut self.quorum {
            if let Poll::Ready(Some(event)) = Pin::new(track).poll_next(cx) {
                match event.map_err(Failure::Lost)? {
                    QuorumEvent::Quorum(now) => {
                        protocol.handle_quorum(now.ring_id.seq, now.quorate);
                    }
                    QuorumEvent::V0(now) => protocol.handle_quorum(now.ring_seq, now.quorate),
                    _ => {}
                }
                return Poll::Ready(Ok(()));
            }
        }
        // One frame per input: a window of frames sent at once would push its echoes out of the cache.
        let sent = self.poll_send(protocol, cx).map_err(Failure::Lost)?.is_ready();
        // Neither stream ends without an error.
        if let Poll::Ready(Some(event)) = Pin::new(&mut self.events).poll_next(cx) {
            let event = event.map_err(Failure::Lost)?;
            return Poll::Ready(protocol.handle_event(event).map_err(Failure::Fatal));
        }
        if sent {
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_stall(protocol.progress(), cx));
        protocol.handle_timeout();
        Poll::Ready(Ok(()))
    }

    /// Ready if it has sent a frame, or has to be called again.
    fn poll_send(
        &mut self,
        protocol: &mut Protocol,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), Error>> {
        if let Some(sending) = &mut self.sending {
            ready!(sending.as_mut().poll(cx))?;
            self.sending = None;
        }
        let Some(frame) = protocol.poll_transmit() else { return Poll::Pending };
        match self.member.try_send(frame) {
            Ok(()) => {}
            Err(TrySendError::Failed(error)) => return Poll::Ready(Err(error)),
            Err(TrySendError::Full(frame)) => {
                let member = self.member.clone();
                self.sending = Some(Box::pin(async move { member.send(frame).await }));
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_stall(&mut self, progress: Option<(u64, u64)>, cx: &mut Context<'_>) -> Poll<()> {
        if progress != self.progress {
            self.progress = progress;
            self.arm(MIN_STALL);
        }
        if progress.is_none() {
            return Poll::Pending;
        }
        ready!(self.stall.as_mut().poll(cx));
        self.arm(MAX_STALL.min(2 * self.stall_after));
        Poll::Ready(())
    }

    fn arm(&mut self, after: Duration) {
        self.stall_after = after;
        self.stall.as_mut().reset(Instant::now() + after);
    }
}
