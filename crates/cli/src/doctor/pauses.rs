//! When corosync was not scheduled in time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use corosync_cmap::Value;

use super::finding::{Check, Finding};
use super::map::Map;

/// The statistics that have them: the last ten, the latest first.
pub(crate) const PAUSES: &str = "stats.schedmiss.";

/// `token` is how long the others wait for this node, in milliseconds.
pub(crate) fn check(pauses: &Map, token: Option<i128>) -> Finding {
    let delays =
        pauses.below(PAUSES).filter_map(|(key, value)| match (key.split_once('.')?, value) {
            ((_, "delay"), Value::F32(ms)) => Some(*ms),
            _ => None,
        });
    let delays: Vec<_> = delays.collect();
    let Some(longest) = delays.iter().copied().max_by(f32::total_cmp) else {
        return Finding::ok(Check::Pauses, "corosync was always scheduled in time");
    };
    let last = pauses.number("stats.schedmiss.0.timestamp").unwrap_or_default();
    let ago = ago(u64::try_from(last).unwrap_or_default());
    let times = if delays.len() == 1 { "once" } else { "several times" };
    let mut what = format!(
        "corosync was not scheduled in time {times}, the last time {ago}, for up to {longest:.0} ms"
    );
    if let Some(token) = token {
        what += &format!("; after {token} ms the other nodes go on without it");
    }
    Finding::note(Check::Pauses, what).remedy(
        "check for overload, swapping, and suspension or migration of the machine, or raise `totem.token`",
    )
}

/// How long ago a time in milliseconds since 1970 was.
fn ago(timestamp: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seconds = now.saturating_sub(Duration::from_millis(timestamp)).as_secs();
    match seconds {
        0..120 => format!("{seconds} s ago"),
        120..7200 => format!("{} minutes ago", seconds / 60),
        7200..172_800 => format!("{} hours ago", seconds / 3600),
        _ => format!("{} days ago", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_pause_and_the_last() {
        assert!(check(&Map::default(), None).to_string().starts_with("ok "));
        let pauses = [
            ("stats.schedmiss.0.timestamp", Value::U64(1_000)),
            ("stats.schedmiss.0.delay", Value::F32(900.4)),
            ("stats.schedmiss.1.timestamp", Value::U64(500)),
            ("stats.schedmiss.1.delay", Value::F32(3184.6)),
        ];
        let found = check(&pauses.into_iter().collect(), Some(1000)).to_string();
        assert!(found.contains("several times") && found.contains("for up to 3185 ms"), "{found}");
        assert!(found.contains(" days ago") && found.contains("after 1000 ms"), "{found}");
    }
}
