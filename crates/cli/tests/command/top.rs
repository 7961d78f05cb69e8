//! `quorate top` in tmux, at 80 by 24.

use std::fs;
use std::io::ErrorKind;
use std::process::Command;

use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::{self, QbIpcType, available, skip, wait_until};
use quorate_tests::fake::Fake;
use quorate_tests::live::{Node, skip_unless};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::{TempDir, tempdir};

use crate::support::{RunCommand, service, start_fake, start_fake_with};

/// A tmux server of its own, with an interactive `sh`.
struct Tmux(TempDir);

impl Tmux {
    fn start() -> Option<Self> {
        if Command::new("tmux").arg("-V").output().is_err_and(|e| e.kind() == ErrorKind::NotFound) {
            skip("tmux is not installed");
            return None;
        }
        let tmux = Self(tempdir().unwrap());
        let directory = tmux.0.path().to_str().unwrap();
        let script = format!("ulimit -c 0; echo $$ >pid; exec '{}' top \"$@\"", crate::QUORATE);
        fs::write(tmux.0.path().join("top"), script).unwrap();
        let shell = ["env", "-u", "ENV", "-u", "NO_COLOR", "PS1=ready> ", "sh", "-i"];
        tmux.run(&[&["new-session", "-d", "-x80", "-y24", "-c", directory], &shell[..]].concat());
        tmux.shows(&["ready>"]);
        Some(tmux)
    }

    fn command(&self) -> Command {
        let mut tmux = Command::new("tmux");
        tmux.args(["-f", "/dev/null", "-S"]).arg(self.0.path().join("socket")).env_remove("TMUX");
        tmux
    }

    fn run(&self, words: &[&str]) -> String {
        let output = self.command().args(words).output().unwrap();
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn press(&self, key: &str) {
        self.run(&["send-keys", key]);
    }

    /// Runs a command line, and records its exit status and the terminal's modes around it.
    fn enter(&self, line: &str) {
        let _ = fs::remove_file(self.0.path().join("status"));
        let line = format!("stty -g >before; {line}; s=$?; stty -g >after; echo $s >status");
        self.run(&["send-keys", &line, "Enter"]);
    }

    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap_or_default()
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(self.file("pid").trim().parse().unwrap()).unwrap()
    }

    fn variables(&self, format: &str) -> String {
        self.run(&["display-message", "-p", format]).trim_end().to_owned()
    }

    /// Waits for a screen, in which runs of spaces are reduced to one.
    fn wait_for(&self, what: &str, holds: impl Fn(&str) -> bool) {
        let mut previous = String::new();
        wait_until(what, || {
            let screen = self.run(&["capture-pane", "-p"]);
            let rows = screen.lines().map(|row| Vec::from_iter(row.split_whitespace()).join(" "));
            let holds = holds(&Vec::from_iter(rows).join("\n"));
            if screen != previous {
                println!("{screen}");
                previous = screen;
            }
            holds
        });
    }

    /// Waits for a screen that starts with the first text, and has the others in this order.
    fn shows(&self, texts: &[&str]) {
        self.wait_for(&format!("the screen shows {texts:?}"), |screen| {
            let after = |rest, text| str::split_once(rest, text).map(|(_, rest)| rest);
            screen.starts_with(texts[0]) && texts.iter().copied().try_fold(screen, after).is_some()
        });
    }

    fn assert_restored(&self, status: i32) {
        wait_until("the shell is back", || self.file("status").ends_with('\n'));
        assert_eq!(self.file("status"), format!("{status}\n"));
        assert!(!self.file("before").is_empty() && self.file("before") == self.file("after"));
        wait_until("the main screen is back", || {
            self.variables("#{alternate_on} #{cursor_flag} #{wrap_flag}") == "0 1 1"
        });
    }
}

impl Drop for Tmux {
    fn drop(&mut self) {
        let _ = self.command().arg("kill-server").output();
    }
}

/// Returns the command line of `top`, with a timeout that no test reaches.
fn top(service: &str) -> String {
    format!("sh top --interval 200ms --timeout 10min --service {service}")
}

#[test]
fn faults_come_first_and_the_table_scrolls() {
    let Some(tmux) = Tmux::start() else { return };
    let service = service("top-large");
    let fake = start_fake_with(&service, Config::new(1..=32));
    tmux.enter(&top(&service));
    let header = "\nId Name State Votes Joins Link Address MTU Latency Downs Link state\n";
    tmux.shows(&[
        "Quorate: yes (32 of 32",
        header,
        "1 n1 member",
        "localhost\n2 n2 ",
        "1-19 of 32",
    ]);

    fake.crash(30).unwrap();
    let summary = ["Quorate: yes (31 of 32", "\nMissing nodes (1): n30\n", header];
    tmux.shows(&[&summary[..], &["30 n30 dead", " disconnected\n1 n1 ", "1-18 of 32"]].concat());
    for (key, first, rows) in [
        ("Down", "1 n1 ", "2-19"),
        ("End", "14 n14 ", "15-32"),
        ("Up", "13 n13 ", "14-31"),
        ("PageUp", "30 n30 ", "1-18"),
        ("PageDown", "14 n14 ", "15-32"),
        ("Home", "30 n30 ", "1-18"),
    ] {
        tmux.press(key);
        tmux.shows(&[summary[0], summary[1], &format!("{header}{first}"), rows]);
    }
    wait_until("the fault is red", || {
        let screen = tmux.run(&["capture-pane", "-pe"]);
        screen.lines().any(|row| row.contains("\x1b[31m") && row.contains("Missing nodes"))
    });
    assert_eq!(tmux.variables("#{history_size}"), "0");

    tmux.run(&["resize-window", "-x40", "-y12"]);
    tmux.shows(&["Quorate: yes", "\n30 n30 dead ", "disconnected\n"]);
    tmux.run(&["resize-window", "-x1", "-y1"]);
    tmux.shows(&["~"]);
    tmux.run(&["resize-window", "-x12", "-y1"]);
    tmux.shows(&["Quorate: yes"]);
    tmux.run(&["resize-window", "-x100", "-y50"]);
    tmux.shows(&["Quorate: yes", "\n30 n30 dead ", "\n32 n32 ", "q quit updated "]);
    kill_process(tmux.pid(), Signal::TERM).unwrap();
    tmux.assert_restored(0);
}

#[test]
fn the_terminal_is_restored() {
    let Some(tmux) = Tmux::start() else { return };
    let service = service("top-restored");
    let _fake = start_fake(&service);
    let start = |line: &str| {
        tmux.enter(line);
        tmux.shows(&["Quorate: yes", "\n3 n3 member"]);
    };
    for key in ["q", "C-c", r"C-\"] {
        start(&top(&service));
        tmux.press(key);
        tmux.assert_restored(0);
    }
    for signal in [Signal::TERM, Signal::INT, Signal::QUIT, Signal::USR1, Signal::ABORT] {
        start(&top(&service));
        kill_process(tmux.pid(), signal).unwrap();
        tmux.assert_restored(if signal == Signal::ABORT { 128 + signal.as_raw() } else { 0 });
    }
    start(&top(&service));
    tmux.press("C-z");
    tmux.assert_restored(128 + Signal::TSTP.as_raw());
    start("fg");
    tmux.press("q");
    tmux.assert_restored(0);

    tmux.enter(&format!("{} --server-uid 12345", top(&service)));
    tmux.assert_restored(1);
    tmux.wait_for("the error stays", |screen| {
        screen.contains("quorate: cannot connect to corosync")
    });

    start(&top(&service));
    let process = procfs::process::Process::new(tmux.pid().as_raw_nonzero().get()).unwrap();
    drop(tmux);
    wait_until("it ends with its terminal", || !process.is_alive());
}

#[test]
#[ignore = "slow"]
fn state_becomes_unknown_while_corosync_hangs() {
    let Some(tmux) = Tmux::start() else { return };
    let service = service("top-stale");
    let fake = start_fake(&service);
    tmux.enter(&top(&service));
    tmux.shows(&["Quorate: yes"]);
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    tmux.shows(&["Quorate: no (1 of 3", "Missing nodes (2): n2, n3"]);
    fake.text("votes set-expected 1 --yes --timeout 1min");
    tmux.shows(&["Quorate: yes (1 of 1", "\nExpected votes are too low"]);
    fake.merge();
    tmux.shows(&["Quorate: yes (3 of 3"]);
    fake.pause(1).unwrap();
    tmux.wait_for("the stale state is gone", |screen| {
        screen.starts_with("Quorate: unknown\n") && !screen.contains("member")
    });
    tmux.press("q");
    tmux.assert_restored(0);
}

#[test]
fn count_json_and_pipes_disable_the_full_screen() {
    let service = service("top-plain");
    let _fake = start_fake(&service);
    for (rest, text) in
        [("--count 9999", "Nodeid"), ("--json", "quorum_state"), ("| cat", "Nodeid")]
    {
        let Some(tmux) = Tmux::start() else { return };
        tmux.enter(&format!("{} {rest}", top(&service)));
        tmux.wait_for(rest, |screen| screen.replace('\n', "").contains(text));
        assert_eq!(tmux.variables("#{alternate_on}"), "0");
        kill_process(tmux.pid(), Signal::TERM).unwrap();
        tmux.assert_restored(0);
    }
}

/// Occurs in the log of every reading, and in no other output.
const LOGGED: &str = " qbipc::";

/// Waits for the full screen, and for a later reading that changes only some of its rows.
fn assert_readable(tmux: &Tmux, fake: &Fake) {
    tmux.shows(&["Quorate: yes (3 of 3"]);
    fake.crash(3).unwrap();
    tmux.shows(&["Quorate: yes (2 of 3", "\n3 n3 dead", "\n1 n1 member", "\nq quit updated "]);
    let screen = tmux.run(&["capture-pane", "-p"]);
    assert!(!screen.contains(LOGGED), "{screen}");
}

#[test]
fn log_stays_off_the_full_screen_and_errors_are_shown() {
    let Some(tmux) = Tmux::start() else { return };
    let service = service("top-log-terminal");
    let fake = start_fake(&service);
    tmux.enter(&format!("RUST_LOG=trace {}", top(&service)));
    assert_readable(&tmux, &fake);
    tmux.press("q");
    tmux.assert_restored(0);

    tmux.enter(&format!("RUST_LOG=trace {} --server-uid 12345", top(&service)));
    tmux.assert_restored(1);
    tmux.wait_for("the error stays", |screen| {
        screen.contains("quorate: cannot connect to corosync")
    });
}

#[test]
fn log_of_the_full_screen_reaches_a_file_or_a_pipe() {
    for (name, redirection) in [("file", "2>log"), ("pipe", "2>&1 >/dev/tty | cat >log")] {
        let Some(tmux) = Tmux::start() else { return };
        let service = service(&format!("top-log-{name}"));
        let fake = start_fake(&service);
        tmux.enter(&format!("RUST_LOG=trace {} {redirection}", top(&service)));
        assert_readable(&tmux, &fake);
        let logged = || tmux.file("log").matches(LOGGED).count();
        let before = logged();
        wait_until("the log grows", || logged() > before);
        assert_eq!(tmux.variables("#{alternate_on}"), "1");
        tmux.press("q");
        tmux.assert_restored(0);
    }
}

#[test]
fn log_of_the_full_screen_reaches_only_another_terminal() {
    let (Some(tmux), Some(other)) = (Tmux::start(), Tmux::start()) else { return };
    for (index, terminal) in ["/dev/tty".into(), other.variables("#{pane_tty}")].iter().enumerate()
    {
        let service = service(&format!("top-log-other-{index}"));
        let fake = start_fake(&service);
        tmux.enter(&format!("RUST_LOG=trace {} 2>{terminal}", top(&service)));
        assert_readable(&tmux, &fake);
        tmux.press("q");
        tmux.assert_restored(0);
    }
    wait_until("the log is on the other terminal", || {
        other.run(&["capture-pane", "-pJ", "-S-"]).contains(LOGGED)
    });
}

#[test]
fn log_reaches_the_terminal_without_the_full_screen() {
    let Some(tmux) = Tmux::start() else { return };
    let service = service("top-log-plain");
    let _fake = start_fake(&service);
    tmux.enter(&format!("RUST_LOG=trace {} --json --count 1", top(&service)));
    tmux.assert_restored(0);
    wait_until("the log is on the terminal", || {
        tmux.run(&["capture-pane", "-pJ", "-S-"]).contains(LOGGED)
    });
}

#[test]
fn top_follows_a_real_corosync_through_a_restart() {
    skip_unless!(available(&["corosync", "corosync-quorumtool", "tmux"]));
    let node = Node::start(&live::Config::single(QbIpcType::Shm));
    let corosync = node.corosync();
    let tmux = corosync.namespace().run(Tmux::start).unwrap();
    tmux.enter("sh top --interval 200ms --timeout 10min");
    tmux.shows(&["Quorate: yes", "\n1 n1 member"]);
    corosync.signal(Signal::STOP);
    tmux.shows(&["Quorate: unknown\n"]);
    corosync.signal(Signal::CONT);
    tmux.shows(&["Quorate: yes"]);
    corosync.end(Signal::TERM);
    tmux.shows(&["Quorate: unknown\ncorosync is not running"]);
    corosync.edit_config("name: n1", "name: n\x1b[2J");
    node.restart();
    tmux.shows(&["Quorate: yes", r"Node n\x1b[2J,", r"1 n\x1b[2J member"]);
    tmux.press("q");
    tmux.assert_restored(0);
}
