//! When corosync was not scheduled in time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::finding::{Check, Finding};
use super::history::times;
use crate::state::Pause;

/// `token` is how long the others wait for this node, in milliseconds. `raise` is the advice to raise it.
pub(crate) fn check(
    pauses: &[Pause],
    token: Option<i128>,
    raise: impl FnOnce() -> String,
) -> Finding {
    let Some(last) = pauses.first() else {
        return Finding::ok(Check::Pauses, "corosync was always scheduled in time");
    };
    let longest = pauses.iter().map(|pause| pause.length).max().unwrap_or_default().as_millis();
    let at_least = if pauses.len() < Pause::KEPT { "" } else { "at least " };
    let (times, ago) = (times(pauses.len() as u64), ago(last.ended));
    let mut what = format!(
        "corosync was not scheduled in time {at_least}{times}, the last time {ago}, for up to {longest} ms"
    );
    if let Some(token) = token {
        what += &format!("; after {token} ms the other nodes go on without it");
    }
    Finding::note(Check::Pauses, what).remedy(format!(
        "check for overload, swapping, and suspension or migration of the machine. Otherwise, {}",
        raise()
    ))
}

/// How long ago a time since 1970 was.
fn ago(time: Duration) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seconds = now.saturating_sub(time).as_secs();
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
        assert!(check(&[], None, String::new).to_string().starts_with("ok "));
        let pauses = [(1000, 900), (500, 3185)].map(|(ended, length)| Pause {
            ended: Duration::from_millis(ended),
            length: Duration::from_millis(length),
        });
        let found = check(&pauses, Some(1000), String::new).to_string();
        assert!(found.contains("time 2 times") && found.contains("for up to 3185 ms"), "{found}");
        assert!(found.contains(" days ago") && found.contains("after 1000 ms"), "{found}");
        assert!(check(&[pauses[0]; 10], None, String::new).what.contains("at least 10 times"));
    }
}
