//! Joins a listing to the changes that overlap it.

use std::collections::BTreeMap;

use crate::{Change, ChangeKind, Entry, Key, Value};

/// The watched values, as the reader of a stream knows them.
///
/// A subscription starts before the listing, so the listing can already include its first changes.
/// corosync marks no position in its events, and can delay them past any reply. But a change names the
/// value that it replaces, and so shows whether it continues from the listed one.
#[derive(Debug, Default)]
pub(crate) struct Mirror(BTreeMap<Key, Value>);

impl Mirror {
    pub(crate) fn new(entries: Vec<Entry>) -> Self {
        Self(entries.into_iter().map(|entry| (entry.key, entry.value)).collect())
    }

    /// Applies a change and returns `true`, unless it is older than the key's value.
    pub(crate) fn apply(&mut self, change: &Change) -> bool {
        let follows = match (&change.old, self.0.get(&change.key)) {
            (Some(old), known) => known.is_some_and(|known| is_same(old, known)),
            // The daemon does not report the old value of its own counters.
            (None, known) => known.is_none() || change.kind != ChangeKind::Add,
        };
        match &change.new {
            _ if !follows => None,
            Some(new) => self.0.insert(change.key.clone(), new.clone()),
            None => self.0.remove(&change.key),
        };
        follows
    }

    pub(crate) fn entries(&self) -> Vec<Entry> {
        self.0.clone().into_iter().map(|(key, value)| Entry { key, value }).collect()
    }
}

/// Compares as corosync does, for which NaN equals itself.
fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::F32(one), Value::F32(other)) => one.to_bits() == other.to_bits(),
        (Value::F64(one), Value::F64(other)) => one.to_bits() == other.to_bits(),
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whichever value of a history is listed, the changes from there on apply, and no others.
    #[test]
    fn changes_continue_from_the_listed_value() {
        let key = Key::new("app.key").unwrap();
        let history = [Some(1_u8.into()), Some(f64::NAN.into()), None, Some("text".into())];
        let change = |pair: &[Option<Value>]| {
            let kind = match pair {
                [None, _] => ChangeKind::Add,
                [_, None] => ChangeKind::Delete,
                _ => ChangeKind::Modify,
            };
            Change::new(key.clone(), kind, pair[0].clone(), pair[1].clone())
        };
        for (index, listed) in history.iter().enumerate() {
            let entry = listed.clone().map(|value| Entry { key: key.clone(), value });
            let mut mirror = Mirror::new(entry.into_iter().collect());
            let applied: Vec<_> =
                history.windows(2).map(|pair| mirror.apply(&change(pair))).collect();
            assert_eq!(applied, [0, 1, 2].map(|position| position >= index));
            assert_eq!(mirror.entries(), [Entry { key: key.clone(), value: "text".into() }]);
        }
    }

    #[test]
    fn a_counter_changes_without_its_old_value() {
        let key = Key::new("runtime.services.cpg.0.tx").unwrap();
        let mut mirror = Mirror::new(vec![Entry { key: key.clone(), value: 1_u64.into() }]);
        assert!(mirror.apply(&Change::new(key, ChangeKind::Modify, None, Some(2_u64.into()))));
    }
}
