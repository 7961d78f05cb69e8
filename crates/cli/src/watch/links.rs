//! `--links`: corosync does not announce link changes, so they are polled.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use tokio::sync::mpsc::Sender;
use tokio::time::sleep;
use votequorum::{Error, ErrorKind};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::output::BAD;
use crate::state::{Config, Links};

/// Reports the links that are down at the start, then every change.
pub(super) async fn follow(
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
