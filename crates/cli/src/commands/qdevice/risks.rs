//! What a change of the quorum device can do.

use std::time::Duration;

use quorate_codec::votequorum::Request;
use votequorum::{Error, MasterWins, NodeInfo, NodeInfoFlags};

use super::holder;
use crate::model::device_vote;
use crate::model::state::Quorum;
use crate::util::cluster::Cluster;

const REGISTER: &str = "each membership change then waits for this device's vote, and no device of \
    another name can register";
const STOP: &str = "the program behind this device can no longer vote: corosync-qdevice exits, which \
    can cost the quorum";
const ALLOW: &str = "a partition is then quorate by the device's vote alone, even while another is \
    quorate too (split brain)";
const DENY: &str = "a partition that is quorate by the device's vote alone loses its quorum";
const VOTE: &str =
    "a vote in its place can cost the quorum, or leave two partitions quorate (split brain)";

/// Describes the risks of `request`. It has none if corosync refuses it, if it changes nothing, or if it
/// removes a dead device that corosync-qdevice does not hold.
pub(super) async fn of(
    cluster: &Cluster,
    request: &Request,
    patience: Duration,
) -> Result<Vec<String>, Error> {
    let local = cluster.votequorum().connect().await?.local_info().await?;
    let has = |flag| local.flags.contains(flag);
    let is_registered = has(NodeInfoFlags::QDEVICE_REGISTERED);
    let is_ours = |name| is_registered && local.qdevice_name.as_ref() == Some(name);
    let risk = match request {
        Request::QdeviceRegister(_) if is_registered => None,
        Request::QdeviceRegister(_) => Some(REGISTER),
        Request::QdeviceUpdate(update)
            if !is_ours(&update.old_name) || is_ours(&update.new_name) =>
        {
            None
        }
        Request::QdeviceMasterWins(wins) if !is_ours(&wins.name) => None,
        Request::QdeviceMasterWins(wins) => {
            match (wins.allow, has(NodeInfoFlags::QDEVICE_MASTER_WINS)) {
                (MasterWins::Allow, true) | (MasterWins::Deny, false) => None,
                (_, true) => Some(DENY),
                (_, false) => Some(ALLOW),
            }
        }
        Request::QdeviceUnregister(device) if !is_ours(&device.name) => None,
        Request::QdevicePoll(poll) if !is_ours(&poll.name) => None,
        Request::QdevicePoll(poll) => {
            return Ok(of_voting(cluster, &local, poll.name.as_bytes()).await);
        }
        Request::QdeviceUnregister(device) => {
            let quorum = Box::pin(Quorum::fetch(cluster, patience)).await?;
            // corosync-qdevice does not vote while it lacks its server.
            let is_in_use = has(NodeInfoFlags::QDEVICE_ALIVE)
                || holder::evidence(cluster, &local, device.name.as_bytes()).await.is_some();
            let stop = is_in_use.then(|| STOP.into());
            return Ok(stop.into_iter().chain(device_vote::dependence(&quorum)).collect());
        }
        _ => Some(STOP),
    };
    Ok(risk.into_iter().map(Into::into).collect())
}

/// Describes the risks of voting as the device `name`, on the node that `local` describes.
pub(super) async fn of_voting(cluster: &Cluster, local: &NodeInfo, name: &[u8]) -> Vec<String> {
    let evidence = holder::evidence(cluster, local, name).await;
    Vec::from_iter(evidence.map(|evidence| format!("{evidence}: {VOTE}")))
}
