use confd_ha::{CdbInitialized, Error, ErrorCode, Event, HaEvent};
use serde_json::{Value, json};

use crate::confd::failure;
use crate::confd::order::node_json;

/// The keys of [`of`]. They stay; new ones may come.
pub(crate) const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened;
what other keys there are depends on it:
  is_primary, is_none    the node has that role now
  no_primary             code, name: the primary is lost, and why; the
                         node is none now
  secondary_arrived      node { id, addr }: it begins to synchronise
  secondary_initialized  by_copy: whether the database was replaced
  secondary_died         node { id, addr }
  be_secondary_result    ok, code, name: of be-secondary --no-wait
  missed                 silent_for_ms: no heartbeat came
  lost                   error: the connection was lost (--reconnect)
  restored               what happened since `lost` was not seen
  system_going_down      the daemon is about to stop (--going-down)
  malformed              error: this notification could not be read
  unknown, other         type or flag, term: an event without a name here
  error                  ok (false), code, name, kind, error: the last line";

pub(crate) fn of(event: &Result<Event, Error>) -> Value {
    match event {
        Ok(Event::Ha { event, .. }) => ha(event),
        Ok(Event::HealthCheck) => json!({ "event": "health_check" }),
        Ok(Event::Missed { silent_for }) => {
            json!({ "event": "missed", "silent_for_ms": silent_for.as_millis() })
        }
        Ok(Event::Lost { reason }) => json!({ "event": "lost", "error": failure::text(reason) }),
        Ok(Event::Restored) => json!({ "event": "restored" }),
        Ok(Event::SystemGoingDown(_)) => json!({ "event": "system_going_down" }),
        Ok(Event::Other(other)) => {
            json!({ "event": "other", "flag": other.flag, "term": other.term.to_string() })
        }
        Ok(_) => json!({ "event": "unknown" }),
        Err(error) => json!({ "event": "malformed", "error": failure::text(error) }),
    }
}

fn ha(event: &HaEvent) -> Value {
    match event {
        HaEvent::NoPrimary { reason } => {
            json!({ "event": "no_primary", "code": reason.code(), "name": reason.name() })
        }
        HaEvent::SecondaryDied(node) => {
            json!({ "event": "secondary_died", "node": node_json(node) })
        }
        HaEvent::SecondaryArrived(node) => {
            json!({ "event": "secondary_arrived", "node": node_json(node) })
        }
        HaEvent::SecondaryInitialized(how) => {
            let by_copy = *how == CdbInitialized::ByCopy;
            json!({ "event": "secondary_initialized", "by_copy": by_copy })
        }
        HaEvent::IsPrimary => json!({ "event": "is_primary" }),
        HaEvent::IsNone => json!({ "event": "is_none" }),
        HaEvent::BeSecondaryResult(result) => {
            let error = result.err();
            let code = error.map_or(0, ErrorCode::code);
            let name = error.and_then(ErrorCode::name);
            json!({ "event": "be_secondary_result", "ok": result.is_ok(), "code": code, "name": name })
        }
        HaEvent::Unknown { kind, info } => {
            json!({ "event": "unknown", "type": kind, "term": info.to_string() })
        }
        _ => json!({ "event": "unknown" }),
    }
}
