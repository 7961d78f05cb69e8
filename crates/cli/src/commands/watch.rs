//! `quorate watch`: prints a line for each change of the membership, the quorum or a link.

use std::collections::BTreeSet;
use std::future::pending;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::mpsc::{self, Sender};
use tokio::time::sleep;
use votequorum::{Error, ErrorKind, Event, LossReason, Node, NodeState, RingId, Track, TrackFlags};

use crate::model::state::{Config, Links, Presence};
use crate::util::cluster::{Cluster, Target};
use crate::util::embedded::Demo;
use crate::util::ending::{Ending, Until};
use crate::util::failure::Failure;
use crate::util::output::{BAD, Timestamps, stream, stream_styled};
use crate::util::reconnect::{self, call, connect};
use crate::util::{explain, extra_info, log};

/// Prints the current membership and quorum, then every change.
///
/// With --embedded, a fake cluster loses a node, partitions and recovers: once, or repeatedly until
/// --count or --seconds.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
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

/// Documents the keys of [`event_json`]. Keys may be added, but not removed.
const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened; what other keys there are
depends on it:
  nodelist            context, ring_id { node, seq }, ring (as 1.14, hexadecimal), nodes [ids]
  quorum              context, quorate, nodes [{ id, state }], device (null if no quorum device is
                      registered on this node)
  undecided           ring: replaces the first `quorum` during a membership change
  link                node, link, connected: with --links
  expected_votes      context, expected_votes
  qdevice_extra_info  context, node, info (null if it is not text), info_hex
  unknown             id, bytes (how many)
  lagged              missed: events that were dropped because this program was too slow
  lost                reason (disconnected or protocol): the connection was lost, with --reconnect
  restored            connected again; the current state was shown since `lost`
An error is the last line: ok (false), code and name (of corosync's C library), error (text).";

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let mut ending = Ending::after(args.until.seconds)?;
    let mut track = ending.or_fail(track(args, &cluster)).await?;
    let is_limited = args.until.count.is_some() || args.until.seconds.is_some();
    let demo = if is_limited { Demo::Repeated } else { Demo::Once };
    let (sender, mut lines) = mpsc::channel(1);
    let following = Box::pin(async {
        // Moved in, so that the channel closes when this block ends.
        let sender = sender;
        let links = async {
            if args.links { follow_links(&cluster, &sender, json).await } else { pending().await }
        };
        tokio::select! {
            biased;
            ended = follow_events(&cluster, &mut track, &sender, json) => ended,
            ended = links => ended,
            played = cluster.demonstrate(demo) => played,
        }
    });
    let printing = async {
        let mut outcome = Ok(());
        // Lines that are queued are printed before the error that ends them.
        let following = async {
            outcome = following.await;
            pending().await
        };
        let is_complete = tokio::select! {
            printed = print_lines(args, &mut lines, json) => printed?,
            never = following => never,
        };
        if is_complete { Ok(()) } else { outcome }
    };
    ending.or(printing).await.unwrap_or(Ok(()))
}

/// Connects, and starts tracking.
async fn track(args: &Args, cluster: &Cluster) -> Result<Track, Failure> {
    // A watch has the library's message size, which leaves room for a flood.
    let client = connect(cluster.configure(votequorum::Builder::new()), args.reconnect).await?;
    let flags = TrackFlags::CURRENT | TrackFlags::CHANGES;
    call(args.reconnect, async || client.track(flags, args.context).await).await
}

/// Prints lines until they end. Returns `true` if `--count` is reached first.
async fn print_lines(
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

/// Sends a line for each event of votequorum.
async fn follow_events(
    cluster: &Cluster,
    track: &mut Track,
    lines: &Sender<String>,
    json: bool,
) -> Result<(), Failure> {
    let mut config = Config::default();
    let mut ring = RingId::default();
    let mut is_snapshot = true;
    while let Some(event) = track.next().await.transpose()? {
        let mut is_undecided = false;
        match &event {
            Event::Nodelist(nodelist) => ring = nodelist.ring_id,
            Event::Lost { .. } => is_snapshot = true,
            // Later notifications are decisions, but the first may repeat the previous quorum.
            Event::Quorum(quorum) if is_snapshot => {
                is_snapshot = false;
                is_undecided = !is_decided(cluster, ring, quorum.quorate).await;
            }
            _ => {}
        }
        // A reload may have added, renamed or removed nodes.
        if !json && matches!(event, Event::Nodelist(_) | Event::Quorum(_)) {
            config = Config::fetch(cluster).await.unwrap_or(config);
        }
        let line = match (is_undecided, json) {
            (true, true) => undecided_json(ring).to_string(),
            (true, false) => undecided_text(ring),
            (false, true) => event_json(&event).to_string(),
            (false, false) => event_text(&event, &config),
        };
        if lines.send(line).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// Whether `quorate` is the decision for `ring`, rather than a repeat of the previous ring's.
async fn is_decided(cluster: &Cluster, ring: RingId, quorate: bool) -> bool {
    let monitor = cluster.monitor().start().await;
    let verdict = monitor.now();
    if let (None, Some(error)) = (verdict.known(), monitor.last_error()) {
        log::warn(format_args!("cannot confirm the quorum: {}", explain::text(&error)));
    }
    verdict.known().is_some_and(|view| {
        view.ring_id == ring && view.forming.is_none() && view.quorate == quorate
    })
}

/// Reports the links that are down at the start, then every change. corosync does not announce link
/// changes, so they are polled.
async fn follow_links(
    cluster: &Cluster,
    lines: &Sender<String>,
    json: bool,
) -> Result<(), Failure> {
    let mut down = BTreeSet::new();
    loop {
        // A lost connection is reported with the quorum events.
        let config = Config::fetch(cluster).await.unwrap_or_default();
        let is_permanent = |error: &Error| {
            error.kind() == ErrorKind::NotSupported && !config.nodes.may_be_corosync_2()
        };
        let links = match Links::fetch(cluster, &config).await {
            Err(error) if is_permanent(&error) => return Err(Failure::from(error).about("--links")),
            links => links.unwrap_or_default(),
        };
        for (node, number, link) in links.remote() {
            let is_up = link.is_connected;
            let has_changed =
                if is_up { down.remove(&(node, number)) } else { down.insert((node, number)) };
            if !has_changed {
                continue;
            }
            let line = if json {
                json!({ "event": "link", "node": node.get(), "link": number, "connected": is_up })
                    .to_string()
            } else {
                let state =
                    if is_up { "connected".into() } else { format!("{BAD}disconnected{BAD:#}") };
                format!("link {number} to {}: {state}", config.name(node))
            };
            if lines.send(line).await.is_err() {
                return Ok(());
            }
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Formats an event as text, with the names of the nodes.
fn event_text(event: &Event, config: &Config) -> String {
    let name = |id| config.name(id);
    match event {
        Event::Nodelist(nodelist) => {
            let members: Vec<_> = nodelist.nodes.iter().copied().map(name).collect();
            format!("ring {}: members {}", nodelist.ring_id, members.join(" "))
        }
        Event::Quorum(quorum) => {
            let state = |node: Node| {
                format!("{} {}", name(node.id), Presence::of(node.id, node.state, config))
            };
            let mut nodes: Vec<_> = quorum.nodes().collect();
            nodes.sort_by_key(|node| node.id);
            let nodes: Vec<_> = nodes.into_iter().map(state).collect();
            let quorate = match quorum.quorate {
                true => "quorate".to_owned(),
                false => format!("{BAD}NOT quorate{BAD:#}"),
            };
            let device = if quorum.device().is_some() { "; quorum device registered" } else { "" };
            format!("{quorate}: {}{device}", nodes.join(", "))
        }
        Event::ExpectedVotes(expected) => {
            format!("expected votes: {}", expected.expected_votes)
        }
        Event::QdeviceExtraInfo(extra) => {
            format!(
                "quorum device of node {}: {}",
                name(extra.node),
                extra_info::as_text(&extra.info)
            )
        }
        Event::Unknown(unknown) => format!("unknown notification {}", unknown.id),
        Event::Lagged { missed } => format!("events missed because they came too fast: {missed}"),
        Event::Lost { reason } => format!("connection lost: {}", loss_text(*reason)),
        Event::Restored => "connection restored".into(),
        other => format!("{other:?}"),
    }
}

fn undecided_text(ring: RingId) -> String {
    format!("{BAD}undecided{BAD:#}: waiting for the quorum of ring {ring}")
}

fn loss_text(reason: LossReason) -> String {
    match reason {
        LossReason::Disconnected => "corosync has closed it".into(),
        LossReason::Protocol => "corosync has sent unexpected data".into(),
        other => format!("{other:?}"),
    }
}

fn event_json(event: &Event) -> Value {
    match event {
        Event::Nodelist(nodelist) => json!({
            "event": "nodelist",
            "context": nodelist.context,
            "ring_id": { "node": nodelist.ring_id.node.get(), "seq": nodelist.ring_id.seq },
            "ring": nodelist.ring_id.to_string(),
            "nodes": nodelist.nodes.iter().map(|node| node.get()).collect::<Vec<_>>(),
        }),
        Event::Quorum(quorum) => json!({
            "event": "quorum",
            "context": quorum.context,
            "quorate": quorum.quorate,
            "nodes": quorum.nodes().map(node_json).collect::<Vec<_>>(),
            "device": quorum.device().map(device_state),
        }),
        Event::ExpectedVotes(expected) => json!({
            "event": "expected_votes",
            "context": expected.context,
            "expected_votes": expected.expected_votes,
        }),
        Event::QdeviceExtraInfo(extra) => {
            let mut json = json!({ "event": "qdevice_extra_info", "context": extra.context });
            let info = extra_info::as_json(extra.node.get(), &extra.info);
            for key in ["node", "info", "info_hex"] {
                json[key] = info[key].clone();
            }
            json
        }
        Event::Unknown(unknown) => json!({
            "event": "unknown",
            "id": unknown.id,
            "bytes": unknown.body.len(),
        }),
        Event::Lagged { missed } => json!({ "event": "lagged", "missed": missed }),
        Event::Lost { reason } => json!({ "event": "lost", "reason": reconnect::word(*reason) }),
        Event::Restored => json!({ "event": "restored" }),
        _ => json!({ "event": "other" }),
    }
}

fn undecided_json(ring: RingId) -> Value {
    json!({ "event": "undecided", "ring": ring.to_string() })
}

fn node_json(node: Node) -> Value {
    json!({ "id": node.id.get(), "state": node.state.to_string() })
}

/// corosync lists a registered quorum device with state 0.
fn device_state(state: NodeState) -> String {
    if state.code() == 0 { "registered".into() } else { state.to_string() }
}
