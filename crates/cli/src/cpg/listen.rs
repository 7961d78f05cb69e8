//! `quorate cpg listen`: what happens in a group, a line for each event.

use std::time::Duration;

use clap::value_parser;
use corosync_cpg::{ErrorKind, Event};

use super::join::Join;
use super::show;
use crate::cluster::Cluster;
use crate::ending::Ending;
use crate::failure::Failure;
use crate::output::{Timestamps, stream};
use crate::seconds;

/// Joins a group, and shows its messages, and which processes join and leave.
///
/// This process is a member of the group until it ends, and the others see it join and leave.
#[derive(Debug, clap::Args)]
#[command(after_help = show::HELP)]
pub(crate) struct Listen {
    #[command(flatten)]
    join: Join,
    /// Exits after N messages.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// Exits after this duration.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, allow_negative_numbers = true)]
    seconds: Option<Duration>,
    /// How many events may be queued for a slow reader. Beyond that, or 64 MiB, this process leaves the
    /// group and fails.
    #[arg(long, value_name = "N")]
    event_capacity: Option<usize>,
    #[command(flatten)]
    timestamps: Timestamps,
}

impl Listen {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let group = self.join.confirmed()?;
        let mut ending = Ending::after(self.seconds)?;
        let join = async {
            let builder = cluster.cpg();
            let builder = match self.event_capacity {
                Some(events) => builder.event_capacity(events),
                None => builder,
            };
            let client = builder.connect().await.map_err(Failure::or_embedded)?;
            Ok(client.join(group).await?)
        };
        let (member, mut events) = ending.or_fail(join).await?;
        let shown = async {
            let mut left = self.count;
            while left != Some(0) {
                let Some(event) = events.next().await else { break };
                if event.as_ref().is_err_and(|error| error.kind() == ErrorKind::Overflowed) {
                    stream(self.timestamps.add(show::evicted(json), json)).await?;
                }
                let event = event?;
                stream(self.timestamps.add(show::line(&event, json), json)).await?;
                if let Event::Message(_) = event {
                    left = left.map(|left| left - 1);
                }
            }
            Ok(())
        };
        ending.or(shown).await.unwrap_or(Ok::<_, Failure>(()))?;
        Ok(member.leave().await?)
    }
}
