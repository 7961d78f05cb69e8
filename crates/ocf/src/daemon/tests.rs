use std::fs::File;
use std::os::unix::net::UnixListener;

use confd_ha::Endpoint;
use quorate_tests::process::run_only;
use quorate_tests::stalled::{Stalled, can_stall};
use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;
use tokio::net::UnixStream;
use tokio::time::sleep;

use super::processes::{APPLICATION_TAG, TAG};
use super::*;
use crate::flavour::Flavour;

/// A daemon with these parameters, whose TCP endpoint refuses connections.
fn daemon(set: &[(&str, &str)]) -> (Daemon, TempDir, tokio::net::TcpSocket) {
    let root = tempfile::tempdir().unwrap();
    let reserved = tokio::net::TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let environment = Environment::of_command("app", root.path());
    files::replace(&environment.run_directory.join("token"), b"a secret", 0o600).unwrap();
    let mut parameters = Parameters::of_test(Flavour::Confd, set);
    let tcp = Endpoint::localhost(reserved.local_addr().unwrap().port());
    parameters.installation.endpoints = vec![Endpoint::Unix(root.path().join("ipc")), tcp];
    (Daemon::new(parameters, &environment, &Log::discarding()), root, reserved)
}

#[tokio::test]
async fn a_daemon_whose_queue_is_full_is_not_gone() {
    let (daemon, root, _reserved) = daemon(&[("order_timeout", "100ms")]);
    assert_eq!(daemon.status().await.unwrap_err(), DaemonState::Gone);
    let path = root.path().join("ipc");
    let socket = tokio::net::UnixSocket::new_stream().unwrap();
    socket.bind(&path).unwrap();
    let listener: UnixListener = socket.listen(1).unwrap().into_std().unwrap();
    let mut clients = Vec::new();
    while let Ok(client) = UnixStream::connect(&path).await {
        clients.push(client);
    }
    assert_eq!(daemon.status().await.unwrap_err(), DaemonState::Silent);
    assert!(processes::find(&daemon).await.unwrap().is_some());
    assert_eq!(daemon.orders.endpoint().await, Some(Endpoint::Unix(path)));
    drop(listener);
}

#[tokio::test]
async fn what_a_hook_leaves_may_write_and_is_ended() {
    let _lock = lock_processes();
    let (daemon, root, _reserved) = daemon(&[("after_phase1", "true")]);
    let done = root.path().join("done");
    let application =
        format!("head -c 1000000 /dev/zero && touch {}; exec sleep 60", done.display());
    let hook = ["sh", "-c", &format!("({application}) &")].map(str::to_owned).to_vec();
    phases::start_hook(&daemon, Some(&hook), HOOK_LIMIT).await.unwrap();
    let has_written = async {
        while !done.exists() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(Duration::from_secs(30), has_written).await.unwrap();
    processes::end_applications(&daemon).await.unwrap();
    assert_eq!(processes::with_tag(&daemon, APPLICATION_TAG).await.unwrap(), []);
}

/// Keeps tests that search all processes from running alongside tests that make a process unreadable.
pub(super) fn lock_processes() -> File {
    let file = File::open(std::env::current_exe().unwrap()).unwrap();
    flock(&file, FlockOperation::LockExclusive).unwrap();
    file
}

/// Runs a test of this module again in a PID namespace, so that the test's stalled processes end with the test.
/// Returns `true` inside that namespace.
fn is_isolated(test: &str) -> bool {
    if std::process::id() == 1 {
        return true;
    }
    if can_stall() {
        let _lock = lock_processes();
        let mut command = std::process::Command::new("unshare");
        command.args(["--pid", "--kill-child", "--mount-proc", "setsid"]);
        command.arg(std::env::current_exe().unwrap());
        let output = run_only(&mut command, &format!("daemon::tests::{test}")).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
    }
    false
}

/// A daemon with a hook, in the middle of its start.
fn starting_daemon() -> (Daemon, TempDir, tokio::net::TcpSocket) {
    let (daemon, root, reserved) = daemon(&[("after_phase1", "true")]);
    daemon.marks.set(Mark::Starting).unwrap();
    (daemon, root, reserved)
}

fn is_running(stalled: &Stalled) -> bool {
    Process::with_id(stalled.pid).unwrap().is_some()
}

#[tokio::test]
async fn of_the_processes_that_are_stuck_in_execve_only_ours_are_ended() {
    if !is_isolated("of_the_processes_that_are_stuck_in_execve_only_ours_are_ended") {
        return;
    }
    let earlier = Stalled::start(&["env"]);
    let (daemon, _root, _reserved) = starting_daemon();
    let tagged = |name, tag: &str| Stalled::start(&["env", &format!("{name}={tag}")]);
    let of_another_resource = tagged(APPLICATION_TAG, &format!("{}2", daemon.tag));
    let others = [earlier, Stalled::start(&["setsid"]), of_another_resource];
    let ours = [TAG, APPLICATION_TAG].map(|name| tagged(name, &daemon.tag));

    processes::kill(&daemon).await.unwrap();
    assert_eq!(ours.each_ref().map(is_running), [false, true]);
    processes::end_applications(&daemon).await.unwrap();
    assert_eq!(ours.each_ref().map(is_running), [false, false]);
    assert!(others.iter().all(is_running));
}

#[tokio::test]
async fn an_unreadable_process_is_ignored_only_if_it_cannot_be_ours() {
    if !is_isolated("an_unreadable_process_is_ignored_only_if_it_cannot_be_ours") {
        return;
    }
    let earlier = Stalled::start(&["setsid"]).lock_memory();
    // Start times are only as exact as the kernel's ticks.
    sleep(Duration::from_millis(100)).await;
    let (daemon, _root, _reserved) = starting_daemon();
    let below_a_shell = ["setsid", "sh", "-c", r#""$@"; exit"#, "sh"];
    let in_another_session = Stalled::start(&below_a_shell).lock_memory();
    processes::kill(&daemon).await.unwrap();
    processes::end_applications(&daemon).await.unwrap();
    assert!(is_running(&earlier) && is_running(&in_another_session));

    let tag = format!("{APPLICATION_TAG}={}", daemon.tag);
    let below_our_shell = [&["env", &tag][..], &below_a_shell].concat();
    let ours = [&["env", &tag][..], &["env", &tag, "setsid"], &below_our_shell]
        .map(|launcher| Stalled::start(launcher).lock_memory());
    let error = processes::end_applications(&daemon).await.unwrap_err().to_string();
    let pids = ours.each_ref().map(|stalled| stalled.pid.to_string()).join(", ");
    assert_eq!(error, format!("reading the environment of process {pids} took longer than 10 s"));
}
