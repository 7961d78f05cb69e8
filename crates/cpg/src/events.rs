use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_core::Stream;
use qbipc::engine::{Client, EventFd, Hint, Item, Reader, Setting};
use quorate_codec::cpg::{
    Address, Assembler, Bounds, Confchg, Cpg, Dropped, Event as Wire, FragmentType, PartialDeliver,
    TotemConfchg,
};

use crate::confirmations::{Confirmations, Delivered};
use crate::event::Discarded;
use crate::{Builder, Configuration, Error, Event, Message};

/// A [`Stream`] of a group's events, in the order that all members see. Created by
/// [`Client::join`](crate::Client::join).
///
/// When the membership ends, it yields the reason as an error, then `None`. After a successful
/// [`leave`](crate::Member::leave) it ends without an error. Dropping it leaves the group.
///
/// # Gaps
///
/// Missing a message that the daemon has delivered ends the membership: the stream yields everything
/// before the gap, then [`Overflowed`](crate::ErrorKind::Overflowed), and ends. Join again, and copy the
/// state from another member. The causes are:
///
/// - The event queue, which fills whether or not it is read, exceeds
///   [`event_capacity`](crate::Builder::event_capacity) or [`event_bytes`](crate::Builder::event_bytes).
/// - A fragmented message is inconsistent, or exceeds [`max_message`](crate::Builder::max_message),
///   [`max_assemblies`](crate::Builder::max_assemblies) or
///   [`max_assembly_bytes`](crate::Builder::max_assembly_bytes). Cancelled messages do not count.
///
/// The end of a fragmented message without its start does not end the membership. It is reported as
/// [`Event::Missed`].
///
/// The daemon itself can drop a message too. [Under overload](crate#messages-under-overload), its sender
/// gets [`Event::Dropped`]. Nothing reports a message that is lost [around a merge](crate#messages-around-a-merge),
/// or that is too long [for a socket](crate#messages-over-sockets).
///
/// Every configuration contains this member, except the last one after it has left. If the daemon
/// removes it unexpectedly, the stream ends with [`Overflowed`](crate::ErrorKind::Overflowed) too.
#[derive(Debug)]
#[doc(alias = "cpg_context_get")]
#[doc(alias = "cpg_context_set")]
#[must_use = "the process leaves the group when this is dropped"]
pub struct Events {
    client: Client<Cpg>,
    /// `None` once the process has left the group.
    reader: Option<Reader<Cpg>>,
    missed: Option<Error>,
    us: Address,
    assembler: Assembler,
    confirmations: Arc<Confirmations>,
    view: u64,
    configuration: Option<Configuration>,
    position: u64,
    /// The number of this member's own messages and fragments so far.
    echoes: u64,
    /// The event that has revealed dropped messages, and follows their report.
    after_dropped: Option<Event>,
    ring: Option<TotemConfchg>,
    /// A ring that arrived before the first configuration, and is held back until after it.
    early_ring: Option<TotemConfchg>,
    bounds: Bounds,
    peak_assemblies: usize,
    keep_alive: bool,
    unresponsive: bool,
}

impl Events {
    pub(crate) fn new(
        client: Client<Cpg>,
        reader: Reader<Cpg>,
        us: Address,
        builder: &Builder,
        confirmations: Arc<Confirmations>,
    ) -> Self {
        Self {
            client,
            reader: Some(reader),
            missed: None,
            us,
            assembler: Assembler::new(builder.bounds),
            confirmations,
            view: 0,
            configuration: None,
            position: 0,
            echoes: 0,
            after_dropped: None,
            ring: None,
            early_ring: None,
            bounds: builder.bounds,
            peak_assemblies: 0,
            keep_alive: builder.keep_alive.is_some(),
            unresponsive: false,
        }
    }

    /// Receives the next event, or `None` once the stream has ended.
    ///
    /// Equivalent to `StreamExt::next`.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then `None`. See [`Events`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    #[doc(alias = "cpg_dispatch")]
    #[doc(alias = "dispatch")]
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Receives the next event without waiting, or `None` if there is none.
    ///
    /// It polls the connection itself, so it works whether or not the runtime runs.
    ///
    /// It also returns `None` once the stream has ended, as after [`leave`](crate::Member::leave). The
    /// [descriptor](Self::event_fd) then stays readable, so stop polling it.
    ///
    /// # Errors
    ///
    /// Yields at most one error, then `None`. See [`Events`].
    #[doc(alias = "CS_DISPATCH_ONE_NONBLOCKING")]
    pub fn try_next(&mut self) -> Result<Option<Event>, Error> {
        if let Some(reader) = self.reader.as_ref().filter(|_| self.keep_alive) {
            reader.catch_up();
        }
        loop {
            if let Some(event) = self.pending() {
                return Ok(Some(event));
            }
            let Some(reader) = &mut self.reader else {
                return self.missed.take().map_or(Ok(None), Err);
            };
            match reader.try_next() {
                Ok(None) => return Ok(self.liveness()),
                Ok(Some(item)) => {
                    if let Some(event) = self.event(item) {
                        return Ok(Some(event));
                    }
                }
                Err(error) => return self.ended(error).map_or(Ok(None), Err),
            }
        }
    }

    /// Returns a descriptor that is readable while events are pending, for event loops other than
    /// tokio's. When it is readable, call [`try_next`](Self::try_next) until that returns `None`.
    ///
    /// The descriptor stays readable once the membership has ended, as after
    /// [`leave`](crate::Member::leave), although `try_next` returns `None`. When
    /// [`Member::is_closed`](crate::Member::is_closed) is true, take the remaining events and stop
    /// polling it.
    ///
    /// While the runtime is idle, the descriptor does not become readable for [`Event::Unresponsive`].
    /// To notice a hung daemon then, also call `try_next` once per keep-alive interval.
    ///
    /// # Errors
    ///
    /// Fails if the descriptor limit is reached.
    #[doc(alias = "cpg_fd_get")]
    pub fn event_fd(&self) -> io::Result<EventFd> {
        self.client.event_fd()
    }

    /// Returns the most recently received ring.
    pub fn ring(&self) -> Option<&TotemConfchg> {
        self.ring.as_ref()
    }

    /// Iterates over members of the last configuration whose node is not in the last ring. They
    /// never respond; see [`Configuration::ghosts`].
    pub fn ghosts(&self) -> impl Iterator<Item = Address> {
        let last = self.configuration.iter().zip(&self.ring);
        last.flat_map(|(configuration, ring)| configuration.ghosts(ring))
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Event, Error>>> {
        loop {
            if let Some(event) = self.pending() {
                return Poll::Ready(Some(Ok(event)));
            }
            let Some(reader) = &mut self.reader else {
                return Poll::Ready(self.missed.take().map(Err));
            };
            let Poll::Ready(item) = Pin::new(reader).poll_next(cx) else {
                return self.liveness().map_or(Poll::Pending, |event| Poll::Ready(Some(Ok(event))));
            };
            match item {
                Some(Ok(item)) => {
                    if let Some(event) = self.event(item) {
                        return Poll::Ready(Some(Ok(event)));
                    }
                }
                Some(Err(error)) => return Poll::Ready(self.ended(error).map(Err)),
                None => return Poll::Ready(None),
            }
        }
    }

    /// Converts an item from the reader into an event. Returns `None` if there is nothing to yield.
    fn event(&mut self, item: Item<Wire>) -> Option<Event> {
        // A member's connection is never replaced, so there are no other items.
        let Item::Event(event) = item else { return None };
        match event {
            Wire::Deliver(event) => {
                let at = self.deliver();
                let dropped = self.confirm(event.from, Some(at));
                let message = Message { from: event.from, payload: event.payload, at };
                self.report(dropped, Some(Event::Message(message)))
            }
            Wire::PartialDeliver(part) => {
                let event = self.part(&part);
                let dropped = match &event {
                    Some(Event::Message(message)) => self.confirm(part.from, Some(message.at)),
                    _ => self.confirm(part.from, None),
                };
                self.report(dropped, event)
            }
            Wire::Confchg(change) => self.configuration(change),
            Wire::TotemConfchg(ring) => self.ring_changed(ring),
            Wire::FlowControl(_) => None,
            Wire::Unknown(event) => Some(Event::Unknown(event)),
        }
    }

    fn part(&mut self, part: &PartialDeliver) -> Option<Event> {
        let from = part.from;
        if part.kind == FragmentType::First && part.total == 0 {
            // The marker of a send window, which needs no room.
            self.assembler.left(from);
            return None;
        }
        self.peak_assemblies = self.peak_assemblies.max(self.assembler.under_way().0);
        match self.assembler.push(part) {
            Ok(None) if part.kind == FragmentType::Last => {
                Some(Event::Missed { from, len: part.total as usize })
            }
            Ok(payload) => {
                Some(Event::Message(Message { from, payload: payload?, at: self.deliver() }))
            }
            Err(reason) => {
                self.fail(Error::missed(Discarded { from, reason }).with_hint(self.hint(reason)));
                None
            }
        }
    }

    /// Passes on the position of a message, fragment or leave, if it is this member's own. Returns how many
    /// dropped messages precede it.
    fn confirm(&mut self, from: Address, at: Option<Delivered>) -> usize {
        if from != self.us {
            return 0;
        }
        let dropped = self.confirmations.yielded(self.echoes, at);
        self.echoes += 1;
        dropped
    }

    /// Returns `event`, or holds it back and reports the dropped messages that precede it.
    #[inline]
    fn report(&mut self, dropped: usize, event: Option<Event>) -> Option<Event> {
        if dropped == 0 {
            return event;
        }
        self.after_dropped = event;
        Some(Event::Dropped { count: dropped })
    }

    fn configuration(&mut self, change: Confchg) -> Option<Event> {
        let Confchg { members, joined, left, .. } = change;
        let mut dropped = 0;
        if !members.contains(&self.us) {
            if !self.confirmations.has_left() {
                let cause = "the daemon has removed this member, possibly with an earlier one that had the same pid";
                self.fail(Error::missed(cause).with_hint(Hint::new("join again")));
                return None;
            }
            dropped = self.confirm(self.us, None);
            // The daemon would go on delivering to a connection that has left.
            self.confirmations.end();
            self.reader = None;
        }
        left.iter().for_each(|(member, _)| self.assembler.left(*member));
        self.view += 1;
        let configuration = Configuration { view: self.view, members, joined, left };
        self.configuration = Some(configuration.clone());
        self.report(dropped, Some(Event::Configuration(configuration)))
    }

    /// Ends the membership. The member's calls report the same cause.
    fn fail(&mut self, error: Error) {
        self.client.close_with(error.clone());
        self.missed = Some(error);
        self.confirmations.end();
        self.reader = None;
    }

    /// Names the limit that a fragmented message has exceeded.
    fn hint(&self, reason: Dropped) -> Hint {
        let setting = match reason {
            Dropped::TooLong { .. } => Setting::MaxMessage,
            Dropped::TooMuch if self.peak_assemblies >= self.bounds.assemblies => {
                Setting::MaxAssemblies
            }
            Dropped::TooMuch => Setting::MaxAssemblyBytes,
            _ => return Hint::new("join again"),
        };
        Hint::new("join again, and raise the limit").with_setting(setting)
    }

    /// Returns an event to yield before polling the reader: `Responsive`, or one that was held back.
    #[inline]
    fn pending(&mut self) -> Option<Event> {
        if self.after_dropped.is_some() {
            return self.after_dropped.take();
        }
        if self.unresponsive { self.liveness() } else { self.held_ring() }
    }

    /// Reports a change in whether the daemon answers keep-alives.
    fn liveness(&mut self) -> Option<Event> {
        let reader = self.reader.as_ref().filter(|_| self.keep_alive)?;
        let unresponsive = reader.view().is_none();
        if unresponsive == self.unresponsive || self.client.is_closed() {
            return None;
        }
        self.unresponsive = unresponsive;
        Some(if unresponsive { Event::Unresponsive } else { Event::Responsive })
    }

    /// Holds back a ring that precedes the first configuration, and skips duplicates.
    ///
    /// The daemon sends ring events even before a connection has joined, and may repeat the last
    /// one after the join.
    fn ring_changed(&mut self, ring: TotemConfchg) -> Option<Event> {
        if self.view == 0 {
            self.early_ring = Some(ring);
            return None;
        }
        if self.ring.as_ref() == Some(&ring) {
            return None;
        }
        if let Some(before) = self.ring.replace(ring.clone()) {
            self.assembler.ring_changed(&before, &ring, self.us.node);
        }
        Some(Event::Ring(ring))
    }

    /// Takes the held-back ring, once the first configuration has been yielded.
    fn held_ring(&mut self) -> Option<Event> {
        let ring = self.early_ring.take_if(|_| self.view > 0)?;
        self.ring_changed(ring)
    }

    fn deliver(&mut self) -> Delivered {
        let at = Delivered { view: self.view, position: self.position };
        self.position += 1;
        at
    }

    /// Handles the end of the membership. Returns the error, unless a cancelled leave caused it.
    fn ended(&self, error: Error) -> Option<Error> {
        self.confirmations.end();
        (!self.confirmations.is_leave_cancelled() || !error.is_closed()).then_some(error)
    }
}

impl Stream for Events {
    type Item = Result<Event, Error>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_event(cx)
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.confirmations.events_dropped();
    }
}
