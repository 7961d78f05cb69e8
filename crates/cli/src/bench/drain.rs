//! Notifications of votequorum.

use std::time::Duration;

use clap::value_parser;
use quorate_codec::qb::CsError;
use tokio::time::sleep;
use votequorum::{Event, TrackFlags};

use super::calls::Settings;
use super::meter::Meter;
use crate::cluster::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::print;
use crate::{log, seconds};

/// Tracks, waits, then takes N notifications.
///
/// Only a fake sends them: use --embedded, or `quorate fake corosync` with a script that has
/// `fault flood`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[arg(value_parser = value_parser!(u32).range(1..))]
    n: u32,
    /// How long to wait first: milliseconds, or a duration with a unit; an hour at most.
    #[arg(long, value_name = "MS", default_value = "0", value_parser = seconds::in_unit("ms", Duration::from_secs(3600)))]
    delay_ms: Duration,
    #[command(flatten)]
    settings: Settings,
}

pub(crate) async fn run(args: &Args, cluster: &Cluster) -> Result<(), Failure> {
    if cluster.is_corosync() {
        return Err(Failure::new(
            Exit::Usage,
            CsError::NotSupported,
            "corosync sends no flood of notifications, only a fake does: use --embedded, or \
             --service or --socket-dir for `quorate fake corosync`",
        ));
    }
    let client = args.settings.builder(cluster).connect().await.map_err(Failure::or_embedded)?;
    let mut track = client.track(TrackFlags::CURRENT | TrackFlags::CHANGES, 0).await?;
    match &cluster.embedded {
        Some(embedded) => embedded.flood(args.n),
        None => log::warn(format_args!("waiting for {} notifications from `fault flood`", args.n)),
    }
    sleep(args.delay_ms).await;
    let meter = Meter::start();
    let (mut taken, mut missed) = (0, 0);
    while taken + missed < u64::from(args.n) {
        match track.next().await {
            Some(Ok(Event::Lagged { missed: more })) => missed += more,
            Some(event) => drop(event.map(|_| taken += 1)?),
            None => break,
        }
    }
    let mut measured = meter.stop("drain", taken + missed);
    measured["missed"] = missed.into();
    print(measured)
}
