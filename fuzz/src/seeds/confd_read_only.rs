//! Every form of the read-only exchange. There is no capture of it.

use super::Seeds;

pub(super) fn add(seeds: &mut Seeds) {
    for (name, frame) in [
        ("on", &b"\0\0\0\xe5\x83a\x01"[..]),
        ("off", b"\0\0\0\xe5\x83a\0"),
        ("error", b"\x80\0\0\xe5\0\0\0\x11\x83m\0\0\0\x03n\xff\0"),
        ("tagged-error", b"\x80\0\0\0\0\0\0\x11\x83h\x02m\0\0\0\x03no\0j"),
        ("other-operation", b"\0\0\0\xe4"),
    ] {
        // The prefixes include a plain success and an error without a reason.
        for len in 1..=frame.len() {
            seeds.add_message("confd_read_only", name, &frame[..len]);
        }
    }
}
