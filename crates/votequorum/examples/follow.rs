//! Follows the cluster's quorum, also through restarts of corosync.
//!
//! It prints what corosync announces, and does not notice a hang. `while_quorate` does.

use votequorum::{Client, Error, QuorumState, Reconnect};

#[tokio::main]
async fn main() -> Result<(), Error> {
    // Waits for a corosync that does not run yet.
    let client = Client::builder().reconnect(Reconnect::new().including_first()).connect().await?;
    let mut watch = client.watch().await?;
    // The current state, from which `changed` goes on.
    let mut state = watch.wait_for(|_| true).await?;
    loop {
        match state {
            QuorumState::Known(now) => {
                let quorate = if now.quorate { "quorate" } else { "not quorate" };
                println!("ring {}: {quorate}, {} members", now.ring_id, now.members.len());
            }
            // What was known before is out of date.
            _ => println!("the quorum is unknown"),
        }
        state = watch.changed().await?;
    }
}
