//! Whether messages are delivered.
//!
//! A ring whose token circulates looks healthy even if one node never receives some message. The senders
//! then retransmit it forever, and the receiver delivers nothing after it. Each side needs its own test.

use std::time::Duration;

use corosync_cpg::{Error, Event};
use tokio::time::{sleep, timeout};

use super::finding::{Check, Finding};
use crate::cluster::Cluster;

/// The delay between samples of the retransmit counter.
const INTERVAL: Duration = Duration::from_millis(300);

const CAUSES: &str = "the path MTU is too small, the network loses packets, or a member is overloaded. \
    If `ping -M do -s 1472 PEER` fails and `ping PEER` works, fix the MTU or lower `totem.netmtu`";

pub(crate) async fn check(cluster: &Cluster) -> Finding {
    match retransmits(cluster).await {
        Ok((0, 0)) => Finding::ok(Check::Delivery, "messages are delivered without retransmits"),
        Ok((0, count) | (count, 0)) => Finding::note(
            Check::Delivery,
            format!("messages are delivered, with {count} retransmits"),
        )
        .remedy(CAUSES),
        Ok((first, second)) => Finding::problem(
            Check::Delivery,
            format!(
                "a member does not receive messages: retransmits keep growing, by {} during this check",
                first + second
            ),
            CAUSES,
        ),
        Err(error) if error.is_timeout() => Finding::problem(
            Check::Delivery,
            format!("a test message was not delivered within {:?}", cluster.timeout),
            format!("unless a node has just failed, {CAUSES}"),
        ),
        Err(error) => Finding::not_looked_at(Check::Delivery, &error),
    }
}

/// The retransmits in two consecutive intervals.
async fn retransmits(cluster: &Cluster) -> Result<(u64, u64), Error> {
    let stats = cluster.stats().connect().await?;
    let mut samples = [0u64; 3];
    for (index, sample) in samples.iter_mut().enumerate() {
        // This also wakes the token of an idle ring, and retransmits happen only when it passes.
        let sent = timeout(cluster.timeout, Box::pin(round_trip(cluster, index))).await;
        sent.map_err(|_| Error::not_answered("JOIN", Some(cluster.timeout)))??;
        if index > 0 {
            sleep(INTERVAL).await;
        }
        *sample = stats.get("stats.srp.mcast_retx").await?;
        if *sample == 0 {
            break;
        }
    }
    Ok((samples[1].saturating_sub(samples[0]), samples[2].saturating_sub(samples[1])))
}

/// Joins a private group, which sends one small message. A large one could cause the very fault.
async fn round_trip(cluster: &Cluster, index: usize) -> Result<(), Error> {
    let client = cluster.cpg().connect().await?;
    let (member, mut events) =
        client.join(format!("quorate-doctor-{}-{index}", std::process::id())).await?;
    while !matches!(events.next().await.transpose()?, Some(Event::Configuration(_)) | None) {}
    member.leave().await
}
