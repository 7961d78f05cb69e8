//! Waiting for events.

use std::time::Duration;

use confd_ha::{Event, Events, HaEvent};
use quorate_codec::confd_ha::HaEventType;
use tokio::time::timeout;

use super::report::Finding;

/// How long to watch for something that should not happen.
const QUIET: Duration = Duration::from_secs(1);

/// The events of one daemon.
pub(super) struct Observer {
    pub(super) events: Events,
    pub(super) daemon: u8,
    pub(super) limit: Duration,
}

impl Observer {
    /// Waits for an event of this type, skipping others.
    pub(super) async fn expect(&mut self, kind: HaEventType) -> Result<HaEvent, Finding> {
        let event = find(&mut self.events, self.limit, of_type(kind)).await?;
        let name = kind.name().unwrap_or_default();
        event.ok_or_else(|| Finding::Failed(format!("daemon {} sent no {name}", self.daemon)))
    }

    pub(super) async fn arrives_soon(&mut self, kind: HaEventType) -> Result<bool, Finding> {
        Ok(find(&mut self.events, QUIET, of_type(kind)).await?.is_some())
    }
}

pub(super) fn of_type(kind: HaEventType) -> impl Fn(Event) -> Option<HaEvent> {
    move |event| match event {
        Event::Ha { event, .. } if event.kind() == kind => Some(event),
        _ => None,
    }
}

/// Returns the first event that `select` accepts within the limit.
pub(super) async fn find<T>(
    events: &mut Events,
    limit: Duration,
    select: impl Fn(Event) -> Option<T>,
) -> Result<Option<T>, Finding> {
    let search = async {
        while let Some(event) = events.next().await {
            if let Some(found) = select(event?) {
                return Ok(found);
            }
        }
        Err(Finding::Failed("the event socket was closed".into()))
    };
    timeout(limit, search).await.ok().transpose()
}
