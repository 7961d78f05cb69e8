//! The settings that corosync-qdevice uses.
//!
//! It reads most of them only when it starts. After a reload, cmap no longer shows them.

use std::time::Duration;

use quorate_codec::cmap::conf::Conf;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use super::File;
use crate::model::state::Map;
use crate::util::cluster::Cluster;
use crate::util::process::Process;

/// The socket of `corosync-qdevice-tool`, relative to the root directory.
const SOCKET: &str = "run/corosync-qdevice/corosync-qdevice.sock";

/// The status of 384 nodes takes about half of this.
const MAX_STATUS_LEN: u64 = 64 * 1024;

const ALGORITHM: &str = "quorum.device.net.algorithm";

/// Keys of cmap, each with its value in use.
pub(crate) type Settings = Vec<(&'static str, String)>;

/// Asks the corosync-qdevice that runs beside `corosync`. That needs root.
pub(super) async fn settings(corosync: &Process, timeout: Duration) -> Option<Settings> {
    let device = corosync.neighbour("corosync-qdevice")?;
    let ask = async {
        let mut socket = UnixStream::connect(device.path().join("root").join(SOCKET)).await?;
        socket.write_all(b"status verbose\n").await?;
        let mut status = Vec::new();
        socket.take(MAX_STATUS_LEN).read_to_end(&mut status).await.map(|_| status)
    };
    let status = tokio::time::timeout(timeout, ask).await.ok()?.ok()?;
    parse(&String::from_utf8_lossy(&status))
}

/// Spells a value of the file as [`settings`] does.
pub(super) fn canonical(key: &str, value: &str) -> String {
    match (key, &*value.to_ascii_lowercase()) {
        ("quorum.device.net.tls", "on" | "yes" | "1") => "on".into(),
        ("quorum.device.net.tls", "off" | "no" | "0") => "off".into(),
        ("quorum.device.net.host", _) => value.into(),
        (_, word) => word.parse::<u32>().map_or_else(|_| word.into(), |number| number.to_string()),
    }
}

/// Describes a setting on which corosync-qdevice exits, at a reload or when it starts.
pub(super) fn mistake(conf: &Conf) -> Option<String> {
    const MODES: [&str; 7] = ["on", "yes", "1", "off", "no", "0", "sync"];
    let algorithm = algorithm(|key| conf.text(key))?;
    let mode = conf.text("quorum.device.heuristics.mode").unwrap_or("off").to_ascii_lowercase();
    let has_single_votes = conf.number("quorum.device.votes") == Some(1)
        && conf.nodes().iter().all(|node| node.votes() == 1);
    let rule = match algorithm {
        _ if !MODES.contains(&&*mode) => "the `mode` of its heuristics is on, off or sync",
        "ffsplit" if !has_single_votes => {
            "it has `votes: 1`, and each node one vote, as ffsplit needs"
        }
        "ffsplit" | "lms" | "2nodelms" | "test" => return None,
        _ => "its `algorithm` is ffsplit or lms",
    };
    Some(format!("corosync-qdevice exits unless {rule}"))
}

/// Whether the configured corosync-qdevice exits unless it and each node have one vote.
pub(crate) fn needs_single_votes(map: &Map) -> bool {
    algorithm(|key| map.text(key)) == Some("ffsplit")
}

/// Whether the running corosync-qdevice uses ffsplit; `None` if that is unknown.
pub(crate) async fn uses_ffsplit(cluster: &Cluster, map: &Map) -> Option<bool> {
    let is_configured = needs_single_votes(map);
    if !map.was_reloaded() || algorithm(|key| map.text(key)).is_none() {
        return Some(is_configured);
    }
    let in_use = async { settings(&File::of_daemon(cluster)?.daemon?, cluster.timeout).await };
    match in_use.await {
        Some(in_use) => Some(running_algorithm(map, Some(&in_use)) == Some("ffsplit")),
        None => is_configured.then_some(true),
    }
}

/// The algorithm of the running corosync-qdevice: by the settings `in_use`, or else by cmap.
pub(crate) fn running_algorithm<'a>(map: &'a Map, in_use: Option<&'a Settings>) -> Option<&'a str> {
    let reported = in_use.into_iter().flatten().find(|(key, _)| *key == ALGORITHM);
    reported.map(|(_, name)| name.as_str()).or_else(|| algorithm(|key| map.text(key)))
}

/// The algorithm in a file or in cmap; `None` unless these settings are for corosync-qdevice.
fn algorithm<'a>(text: impl Fn(&str) -> Option<&'a str>) -> Option<&'a str> {
    text("quorum.device.model").filter(|model| !model.is_empty())?;
    // Other quorum devices use no qnetd.
    text("quorum.device.net.host")?;
    Some(text(ALGORITHM).unwrap_or("ffsplit"))
}

fn parse(status: &str) -> Option<Settings> {
    let field = |name: &str| {
        status.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim()))
    };
    let (host, port) = field("QNetd host")?.rsplit_once(':')?;
    let algorithm = match field("Algorithm")? {
        "Fifty-Fifty split" => "ffsplit",
        "2 Node LMS" => "2nodelms",
        "LMS" => "lms",
        "Test" => "test",
        _ => return None,
    };
    let tie_breaker = match field("Tie-breaker")? {
        "Node with lowest node ID" => "lowest",
        "Node with highest node ID" => "highest",
        other => other.strip_prefix("Node with node ID ")?,
    };
    let tls = match field("TLS")? {
        "Supported" => "on",
        "Unsupported" => "off",
        "Required" => "required",
        _ => return None,
    };
    let settings = [
        ("quorum.device.net.host", host),
        ("quorum.device.net.port", port),
        (ALGORITHM, algorithm),
        ("quorum.device.net.tie_breaker", tie_breaker),
        ("quorum.device.net.tls", tls),
        ("quorum.device.timeout", field("HB interval")?.strip_suffix("ms")?),
        ("quorum.device.sync_timeout", field("Sync HB interval")?.strip_suffix("ms")?),
    ];
    Some(settings.map(|(key, value)| (key, value.to_owned())).into())
}
