use corosync_cmap::{Change, ChangeKind, Entry, Event};
use serde_json::{Value as Json, json};

use super::super::{json, text};
use crate::reconnect;

/// The keys of [`as_json`]. They stay; new ones may come.
pub(super) const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened; what other keys there are
depends on it:
  create, modify, delete  key; old and new { type, value }, null if there was or is none
  lagged                  missed: changes that were dropped because this program was too slow
  lost                    reason (disconnected or protocol): with --reconnect, the connection was
                          lost
  restored                connected again
With `lagged` and `restored` comes `keys` too: what there is now, as `quorate cmap list` has it.";

/// The line of an event, for programs or for people.
pub(super) fn line(event: &Event, json: bool) -> String {
    if json { as_json(event).to_string() } else { as_text(event) }
}

fn as_json(event: &Event) -> Json {
    match event {
        Event::Changed(Change { key, kind, old, new, .. }) => json!({
            "event": word(*kind),
            "key": key.as_str(),
            "old": old.as_ref().map(json::typed),
            "new": new.as_ref().map(json::typed),
        }),
        Event::Lagged { missed, now } => {
            json!({ "event": "lagged", "missed": missed, "keys": json::entries(now) })
        }
        Event::Lost { reason } => json!({ "event": "lost", "reason": reconnect::word(*reason) }),
        Event::Restored { now } => json!({ "event": "restored", "keys": json::entries(now) }),
        _ => json!({ "event": "other" }),
    }
}

/// As `corosync-cmapctl -t` with the old value added.
fn as_text(event: &Event) -> String {
    match event {
        Event::Changed(Change { key, kind, old, new, .. }) => {
            let value = new.as_ref().or(old.as_ref());
            let value = value.map_or_else(|| key.to_string(), |value| text::short_line(key, value));
            let old = old.as_ref().filter(|_| new.is_some());
            let old = old.map(|old| format!(", was {}", text::short(old))).unwrap_or_default();
            format!("{}> {value}{old}", word(*kind))
        }
        Event::Lagged { missed, now } => {
            format!("changes missed because they came too fast: {missed}. Now:{}", lines(now))
        }
        Event::Lost { reason } => format!("connection lost: {}", reconnect::word(*reason)),
        Event::Restored { now } => format!("connection restored. Now:{}", lines(now)),
        other => format!("{other:?}"),
    }
}

fn lines(entries: &[Entry]) -> String {
    let line = |Entry { key, value, .. }: &Entry| format!("\n  {}", text::short_line(key, value));
    entries.iter().map(line).collect()
}

/// What `corosync-cmapctl` calls a change.
fn word(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Add => "create",
        ChangeKind::Modify => "modify",
        ChangeKind::Delete => "delete",
        _ => "unknown",
    }
}
