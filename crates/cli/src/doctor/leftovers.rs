//! What daemons that were killed have left in shared memory.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::finding::{Check, Finding};
use crate::process::{all_are_visible, is_alive};

/// `None` where a daemon that runs may not be visible.
pub(crate) fn check(shm_root: &Path) -> Option<Finding> {
    if !all_are_visible() {
        return None;
    }
    let entries = fs::read_dir(shm_root).ok()?.flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let servers: BTreeSet<_> = names.filter_map(|name| server(&name)).collect();
    let dead = servers.into_iter().filter(|pid| !is_alive(*pid));
    let dead: Vec<_> = dead.map(|pid| pid.to_string()).collect();
    if dead.is_empty() {
        return Some(Finding::ok(Check::Leftovers, "no dead daemon has left shared memory behind"));
    }
    let what = format!(
        "daemons that have ended left files in {}: {}",
        shm_root.display(),
        dead.join(", ")
    );
    Some(Finding::note(Check::Leftovers, what).remedy(
        "remove `qb-*` with these numbers in the name, unless a daemon in a container has made them: it \
         has another number there",
    ))
}

/// The process id of the server in the name of a connection's directory, `qb-SERVER-CLIENT-FD-RANDOM`, or
/// of a flight recorder, `qb-NAME-SERVER-blackbox-data`.
fn server(name: &str) -> Option<u32> {
    let mut words = name.strip_prefix("qb-")?.split('-');
    words.next()?.parse().ok().or_else(|| words.next()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_by_the_names_of_their_files() {
        assert_eq!(server("qb-12-34-56-abcdef"), Some(12));
        assert_eq!(server("qb-corosync-12-blackbox-data"), Some(12));
        assert_eq!((server("sem.other"), server("qb-"), server("qb-x")), (None, None, None));
    }
}
