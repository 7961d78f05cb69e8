//! Whether corosync runs, and where: it is reached only from the same network namespace, and with the
//! same shared memory.

use super::finding::{Check, Finding};
use crate::process::Process;

/// `answers` is whether corosync does.
pub(crate) fn check(own: &Process, corosyncs: &[Process], answers: bool) -> Vec<Finding> {
    let (here, elsewhere): (Vec<_>, Vec<_>) =
        corosyncs.iter().partition(|process| process.network == own.network);
    match (here.first(), &elsewhere[..]) {
        (Some(process), _) => vec![running(process), shared_memory(own, process)],
        (None, _) if answers => vec![Finding::ok(
            Check::Process,
            "corosync answers; its process is not visible here, or in another network namespace",
        )],
        (None, []) => vec![Finding::problem(
            Check::Process,
            "corosync does not run, or is not visible from this container",
            "start it with `systemctl start corosync`; `journalctl -u corosync` has the reason why it \
             ended. For one outside, share its network, process ids and /dev/shm with the container",
        )],
        (None, elsewhere) => vec![network(elsewhere)],
    }
}

fn running(process: &Process) -> Finding {
    let pid = &process.pid;
    if process.is_stopped {
        return Finding::problem(
            Check::Process,
            format!("corosync is stopped, by a signal or a debugger: process {pid}"),
            format!(
                "`kill -CONT {pid}` lets it go on. The other nodes may have gone on without it"
            ),
        );
    }
    Finding::ok(Check::Process, format!("corosync runs as process {pid}"))
}

fn network(elsewhere: &[&Process]) -> Finding {
    let pids: Vec<_> = elsewhere.iter().map(|process| &*process.pid).collect();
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
