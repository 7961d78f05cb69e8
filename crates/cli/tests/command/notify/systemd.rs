//! `notify --systemd`, against a mock service manager.

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::process::Running;
use tempfile::tempdir;

use super::{notify, notify_with_defaults};
use crate::support::{quorate, service, start_fake};

/// A mock service manager, with the messages that it has received.
struct Manager(Receiver<String>);

impl Manager {
    /// Listens at `path`, and gives `service` that socket and a watchdog interval of 100 ms.
    fn start(path: &Path, service: &mut Command) -> Self {
        let socket = UnixDatagram::bind(path).unwrap();
        service.env("NOTIFY_SOCKET", path).env("WATCHDOG_USEC", "100000");
        let (sender, messages) = channel();
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(read) = socket.recv(&mut buffer) {
                let message = String::from_utf8_lossy(&buffer[..read]).trim_end().to_owned();
                if sender.send(message).is_err() {
                    return;
                }
            }
        });
        Self(messages)
    }

    fn wait_for(&self, expected: &str) {
        let next = || self.0.recv_timeout(Duration::from_secs(60)).expect(expected);
        while !next().starts_with(expected) {}
    }
}

/// Returns `notify --systemd` with a hook that fails if it inherits systemd's variables.
fn systemd_service(corosync: &str) -> Command {
    let mut notify = notify_with_defaults(corosync);
    notify.args(["--systemd", "--max-silence", "4"]);
    notify.args(["--exec", "sh", "-c", "test -z \"$NOTIFY_SOCKET$WATCHDOG_USEC\""]);
    notify
}

#[test]
#[ignore = "slow"]
fn watchdog_pings_stop_while_corosync_is_silent() {
    let corosync = service("notify-systemd");
    let dir = tempdir().unwrap();
    let fake = Running::serving(quorate("fake corosync").args(["--service", &corosync]));
    let mut notify = systemd_service(&corosync);
    let manager = Manager::start(&dir.path().join("socket"), &mut notify);
    let mut notify = Running::start(&mut notify);
    manager.wait_for("STATUS=quorate: ring 1.");
    manager.wait_for("READY=1");
    manager.wait_for("WATCHDOG=1");
    fake.signal(Signal::STOP);
    // A loaded machine may have stalled the fake before, so only the latest status counts.
    let silent = "STATUS=unknown: no recent reply from corosync";
    let mut received = Vec::new();
    wait_until(silent, || {
        received.extend(manager.0.try_iter());
        received
            .iter()
            .rfind(|message| message.starts_with("STATUS="))
            .is_some_and(|status| status == silent)
    });
    // A second service is the clock. It keeps pinging, since its corosync is absent and not silent.
    let mut other = systemd_service(&service("notify-no-corosync"));
    let other_manager = Manager::start(&dir.path().join("other"), &mut other);
    let other = Running::start(&mut other);
    (0..10).for_each(|_| other_manager.wait_for("WATCHDOG=1"));
    drop(other);
    received.extend(manager.0.try_iter());
    let mut since = received.iter().rev().take_while(|message| *message != silent);
    assert!(!since.any(|message| message == "WATCHDOG=1"), "{received:?}");
    fake.signal(Signal::CONT);
    manager.wait_for("WATCHDOG=1");
    notify.signal(Signal::TERM);
    assert_eq!(notify.wait(), Some(0));
    let has_failed = std::iter::from_fn(|| notify.line()).any(|line| line.contains("exit status"));
    assert!(!has_failed, "the hook inherited systemd's variables");
}

#[test]
fn missing_notify_socket_is_not_an_error() {
    let mut notify = systemd_service(&service("notify-no-systemd"));
    let mut notify = Running::start_with_stderr(notify.env_remove("NOTIFY_SOCKET"));
    notify.wait_for("the first state", |line| line["quorate"] == "unknown");
    notify.signal(Signal::TERM);
    assert_eq!((notify.stderr_line(), notify.wait()), (None, Some(0)));
}

#[test]
fn the_last_status_is_unknown() {
    let corosync = service("notify-last-status");
    let dir = tempdir().unwrap();
    let _fake = start_fake(&corosync);
    let mut notify = notify(&corosync);
    notify.args(["--systemd", "--file"]).arg(dir.path().join("file"));
    let manager = Manager::start(&dir.path().join("socket"), &mut notify);
    let notify = Running::start(&mut notify);
    manager.wait_for("STATUS=quorate");
    notify.terminate();
    manager.wait_for("STATUS=unknown: exiting");
}
