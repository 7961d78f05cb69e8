//! What clients of quorum, cpg, cmap and cfg sent to a live corosync and got.

use quorate_fixtures::captures::CaptureError;
use quorate_fixtures::captures::corosync::{Channel, of_service};
use quorate_models::services::channel;

use super::Seeds;

/// What is longer shows nothing that shorter ones do not.
const LONGEST: usize = 12_000;

pub(crate) fn add(seeds: &mut Seeds) -> Result<(), CaptureError> {
    for (service, target) in [
        ("quorum", "quorum_messages"),
        ("cpg", "cpg_messages"),
        ("cmap", "cmap_messages"),
        ("cfg", "cfg_messages"),
    ] {
        for capture in of_service(service)? {
            for recorded in &capture.messages {
                let (code, kind) = match recorded.channel {
                    Channel::Request => (channel::REQUEST, "request"),
                    Channel::Response => (channel::RESPONSE, "response"),
                    Channel::Event => (channel::EVENT, "event"),
                    _ => continue,
                };
                let id = recorded.bytes.first().copied().unwrap_or_default();
                if recorded.bytes.len() <= LONGEST {
                    let input = [&[code], &recorded.bytes[..]].concat();
                    seeds.add_message(target, &format!("{kind} {id}"), &input);
                }
            }
        }
    }
    Ok(())
}
