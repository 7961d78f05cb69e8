//! Reads the result of a change of votes back, and explains one that has not worked.
//!
//! corosync answers a change when it has queued it for the ring, and shows the new value from then on.
//! It corrects the expected votes, and decides on the quorum, only when that message is delivered.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use votequorum::{Client, Error, Event, NodeId, NodeInfo, NodeInfoFlags, Track, TrackFlags};

use crate::cluster::Cluster;
use crate::explain;
use crate::state::{Quorate, Quorum, counted_device_votes};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

const TRACKING: &str =
    "`expected_votes_tracking`, which `allow_downscale` implies, keeps the highest value";
const UNKNOWN_CAUSE: &str = "the cause is unknown";
const REPEAT: &str = "Check `quorate status`, and repeat the change";

/// What has to be read before a change, to judge its result.
pub(super) struct ReadBack<'a> {
    cluster: &'a Cluster,
    client: &'a Client,
    track: Track,
    old_expected_votes: u32,
    /// Whether the daemon keeps the highest expected votes that it has seen.
    is_tracking: bool,
}

impl<'a> ReadBack<'a> {
    pub(super) async fn start(
        cluster: &'a Cluster,
        client: &'a Client,
        is_tracking: bool,
    ) -> Result<Self, Error> {
        let track = client.track(TrackFlags::CHANGES_ONLY, 0).await?;
        let old_expected_votes = client.local_info().await?.expected_votes;
        Ok(Self { cluster, client, track, old_expected_votes, is_tracking })
    }

    /// Returns a warning unless `node`, which may be the quorum device, has the votes `asked`.
    pub(super) async fn check_votes(
        &self,
        node: NodeId,
        asked: u32,
    ) -> Result<Option<String>, Error> {
        let start = Instant::now();
        loop {
            let kept = match node {
                NodeId::QDEVICE => self.client.local_info().await?.qdevice_votes,
                node => self.client.get_info(node).await?.votes,
            };
            if kept == asked {
                return Ok(None);
            }
            // In a new ring, a member may announce its old votes before the change is delivered.
            if start.elapsed() >= self.cluster.timeout {
                return Ok(Some(format!(
                    "corosync keeps the votes at {kept}, not {asked}; {UNKNOWN_CAUSE}. {REPEAT}"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a warning unless corosync expects the votes `asked`, and lower ones give it a quorum.
    pub(super) async fn check_expected(mut self, asked: u32) -> Result<Option<String>, Error> {
        let patience = self.cluster.timeout;
        let Ok(delivered) = timeout(patience, self.delivery(asked)).await else {
            return Ok(Some(unknown(&format!(
                "the ring has not delivered it within {patience:?}"
            ))));
        };
        delivered?;
        let is_lowered = asked < self.old_expected_votes;
        if !is_lowered && self.client.local_info().await?.expected_votes == asked {
            return Ok(None);
        }
        let quorum = Box::pin(Quorum::fetch(self.cluster, patience)).await?;
        if let Some(why) = quorum.why_undecided() {
            return Ok(Some(unknown(&why)));
        }
        Ok(self.explain(&quorum, asked))
    }

    /// Waits until the change of the expected votes has come back through the ring.
    async fn delivery(&mut self, asked: u32) -> Result<(), Error> {
        while let Some(event) = self.track.next().await {
            if matches!(event?, Event::ExpectedVotes(change) if change.expected_votes == asked) {
                return Ok(());
            }
        }
        Err(self.client.closed().await)
    }

    fn explain(&self, quorum: &Quorum, asked: u32) -> Option<String> {
        let info = &quorum.local;
        let kept = info.expected_votes;
        let is_quorate = quorum.quorate == Quorate::Yes;
        let state = describe(quorum);
        if kept == asked {
            return (!is_quorate).then(|| format!("this node {state}. {}", regain_quorum(info)));
        }
        let (cause, way_out) = if kept < asked {
            (UNKNOWN_CAUSE, REPEAT.into())
        } else if kept == info.total_votes {
            ("it expects no fewer than are present", "To expect fewer, stop a node first".into())
        } else if kept == fewest_expected(info) {
            let way_out = match is_quorate {
                true => "Repair the quorum device".into(),
                false => regain_quorum(info),
            };
            ("it adds the votes of the quorum device, which does not vote", way_out)
        } else if self.is_tracking {
            let steps = format!(
                "remove these options from corosync.conf on the remaining nodes, restart corosync \
                 there after stopping what depends on it, such as Pacemaker, and run \
                 `quorate votes set-expected {asked}`"
            );
            (TRACKING, if_nodes_are_off(&steps))
        } else {
            (UNKNOWN_CAUSE, REPEAT.into())
        };
        Some(format!(
            "corosync keeps {kept} expected votes, not {asked}; {cause}. This node {state}. {way_out}"
        ))
    }
}

/// The warning for a result that cannot be read.
pub(super) fn unreadable(error: &Error) -> String {
    unknown(&explain::text(error))
}

fn unknown(why: &str) -> String {
    format!("whether the change has worked is unknown: {why}. Check `quorate status`")
}

/// Completes "this node".
fn describe(quorum: &Quorum) -> String {
    let info = &quorum.local;
    let votes = quorum.votes();
    if quorum.quorate == Quorate::Yes {
        "is quorate".into()
    } else if info.flags.contains(NodeInfoFlags::WAIT_FOR_ALL) {
        format!("is not quorate: {votes}, and `wait_for_all` waits for all")
    } else {
        format!("is not quorate: {votes}")
    }
}

/// The fewest votes that corosync can expect: those present, and those of a device that does not vote.
fn fewest_expected(info: &NodeInfo) -> u32 {
    info.total_votes.saturating_add(info.qdevice_votes - counted_device_votes(info))
}

/// How a partition without quorum gets one.
fn regain_quorum(info: &NodeInfo) -> String {
    let present = info.total_votes;
    let fewest = fewest_expected(info);
    let waits_for_device = info.flags.contains(NodeInfoFlags::WAIT_FOR_ALL) && present < fewest;
    if present == 0 {
        "Restore a node that has votes".into()
    } else if present > fewest / 2 && !waits_for_device {
        if_nodes_are_off(&format!("run `quorate votes set-expected {fewest}`"))
    } else {
        let steps = format!(
            "remove `device` from corosync.conf on the remaining nodes, run `quorate reload`, and \
             then `quorate votes set-expected {present}`"
        );
        format!("Repair the quorum device, or do without it. {}", if_nodes_are_off(&steps))
    }
}

fn if_nodes_are_off(steps: &str) -> String {
    format!("Only if the missing nodes are off, and stay off: {steps}")
}
