//! The configuration and the state of a corosync, by key.

use std::collections::BTreeMap;

use corosync_cmap::{Entry, Value};

use crate::state::number_of;

/// What cmap holds.
#[derive(Debug, Default)]
pub(crate) struct Map(BTreeMap<String, Value>);

impl Map {
    pub(crate) fn new(entries: Vec<Entry>) -> Self {
        entries.into_iter().map(|entry| (entry.key.as_str().to_owned(), entry.value)).collect()
    }

    /// A number, or text that is one: what corosync does not know the type of is text.
    pub(crate) fn number(&self, key: &str) -> Option<i128> {
        number_of(self.0.get(key)?)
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
