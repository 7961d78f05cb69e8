//! Moves messages between a connection and the session.

use std::io;
use std::time::Instant;

use quorate_codec::limits::MAX_MSG_SIZE;
use quorate_codec::qb::service::Service;
use quorate_codec::qb::session::Session;

use super::channels::{Channels, Transmit};
use super::lifecycle::CloseReason;
use super::link::Link;
use crate::{ChannelError, TransmitError};

/// Most events received at a time, so that no task has to wait for long.
pub(super) const MAX_EVENTS: usize = 256;

/// The same in bytes: no more are received once these have come.
pub(super) const MAX_BYTES: u64 = 1024 * 1024;

/// More bytes of events than any ring or socket holds. A daemon can go on sending for ever: what is
/// received to the end is no more than this.
pub(super) const MORE_THAN_A_RING: u64 = 2 * MAX_MSG_SIZE as u64;

/// Takes in all responses, then `most` events. Returns whether there may be more events.
///
/// What a request causes is queued by the daemon before its answer. So an event that is not there
/// once the answer was received does not belong to it: this order separates the events of one
/// subscription from those of the next.
pub(super) fn receive<S: Service, C: Channels>(
    link: &mut Link<C>,
    session: &mut Session<S>,
    now: Instant,
    most: usize,
) -> Result<bool, CloseReason> {
    take_responses(link, session, now, Look::Always)?;
    take_events(link, session, now, most)
}

/// Takes in `most` events. Returns whether there may be more.
pub(super) fn take_events<S: Service, C: Channels>(
    link: &mut Link<C>,
    session: &mut Session<S>,
    now: Instant,
    most: usize,
) -> Result<bool, CloseReason> {
    let Link { connection: Some(connection), incoming, lent, events_announced, received, .. } =
        link
    else {
        return Ok(false);
    };
    if !*events_announced && !session.expects_events() {
        return Ok(false);
    }
    let enough = *received + MAX_BYTES;
    for _ in 0..most {
        if !connection.pop_event(incoming)? {
            *events_announced = false;
            session.events_drained();
            return Ok(false);
        }
        let len = incoming.len();
        session.handle_event(incoming, now)?;
        // An event that keeps a long payload has taken the memory it came in.
        if incoming.capacity() < len {
            lent.exchange(incoming, len);
        }
        *received += len as u64;
        if *received >= enough {
            break;
        }
    }
    Ok(true)
}

/// When to look for a response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Look {
    Always,
    /// See [`Channels::is_worth_a_look`]. What that misses, the driver receives.
    IfWorthIt,
}

/// Takes in all responses that it finds. Returns whether any came.
pub(super) fn take_responses<S: Service, C: Channels>(
    link: &mut Link<C>,
    session: &mut Session<S>,
    now: Instant,
    look: Look,
) -> Result<bool, CloseReason> {
    let Link { connection: Some(connection), incoming, .. } = link else { return Ok(false) };
    let mut came = false;
    while (look == Look::Always || connection.is_worth_a_look())
        && connection.pop_response(incoming)?
    {
        came = true;
        session.handle_response(incoming, now)?;
    }
    Ok(came)
}

/// Sends requests, as many as may and can go. One write announces them all, also in an early return.
pub(super) fn send<S: Service, C: Channels>(
    link: &mut Link<C>,
    session: &mut Session<S>,
) -> Result<(), CloseReason> {
    let Link { connection: Some(connection), outgoing, .. } = link else { return Ok(()) };
    session.set_stopped(connection.is_stopped());
    let mut transmit = connection.transmit();
    loop {
        match session.transmit(outgoing, |head, body| transmit.push(head, body)) {
            Ok(true) => {}
            Ok(false) | Err(TransmitError::Busy) => break,
            Err(TransmitError::Channel(error)) => return Err(error.into()),
            Err(error) => return Err(ChannelError::from(io::Error::other(error)).into()),
        }
    }
    Ok(transmit.finish()?)
}
