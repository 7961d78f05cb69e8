use confd_ha::{CdbInitialized, Error, Event, HaEvent};

use crate::confd::failure;
use crate::confd::order::node_text;

pub(crate) fn of(event: &Result<Event, Error>) -> String {
    match event {
        Ok(Event::Ha { event, .. }) => ha(event),
        Ok(Event::HealthCheck) => "health check".into(),
        Ok(Event::Missed { silent_for }) => format!("no heartbeat for {silent_for:.1?}"),
        Ok(Event::Lost { reason }) => format!("connection lost: {}", failure::text(reason)),
        Ok(Event::Restored) => "connection restored".into(),
        Ok(Event::SystemGoingDown(_)) => "the daemon is about to stop".into(),
        Ok(Event::Compaction(_)) => "the database was compacted".into(),
        Ok(Event::Other(other)) => format!("notification with flag {}: {}", other.flag, other.term),
        Ok(_) => "unknown event".into(),
        Err(error) => failure::text(error),
    }
}

fn ha(event: &HaEvent) -> String {
    match event {
        HaEvent::NoPrimary { reason } => format!("the primary is lost: {reason}; the node is none"),
        HaEvent::SecondaryDied(node) => format!("secondary {} died", node_text(node)),
        HaEvent::SecondaryArrived(node) => format!("secondary {} arrived", node_text(node)),
        HaEvent::SecondaryInitialized(CdbInitialized::ByCopy) => {
            "the node is a secondary, with a new copy of the database".into()
        }
        HaEvent::SecondaryInitialized(_) => "the node is a secondary, and kept its database".into(),
        HaEvent::IsPrimary => "the node is primary".into(),
        HaEvent::IsNone => "the node is none".into(),
        HaEvent::BeSecondaryResult(Ok(())) => "be-secondary succeeded".into(),
        HaEvent::BeSecondaryResult(Err(error)) => {
            format!("be-secondary failed: {error}")
        }
        HaEvent::Unknown { kind, info } => format!("HA event of unknown type {kind}: {info}"),
        _ => "unknown HA event".into(),
    }
}

#[cfg(test)]
mod tests {
    use confd_ha::term::{Dialect, Term};
    use quorate_codec::confd_ha::Notification;

    use super::*;

    #[test]
    fn notification_without_a_name_shows_its_flag_and_term() {
        let frame = b"\x83h\x02n\x05\0\0\0\0\0\x01m\0\0\0\x03GET"[..].into();
        let Ok(Notification::Other(other)) = Notification::decode(&frame) else { panic!("known") };
        let expected = r#"notification with flag 4294967296: {4294967296,<<"GET">>}"#;
        assert_eq!(of(&Ok(Event::Other(other))), expected);
    }

    #[test]
    fn ha_event_without_a_name_shows_its_type_and_term() {
        let info = Term::Atom("data".into()).to_raw(Dialect::Erlang).unwrap();
        assert_eq!(ha(&HaEvent::Unknown { kind: 8, info }), "HA event of unknown type 8: data");
    }
}
