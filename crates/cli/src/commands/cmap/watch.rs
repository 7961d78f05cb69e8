//! `quorate cmap watch`: prints a line for each change.

use std::collections::HashMap;

use corosync_cmap::{
    Change, ChangeKind, CsError, Entry, Error, Event, Key, Prefix, Stats, StatsChanges, StatsEvent,
    Value, Watched,
};
use serde_json::{Value as Json, json};

use super::format::{entries_json, short_line, short_value, type_name, value_json};
use super::listing::{is_secret, omit_secret, statistics};
use crate::model::writes::CANCEL_WAIT;
use crate::util::cluster::Cluster;
use crate::util::consent::{Consent, Judgement, Permit};
use crate::util::ending::{Ending, Until};
use crate::util::failure::Failure;
use crate::util::output::{Timestamps, stream};
use crate::util::reconnect;

/// Shows each change of a key, with its old and its new value; without KEY those of all keys.
///
/// It omits the values of totem.key.
///
/// With --stats, corosync polls the value of a single key. For a prefix it reports only keys that are
/// created or deleted.
///
/// corosync can crash if quorum.cancel_wait_for_all is set while it is watched. So a watch that covers
/// that key, as one of all keys or of `quorum.` does, asks for confirmation.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Watch {
    /// It need not exist.
    #[arg(value_name = "KEY", default_value = "", hide_default_value = true)]
    name: Prefix,
    /// Shows changes of all keys that begin with KEY.
    #[arg(long)]
    prefix: bool,
    /// Watches statistics.
    #[arg(long)]
    stats: bool,
    #[command(flatten)]
    until: Until,
    #[command(flatten)]
    timestamps: Timestamps,
    /// Waits for a corosync that does not run yet, and connects again when it is restarted.
    #[arg(long)]
    reconnect: bool,
    #[command(flatten)]
    consent: Consent,
}

/// Documents the keys of [`event_json`]. Keys may be added, but not removed.
const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened; what other keys there are
depends on it:
  create, modify, delete  key; old and new { type, value }, null if there was or is none
  lagged                  missed: changes that were dropped because this program was too slow
  lost                    reason (disconnected or protocol): with --reconnect, the connection was
                          lost
  restored                connected again
With `lagged` and `restored` comes `keys` too: what there is now, as `quorate cmap list` has it.";

impl Watch {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let judgement = if self.can_crash_corosync() {
            if !self.reconnect {
                // Without a daemon there is nothing to ask about.
                reconnect::connect(cluster.cmap(), false).await?;
            }
            Judgement::doubtful(format!(
                "corosync can crash if {CANCEL_WAIT} is set during this watch, as by `pcs quorum \
                 unblock`; a watch of other keys is safe"
            ))
        } else {
            Judgement::Harmless
        };
        let permit = self.consent.permit(judgement, "watch these keys")?;
        let mut ending = Ending::after(self.until.seconds)?;
        let mut changes = ending.or_fail(self.subscribe(cluster, &permit)).await?;
        let printing = async {
            let mut remaining = self.until.count;
            while remaining != Some(0) {
                let Some(mut event) = changes.next().await.transpose()? else { break };
                if let Event::Lagged { now, .. } | Event::Restored { now } = &mut event {
                    omit_secret(now);
                }
                stream(self.timestamps.add(format_event(&event, json), json)).await?;
                remaining = remaining.map(|remaining| remaining - 1);
            }
            Ok(())
        };
        ending.or(printing).await.unwrap_or(Ok(()))
    }

    fn is_prefix(&self) -> bool {
        self.prefix || self.name.as_str().is_empty()
    }

    fn can_crash_corosync(&self) -> bool {
        let name = self.name.as_str();
        !self.stats && (name == CANCEL_WAIT || (self.is_prefix() && CANCEL_WAIT.starts_with(name)))
    }

    async fn subscribe(&self, cluster: &Cluster, permit: &Permit) -> Result<Changes, Failure> {
        let is_prefix = self.is_prefix();
        if self.stats {
            if !is_prefix && self.name.as_str().ends_with('.') {
                return Err(Failure::usage("no statistic ends in a dot; add --prefix"));
            }
            let stats = reconnect::connect(cluster.stats(), self.reconnect).await?;
            let watch = async || Statistics::watch(cluster, &stats, &self.name, is_prefix).await;
            return reconnect::call(self.reconnect, watch).await.map(Changes::Stats);
        }
        let watched: Watched = match is_prefix {
            true => self.name.clone().into(),
            false => Watched::key(self.name.as_str()).map_err(Failure::usage)?,
        };
        let watched =
            if self.can_crash_corosync() { permit.unrestricted(watched) } else { watched };
        // A watch has the library's message size, which leaves room for a flood.
        let builder = cluster.configure(corosync_cmap::Builder::new());
        let client = reconnect::connect(builder, self.reconnect).await?;
        let watch = async || client.watch(watched.clone()).await;
        reconnect::call(self.reconnect, watch).await.map(Changes::Icmap)
    }
}

/// The subscription to one of the two maps.
enum Changes {
    Icmap(corosync_cmap::Changes),
    Stats(Statistics),
}

impl Changes {
    async fn next(&mut self) -> Option<Result<Event, Error>> {
        match self {
            Self::Icmap(changes) => changes.next().await,
            Self::Stats(changes) => changes.next().await,
        }
    }
}

/// Changes of statistics. corosync does not send their values, so they are read.
struct Statistics {
    cluster: Cluster,
    stats: Stats,
    name: Prefix,
    watch: StatsChanges,
    /// The values as they were last read.
    last_values: HashMap<Key, Value>,
}

impl Statistics {
    /// Watches the value of one key, or the creation and deletion of keys under a prefix.
    async fn watch(
        cluster: &Cluster,
        stats: &Stats,
        name: &Prefix,
        is_prefix: bool,
    ) -> Result<Self, Error> {
        let watch = match is_prefix {
            true => stats.watch_keys(name.as_str()).await?,
            false => stats.watch(name.as_str()).await?,
        };
        let stats = stats.clone();
        let name = name.clone();
        let last_values = HashMap::new();
        let mut statistics = Self { cluster: cluster.clone(), stats, name, watch, last_values };
        statistics.read().await?;
        Ok(statistics)
    }

    async fn next(&mut self) -> Option<Result<Event, Error>> {
        loop {
            let event = match self.watch.next().await? {
                Ok(StatsEvent::Changed { key, kind }) => self.change(key, kind).await,
                Ok(StatsEvent::Lagged { missed }) => {
                    self.read().await.map(|now| Event::Lagged { missed, now })
                }
                Ok(StatsEvent::Lost { reason }) => Ok(Event::Lost { reason }),
                Ok(_) => self.read().await.map(|now| Event::Restored { now }),
                Err(error) => Err(error),
            };
            match event {
                // The connection was lost again, and the next event reports that.
                Err(error) if error.is_retryable() => {}
                event => return Some(event),
            }
        }
    }

    async fn change(&mut self, key: Key, kind: ChangeKind) -> Result<Event, Error> {
        let new = match self.stats.get::<Value>(&key).await {
            Err(error) if error.status() == Some(CsError::NotExist) => None,
            value => Some(value?),
        };
        let old = match &new {
            Some(value) => self.last_values.insert(key.clone(), value.clone()),
            None => self.last_values.remove(&key),
        };
        Ok(Event::Changed(Change::new(key, kind, old, new)))
    }

    /// Reads all values.
    async fn read(&mut self) -> Result<Vec<Entry>, Error> {
        let entries = statistics(&self.cluster, &self.stats, self.name.as_str()).await?;
        let last_values =
            entries.iter().map(|Entry { key, value, .. }| (key.clone(), value.clone()));
        self.last_values = last_values.collect();
        Ok(entries)
    }
}

/// Formats an event as JSON or as text.
fn format_event(event: &Event, json: bool) -> String {
    if json { event_json(event).to_string() } else { event_text(event) }
}

fn event_json(event: &Event) -> Json {
    match event {
        Event::Changed(Change { key, kind, old, new, .. }) => {
            let shown = |value: &Value| match is_secret(key) {
                true => json!({ "type": type_name(value.value_type()) }),
                false => value_json(value).into(),
            };
            json!({
                "event": kind_name(*kind),
                "key": key.as_str(),
                "old": old.as_ref().map(shown),
                "new": new.as_ref().map(shown),
            })
        }
        Event::Lagged { missed, now } => {
            json!({ "event": "lagged", "missed": missed, "keys": entries_json(now) })
        }
        Event::Lost { reason } => json!({ "event": "lost", "reason": reconnect::word(*reason) }),
        Event::Restored { now } => json!({ "event": "restored", "keys": entries_json(now) }),
        _ => json!({ "event": "other" }),
    }
}

/// Formats an event like `corosync-cmapctl -t`, with the old value added.
fn event_text(event: &Event) -> String {
    match event {
        Event::Changed(Change { key, kind, .. }) if is_secret(key) => {
            format!("{}> {key}", kind_name(*kind))
        }
        Event::Changed(Change { key, kind, old, new, .. }) => {
            let value = new.as_ref().or(old.as_ref());
            let value = value.map_or_else(|| key.to_string(), |value| short_line(key, value));
            let old = old.as_ref().filter(|_| new.is_some());
            let old = old.map(|old| format!(", was {}", short_value(old))).unwrap_or_default();
            format!("{}> {value}{old}", kind_name(*kind))
        }
        Event::Lagged { missed, now } => {
            format!("changes missed because they came too fast: {missed}. Now:{}", entry_lines(now))
        }
        Event::Lost { reason } => format!("connection lost: {}", reconnect::word(*reason)),
        Event::Restored { now } => format!("connection restored. Now:{}", entry_lines(now)),
        other => format!("{other:?}"),
    }
}

fn entry_lines(entries: &[Entry]) -> String {
    let line = |Entry { key, value, .. }: &Entry| format!("\n  {}", short_line(key, value));
    entries.iter().map(line).collect()
}

/// The name that `corosync-cmapctl` uses for a kind of change.
fn kind_name(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Add => "create",
        ChangeKind::Modify => "modify",
        ChangeKind::Delete => "delete",
        _ => "unknown",
    }
}
