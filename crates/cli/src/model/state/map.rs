//! The configuration and the state of a corosync, by key.

use std::collections::BTreeMap;
use std::time::Duration;

use corosync_cmap::{Entry, Error, Value};

use super::{Config, on_new_connection};
use crate::util::cluster::Cluster;

/// What cmap holds.
#[derive(Debug, Default)]
pub(crate) struct Map(BTreeMap<String, Value>);

impl Map {
    /// Connects, and reads every key and the configuration.
    pub(crate) async fn fetch(cluster: &Cluster) -> Result<(Self, Config), Error> {
        Self::fetch_below(cluster, &[""]).await
    }

    /// Like [`fetch`](Self::fetch), for the keys that begin with one of `prefixes`.
    pub(crate) async fn fetch_below(
        cluster: &Cluster,
        prefixes: &[&str],
    ) -> Result<(Self, Config), Error> {
        let fetch = || async {
            let client = cluster.cmap().connect().await?;
            let mut entries = Vec::new();
            for prefix in prefixes {
                entries.extend(client.entries(*prefix).await?);
            }
            Ok((Self::new(entries), Config::read(&client).await?))
        };
        on_new_connection(Duration::from_secs(1), fetch).await
    }

    fn new(entries: Vec<Entry>) -> Self {
        entries.into_iter().map(|entry| (entry.key.as_str().to_owned(), entry.value)).collect()
    }

    /// A number, or text that is one: what corosync does not know the type of is text.
    pub(crate) fn number(&self, key: &str) -> Option<i128> {
        self.0.get(key)?.to_integer()
    }

    /// Like [`number`](Self::number), if it fits the type.
    pub(crate) fn get<T: TryFrom<i128>>(&self, key: &str) -> Option<T> {
        self.number(key)?.try_into().ok()
    }

    /// Whether a reload has written to the map since corosync started.
    pub(crate) fn was_reloaded(&self) -> bool {
        self.0.contains_key("config.reload_in_progress")
    }

    /// Whether the tie breaker has ids that may not be those in cmap. A reload changes only the setting.
    pub(crate) fn hides_tie_breaker(&self) -> bool {
        self.number("runtime.votequorum.atb_type") == Some(3) && self.was_reloaded()
    }

    /// Whether the daemon keeps the highest expected votes that it has seen.
    pub(crate) fn is_tracking(&self) -> bool {
        self.0.contains_key("runtime.votequorum.ev_tracking_barrier")
    }

    pub(crate) fn is_set(&self, key: &str) -> bool {
        self.number(key).is_some_and(|value| value != 0)
    }

    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.as_str()
    }

    /// What follows a prefix in the keys that begin with it, and their values.
    pub(crate) fn below<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a Value)> {
        self.0.iter().filter_map(move |(key, value)| Some((key.strip_prefix(prefix)?, value)))
    }
}

impl<K: Into<String>> FromIterator<(K, Value)> for Map {
    fn from_iter<I: IntoIterator<Item = (K, Value)>>(entries: I) -> Self {
        Self(entries.into_iter().map(|(key, value)| (key.into(), value)).collect())
    }
}
