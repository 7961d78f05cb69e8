//! A replicated counter. Run it on every node: each line of standard input adds one.
//! The guide, "Replicated state", explains when a side may answer.

use corosync_cpg::view::{Replica, StateMachine, SubmitError};

type Error = Box<dyn std::error::Error + Send + Sync>;

pub(crate) struct Counter(pub(crate) u64);

impl StateMachine for Counter {
    type Output = u64;

    fn apply(&mut self, _command: &[u8]) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_be_bytes().into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Error> {
        self.0 = u64::from_be_bytes(snapshot.try_into()?);
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let counter = Replica::join("counter", Counter(0)).await?;
    // This blocks only the main thread. The replica runs on the runtime's workers.
    for _ in std::io::stdin().lines() {
        match counter.submit("add").await {
            Ok(sum) => println!("{sum}"),
            Err(SubmitError::NotApplied(_)) => println!("this side must not answer"),
            Err(_) => println!("something has changed: one may have been added or not"),
        }
    }
    // The other nodes still need this replica.
    std::future::pending().await
}
