//! Follows the daemon's events and status, once the holder has ended the daemon's previous role or kept a primary.

use std::pin::pin;
use std::time::Duration;

use quorate_codec::confd_ha::Refusal;
use tokio::time::{sleep, timeout};

use super::Reason;
use crate::{Client, ErrorCode, Event, Events, HaEvent, HaState, Node, NodeId, Status, Wait};

/// How long a join may go without an outcome before it is sent again. Each further wait is twice as long.
const FIRST_REPETITION: Duration = Duration::from_secs(30);

/// A client and a subscription. Neither reconnects, so a session ends when the daemon stops or restarts.
pub(super) struct Session {
    client: Client,
    events: Events,
    node: NodeId,
    patience: Duration,
}

impl Session {
    /// Subscribes to the events. The subscription receives no event of a command that has already returned.
    pub(super) async fn start(
        client: Client,
        node: NodeId,
        heartbeat: Duration,
    ) -> Result<Self, Reason> {
        let events = client.events().heartbeat(heartbeat).once().subscribe().await?;
        Ok(Self { client, events, node, patience: patience(heartbeat) })
    }

    /// Joins `primary`, and waits until the copy has ended, or until the builder's sync timeout.
    pub(super) async fn join(&mut self, primary: &Node) -> Result<(), Reason> {
        let limit = self.client.options().sync_timeout.unwrap_or(Duration::MAX);
        timeout(limit, self.copy(primary)).await.map_err(|_| Reason::Unresponsive)??;
        // The status may lag behind the event, so give the status until the next event or heartbeat to catch up.
        if self.status().await?.state != HaState::Secondary {
            self.next_event(HaState::Secondary).await?;
        }
        Ok(())
    }

    /// Returns the status. Fails unless it shows `role`.
    pub(super) async fn confirm(&self, role: HaState) -> Result<Status, Reason> {
        let status = self.status().await?;
        if status.state == role { Ok(status) } else { Err(Reason::LostRole) }
    }

    /// Waits for an HA event or a heartbeat. Returns `None` for a heartbeat.
    ///
    /// Fails if a heartbeat is overdue, or if the event says that the daemon has left `role`.
    pub(super) async fn next_event(&mut self, role: HaState) -> Result<Option<HaEvent>, Reason> {
        match self.events.next().await.ok_or(Reason::Disconnected)?? {
            Event::Missed { .. } => Err(Reason::Unresponsive),
            Event::Ha { event: HaEvent::IsNone | HaEvent::NoPrimary { .. }, .. }
                if role != HaState::None =>
            {
                Err(Reason::LostRole)
            }
            Event::Ha { event, .. } => Ok(Some(event)),
            _ => Ok(None),
        }
    }

    /// Sends the join until the daemon reports its outcome.
    ///
    /// A copy can fail without an event, and the status does not tell a failed copy from a running copy. Sending
    /// the join again restarts a failed copy, and should leave a running copy alone. Because the waits double, a
    /// long copy finishes even on a daemon that restarts the copy for each join.
    async fn copy(&mut self, primary: &Node) -> Result<(), Reason> {
        let mut wait = FIRST_REPETITION;
        let code = loop {
            self.client.be_secondary(self.node.clone(), primary.clone(), Wait::No).await?;
            match self.outcome_within(wait).await? {
                Some(Ok(())) => return Ok(()),
                Some(Err(code)) => break code,
                None => wait = wait.saturating_mul(2),
            }
        };
        let error = self.client.refused("be-secondary", Refusal::new(code));
        let error = error.with_primary(&primary.address);
        // The event does not name its join. If the event belongs to an earlier join, the latest join may still run.
        let may_be_earlier = wait != FIRST_REPETITION || code == ErrorCode::HaAbort;
        Err(if may_be_earlier { error.ambiguous() } else { error }.into())
    }

    /// Waits for the end of the copy or for a refusal. Returns `None` if neither is reported in `time`.
    ///
    /// Only `SecondaryInitialized` shows that the copy has ended. A daemon may send a successful result, and
    /// show the role secondary, as soon as the copy begins.
    async fn outcome_within(
        &mut self,
        time: Duration,
    ) -> Result<Option<Result<(), ErrorCode>>, Reason> {
        let mut elapsed = pin!(sleep(time));
        loop {
            let event = tokio::select! {
                biased;
                event = self.next_event(HaState::Secondary) => event?,
                () = &mut elapsed => return Ok(None),
            };
            match event {
                Some(HaEvent::SecondaryInitialized(_)) => return Ok(Some(Ok(()))),
                Some(HaEvent::BeSecondaryResult(Err(code))) => return Ok(Some(Err(code))),
                _ => {}
            }
        }
    }

    async fn status(&self) -> Result<Status, Reason> {
        Ok(self.client.with_timeout(self.patience).status().await?)
    }
}

/// Returns how long a daemon may be silent before it counts as hung.
pub(super) fn patience(heartbeat: Duration) -> Duration {
    heartbeat + heartbeat / 2
}
