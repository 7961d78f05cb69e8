//! The statistics of corosync's clients.
//!
//! Before 3.1.4, corosync can crash if a statistic is deleted while it is being listed. Each client that
//! disconnects deletes its own.

use std::collections::BTreeMap;

use corosync_cmap::{Client, Error, Stats, Value};

use super::{pipelined, text_of};

/// The start of their keys.
pub(crate) const PREFIX: &str = "stats.ipcs.service";

/// Whether the daemon is known to survive a listing of them.
pub(crate) async fn can_list(cmap: &Client) -> Result<bool, Error> {
    // corosync does not report its version. This is the first key that came later, in 3.1.6.
    let key = "runtime.config.totem.cancel_token_hold_on_retransmit";
    Ok(cmap.find::<Value>(key).await?.is_some())
}

/// The programs that are connected to corosync, by service and name.
#[derive(Debug)]
pub(crate) struct Programs(pub(crate) BTreeMap<(String, String), Connections>);

/// The connections of a program to a service.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    pub(crate) count: u64,
    /// How many events wait in corosync until the program reads them.
    pub(crate) queued: u64,
}

/// Services by the number they have in the statistics.
const SERVICES: [&str; 8] = ["cmap", "cfg", "cpg", "quorum", "pload", "votequorum", "mon", "wd"];

impl Programs {
    /// Returns `None` if listing them could crash corosync.
    pub(crate) async fn read(cmap: &Client, stats: &Stats) -> Result<Option<Self>, Error> {
        if !can_list(cmap).await? {
            return Ok(None);
        }
        let keys = stats.keys(PREFIX).await?.collect().await?;
        let connections = keys
            .iter()
            .filter_map(|key| key.as_str().strip_suffix(".queued"))
            .map(str::to_owned)
            .collect();
        let connections = pipelined(connections, |key| connection(key, stats)).await?;
        let mut programs: BTreeMap<_, Connections> = BTreeMap::new();
        for (program, queued) in connections.into_iter().flatten() {
            let connections = programs.entry(program).or_default();
            connections.count += 1;
            connections.queued += queued;
        }
        Ok(Some(Self(programs)))
    }
}

/// A connection's service and program, and how many events wait for it; `None` if it is closed by now.
async fn connection(key: String, stats: &Stats) -> Result<Option<((String, String), u64)>, Error> {
    let read = async {
        let name = format!("{key}.procname");
        let queued = format!("{key}.queued");
        tokio::try_join!(stats.get::<Value>(name), stats.get(queued))
    };
    match read.await {
        // The kernel truncates names at 15 bytes, even inside a character.
        Ok((program, queued)) => {
            Ok(Some(((service(&key), text_of(&program).unwrap_or_default()), queued)))
        }
        Err(error) if error.status().is_some() => Ok(None),
        Err(error) => Err(error),
    }
}

/// The name of the service in `stats.ipcs.service5.4711.0x55c92b78bb50`.
fn service(key: &str) -> String {
    let number = key.trim_start_matches(PREFIX).split('.').next().unwrap_or_default();
    let name = number.parse().ok().and_then(|number: usize| SERVICES.get(number));
    name.map_or_else(|| number.to_owned(), |name| (*name).to_owned())
}
