//! The events of a group, for people and for programs.

use corosync_cpg::{Address, Configuration, Event, Message, Reason};
use serde_json::{Map, Value, json};

use super::pair;
use crate::bytes::{quoted, text_or_base64};

/// The keys of [`as_json`]. They stay; new ones may come.
pub(super) const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened. A process is a list of its
node and its process id. What other keys there are depends on the event:
  config   members [[node, pid]]; joined and left [[node, pid, reason]]
  message  from [node, pid]; len; text, or base64 if it is not UTF-8
  ring     ring (as 1.14, hexadecimal), ring_id { node, seq }, nodes [ids]: the cluster's membership
  missed   from, len: a fragmented message that began before this process joined
  evicted  events were missed, so this process is out of the group; an error follows
  unknown  id, bytes (how many)";

/// The line that says that this process has missed events.
pub(super) fn evicted(json: bool) -> String {
    let line = if json { r#"{"event":"evicted"}"# } else { "evicted from the group" };
    line.into()
}

/// The line of an event, for programs or for people.
pub(super) fn line(event: &Event, json: bool) -> String {
    if json { as_json(event).to_string() } else { as_text(event) }
}

fn as_json(event: &Event) -> Value {
    match event {
        Event::Configuration(Configuration { members, joined, left, .. }) => json!({
            "event": "config",
            "members": members.iter().map(pair).collect::<Vec<_>>(),
            "joined": joined.iter().map(with_reason).collect::<Vec<_>>(),
            "left": left.iter().map(with_reason).collect::<Vec<_>>(),
        }),
        Event::Message(Message { from, payload, .. }) => Map::from_iter([
            ("event".into(), "message".into()),
            ("from".into(), json!(pair(from))),
            ("len".into(), payload.len().into()),
            text_or_base64("text", payload),
        ])
        .into(),
        Event::Missed { from, len, .. } => {
            json!({ "event": "missed", "from": pair(from), "len": len })
        }
        Event::Ring(ring) => json!({
            "event": "ring",
            "ring": ring.ring_id.to_string(),
            "ring_id": { "node": ring.ring_id.node.get(), "seq": ring.ring_id.seq },
            "nodes": ring.nodes.iter().map(|node| node.get()).collect::<Vec<_>>(),
        }),
        Event::Unknown(event) => {
            json!({ "event": "unknown", "id": event.id, "bytes": event.body.len() })
        }
        _ => json!({ "event": "other" }),
    }
}

fn with_reason((process, reason): &(Address, Reason)) -> Value {
    json!([process.node.get(), process.pid, word(*reason)])
}

fn as_text(event: &Event) -> String {
    let process = |(process, reason): &(Address, Reason)| format!("{process} ({})", word(*reason));
    match event {
        Event::Configuration(Configuration { members, joined, left, .. }) => {
            let members = list("members", members.iter().map(ToString::to_string));
            let joined = list("; joined", joined.iter().map(process));
            members + &joined + &list("; left", left.iter().map(process))
        }
        Event::Message(Message { from, payload, .. }) => format!("{from}: {}", quoted(payload)),
        Event::Missed { from, len, .. } => {
            format!("{from}: missed {len} bytes, sent while this process was joining")
        }
        Event::Ring(ring) => {
            let nodes = list("nodes", ring.nodes.iter().map(ToString::to_string));
            format!("ring {}: {nodes}", ring.ring_id)
        }
        Event::Unknown(event) => format!("unknown event {}", event.id),
        other => format!("{other:?}"),
    }
}

/// What there is, after a heading; nothing if there is nothing.
fn list(heading: &str, items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!(" {item}")).collect();
    if items.is_empty() { items } else { heading.to_owned() + &items }
}

fn word(reason: Reason) -> String {
    reason.name().map_or_else(|| format!("reason {}", reason.code()), str::to_owned)
}
