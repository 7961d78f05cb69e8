//! Finds stalled replication connections, for daemons that run without ticks (the HA keep-alive messages).
//!
//! The kernel's retransmission counters show a stall without any traffic to the HA port.

use std::net::IpAddr;

use quorate_support::tcp;

use crate::error::Error;

/// A connection counts as stalled after this many retransmissions: about 3 s with Linux's initial timeout and backoff.
const RETRANSMISSIONS: u8 = 4;

/// The peers that do not acknowledge what was sent to or from `port`. Does blocking I/O.
pub(crate) fn stalled_peers(port: u16) -> Result<Vec<IpAddr>, Error> {
    let connections = tcp::connections(port).map_err(Error::Sockets)?.into_iter();
    let stalled = connections.filter(|socket| socket.unanswered >= RETRANSMISSIONS);
    Ok(stalled.map(|socket| socket.remote.ip()).collect())
}
