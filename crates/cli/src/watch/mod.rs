//! `quorate watch`: what happens to the cluster's quorum, a line per event.

mod json;
mod links;
mod text;

use std::future::pending;

use tokio::sync::mpsc::{self, Sender};
use votequorum::{Event, RingId, Track, TrackFlags};

use crate::cluster::{Cluster, Target};
use crate::embedded::Demo;
use crate::ending::{Ending, Until};
use crate::failure::Failure;
use crate::output::{Timestamps, stream, stream_styled};
use crate::reconnect::{call, connect};
use crate::state::Config;
use crate::{advice, log};

/// Prints the current membership and quorum, then every change.
///
/// With --embedded, a fake cluster loses a node, partitions and recovers: once, or repeatedly until
/// --count or --seconds.
#[derive(Debug, clap::Args)]
#[command(after_help = json::HELP)]
pub(crate) struct Args {
    /// A number of your choice, repeated in every event.
    #[arg(long, value_name = "N", default_value_t = 0)]
    context: u64,
    #[command(flatten)]
    until: Until,
    /// Also prints links that go down or come up. They are polled once a second.
    #[arg(long)]
    links: bool,
    #[command(flatten)]
    timestamps: Timestamps,
    /// Waits for a corosync that does not run yet, and connects again when it is restarted.
    #[arg(long)]
    reconnect: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let mut ending = Ending::after(args.until.seconds)?;
    let mut track = ending.or_fail(track(args, &cluster)).await?;
    let is_limited = args.until.count.is_some() || args.until.seconds.is_some();
    let demo = if is_limited { Demo::Repeated } else { Demo::Once };
    let (sender, mut lines) = mpsc::channel(1);
    let following = Box::pin(async {
        let sender = sender;
        let links = async {
            if args.links { links::follow(&cluster, &sender, json).await } else { pending().await }
        };
        tokio::select! {
            biased;
            ended = follow(&cluster, &mut track, &sender, json) => ended,
            ended = links => ended,
            played = cluster.demonstrate(demo) => played,
        }
    });
    let shown = async {
        let mut outcome = Ok(());
        // Lines that are queued are printed before the error that ends them.
        let following = async {
            outcome = following.await;
            pending().await
        };
        let is_complete = tokio::select! {
            printed = print(args, &mut lines, json) => printed?,
            never = following => never,
        };
        if is_complete { Ok(()) } else { outcome }
    };
    ending.or(shown).await.unwrap_or(Ok(()))
}

/// Connects, and starts tracking.
async fn track(args: &Args, cluster: &Cluster) -> Result<Track, Failure> {
    let client = connect(cluster.votequorum(), args.reconnect).await?;
    let flags = TrackFlags::CURRENT | TrackFlags::CHANGES;
    call(args.reconnect, async || client.track(flags, args.context).await).await
}

/// Prints lines until they end. Returns `true` if `--count` is reached first.
async fn print(
    args: &Args,
    lines: &mut mpsc::Receiver<String>,
    json: bool,
) -> Result<bool, Failure> {
    for _ in 0..args.until.count.unwrap_or(u64::MAX) {
        let Some(line) = lines.recv().await else { return Ok(false) };
        let line = args.timestamps.add(line, json);
        if json { stream(line).await } else { stream_styled(line).await }?;
    }
    Ok(true)
}

async fn follow(
    cluster: &Cluster,
    track: &mut Track,
    lines: &Sender<String>,
    json: bool,
) -> Result<(), Failure> {
    let (mut config, mut ring, mut is_snapshot) = (Config::default(), RingId::default(), true);
    while let Some(event) = track.next().await.transpose()? {
        let mut is_undecided = false;
        match &event {
            Event::Nodelist(nodelist) => ring = nodelist.ring_id,
            Event::Lost { .. } => is_snapshot = true,
            // Later notifications are decisions, but the first may repeat the previous quorum.
            Event::Quorum(quorum) if is_snapshot => {
                is_snapshot = false;
                let monitor = cluster.monitor().start().await;
                let verdict = monitor.now();
                if let (None, Some(error)) = (verdict.known(), monitor.last_error()) {
                    log::warn(format_args!("cannot confirm the quorum: {}", advice::text(&error)));
                }
                is_undecided = !verdict.known().is_some_and(|view| {
                    (view.ring_id, view.forming, view.quorate) == (ring, None, quorum.quorate)
                });
            }
            _ => {}
        }
        // A reload may have added, renamed or removed nodes.
        if !json && matches!(event, Event::Nodelist(_) | Event::Quorum(_)) {
            config = Config::fetch(cluster).await.unwrap_or(config);
        }
        let line = match (is_undecided, json) {
            (true, true) => json::undecided(ring).to_string(),
            (true, false) => text::undecided(ring),
            (false, true) => json::of(&event).to_string(),
            (false, false) => text::of(&event, &config),
        };
        if lines.send(line).await.is_err() {
            break;
        }
    }
    Ok(())
}
