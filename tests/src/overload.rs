//! A real corosync whose send queue is full while flow control is off, so that it drops messages.
//!
//! That state is a bug of corosync, and the way into it depends on the size of the queue.

use std::io::{Write, stderr};
use std::time::Duration;

use corosync_cpg::{Client, Error, Event, Events, MAX_PAYLOAD, Member};
use qbipc::engine::{self, Begin};
use quorate_codec::cpg::{Call, Cpg, GroupName, JoinFlags, Mcast, Request, Topic};
use quorate_fixtures::live::{Config, Corosync, QbIpcType, Signal, Version};
use tokio::time::{sleep, timeout};

use crate::live::{Cluster, Node, time_shared};

/// Long enough that no new ring forms while a test keeps a node stopped.
const TOKEN: Duration = Duration::from_secs(10);

/// A ring that delivers nothing for this long is waiting for the token.
const SILENCE: Duration = Duration::from_secs(1);

/// The version that is known to have the bug. With it, no test is skipped.
const AFFECTED: &str = "3.1.7";

/// Starts `count` nodes for [`fill_send_queue`], with a configuration changed by `adapt`.
pub fn start_cluster(count: usize, adapt: impl FnOnce(Config) -> Config) -> Cluster {
    let configure = |config| adapt(time_shared(config).token(TOKEN));
    let cluster = Cluster::start_with(count, QbIpcType::Shm, configure);
    cluster.wait_for_cpg();
    cluster
}

/// Stops `peer`, and fills the send queue of `node`. Use it as `skip_unless!(fill_send_queue(..))`,
/// at most once for each daemon.
///
/// Returns whether the daemon has logged that it drops messages. If not, this prints `SKIPPED`, even
/// under `QUORATE_LIVE=required`, or fails on the version that is known to have the bug.
///
/// `node` goes on answering its clients, but can send nothing to the ring. That lasts until
/// [`drain_send_queue`], which has to follow within the token timeout of 10 s.
#[must_use]
pub fn fill_send_queue(node: &Node, peer: &Node) -> bool {
    let has_dropped = node.run(async || {
        let client = Client::connect().await.unwrap();
        let (member, mut events) = client.join("filler").await.unwrap();
        // Like libcpg, the bare engine has no send window, and does not fragment these messages.
        let filler = engine::Builder::<Cpg>::new().connect().await.unwrap();
        let group = GroupName::new("overflow").unwrap();
        let topic = Topic { group, pid: std::process::id(), flags: JoinFlags::empty() };
        let _membership = filler.subscribe(topic, Begin::Snapshot).await.unwrap();
        stall_ring(peer, &member, &mut events).await;
        let before = dropped_messages(node);
        let overflow = async {
            // A daemon without the bug holds these messages back. Only its log decides.
            if let Err(error) = send_too_much(&filler).await {
                println!("filling the queue: {error}");
            }
            while dropped_messages(node) == before {
                sleep(Duration::from_millis(5)).await;
            }
        };
        let _elapsed = timeout(TOKEN, overflow).await;
        dropped_messages(node) > before
    });
    if !has_dropped {
        let affected = Version::parse(&format!("'{AFFECTED}'"));
        assert!(Some(Version::installed()) != affected, "corosync {AFFECTED} has dropped nothing");
        // `skip` would fail under `QUORATE_LIVE=required`, and the runner would capture `eprintln!`.
        let thread = std::thread::current();
        let test = thread.name().unwrap_or_default();
        let line = format!("SKIPPED {test}: this corosync drops no message from a full queue\n");
        stderr().write_all(line.as_bytes()).unwrap();
    }
    has_dropped
}

/// Lets `peer` continue, and waits until `node` has sent everything that it had queued.
pub fn drain_send_queue(node: &Node, peer: &Node) {
    peer.signal(Signal::CONT);
    // A join waits for room in the queue, and is ordered after what is in it.
    node.run(async || {
        let client = Client::connect().await.unwrap();
        let (member, _events) = client.join("drained").await.unwrap();
        member.leave().await.unwrap();
    });
}

/// Returns how many messages a daemon has dropped because its send queue was full. It logs each one.
pub fn dropped_messages(node: &Corosync) -> usize {
    node.stderr().matches("(2:2 - 1) No buffer space available").count()
}

/// Stops `peer`, and sends `probe` until one is not delivered, because the token has reached the peer.
pub async fn stall_ring(peer: &Node, member: &Member, events: &mut Events) {
    peer.signal(Signal::STOP);
    loop {
        member.send("probe").await.unwrap();
        let echo =
            async { while !matches!(events.next().await.unwrap().unwrap(), Event::Message(_)) {} };
        if timeout(SILENCE, echo).await.is_err() {
            return;
        }
    }
}

/// Returns the lengths of messages that use up the send queue without triggering flow control.
///
/// The queue holds 63 packets of 64 KiB. These sizes leave exactly the 17 that the longest message needs.
/// corosync's estimate of the free space then becomes negative, and it takes the queue for empty.
pub fn exact_fill() -> impl Iterator<Item = usize> {
    [60_000; 46].into_iter().chain([130_000, MAX_PAYLOAD])
}

/// Uses up the send queue, and sends one more message.
async fn send_too_much(filler: &engine::Client<Cpg>) -> Result<(), Error> {
    for len in exact_fill().chain([12]) {
        let message = Mcast::new(vec![0; len].into()).unwrap();
        filler.send(Call::Request(Request::Mcast(message))).await?;
    }
    Ok(())
}
