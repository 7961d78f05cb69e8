//! Runs a service only while this partition is quorate.
//!
//! That is no proof of being alone: while a cluster splits, two partitions can both be quorate for a
//! while, and a process can be paused right after a check. What must not run twice needs fencing as
//! well.

use std::time::Duration;

use tokio::time::sleep;
use votequorum::{Error, Monitor, Verdict};

#[tokio::main]
async fn main() -> Result<(), Error> {
    // Unknown, and so not quorate, while corosync is down, hangs or has no token.
    let mut quorum = Monitor::connect().await?;
    loop {
        quorum.wait_for(Verdict::is_quorate).await?;
        println!("quorate: the service starts");
        tokio::select! {
            // Checks the quorum first, so that the service takes no step once a loss is known.
            biased;
            lost = quorum.wait_for(|now| !now.is_quorate()) => lost?,
            () = serve() => return Ok(()),
        };
        println!("not quorate: the service has ended");
    }
}

/// Your service. Dropping it does not stop the tasks that it has spawned: give each a clone of the
/// monitor, and check `now().is_quorate()` before each request.
async fn serve() {
    loop {
        println!("serving");
        sleep(Duration::from_secs(1)).await;
    }
}
