//! A daemon whose ring is stalled: it applies flow control, or its send queue overflows.

use std::time::Duration;

use bytes::Bytes;
use corosync_cpg::ErrorKind;
use quorate_fixtures::live::Signal;
use quorate_tests::live::{Node, has_corosync, skip_unless};
use quorate_tests::overload::{drain_send_queue, dropped_messages, fill_send_queue, start_cluster};

use crate::cpg::support::{client, next_message};

/// The deadline of a call that is expected to time out.
const SHORT: Duration = Duration::from_secs(1);

/// Returns how often a daemon has switched flow control for its current cpg connections.
fn flow_control_changes(node: &Node) -> u64 {
    let stats = node.tool("corosync-cmapctl", &["-m", "stats", "stats.ipcs.service2."]);
    let counts = stats.lines().filter_map(|line| line.split_once(".flow_control_count (u64) = "));
    counts.map(|(_, count)| count.parse::<u64>().unwrap()).sum()
}

#[test]
#[ignore = "slow"]
fn flow_control_holds_back_messages_of_64_kib_and_none_is_lost() {
    // Three times what the daemon's queue holds.
    const MESSAGES: u8 = 200;
    let payload = |number| Bytes::from(vec![number; 64 << 10]);
    skip_unless!(has_corosync());
    let cluster = start_cluster(2, |config| config);
    let node = cluster.node(1);
    let peer = cluster.node(2);
    node.run(async || {
        let client = client(1001, |builder| builder).await;
        let (member, mut events) = client.join("g").await.unwrap();
        let before = flow_control_changes(node);

        peer.signal(Signal::STOP);
        let hasty = member.with_timeout(SHORT);
        let mut accepted = 0;
        let error = loop {
            match hasty.send(payload(accepted)).await {
                Ok(()) => accepted += 1,
                Err(error) => break error,
            }
            assert!(accepted < MESSAGES, "nothing is held back");
        };
        assert!(error.is_timeout() && !error.may_have_executed(), "{error}");

        let send_the_rest = async {
            for number in accepted..MESSAGES {
                member.send(payload(number)).await.unwrap();
            }
        };
        let receive_all = async {
            peer.signal(Signal::CONT);
            for number in 0..MESSAGES {
                let message = next_message(&mut events).await;
                assert!(message.payload == payload(number), "message {number} is not next");
            }
        };
        tokio::join!(biased; send_the_rest, receive_all);
        assert!(flow_control_changes(node) > before, "the daemon has applied no flow control");
    });
}

#[test]
fn a_message_that_the_daemon_drops_is_not_confirmed() {
    skip_unless!(has_corosync());
    let cluster = start_cluster(2, |config| config);
    let node = cluster.node(1);
    let peer = cluster.node(2);
    node.run(async || {
        let client = client(1001, |builder| builder).await;
        let (member, mut events) = client.join("g").await.unwrap();
        skip_unless!(fill_send_queue(node, peer));
        let before = dropped_messages(node);

        let recover = async {
            member.send("plain").await.unwrap();
            node.wait_until("both messages are dropped", || dropped_messages(node) == before + 2);
            drain_send_queue(node, peer);
            member.send("next").await.unwrap();
            assert_eq!(next_message(&mut events).await.payload, "next");
        };
        let (confirmed, ()) = tokio::join!(biased; member.send_confirmed("confirmed"), recover);
        assert_eq!(confirmed.unwrap_err().kind(), ErrorKind::Protocol);
    });
}

#[test]
#[ignore = "slow"]
fn joining_again_ends_the_timeouts_that_follow_a_dropped_message() {
    skip_unless!(has_corosync());
    let cluster = start_cluster(2, |config| config);
    let node = cluster.node(1);
    let peer = cluster.node(2);
    node.run(async || {
        let client = client(1001, |builder| builder).await;
        let (member, mut events) = client.join("g").await.unwrap();
        skip_unless!(fill_send_queue(node, peer));
        let before = dropped_messages(node);
        let hasty = member.with_timeout(SHORT);
        assert!(hasty.send_confirmed("inc").await.unwrap_err().is_timeout());
        node.wait_until("the message is dropped", || dropped_messages(node) == before + 1);
        drain_send_queue(node, peer);

        // Each echo counts for the call before it.
        for _ in 0..2 {
            let (confirmed, echo) =
                tokio::join!(hasty.send_confirmed("inc"), next_message(&mut events));
            assert_eq!(echo.payload, "inc");
            let error = confirmed.unwrap_err();
            assert!(error.is_timeout() && error.to_string().contains("join again"), "{error}");
        }

        member.leave().await.unwrap();
        let (member, mut events) = client.join("g").await.unwrap();
        for _ in 0..2 {
            let (confirmed, echo) =
                tokio::join!(member.send_confirmed("inc"), next_message(&mut events));
            assert_eq!(confirmed.unwrap(), echo.at);
        }
    });
}
