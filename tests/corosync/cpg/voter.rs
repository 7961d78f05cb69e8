//! A scenario's view of one node's ring, and its quorum device.

use std::time::Duration;

use corosync_cpg::RingId;
use quorate_tests::testbed::Testbed;
use tokio::time::sleep;
use votequorum::Vote;

/// Follows the ring of a node, and plays its quorum device.
pub(crate) struct Voter(pub(crate) votequorum::Client);

impl Voter {
    /// Waits for the node's daemon, if that is still starting.
    pub(crate) async fn connect(bed: &Testbed, node: u32) -> Self {
        loop {
            let builder = bed.votequorum(node).call_timeout(None);
            match bed.spawn(node, async move { builder.connect().await }).await.unwrap() {
                Err(error) if error.kind() == votequorum::ErrorKind::Unavailable => {
                    sleep(Duration::from_millis(20)).await;
                }
                client => return Self(client.unwrap()),
            }
        }
    }

    /// Waits for a ring of `size` nodes, which may still be waiting for the device.
    pub(crate) async fn ring(&self, size: usize) -> RingId {
        let mut track = self.0.track(votequorum::TrackFlags::CHANGES, 0).await.unwrap();
        loop {
            match track.next().await.unwrap().unwrap() {
                votequorum::Event::Nodelist(now) if now.nodes.len() == size => return now.ring_id,
                _ => {}
            }
        }
    }

    /// Registers the device, and votes for the ring of `size` nodes.
    pub(crate) async fn register(&self, size: usize) {
        self.0.qdevice_register("device").await.unwrap();
        self.vote(size, Vote::Yes).await;
    }

    pub(crate) async fn vote(&self, size: usize, vote: Vote) {
        // The daemon refuses a vote for a ring that has been superseded.
        while self.0.qdevice_poll("device", vote, self.ring(size).await).await.is_err() {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Casts this vote in every ring while `during` runs.
    pub(crate) async fn voting<T>(&self, vote: Vote, during: impl Future<Output = T>) -> T {
        let mut track = self.0.track(votequorum::TrackFlags::CHANGES, 0).await.unwrap();
        let voting = async {
            while let Some(Ok(event)) = track.next().await {
                if let votequorum::Event::Nodelist(now) = event {
                    // This fails if the next ring has already formed.
                    let _ = self.0.qdevice_poll("device", vote, now.ring_id).await;
                }
            }
        };
        tokio::select! {
            outcome = Box::pin(during) => outcome,
            () = voting => panic!("the daemon has ended"),
        }
    }
}
