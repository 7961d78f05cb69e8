//! Becoming secondary without occupying the HA socket.

use quorate_codec::confd_ha::{HaEvent, Node, NodeId, Refusal, Wait};

use crate::client::deadline_after;
use crate::error::Cause;
use crate::events::{Event, Events};
use crate::{Client, Error};

impl Client {
    /// Makes the node a secondary of `primary` and waits for the result, leaving the HA socket free
    /// for other commands.
    ///
    /// This method opens an event socket, sends the command with [`Wait::No`], and completes when
    /// the `BeSecondaryResult` event (type 7) arrives. The whole operation has the same timeout as
    /// [`be_secondary`](Self::be_secondary) with [`Wait::ForSync`].
    ///
    /// The event does not identify its command, so the result of an earlier command that is still
    /// in progress may be mistaken for this one's.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`be_secondary`](Self::be_secondary) and of the event socket. If that
    /// socket is lost before the result arrives, the outcome is unknown. The error is then
    /// [`Lost`](crate::ErrorKind::Lost) if the client [reconnects](crate::Builder::reconnect), and
    /// [`Closed`](crate::ErrorKind::Closed) otherwise.
    ///
    /// # Cancel safety
    ///
    /// Once the command has been sent, dropping the future only closes the event socket. The client
    /// remains usable, and the daemon continues to synchronise.
    ///
    /// # Panics
    ///
    /// See [`Client`](Client#panics).
    #[doc(alias("HA_INFO_BESLAVE_RESULT", "HA_INFO_BESECONDARY_RESULT"))]
    pub async fn be_secondary_joined(
        &self,
        node: impl Into<NodeId>,
        primary: Node,
    ) -> Result<(), Error> {
        let timeout = self.timeout().unwrap_or(self.options().sync_timeout);
        let address = primary.address.clone();
        let mut submitted = false;
        let joined = async {
            let mut events = self.events().once().subscribe().await?;
            submitted = true;
            self.be_secondary(node, primary, Wait::No).await?;
            result(&mut events).await.map_err(|error| {
                if !error.is_closed() {
                    return error.sent().with_primary(&address);
                }
                // Only this stream is certainly over; whether the client is depends on its connecting again.
                let lost = Error::from(Cause::ResultLost(error)).sent();
                if self.options().reconnect.is_some() { lost } else { lost.over() }
            })
        };
        match deadline_after(timeout) {
            None => joined.await,
            Some(deadline) => match tokio::time::timeout_at(deadline, joined).await {
                Ok(result) => result,
                Err(_elapsed) if submitted => Err(Error::from(Cause::SyncTimeout).sent()),
                Err(_elapsed) => Err(Cause::SyncTimeout.into()),
            },
        }
    }
}

async fn result(events: &mut Events) -> Result<(), Error> {
    loop {
        match events.next().await {
            Some(Ok(Event::Ha { event: HaEvent::BeSecondaryResult(result), .. })) => {
                let refused = |code| Error::refused("be-secondary", Refusal::new(code));
                return result.map_err(refused);
            }
            Some(Ok(_)) => {}
            Some(Err(error)) => return Err(error),
            None => return Err(Error::events_ended()),
        }
    }
}
