use std::collections::BTreeMap;
use std::fmt;

use corosync_cmap::{Error, Stats, Value};

use super::page::Page;
use crate::state::{pipelined, text_of};

/// The programs that are connected to corosync, by service and name.
#[derive(Debug)]
pub(super) struct Programs(BTreeMap<(String, String), Connections>);

/// The connections of a program to a service.
#[derive(Debug, Default)]
struct Connections {
    count: u64,
    /// How many events wait in corosync until the program reads them.
    queued: u64,
}

/// Services by the number they have in the statistics.
const SERVICES: [&str; 8] = ["cmap", "cfg", "cpg", "quorum", "pload", "votequorum", "mon", "wd"];

impl Programs {
    pub(super) async fn read(stats: &Stats) -> Result<Self, Error> {
        let keys = stats.keys("stats.ipcs.service").await?.collect().await?;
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
        Ok(Self(programs))
    }

    pub(super) fn encode(&self, page: &mut Page<'_>) -> fmt::Result {
        let programs = self.0.iter().map(|((service, program), connections)| {
            ([("service", service.clone()), ("program", program.clone())], connections)
        });
        page.gauge(
            "quorate_ipc_connections",
            "Connections of programs to corosync.",
            programs.clone().map(|(labels, connections)| (labels, connections.count)),
        )?;
        page.gauge(
            "quorate_ipc_queued",
            "Events that wait in corosync because the program does not read them.",
            programs.map(|(labels, connections)| (labels, connections.queued)),
        )
    }
}

/// A connection's service and program, and how many events wait for it; `None` if it is closed by now.
async fn connection(key: String, stats: &Stats) -> Result<Option<((String, String), u64)>, Error> {
    let read = async {
        let (name, queued) = (format!("{key}.procname"), format!("{key}.queued"));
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
    let number = key.trim_start_matches("stats.ipcs.service").split('.').next().unwrap_or_default();
    let name = number.parse().ok().and_then(|number: usize| SERVICES.get(number));
    name.map_or_else(|| number.to_owned(), |name| (*name).to_owned())
}
