//! Both clients and their event streams, against fake daemons inside this process.
//!
//! Run it with `cargo run --example quickstart`. It needs neither root nor the daemons.
//!
//! The two halves are independent. Quorum alone cannot elect a primary safely: two partitions can
//! both be quorate for a while.

use std::error::Error;
use std::path::Path;

use futures::StreamExt;
use quorate::confd_ha::{self, Node, Wait};
use quorate::votequorum::{self, Event, TrackFlags};
use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_fixtures::corosync::FakeCorosync;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    follow_a_partition().await?;
    join_a_primary().await
}

/// Prints corosync's notifications while node 1 is cut off from two others.
async fn follow_a_partition() -> Result<(), Box<dyn Error>> {
    let fake = FakeCorosync::start([1, 2, 3])?;
    // On a real node, this is `votequorum::Client::connect()`.
    let corosync = votequorum::Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = corosync.connect().await?;
    let notifications = client.track(TrackFlags::CHANGES, 0).await?;

    fake.partition(&[vec![1], vec![2, 3]])?;
    // The members and the quorum, before and after the partition.
    let mut notifications = notifications.take(4);
    while let Some(event) = notifications.next().await {
        match event? {
            Event::Nodelist(ring) => println!("corosync: {} of 3 nodes", ring.nodes.len()),
            Event::Quorum(quorum) if quorum.quorate => println!("corosync: quorate"),
            Event::Quorum(_) => println!("corosync: not quorate"),
            _ => {}
        }
    }
    Ok(())
}

/// Makes one ConfD the primary and another its secondary, and prints the events of both.
async fn join_a_primary() -> Result<(), Box<dyn Error>> {
    let cluster = Cluster::new();
    let sockets = tempfile::tempdir()?;
    let (_fake1, node1) = start_confd(&cluster, "10.0.0.1", &sockets.path().join("node1")).await?;
    let (_fake2, node2) = start_confd(&cluster, "10.0.0.2", &sockets.path().join("node2")).await?;
    // Subscribe first: a daemon reports only changes.
    let events1 = node1.events().subscribe().await?.map(|event| ("node1", event));
    let events2 = node2.events().subscribe().await?.map(|event| ("node2", event));

    node1.be_primary("node1").await?;
    node2.be_secondary("node2", Node::new("node1", "10.0.0.1"), Wait::ForSync).await?;

    let mut events = events1.take(2).chain(events2.take(1));
    while let Some((node, event)) = events.next().await {
        println!("ConfD {node}: {}", event?);
    }
    Ok(())
}

/// Starts a fake ConfD, and connects to it as its controller.
async fn start_confd(
    cluster: &Cluster,
    ha_address: &str,
    socket: &Path,
) -> Result<(FakeConfd, confd_ha::Client), Box<dyn Error>> {
    let fake = FakeConfd::builder().cluster(cluster).ha_address(ha_address).unix(socket);
    let fake = fake.start().await?;
    // Without `unix`, the client connects to ConfD's default TCP port.
    let client = confd_ha::Client::builder().unix(socket).token("secret").connect().await?;
    Ok((fake, client))
}
