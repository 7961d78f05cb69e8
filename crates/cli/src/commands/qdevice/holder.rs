//! Whether corosync-qdevice holds this node's quorum device.
//!
//! corosync does not record which program has registered a device. Any client that names the device can
//! vote for it or unregister it.

use std::time::Duration;

use tokio::time::timeout;
use votequorum::{Error, NodeInfo, NodeInfoFlags};

use crate::model::state::clients::Programs;
use crate::util::cluster::Cluster;
use crate::util::process::{Process, all_are_visible};

const PROGRAM: &str = "corosync-qdevice";

/// The name that corosync-qdevice registers, unless its command line gives another.
const DEFAULT_NAME: &[u8] = b"Qdevice";

/// How long corosync's list of clients may delay a vote.
const PATIENCE: Duration = Duration::from_secs(1);

/// Describes the evidence that corosync-qdevice holds the device `name`, or is about to register one.
///
/// `local` describes this node.
pub(super) async fn evidence(
    cluster: &Cluster,
    local: &NodeInfo,
    name: &[u8],
) -> Option<&'static str> {
    let is_registered = local.flags.contains(NodeInfoFlags::QDEVICE_REGISTERED);
    // corosync refuses every request that names another device.
    if is_registered && local.qdevice_name.as_ref().is_some_and(|own| own.as_bytes() != name) {
        return None;
    }
    match is_running(cluster).await {
        Some(true) => Some("corosync-qdevice runs on this node"),
        None if is_registered && name == DEFAULT_NAME => {
            Some("the device has corosync-qdevice's name, and whether that program runs is unknown")
        }
        Some(false) | None => None,
    }
}

/// Whether corosync-qdevice holds the registered device `name`, by the rule of [`evidence`].
pub(super) async fn holds(cluster: &Cluster, name: &[u8]) -> bool {
    is_running(cluster).await.unwrap_or(name == DEFAULT_NAME)
}

/// Whether corosync-qdevice runs on this node; `None` if that is unknown.
async fn is_running(cluster: &Cluster) -> Option<bool> {
    match timeout(PATIENCE, Box::pin(is_client(cluster))).await {
        Ok(Ok(Some(is_client))) => Some(is_client),
        _ => is_process(cluster),
    }
}

/// Whether corosync lists corosync-qdevice as a client of votequorum; `None` if corosync cannot tell.
async fn is_client(cluster: &Cluster) -> Result<Option<bool>, Error> {
    let cmap = cluster.cmap().connect().await?;
    let stats = cluster.stats().connect().await?;
    let Some(Programs(programs)) = Programs::read(&cmap, &stats).await? else { return Ok(None) };
    let has_client = |name: &str| programs.contains_key(&("votequorum".into(), name.into()));
    // The kernel keeps 15 bytes of a name.
    if has_client(&format!("{PROGRAM:.15}")) {
        return Ok(Some(true));
    }
    // corosync has no name for a process outside its PID namespace.
    Ok((!has_client("")).then_some(false))
}

/// Whether corosync-qdevice runs in this network namespace; `None` if its process may be hidden.
fn is_process(cluster: &Cluster) -> Option<bool> {
    if cluster.has_other_sockets() {
        return None;
    }
    let own = Process::own(cluster.shm_root())?;
    if own.neighbour(PROGRAM).is_some() {
        return Some(true);
    }
    // corosync stands for the processes of other users, which /proc can hide.
    (all_are_visible() && own.neighbour("corosync").is_some()).then_some(false)
}
