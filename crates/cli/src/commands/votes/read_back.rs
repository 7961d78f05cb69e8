//! Reads the result of `set-expected` back, and explains one that has not worked.
//!
//! corosync answers a change when it has queued it for the ring, and shows the new value from then on.
//! It corrects the expected votes, and decides on the quorum, only when that message is delivered.

use tokio::time::timeout;
use votequorum::{Client, Error, Event, NodeInfo, NodeInfoFlags, Track};

use crate::model::state::{Quorate, Quorum, counted_device_votes};
use crate::util::cluster::Cluster;
use crate::util::explain;

const FOLLOW_PROCEDURE: &str =
    "follow \"Restoring the quorum\" in `quorate votes set-expected --help`";

/// Returns the quorum that expecting the votes `asked` leaves, or why it is unknown.
///
/// `track` has to be older than the change.
pub(super) async fn quorum_after(
    cluster: &Cluster,
    client: &Client,
    track: Result<Track, Error>,
    asked: u32,
) -> Result<Quorum, String> {
    let patience = cluster.timeout;
    let delivered = timeout(patience, async { delivery(client, track?, asked).await }).await;
    delivered
        .map_err(|_| format!("the ring has not delivered it within {patience:?}"))?
        .map_err(|error| explain::text(&error))?;
    let quorum = Box::pin(Quorum::fetch(cluster, patience)).await;
    let quorum = quorum.map_err(|error| explain::text(&error))?;
    quorum.why_undecided().map_or(Ok(quorum), Err)
}

/// Waits until the change has come back through the ring.
async fn delivery(client: &Client, mut track: Track, asked: u32) -> Result<(), Error> {
    while let Some(event) = track.next().await {
        if matches!(event?, Event::ExpectedVotes(change) if change.expected_votes == asked) {
            return Ok(());
        }
    }
    Err(client.closed().await)
}

/// Returns a warning unless corosync expects the votes `asked`, and this node is quorate.
///
/// `is_tracking` says that the daemon keeps the highest expected votes that it has seen.
pub(super) fn warning(quorum: &Quorum, asked: u32, is_tracking: bool) -> Option<String> {
    let info = &quorum.local;
    let kept = info.expected_votes;
    let is_quorate = quorum.quorate == Quorate::Yes;
    if is_quorate && kept == asked {
        return None;
    }
    let state = match is_quorate {
        true => "is quorate".into(),
        false => format!("is not quorate: {}", quorum.votes()),
    };
    let mut text = match kept == asked {
        true => format!("this node {state}"),
        false => format!(
            "corosync keeps {kept} expected votes, not {asked}; {}. This node {state}",
            why_kept(info, asked, is_tracking)
        ),
    };
    if info.qdevice_votes > counted_device_votes(info) {
        text += ". The quorum device does not vote here; possible causes: it is down, or votes for the missing nodes";
    }
    if !is_quorate || is_tracking {
        text += &format!(". {}", way_out(info, is_tracking));
    }
    Some(text)
}

fn why_kept(info: &NodeInfo, asked: u32, is_tracking: bool) -> &'static str {
    let kept = info.expected_votes;
    let is_raised = kept > asked;
    if is_raised && kept == info.total_votes {
        "it expects no fewer than are present"
    } else if is_raised && kept == fewest_expected(info) {
        "it adds the votes of the quorum device"
    } else if is_raised && is_tracking {
        "`expected_votes_tracking`, which `allow_downscale` implies, keeps the highest value"
    } else {
        "the cause is unknown, so repeat the change"
    }
}

/// The fewest votes that corosync can expect: those present, and those of a device that does not vote.
fn fewest_expected(info: &NodeInfo) -> u32 {
    info.total_votes.saturating_add(info.qdevice_votes - counted_device_votes(info))
}

/// How to make the votes that are present suffice.
fn way_out(info: &NodeInfo, is_tracking: bool) -> String {
    let present = info.total_votes;
    if present == 0 {
        return "Restore a node that has votes".into();
    }
    let fewest = fewest_expected(info);
    let waits_for_device = info.flags.contains(NodeInfoFlags::WAIT_FOR_ALL) && present < fewest;
    let step = match present > fewest / 2 && !waits_for_device && !is_tracking {
        true => format!("run `quorate votes set-expected {fewest} --yes`"),
        false => FOLLOW_PROCEDURE.into(),
    };
    format!("Only if the missing nodes are off, and stay off: {step}")
}
