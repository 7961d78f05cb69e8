//! A replicated counter. Run it on every node: each line of standard input adds one, and every
//! node prints the new sum.
//! The guide, "Replicated state", explains when a side may answer.

use corosync_cpg::view::{Replica, ReplicaState, StateMachine, SubmitError};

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

/// Prints the sum whenever any node has changed it. Ends when the replica stops.
pub(crate) async fn follow(counter: Replica<Counter>, mut print: impl FnMut(String)) {
    let mut watch = counter.watch_state();
    let mut seen = ReplicaState::default();
    let is_news = |now: &ReplicaState, seen: &ReplicaState| {
        now.status.is_serving() && (now.confirmed != seen.confirmed || now.resets != seen.resets)
    };
    while let Ok(now) = watch.wait_for(|now| is_news(now, &seen)).await {
        // If this fails, the state is still news once the replica serves again.
        let Ok(sum) = counter.read(|counter| counter.0).await else { continue };
        if let Some(reset) = now.last_reset.filter(|_| now.resets != seen.resets) {
            print(format!("earlier additions, if any, may be lost: {reset:?}"));
        }
        print(format!("the sum is {sum} on {} replicas", now.members.len()));
        seen = now;
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let counter = Replica::join("counter", Counter(0)).await?;
    tokio::spawn(follow(counter.clone(), |line| println!("{line}")));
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
