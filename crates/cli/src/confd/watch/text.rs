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
        Ok(other) => format!("{other:?}"),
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
        other => format!("{other:?}"),
    }
}
