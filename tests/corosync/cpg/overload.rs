//! corosync drops messages that it has accepted when its send queue overflows.

use std::time::Duration;

use corosync_cpg::{ErrorKind, MAX_PAYLOAD, Member};
use quorate_fixtures::live::{QbIpcType, Signal};
use quorate_tests::live::{Cluster, has_corosync, skip_unless, time_shared};
use tokio::time::timeout;

use crate::cpg::support::{client, dropped_messages, next_message};

/// Long enough that no new ring forms while the test keeps a node stopped.
const TOKEN: Duration = Duration::from_secs(10);

/// Uses up the send queue of a daemon that waits for the token, without triggering flow control.
///
/// The queue holds 63 packets of 64 KiB. These sizes leave exactly the 17 that the last message needs.
/// corosync's estimate of the free space then becomes negative, and it takes the queue for empty.
async fn fill_the_queue(member: &Member) {
    for len in [60_000; 46].into_iter().chain([130_000, MAX_PAYLOAD]) {
        member.send(vec![0; len]).await.unwrap();
    }
}

#[test]
fn a_message_that_the_daemon_drops_is_not_confirmed() {
    skip_unless!(has_corosync());
    let cluster = Cluster::start_with(2, QbIpcType::Shm, |config| time_shared(config).token(TOKEN));
    cluster.wait_for_cpg();
    let node = &cluster.nodes[0];
    let peer = &cluster.nodes[1];
    node.run(async || {
        let client = client(1001, |builder| builder).await;
        let (member, mut events) = client.join("g").await.unwrap();

        // Messages are delivered until the token reaches the stopped peer.
        peer.signal(Signal::STOP);
        loop {
            member.send("probe").await.unwrap();
            if timeout(Duration::from_secs(1), next_message(&mut events)).await.is_err() {
                break;
            }
        }
        fill_the_queue(&member).await;

        let recover = async {
            member.send("plain").await.unwrap();
            node.wait_until("both messages are dropped", || dropped_messages(node) == 2);
            peer.signal(Signal::CONT);
            while next_message(&mut events).await.payload.len() != MAX_PAYLOAD {}
            member.send("next").await.unwrap();
            assert_eq!(next_message(&mut events).await.payload, "next");
        };
        let (confirmed, ()) = tokio::join!(member.send_confirmed("confirmed"), recover);
        assert_eq!(confirmed.unwrap_err().kind(), ErrorKind::Protocol);
    });
}
