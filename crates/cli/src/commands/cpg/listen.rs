//! `quorate cpg listen`: prints a line for each event of a group.

use std::time::Duration;

use clap::value_parser;
use corosync_cpg::{Address, Configuration, ErrorKind, Event, Message, Reason};
use serde_json::{Map, Value, json};

use super::join::Join;
use super::pair;
use crate::util::bytes::{quoted, text_or_base64};
use crate::util::cluster::Cluster;
use crate::util::ending::Ending;
use crate::util::failure::Failure;
use crate::util::output::{Timestamps, stream};
use crate::util::seconds;

/// Joins a group, and shows its messages, and which processes join and leave.
///
/// This process is a member of the group until it ends, and the others see it join and leave.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Listen {
    #[command(flatten)]
    join: Join,
    /// Exits after N messages.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// Exits after this duration.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, allow_negative_numbers = true)]
    seconds: Option<Duration>,
    /// How many events may be queued for a slow reader. Beyond that, or 64 MiB, this process leaves the
    /// group and fails.
    #[arg(long, value_name = "N")]
    event_capacity: Option<usize>,
    #[command(flatten)]
    timestamps: Timestamps,
}

/// Documents the keys of [`event_json`]. Keys may be added, but not removed.
const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened. A process is a list of its
node and its process id. What other keys there are depends on the event:
  config   members [[node, pid]]; joined and left [[node, pid, reason]]
  message  from [node, pid]; len; text, or base64 if it is not UTF-8
  ring     ring (as 1.14, hexadecimal), ring_id { node, seq }, nodes [ids]: the cluster's membership
  missed   from, len: a fragmented message that began before this process joined
  evicted  events were missed, so this process is out of the group; an error follows
  unknown  id, bytes (how many)";

impl Listen {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let (group, permit) = self.join.confirmed(cluster).await?;
        let mut ending = Ending::after(self.seconds)?;
        let join = async {
            let builder = cluster.cpg();
            let builder = match self.event_capacity {
                Some(events) => builder.event_capacity(events),
                None => builder,
            };
            let client = builder.connect().await.map_err(Failure::or_embedded)?;
            Ok(permit.join(&client, group).await?)
        };
        let (member, mut events) = ending.or_fail(join).await?;
        let printing = async {
            let mut remaining = self.count;
            while remaining != Some(0) {
                let Some(event) = events.next().await else { break };
                if event.as_ref().is_err_and(|error| error.kind() == ErrorKind::Overflowed) {
                    stream(self.timestamps.add(evicted_line(json), json)).await?;
                }
                let event = event?;
                stream(self.timestamps.add(format_event(&event, json), json)).await?;
                if let Event::Message(_) = event {
                    remaining = remaining.map(|remaining| remaining - 1);
                }
            }
            Ok(())
        };
        ending.or(printing).await.unwrap_or(Ok::<_, Failure>(()))?;
        Ok(member.leave_unconfirmed().await?)
    }
}

/// Formats the line that reports an overflow of the event queue.
fn evicted_line(json: bool) -> String {
    let line = if json { r#"{"event":"evicted"}"# } else { "evicted from the group" };
    line.into()
}

/// Formats an event as JSON or as text.
fn format_event(event: &Event, json: bool) -> String {
    if json { event_json(event).to_string() } else { event_text(event) }
}

fn event_json(event: &Event) -> Value {
    match event {
        Event::Configuration(Configuration { members, joined, left, .. }) => json!({
            "event": "config",
            "members": members.iter().map(pair).collect::<Vec<_>>(),
            "joined": joined.iter().map(change_json).collect::<Vec<_>>(),
            "left": left.iter().map(change_json).collect::<Vec<_>>(),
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

fn change_json((process, reason): &(Address, Reason)) -> Value {
    json!([process.node.get(), process.pid, reason_name(*reason)])
}

fn event_text(event: &Event) -> String {
    let process =
        |(process, reason): &(Address, Reason)| format!("{process} ({})", reason_name(*reason));
    match event {
        Event::Configuration(Configuration { members, joined, left, .. }) => {
            let members = labelled_list("members", members.iter().map(ToString::to_string));
            let joined = labelled_list("; joined", joined.iter().map(process));
            members + &joined + &labelled_list("; left", left.iter().map(process))
        }
        Event::Message(Message { from, payload, .. }) => format!("{from}: {}", quoted(payload)),
        Event::Missed { from, len, .. } => {
            format!("{from}: missed {len} bytes, sent during a join or a change of the ring")
        }
        Event::Ring(ring) => {
            let nodes = labelled_list("nodes", ring.nodes.iter().map(ToString::to_string));
            format!("ring {}: {nodes}", ring.ring_id)
        }
        Event::Unknown(event) => format!("unknown event {}", event.id),
        other => format!("{other:?}"),
    }
}

/// Lists the items after a heading. An empty list has no heading.
fn labelled_list(heading: &str, items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!(" {item}")).collect();
    if items.is_empty() { items } else { heading.to_owned() + &items }
}

fn reason_name(reason: Reason) -> String {
    reason.name().map_or_else(|| format!("reason {}", reason.code()), str::to_owned)
}
