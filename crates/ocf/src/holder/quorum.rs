//! Whether this node's partition has quorum, as corosync says.

use std::time::Duration;

use corosync_quorum::{Client, Error, QuorumState, Reconnect};
use tokio::sync::mpsc::Sender;
use tokio::time::sleep;

use super::input::Input;

/// A corosync that is silent for as long counts as one that does not say anything.
const SILENCE: Duration = Duration::from_secs(2);

const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Passes on each change. Ends with the holder.
pub(super) async fn follow(inbox: Sender<Input>) {
    while !inbox.is_closed() {
        let _why = watch(&inbox).await;
        let _ended = inbox.send(Input::Quorum(None)).await;
        sleep(RETRY_AFTER).await;
    }
}

async fn watch(inbox: &Sender<Input>) -> Result<(), Error> {
    let client =
        Client::builder().reconnect(Reconnect::new()).keep_alive(SILENCE).connect().await?;
    let mut watch = client.watch().await?;
    // The current state, from which `changed` goes on.
    let mut state = watch.wait_for(|_| true).await?;
    loop {
        let quorate = match &state {
            QuorumState::Known(view) => Some(view.quorate),
            _ => None,
        };
        if inbox.send(Input::Quorum(quorate)).await.is_err() {
            return Ok(());
        }
        state = watch.changed().await?;
    }
}
