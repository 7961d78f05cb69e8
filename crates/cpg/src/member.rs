use std::sync::Arc;
use std::time::Duration;
use std::{fmt, mem};

use bytes::Bytes;
use qbipc::engine::{Hint, Item, Reader, Transport};
use quorate_codec::cpg::{
    Address, Call, Cpg, Event, Fragments, GroupName, JoinFlags, Leave, Mcast, PayloadTooLong,
    Request, Topic,
};
use quorate_support::timer::{Timer, timeout};

use crate::Error;
use crate::confirmations::{Confirmations, Delivered};

/// The longest message that a [`Member`] sends in one piece: 1,040,000 bytes.
///
/// No join can split such a message: a member that joins meanwhile receives it, or has joined after it. A
/// [merge](crate#messages-around-a-merge) can still lose it. The limit can be [lower over sockets](crate#messages-over-sockets).
///
/// It is just below libcpg's, [`MAX_PAYLOAD`](crate::MAX_PAYLOAD). A message of that size can take all the
/// room that corosync's flow control keeps free, which makes corosync drop later messages.
pub const MAX_UNFRAGMENTED: usize = 1_040_000;

/// The length of a fragment. Several fit into the send window, so that the ring does not wait for the next.
pub(crate) const FRAGMENT: usize = 256 * 1024;

/// The sending half of a group membership. Created by [`Client::join`](crate::Client::join),
/// together with its [`Events`](crate::Events).
///
/// Clones are the same member. It is in the group until the [`Events`](crate::Events) end or are
/// dropped, or it [leaves](Self::leave). It never rejoins by itself.
///
/// ```
/// use corosync_cpg::{Client, Event};
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cpg)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let (member, mut events) = client.join("example").await?;
/// member.send("hello").await?;
/// while let Some(event) = events.next().await {
///     match event? {
///         Event::Message(message) if message.from == member.address() => break,
///         Event::Message(message) => println!("{}: {:?}", message.from, message.payload),
///         Event::Missed { from, .. } => eprintln!("missed a message from {from}"),
///         _ => {}
///     }
/// }
/// member.leave().await?;
/// # Ok(())
/// # }
/// ```
///
/// # Order
///
/// A member's messages are delivered to all members, including itself, in the order in which the
/// sends were first polled. A daemon that [other programs overload](crate#messages-under-overload) can
/// drop some.
#[derive(Clone)]
pub struct Member {
    client: qbipc::engine::Client<Cpg>,
    group: GroupName,
    us: Address,
    confirmations: Arc<Confirmations>,
    max_message: usize,
    max_whole: usize,
}

/// The maximum size of the headers before an event's payload, in bytes. A request's are shorter.
const EVENT_HEAD: usize = 200;

/// The hint for a message that was not confirmed in time.
const UNCONFIRMED: Hint = Hint::new(
    "possible causes: no other task reads this member's `Events`, or corosync is forming a ring, \
     paused or overloaded; allow more time",
)
.with_setting(crate::Setting::CallTimeout);

/// The hint for a send that timed out while a fragmented message was sent again and again.
const RESTARTED: Hint = Hint::new(
    "each change of the group's members restarts one, and the ring may also be slow or forming; send \
     shorter messages, or allow more time",
)
.with_setting(crate::Setting::CallTimeout);

/// The hint for a message that is longer than the member's own limit.
const RAISE_LIMIT: Hint = Hint::new("split the message, or raise the limit of every member")
    .with_setting(crate::Setting::MaxMessage);

/// The hint for a message that [`Member::try_send`] would have to fragment.
const UNFRAGMENTED: Hint = Hint::new("use `send`, which fragments it");

/// The hint for a confirmation that met the echo of another message.
const DROPPED: Hint = Hint::new(
    "corosync has dropped this message or an earlier one, and delivered a later one in its place",
);

/// The error returned by [`Member::try_send`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum TrySendError {
    /// The message would have to wait, as for the [window](crate::Builder::send_window) or the daemon's
    /// flow control. Contains the unsent message.
    Full(Bytes),
    /// The message is too long for one request, or the membership has ended.
    Failed(Error),
}

impl Member {
    pub(crate) fn new(
        client: qbipc::engine::Client<Cpg>,
        group: GroupName,
        us: Address,
        confirmations: Arc<Confirmations>,
        max_message: usize,
    ) -> Self {
        let max_whole = max_whole(client.largest_request().unwrap_or(usize::MAX));
        Self { client, group, us, confirmations, max_message, max_whole }
    }

    /// Returns this member's node and process id.
    pub fn address(&self) -> Address {
        self.us
    }

    /// Returns the name of the group.
    pub fn group(&self) -> &GroupName {
        &self.group
    }

    /// Returns the transport that the daemon chose, or `None` once the membership has ended.
    pub fn transport(&self) -> Option<Transport> {
        self.client.transport()
    }

    /// Returns a handle to the same member whose calls use `timeout`; `None` disables the deadline.
    #[must_use]
    pub fn with_timeout(&self, timeout: impl Into<Option<Duration>>) -> Self {
        Self { client: self.client.with_timeout(timeout), ..self.clone() }
    }

    /// Sends a message to the group, waiting while the member's [window](crate::Builder::send_window) is
    /// full or the daemon applies flow control. Returns once the message is queued.
    ///
    /// On a multi-threaded runtime, wake-ups of a busy daemon are batched: one per 256 KiB or 32
    /// messages, or when the member's task runs. A `current_thread` runtime makes one system call per
    /// message. If the daemon is some hundred messages behind, further ones wait until the runtime
    /// runs again.
    ///
    /// Queued does not mean delivered: see [`send_confirmed`](Self::send_confirmed). If the
    /// [`Events`](crate::Events) are dropped right after, the connection stays open until the daemon has
    /// read the message, for up to 5 s. A whole message of more than 256 KiB keeps it open until it is
    /// delivered or [dropped for good](crate#messages-under-overload), for up to the [call timeout](crate::Builder::call_timeout). The runtime's shutdown waits
    /// for that, so `main` may return. Before [`std::process::exit`], call [`leave`](Self::leave).
    ///
    /// A message of more than [`MAX_UNFRAGMENTED`] bytes is sent in fragments, between which this member sends
    /// nothing else. If the membership changes meanwhile, it is sent again from the start, until the
    /// deadline; it is delivered once. A member that joins after the daemon has accepted the last fragment
    /// can [miss it](crate::Event::Missed).
    ///
    /// # Errors
    ///
    /// - [`Timeout`](crate::ErrorKind::Timeout): the daemon did not accept the message before the
    ///   deadline. The error counts the restarts of fragmented messages.
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput): the message exceeds
    ///   [`Builder::max_message`](crate::Builder::max_message).
    /// - [`Closed`](crate::ErrorKind::Closed): the membership has ended.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the message is delivered whole or not at all. Other messages keep
    /// their order.
    #[doc(alias = "cpg_mcast_joined")]
    #[doc(alias = "cpg_zcb_mcast_joined")]
    #[doc(alias = "cpg_zcb_alloc")]
    #[doc(alias = "cpg_zcb_free")]
    #[doc(alias = "cpg_guarantee_t")]
    #[doc(alias = "CPG_TYPE_UNORDERED")]
    #[doc(alias = "CPG_TYPE_FIFO")]
    #[doc(alias = "CPG_TYPE_AGREED")]
    #[doc(alias = "CPG_TYPE_SAFE")]
    pub async fn send(&self, payload: impl Into<Bytes>) -> Result<(), Error> {
        let call = self.call(payload.into(), None)?;
        let restarts = self.confirmations.restarts();
        self.client
            .send(call)
            .await
            .map_err(|error| self.name_restarts(self.explain(error), restarts))
    }

    /// Sends a copy of borrowed bytes, such as `b"hi"` or `&buffer[..len]`.
    ///
    /// # Errors
    ///
    /// See [`send`](Self::send).
    ///
    /// # Cancel safety
    ///
    /// See [`send`](Self::send).
    pub async fn send_slice(&self, payload: &[u8]) -> Result<(), Error> {
        self.send(Bytes::copy_from_slice(payload)).await
    }

    /// Tries to send a message without waiting. It never overtakes pending sends of this member.
    ///
    /// The limit is [`MAX_UNFRAGMENTED`] bytes, and can be [lower](crate#messages-over-sockets) over sockets.
    ///
    /// # Errors
    ///
    /// See [`TrySendError`]. On error the message is not delivered, unless the connection ends while
    /// it is written: see [`Error::may_have_executed`].
    #[doc(alias = "cpg_flow_control_state_get")]
    #[doc(alias = "cpg_flow_control_state_t")]
    #[doc(alias = "CPG_FLOW_CONTROL_ENABLED")]
    #[doc(alias = "CPG_FLOW_CONTROL_DISABLED")]
    pub fn try_send(&self, payload: impl Into<Bytes>) -> Result<(), TrySendError> {
        let payload = payload.into();
        let failed = TrySendError::Failed;
        let len = payload.len();
        self.admit(len).map_err(failed)?;
        if len > self.max_whole {
            let error = Error::invalid_input(PayloadTooLong { len, most: self.max_whole });
            return Err(failed(error.with_hint(UNFRAGMENTED)));
        }
        let message = Mcast::new(payload.clone()).map_err(Error::invalid_input).map_err(failed)?;
        match self.client.try_send(Call::Mcast(message, None)) {
            Ok(true) => Ok(()),
            Ok(false) => Err(TrySendError::Full(payload)),
            Err(error) => Err(failed(self.explain(error))),
        }
    }

    /// Sends a message, and returns its position in the group's order.
    ///
    /// It returns when [`Events`](crate::Events) yields that message, so another task has to read
    /// them. The daemon delivers as soon as the message is ordered: this does not prove that other
    /// members have it yet. If equal messages of this member are in flight, the call also waits until it
    /// is certain which of them has arrived.
    ///
    /// ```
    /// # use corosync_cpg::Client;
    /// # use quorate_fixtures::corosync::{FakeCorosync, engine::ServiceName};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let fake = FakeCorosync::start([1, 2, 3])?;
    /// # let builder = Client::builder().service(fake.name_of(ServiceName::Cpg));
    /// # let client = builder.server_uids([fake.uid()]).connect().await?;
    /// let (member, mut events) = client.join("example").await?;
    /// tokio::spawn(async move {
    ///     while let Some(Ok(event)) = events.next().await {
    ///         println!("{event:?}");
    ///     }
    /// });
    /// let delivered = member.send_confirmed("hello").await?;
    /// assert_eq!(delivered.position, 0);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`send`](Self::send). The deadline also covers delivery. After
    /// [`Timeout`](crate::ErrorKind::Timeout) or [`Closed`](crate::ErrorKind::Closed) the message may
    /// still be delivered, so a retry can duplicate it: see [`Error::may_have_executed`]. Returns
    /// [`Protocol`](crate::ErrorKind::Protocol) if the daemon has
    /// [dropped](crate#messages-under-overload) this message, or one that cannot be told from it. That shows
    /// only when a later message of this member arrives; without one, the call times out.
    ///
    /// # Cancel safety
    ///
    /// See [`send`](Self::send).
    ///
    /// # Panics
    ///
    /// With a deadline, panics in a tokio runtime that does not have time enabled.
    pub async fn send_confirmed(&self, payload: impl Into<Bytes>) -> Result<Delivered, Error> {
        let mut confirmation = self.confirmations.wait();
        let call = self.call(payload.into(), Some(confirmation.mark))?;
        let restarts = self.confirmations.restarts();
        let confirmed = async {
            self.client.send(call).await?;
            match (&mut confirmation.outcome).await {
                Ok(Some(delivered)) => Ok(delivered),
                Ok(None) => Err(Error::unexpected_reply("MCAST").with_hint(DROPPED)),
                Err(_) => Err(self.client.closed().await.with_may_have_executed(true)),
            }
        };
        let outcome = match self.client.timeout() {
            None => confirmed.await,
            Some(within) => timeout(within, confirmed)
                .await
                .unwrap_or_else(|_| Err(Error::not_answered("MCAST", Some(within)))),
        };
        outcome.map_err(|error| {
            let is_unconfirmed = error.is_timeout() && error.may_have_executed();
            let error =
                if is_unconfirmed { error.with_hint(UNCONFIRMED) } else { self.explain(error) };
            self.name_restarts(error, restarts)
        })
    }

    /// Leaves the group, and waits until that has taken effect.
    ///
    /// A send on any clone either precedes the leave, or fails with
    /// [`Closed`](crate::ErrorKind::Closed) and is not delivered.
    ///
    /// The [`Events`](crate::Events) yield everything that was ordered before, and end with the
    /// configuration in which this member has left. They need not be read meanwhile. If this call
    /// fails before that configuration arrives, they end with an error instead. Any message that corosync
    /// has [dropped](crate::Event::Dropped) is reported by then.
    ///
    /// Other members learn that it [left](crate::Reason::Leave). Without this, the reason is
    /// [`ProcDown`](crate::Reason::ProcDown) when the connection is closed.
    ///
    /// # Errors
    ///
    /// Returns [`Closed`](crate::ErrorKind::Closed) if the membership ends for another reason before the
    /// leave has taken effect, and [`Timeout`](crate::ErrorKind::Timeout) if the deadline passes first.
    /// Messages that this member has sent may then be lost, and sends that are still waiting fail.
    ///
    /// The member leaves even on error, because its connection is closed. If the daemon has not read all
    /// its messages, the connection stays open for them as after a [`send`](Self::send).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after it was polled, the member still leaves: its connection closes
    /// once the calls in flight complete. Other members may then see
    /// [`ProcDown`](crate::Reason::ProcDown), and the [`Events`](crate::Events) may end with neither
    /// the last configuration nor an error.
    #[doc(alias = "cpg_leave")]
    pub async fn leave(self) -> Result<(), Error> {
        let deadline = self.deadline();
        let leaving = async { self.confirm_leave(self.request_leave().await?, &deadline).await };
        self.leave_and_close(leaving).await
    }

    /// Like [`leave`](Self::leave), but succeeds if the daemon has accepted the request, even if that
    /// does not take effect in time. For a caller that has no message in flight, and so loses nothing.
    ///
    /// # Errors
    ///
    /// Fails if the membership has ended, or the daemon does not accept the request.
    ///
    /// # Cancel safety
    ///
    /// See [`leave`](Self::leave).
    #[doc(hidden)]
    pub async fn leave_unconfirmed(self) -> Result<(), Error> {
        let deadline = self.deadline();
        let leaving = async {
            let _ = self.confirm_leave(self.request_leave().await?, &deadline).await;
            Ok(())
        };
        self.leave_and_close(leaving).await
    }

    async fn leave_and_close(
        &self,
        leaving: impl Future<Output = Result<(), Error>>,
    ) -> Result<(), Error> {
        if !self.confirmations.leave() {
            return Err(self.explain(self.client.close_error()));
        }
        // On cancellation, this guard is dropped after the future below. An unsent request is thus
        // cancelled first, and does not keep the connection open.
        let guard = CancelGuard(self);
        let left = leaving.await.map_err(|error| self.explain(error));
        mem::forget(guard);
        if let Err(error) = &left {
            self.client.close_with(error.clone());
        }
        self.client.close_now();
        left
    }

    fn deadline(&self) -> Timer {
        Timer::after(self.client.timeout().unwrap_or(Duration::MAX))
    }

    /// Returns a second reader of the member's subscription, because nobody may be reading the first.
    /// It skips messages when it falls behind, but always yields the latest configuration.
    async fn request_leave(&self) -> Result<Reader<Cpg>, Error> {
        let (group, pid) = (self.group.clone(), self.us.pid);
        let topic = Topic { group: group.clone(), pid, flags: JoinFlags::empty() };
        let reader = self.client.subscribe_latest(topic).await?;
        // The daemon silently drops messages that follow a LEAVE. Another thread may have passed
        // `admit` already, so the engine has to reject them too.
        let leave = Call::Request(Request::Leave(Leave { group, pid }));
        self.client.send_last(leave).await.map_err(left_anyway)?;
        Ok(reader)
    }

    /// Waits for the configuration in which this member has left.
    async fn confirm_leave(&self, mut reader: Reader<Cpg>, deadline: &Timer) -> Result<(), Error> {
        let left = async {
            while let Some(item) = reader.next().await {
                if matches!(item?, Item::Event(Event::Confchg(now)) if !now.members.contains(&self.us))
                {
                    return Ok(());
                }
            }
            Err(self.client.close_error())
        };
        timeout(deadline.remaining(), left)
            .await
            .unwrap_or_else(|_| Err(Error::not_answered("LEAVE", self.client.timeout())))
            .map_err(left_anyway)
    }

    /// Returns whether the membership has ended.
    pub fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    /// Waits until the membership has ended, and returns the reason.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn closed(&self) -> Error {
        self.explain(self.client.closed().await)
    }

    pub(crate) fn connect_options(&self) -> crate::ConnectOptions {
        self.client.connect_options()
    }

    /// Checks that a message of `len` bytes can be sent.
    #[inline]
    fn admit(&self, len: usize) -> Result<(), Error> {
        if len > self.max_message {
            let error = Error::invalid_input(PayloadTooLong { len, most: self.max_message });
            return Err(error.with_hint(RAISE_LIMIT));
        }
        if self.confirmations.has_left() {
            return Err(self.explain(self.client.close_error()));
        }
        Ok(())
    }

    /// Adds what the engine does not know: why the program has ended the membership, and what a
    /// member waits for.
    #[cold]
    fn explain(&self, error: Error) -> Error {
        let error = explain_timeout(error);
        if self.confirmations.are_events_dropped() {
            let hint = Hint::new("join again, and keep reading them");
            error.with_close_reason("the member has left because its `Events` were dropped", hint)
        } else if self.confirmations.has_left() {
            error.with_close_reason("`leave` was called on this member", Hint::new("join again"))
        } else {
            error
        }
    }

    /// Adds the restarts of fragmented messages to a timeout, if there were any since the count was `before`.
    #[cold]
    fn name_restarts(&self, error: Error, before: usize) -> Error {
        let count = self.confirmations.restarts().wrapping_sub(before);
        if count == 0 || !error.is_timeout() {
            return error;
        }
        let restarts = if count == 1 { "restart" } else { "restarts" };
        let context = format_args!("after {count} {restarts} of a fragmented message");
        error.with_context(context).with_hint(RESTARTED)
    }

    fn call(&self, payload: Bytes, mark: Option<u64>) -> Result<Call, Error> {
        let len = payload.len();
        self.admit(len)?;
        if len > self.max_whole {
            let parts = Fragments::new(payload).map_err(Error::invalid_input)?;
            let parts = parts.in_parts_of(self.max_whole.min(FRAGMENT));
            return Ok(Call::Fragments(parts.into(), mark));
        }
        Ok(Call::Mcast(Mcast::new(payload).map_err(Error::invalid_input)?, mark))
    }
}

/// Adds the possible causes to the timeout of a call that needs the whole ring.
pub(crate) fn explain_timeout(error: Error) -> Error {
    const HINT: Hint = Hint::new(
        "possible causes: corosync is forming a ring or waiting for a quorum device, or is paused or \
         overloaded; allow more time",
    )
    .with_setting(crate::Setting::CallTimeout);
    if error.is_timeout() { error.with_hint(HINT) } else { error }
}

/// Marks the error of a leave that has begun. The member leaves even if the request was never sent.
pub(crate) fn left_anyway(error: Error) -> Error {
    error.with_may_have_executed(true).with_retryable(false)
}

/// Returns the longest payload that fits into both a request and an event, assuming that the
/// daemon's socket buffers are as large as the client's.
fn max_whole(largest_request: usize) -> usize {
    MAX_UNFRAGMENTED.min(largest_request.saturating_sub(EVENT_HEAD))
}

/// Closes the connection of a member whose leave is cancelled, without waiting for it.
struct CancelGuard<'a>(&'a Member);

impl Drop for CancelGuard<'_> {
    fn drop(&mut self) {
        self.0.confirmations.cancel_leave();
        self.0.client.begin_close();
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("group", &self.group).field("address", &self.us).finish()
    }
}

impl fmt::Display for TrySendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full(_) => {
                f.write_str("the daemon is not accepting messages right now; this one was not sent")
            }
            Self::Failed(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for TrySendError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Full(_) => None,
            Self::Failed(error) => error.source(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_messages_are_as_long_as_the_connection_carries() {
        assert_eq!(max_whole(1 << 20), MAX_UNFRAGMENTED);
        // The socket transport, with a `net.core.wmem_max` of 64 KiB.
        assert_eq!(max_whole(2 * 65_536 - 32), 130_840);
    }
}
