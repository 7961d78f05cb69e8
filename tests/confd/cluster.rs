//! Our client on several fakes that share a [`Cluster`].
//!
//! The rules of failover are tested on the model, in `crates/fixtures/src/confd/model/tests`.

use confd_ha::{CdbInitialized, Client, ErrorCode, Events, HaEvent, Node, Wait};
use quorate_fixtures::confd::{Cluster, FakeConfd};

use crate::common::{Daemon, next_ha};

/// A fake, with an HA socket and an event socket connected to it.
struct Member {
    daemon: Daemon,
    client: Client,
    events: Events,
    node: Node,
}

async fn member(cluster: &Cluster, number: u8) -> Member {
    let address = format!("10.0.0.{number}");
    let fake = FakeConfd::builder().cluster(cluster).ha_address(address.as_str());
    let daemon = Daemon::start(fake).await;
    let client = daemon.client().await;
    let events = daemon.events().await;
    let node = Node::new(format!("node{number}"), address.as_str());
    Member { daemon, client, events, node }
}

#[tokio::test]
async fn primary_reports_secondaries_that_join_and_leave() {
    let cluster = Cluster::new();
    let mut one = member(&cluster, 1).await;
    let mut two = member(&cluster, 2).await;
    let mut three = member(&cluster, 3).await;
    one.client.be_primary("node1").await.unwrap();
    assert_eq!(next_ha(&mut one.events).await, HaEvent::IsPrimary);
    one.daemon.write("key", "value").unwrap();
    for secondary in [&mut two, &mut three] {
        let id = secondary.node.id.clone();
        secondary.client.be_secondary(id, one.node.clone(), Wait::ForSync).await.unwrap();
        let initialized = HaEvent::SecondaryInitialized(CdbInitialized::ByCopy);
        assert_eq!(next_ha(&mut secondary.events).await, initialized);
        assert_eq!(secondary.client.status().await.unwrap().nodes, [one.node.clone()]);
        let arrived = HaEvent::SecondaryArrived(secondary.node.clone());
        assert_eq!(next_ha(&mut one.events).await, arrived);
    }
    let nodes = one.client.status().await.unwrap().nodes;
    assert_eq!(nodes, [two.node.clone(), three.node.clone()]);
    // A secondary that leaves and one that crashes cause the same event.
    two.client.be_none().await.unwrap();
    assert_eq!(next_ha(&mut one.events).await, HaEvent::SecondaryDied(two.node.clone()));
    three.daemon.fake.stop().await;
    assert_eq!(next_ha(&mut one.events).await, HaEvent::SecondaryDied(three.node));
    assert_eq!(one.client.status().await.unwrap().nodes, []);
}

#[tokio::test]
async fn a_token_file_from_windows_matches_the_plain_token() {
    let cluster = Cluster::new();
    let one = member(&cluster, 1).await;
    let two = member(&cluster, 2).await;
    one.client.be_primary("node1").await.unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    for (content, refusal) in
        [("other\n", Some(ErrorCode::HaBadToken)), ("\u{feff}tok\r\n\r\n", None)]
    {
        std::fs::write(&file, content).unwrap();
        let client = two.daemon.builder().token_file(&file).connect().await.unwrap();
        let joined = client.be_secondary("node2", one.node.clone(), Wait::ForSync).await;
        assert_eq!(joined.err().map(|error| error.status().unwrap()), refusal);
    }
}
