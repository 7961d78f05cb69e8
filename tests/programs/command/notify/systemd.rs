use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use quorate_fixtures::live::{Signal, wait_until};
use tempfile::tempdir;

use super::notify_with_defaults;
use crate::command::process::{Running, quorate, service};

/// A service manager, and what it has been told.
struct Manager(Receiver<String>);

impl Manager {
    /// Listens at `path` to a service, whose watchdog has to hear from it every 0.1 s.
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

/// `quorate notify --systemd` with a command that finds nothing of systemd in its environment.
fn service_of(corosync: &str) -> Command {
    let mut notify = notify_with_defaults(corosync);
    notify.args(["--systemd", "--max-silence", "4"]);
    notify.args(["--exec", "sh", "-c", "test -z \"$NOTIFY_SOCKET$WATCHDOG_USEC\""]);
    notify
}

#[test]
fn the_watchdog_is_kept_quiet_unless_corosync_is_silent() {
    let (corosync, dir) = (service("notify-systemd"), tempdir().unwrap());
    let fake = Running::serving(quorate("fake corosync").args(["--service", &corosync]));
    let mut notify = service_of(&corosync);
    let manager = Manager::start(&dir.path().join("socket"), &mut notify);
    let mut notify = Running::start(&mut notify);
    manager.wait_for("STATUS=quorate: ring 1.");
    manager.wait_for("READY=1");
    manager.wait_for("WATCHDOG=1");
    fake.signal(Signal::STOP);
    // A loaded machine may have stalled the fake before, so only the latest status counts.
    let (silent, mut told) = ("STATUS=unknown: corosync does not answer", Vec::new());
    wait_until(silent, || {
        told.extend(manager.0.try_iter());
        told.iter()
            .rfind(|message| message.starts_with("STATUS="))
            .is_some_and(|status| status == silent)
    });
    // Another service shows that there was time enough. Its corosync does not run, and so is not silent.
    let mut other = service_of(&service("notify-no-corosync"));
    let other_manager = Manager::start(&dir.path().join("other"), &mut other);
    let other = Running::start(&mut other);
    (0..10).for_each(|_| other_manager.wait_for("WATCHDOG=1"));
    drop(other);
    told.extend(manager.0.try_iter());
    let mut since = told.iter().rev().take_while(|message| *message != silent);
    assert!(!since.any(|message| message == "WATCHDOG=1"), "{told:?}");
    fake.signal(Signal::CONT);
    manager.wait_for("WATCHDOG=1");
    notify.signal(Signal::TERM);
    assert_eq!(notify.wait(), Some(0));
    let has_failed = std::iter::from_fn(|| notify.line()).any(|line| line.contains("exit status"));
    assert!(!has_failed, "the command has found the manager in its environment");
}

#[test]
fn a_machine_without_systemd() {
    let mut notify = service_of(&service("notify-no-systemd"));
    let mut notify = Running::start_with_complaints(notify.env_remove("NOTIFY_SOCKET"));
    notify.wait_for("the first state", |line| line["quorate"] == "unknown");
    notify.signal(Signal::TERM);
    assert_eq!((notify.complaint(), notify.wait()), (None, Some(0)));
}
