//! The text of events and states.

use confd_ha::{ErrorCode, HaEvent, Node, Synchronised, Wait, WatchState};
use quorate_fixtures::confd::FakeConfd;

use crate::common::{Daemon, next, node0};

#[tokio::test]
async fn events_name_their_nodes_and_causes() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let mut events = daemon.events().await;
    for (event, text) in [
        (HaEvent::SecondaryDied(node0()), "secondary node0 at 127.0.0.1 died"),
        (
            HaEvent::NoPrimary { reason: ErrorCode::HaNoTick },
            "the primary is lost: CONFD_ERR_HA_NOTICK (31); the node is none",
        ),
        (
            HaEvent::BeSecondaryResult(Err(ErrorCode::HaBadToken)),
            "be-secondary failed: CONFD_ERR_HA_BADTOKEN (28)",
        ),
    ] {
        daemon.emit(event);
        assert_eq!(next(&mut events).await.to_string(), text);
    }
}

#[tokio::test]
async fn status_and_watch_show_the_role_and_the_connected_nodes() {
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let assert_shown = async |text: &str| {
        assert_eq!(client.status().await.unwrap().to_string(), text);
        assert_eq!(client.watch().await.unwrap().now().to_string(), text);
    };
    assert_shown("none").await;
    client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
    assert_shown("secondary, connected to node0 at 127.0.0.1").await;
    client.be_primary("node1").await.unwrap();
    daemon.arrive(Node::new("node2", "10.0.0.2"));
    daemon.arrive(Node::new("node3", "10.0.0.3"));
    assert_shown("primary, connected to node2 at 10.0.0.2, node3 at 10.0.0.3").await;
    assert_eq!(WatchState::Unknown.to_string(), "unknown");
    assert_eq!(Synchronised::Yes.to_string(), "synchronised");
}
