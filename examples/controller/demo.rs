//! Three controllers on fake daemons, through a partition and a merge.

use std::collections::BTreeMap;
use std::future::pending;
use std::net::IpAddr;
use std::time::Duration;

use quorate::confd_ha::Client;
use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_fixtures::corosync::FakeCorosync;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::controller::{self, Settings, State};
use crate::record::RecordFile;
use crate::{Error, printer};

const NODES: [u32; 3] = [1, 2, 3];
const COPY_TIME: Duration = Duration::from_millis(300);
/// Lets the reader follow, and the nodes print their states.
const PAUSE: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(60);

struct Node {
    confd: FakeConfd,
    state: watch::Receiver<State>,
}

pub(crate) async fn run() -> Result<(), Error> {
    let directory = tempfile::tempdir()?;
    let corosync = FakeCorosync::start(NODES)?;
    let cluster = Cluster::new();
    let addresses = BTreeMap::from(NODES.map(|id| (id, IpAddr::V4((0x0a00_0000 + id).into()))));

    println!("Three nodes start for the first time, with --first 1.");
    let mut nodes = BTreeMap::new();
    let mut controllers = JoinSet::new();
    for id in NODES {
        let database = directory.path().join(id.to_string());
        std::fs::create_dir(&database)?;
        let socket = database.join("ipc");
        let confd = FakeConfd::builder().unix(&socket).cluster(&cluster).sync_delay(COPY_TIME);
        let confd = confd.ha_address(addresses[&id]).start().await?;
        let settings = Settings {
            nodes: addresses.clone(),
            first: Some(1),
            accept_term: None,
            record: RecordFile::in_directory(database),
            corosync: corosync.node(id).connect_options(),
            confd: Client::builder().unix(socket).token("secret"),
        };
        let state = printer(format!("  node {id}: "));
        nodes.insert(id, Node { confd, state: state.subscribe() });
        controllers.spawn(controller::run(settings, state, pending()));
    }
    settle(&mut nodes, &NODES).await?;
    write_everywhere(&nodes, "before");

    println!("\nNode 1 is cut off.");
    corosync.partition(&[vec![1], vec![2, 3]])?;
    settle(&mut nodes, &[2, 3]).await?;
    write_everywhere(&nodes, "during");

    println!("\nNode 1 returns.");
    corosync.merge();
    settle(&mut nodes, &NODES).await?;
    write_everywhere(&nodes, "after");

    println!();
    for (id, node) in &nodes {
        println!("Node {id} has {:?}.", node.confd.data().keys());
    }
    controllers.shutdown().await;
    Ok(())
}

/// Waits until the nodes of `majority` have their roles, and the others are blocked.
async fn settle(nodes: &mut BTreeMap<u32, Node>, majority: &[u32]) -> Result<(), Error> {
    for (id, node) in nodes {
        let is_settled = |state: &State| match state {
            State::Primary => majority.contains(id),
            State::Secondary { primary } => majority.contains(primary),
            State::Copying { .. } | State::Unknown(_) => false,
            State::Blocked(_) => !majority.contains(id),
        };
        let settled = timeout(PATIENCE, node.state.wait_for(is_settled)).await;
        settled.map_err(|_| format!("node {id} does not settle"))??;
    }
    sleep(PAUSE).await;
    Ok(())
}

fn write_everywhere(nodes: &BTreeMap<u32, Node>, key: &str) {
    let accepts = |id: &&u32| nodes[id].confd.write(key, "written").is_ok();
    let accepted: Vec<_> = nodes.keys().filter(accepts).collect();
    println!("Writing {key:?} on every node succeeds on {accepted:?}.");
}
