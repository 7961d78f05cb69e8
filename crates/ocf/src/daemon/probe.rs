//! Finds replication connections that are stalled, for daemons that run without ticks.
//!
//! The kernel's retransmission counters show this without any traffic to the HA port.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use crate::error::Error;
use crate::files;

/// About three seconds with Linux's initial timeout and backoff.
const RETRANSMISSIONS: u32 = 4;

/// The peers that do not acknowledge what was sent to or from `port`. Blocks.
pub(crate) fn stalled_peers(port: u16) -> Result<Vec<IpAddr>, Error> {
    let mut peers = Vec::new();
    for table in ["/proc/net/tcp", "/proc/net/tcp6"] {
        let text = files::read(Path::new(table))?.unwrap_or_default();
        peers.extend(text.lines().filter_map(|line| stalled_peer(line, port)));
    }
    Ok(peers)
}

/// The crate `procfs` leaves these counters out.
fn stalled_peer(line: &str, port: u16) -> Option<IpAddr> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    // The states are established and SYN sent. Probes count what a local firewall has dropped.
    let [_, local, remote, "01" | "02", _, _, retransmissions, _, probes, ..] = fields[..] else {
        return None;
    };
    let unanswered = u32::from_str_radix(retransmissions, 16).ok()?.max(probes.parse().ok()?);
    let suffix = format!(":{port:04X}");
    if unanswered < RETRANSMISSIONS || !(local.ends_with(&suffix) || remote.ends_with(&suffix)) {
        return None;
    }
    // Each 32-bit word is printed in host byte order.
    let digits = remote.split(':').next()?;
    let word = |index: usize| u32::from_str_radix(digits.get(index * 8..)?.get(..8)?, 16).ok();
    let words = (0..4).map_while(word).map(u32::from_be);
    let number = words.fold(0, |number, word| (number << 32) | u128::from(word));
    match digits.len() {
        8 => Some(Ipv4Addr::from(u32::try_from(number).ok()?).into()),
        _ => Some(Ipv6Addr::from(number).to_canonical()),
    }
}

#[cfg(all(test, target_endian = "little"))]
mod tests {
    use super::*;

    #[test]
    fn only_a_live_connection_without_acknowledgements_is_stalled() {
        let peer = |remote: &str, state: &str, count: u8| {
            let line =
                format!("3: 010200C0:11DA {remote}:A0F2 {state} 2A:0 01:13 {count:08X} 0 0 77");
            stalled_peer(&line, 4570).map(|ip| ip.to_string())
        };
        assert_eq!(peer("020200C0", "01", 10).unwrap(), "192.0.2.2");
        assert_eq!(peer("0000000000000000FFFF0000020200C0", "01", 4).unwrap(), "192.0.2.2");
        assert_eq!(peer("B80D0120000000000000000002000000", "01", 4).unwrap(), "2001:db8::2");
        assert_eq!((peer("020200C0", "01", 3), peer("020200C0", "04", 9)), (None, None));
    }
}
