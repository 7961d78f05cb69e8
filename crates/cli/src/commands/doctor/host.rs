//! Checks of this host: corosync's process, the installed version, and stale shared memory.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use super::finding::{Check, Finding};
use crate::util::process::{Process, all_are_visible, is_alive};

/// `/usr/sbin` is not in every user's search path.
const PROGRAMS: [&str; 2] = ["corosync", "/usr/sbin/corosync"];

/// Checks that corosync runs in this network namespace and with this `/dev/shm`. Clients need both
/// to reach it.
pub(crate) fn process(own: &Process, corosyncs: &[Process], is_answering: bool) -> Vec<Finding> {
    let (here, elsewhere): (Vec<_>, Vec<_>) =
        corosyncs.iter().partition(|process| process.network == own.network);
    match (here.first(), &elsewhere[..]) {
        (Some(process), _) => {
            let hidden = (!is_answering).then(|| hidden_sockets(own, process)).flatten();
            [process_state(process), shared_memory(own, process)]
                .into_iter()
                .chain(hidden)
                .collect()
        }
        (None, _) if is_answering => vec![Finding::ok(
            Check::Process,
            "corosync answers; its process is not visible here, or in another network namespace",
        )],
        (None, []) => vec![Finding::problem(
            Check::Process,
            "corosync does not run, or is not visible from this container",
            "start it with `systemctl start corosync`; if it has ended, look for the reason in \
             `journalctl -u corosync`. For one outside, share its network, process ids and /dev/shm \
             with the container",
        )],
        (None, elsewhere) => vec![other_network(elsewhere)],
    }
}

fn process_state(process: &Process) -> Finding {
    let pid = &process.pid;
    if process.is_stopped {
        return Finding::problem(
            Check::Process,
            format!("corosync is stopped, by a signal or a debugger: process {pid}"),
            format!(
                "after a signal, `kill -CONT {pid}` lets it go on. The other nodes may have gone on \
                 without it"
            ),
        );
    }
    Finding::ok(Check::Process, format!("corosync runs as process {pid}"))
}

fn other_network(elsewhere: &[&Process]) -> Finding {
    let pids: Vec<_> = elsewhere.iter().map(|process| process.pid.to_string()).collect();
    Finding::problem(
        Check::Network,
        format!(
            "corosync does not run in this network namespace, but in another: process {}",
            pids.join(", ")
        ),
        format!(
            "its sockets are visible only there: run this there, as in `nsenter --net --target {} \
             quorate doctor`, or share that network with the container",
            pids[0]
        ),
    )
}

fn shared_memory(own: &Process, process: &Process) -> Finding {
    if own.shared_memory == process.shared_memory {
        return Finding::ok(Check::SharedMemory, "corosync's /dev/shm is the one here");
    }
    Finding::problem(
        Check::SharedMemory,
        "corosync has another /dev/shm than this process",
        "share it with the container, or name the directory where it is mounted with --shm-root",
    )
}

/// With `force-filesystem-sockets`, corosync may listen in a directory that only it has.
fn hidden_sockets(own: &Process, process: &Process) -> Option<Finding> {
    let sockets = procfs::net::unix().ok()?;
    let mut paths = sockets.iter().filter_map(|socket| socket.path.as_deref());
    let directory = paths.find(|path| path.is_absolute() && path.ends_with("cmap"))?.parent()?;
    let inside = process.path().join("root").join(directory.strip_prefix("/").ok()?);
    (own.directory(directory)? != process.directory(directory)?).then(|| {
        Finding::problem(
            Check::Services,
            format!("corosync listens in a {} that this process does not share", directory.display()),
            format!(
                "set PrivateTmp=no for corosync and for its clients; a unit with DynamicUser= needs \
                 PrivateTmp=yes and BindPaths=/tmp instead. Or remove \
                 /etc/libqb/force-filesystem-sockets. Until corosync restarts, root reaches it with \
                 `quorate status --socket-dir {}`",
                inside.display()
            ),
        )
    })
}

/// Reports the version from `corosync -v`, if it is installed. The daemon does not tell its
/// clients.
pub(crate) fn version() -> Option<Finding> {
    let mut outputs =
        PROGRAMS.iter().filter_map(|program| Command::new(program).arg("-v").output().ok());
    let text = String::from_utf8(outputs.next()?.stdout).ok()?;
    let version = text.split('\'').nth(1)?;
    Some(Finding::ok(Check::Version, format!("corosync {version} is installed")))
}

/// Reports the shared memory files of dead daemons. Returns `None` if a running daemon might be
/// invisible from here.
pub(crate) fn leftovers(shm_root: &Path) -> Option<Finding> {
    if !all_are_visible() {
        return None;
    }
    let entries = fs::read_dir(shm_root).ok()?.flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let servers: BTreeSet<_> = names.filter_map(|name| server_pid(&name)).collect();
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
fn server_pid(name: &str) -> Option<u32> {
    let mut words = name.strip_prefix("qb-")?.split('-');
    words.next()?.parse().ok().or_else(|| words.next()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_pid_is_parsed_from_libqb_file_names() {
        assert_eq!(server_pid("qb-12-34-56-abcdef"), Some(12));
        assert_eq!(server_pid("qb-corosync-12-blackbox-data"), Some(12));
        assert_eq!(
            (server_pid("sem.other"), server_pid("qb-"), server_pid("qb-x")),
            (None, None, None)
        );
    }
}
