//! corosync drops messages that it has accepted when its send queue overflows.

use corosync_cpg::ErrorKind;
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::overload::{drain_send_queue, dropped_messages, fill_send_queue, start_cluster};

use crate::cpg::support::{client, next_message};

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
