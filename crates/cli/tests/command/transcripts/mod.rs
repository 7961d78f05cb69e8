//! Transcripts: shell commands, each followed by its exact output and exit status.
//!
//! | A line that starts with | Is |
//! |---|---|
//! | `## ` | The title of a case, which runs in a new, empty directory |
//! | `# ` | A comment |
//! | `$ `, then `> ` | A bash command, and its further lines |
//! | `!` | A line of standard error |
//! | `? ` | The exit status, unless that is 0 |
//! | Anything else | A line of standard output |
//!
//! A command that ends in ` &` runs until the end of its case. Only its first line is compared.
//!
//! `[..]` matches any text within a line, and `...` any number of lines. Control characters are
//! shown as their pictures, such as `␛`, and bytes that are not UTF-8 as `<ff>`.
//!
//! No command may fall back to the machine's corosync or ConfD. Use `--embedded`, a socket in the
//! case's directory, `$SERVICE`, which is an unused service name, or `$ADDRESS`, which is a free TCP
//! address. `$CONFD_HA_TOKEN` is set, and `$SAMPLES` is a directory of corosync.conf files.
//!
//! `QUORATE_UPDATE=1` rewrites the transcripts that fail, and keeps the wildcards that still match.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_fixtures::live::Config;
use quorate_tests::live::{Node, over_each_transport};
use quorate_tests::loopback::own_address;
use quorate_tests::process::Running;
use quorate_tests::root;
use snapbox::filter::NormalizeToExpected;
use snapbox::{Assert, IntoData, Redactions};

use crate::support::{bin_directory, quorate, service};

/// Defines a test for each transcript that needs no setup.
macro_rules! transcripts {
    ($($name:ident),+) => {
        const SELF_CONTAINED: &[&str] = &[$(stringify!($name)),+];
        $(
            #[test]
            fn $name() {
                Transcript::new(stringify!($name)).check();
            }
        )+
    };
}

transcripts!(
    confd_connecting,
    confd_orders,
    corosync_errors,
    cpg,
    encodings,
    fake_corosync,
    limits,
    qdevice,
    status,
    usage
);

#[test]
fn cmap_matches_its_transcript_on_the_fake() {
    for transport in ["shm", "socket"] {
        let sockets = tempfile::tempdir().unwrap();
        let mut fake = quorate(&format!("fake corosync --transport {transport} --socket-dir"));
        let _fake = Running::serving(fake.arg(sockets.path()));
        Transcript::new("cmap").env("SOCKETS", sockets.path()).check();
    }
}

#[test]
fn cmap_matches_its_transcript_on_corosync() {
    over_each_transport(|transport| {
        let node = Node::start(&Config::single(transport).filesystem_sockets());
        let sockets = format!("/proc/{}/root/tmp", node.pid().as_raw_nonzero());
        node.namespace().run(|| Transcript::new("cmap").env("SOCKETS", &sockets).check());
    });
}

#[test]
fn every_transcript_has_a_test() {
    let files = fs::read_dir(directory()).unwrap();
    let files = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let found: BTreeSet<_> = files.filter(|file| file != "mod.rs").collect();
    let tested = SELF_CONTAINED.iter().chain(&["cmap"]).map(|name| format!("{name}.txt"));
    assert_eq!(found, tested.collect());
}

#[test]
fn wrong_output_stream_or_status_is_a_mismatch() {
    let right = "## Case\n$ echo one; echo two >&2; exit 3\no[..]\n! two\n? 3\n";
    let transcript = Transcript::new("unused");
    assert_eq!(transcript.replay(right), right);
    for (from, to) in [
        ("o[..]\n", "x[..]\n"),
        ("o[..]\n", ""),
        ("! two", "two"),
        ("o[..]\n! two", "..."),
        ("? 3\n", ""),
        ("$ echo one", "$ no-such-program"),
    ] {
        let wrong = right.replace(from, to);
        assert_ne!(transcript.replay(&wrong), wrong);
    }
}

#[test]
#[should_panic(expected = "has no command")]
fn empty_transcript_fails() {
    Transcript::new("unused").replay("");
}

fn directory() -> PathBuf {
    root().join("crates/cli/tests/command/transcripts")
}

/// Returns the advice for a server that runs as this user, and is not accepted.
fn uid_hint() -> &'static str {
    if rustix::process::geteuid().as_raw() == 65534 {
        "the server's user is not mapped in this user namespace: run in the namespace of the \
         daemon, or map its user. Do not accept uid 65534: it stands for every unmapped user"
    } else {
        "if this is the right server, accept its user with --server-uid"
    }
}

/// A transcript file, and the environment of its commands.
struct Transcript {
    path: PathBuf,
    env: Vec<(&'static str, OsString)>,
    redactions: Redactions,
}

impl Transcript {
    fn new(name: &str) -> Self {
        let address = TcpListener::bind(own_address()).unwrap().local_addr().unwrap().to_string();
        let service = service(&format!("transcript-{name}"));
        let mut redactions = Redactions::new();
        redactions.insert("[SERVICE]", &service).unwrap();
        redactions.insert("[ADDRESS]", &address).unwrap();
        redactions.insert("[UID_HINT]", uid_hint()).unwrap();
        Self { path: directory().join(format!("{name}.txt")), env: Vec::new(), redactions }
            .env("PATH", format!("{}:/usr/bin:/bin", bin_directory().display()))
            .env("SAMPLES", root().join("crates/fixtures/tests/configurations"))
            .env("ADDRESS", address)
            .env("SERVICE", service)
            .env("CONFD_HA_TOKEN", "t")
    }

    fn env(mut self, name: &'static str, value: impl Into<OsString>) -> Self {
        self.env.push((name, value.into()));
        self
    }

    /// Runs the commands, and panics with a diff if any result is not the recorded one.
    fn check(&self) {
        println!("checking {}", self.path.display());
        let expected = fs::read_to_string(&self.path).unwrap();
        let actual = self.replay(&expected);
        if actual != expected && std::env::var_os("QUORATE_UPDATE").is_some() {
            fs::write(&self.path, &actual).unwrap();
        }
        // The wildcards are already applied, to each stream by itself.
        Assert::new().eq(actual, expected.raw());
    }

    /// Returns `text` with the results that its commands have now.
    fn replay(&self, text: &str) -> String {
        let cases: Vec<_> = text.split("\n## ").map(|case| self.replay_case(case)).collect();
        cases.join("\n## ")
    }

    fn replay_case(&self, case: &str) -> String {
        let (title, body) = case.split_once('\n').unwrap_or((case, ""));
        let steps = parse(body);
        assert!(!steps.is_empty(), "the case {title:?} has no command");

        let directory = tempfile::tempdir().unwrap();
        let mut servers = Vec::new();
        let mut replayed = format!("{title}\n");
        for step in steps {
            replayed += &step.comments;
            replayed += &format!("$ {}\n", step.command.replace('\n', "\n> "));
            if let Some(script) = step.command.strip_suffix(" &") {
                let mut shell = self.shell(directory.path(), &format!("exec {script}"));
                let mut server = Running::start(&mut shell);
                let line = server.line().unwrap_or_else(|| panic!("`{script}` has exited"));
                replayed += &self.normalize(format!("{line}\n").as_bytes(), &step.stdout);
                servers.push(server);
            } else {
                replayed += &self.run(directory.path(), &step);
            }
        }
        replayed
    }

    /// Runs a command to its end, and returns its results in the format of a transcript.
    fn run(&self, directory: &Path, step: &Step) -> String {
        let output = self.shell(directory, &step.command).output().unwrap();
        let mut results = self.normalize(&output.stdout, &step.stdout);
        for line in self.normalize(&output.stderr, &step.stderr).lines() {
            let separator = if line.is_empty() { "" } else { " " };
            results += &format!("!{separator}{line}\n");
        }
        match output.status.code() {
            Some(0) => results,
            Some(code) => format!("{results}? {code}\n"),
            None => format!("{results}? {}\n", output.status),
        }
    }

    /// Returns a shell that fails on an unset variable, and is terminated if it hangs.
    fn shell(&self, directory: &Path, script: &str) -> Command {
        let mut command = Command::new("timeout");
        command.args(["10m", "bash", "--norc", "-euo", "pipefail", "-c", script]);
        command.current_dir(directory).env_clear().envs(self.env.iter().cloned());
        command
    }

    /// Returns `output` as text, with each part that `expected` matches replaced by its wildcard.
    fn normalize(&self, output: &[u8], expected: &str) -> String {
        let normalizer = NormalizeToExpected::new().redact_with(&self.redactions);
        let normalized = normalizer.normalize(printable(output).into_data(), &expected.into_data());
        normalized.render().unwrap()
    }
}

/// A command of a transcript, and the patterns for its output.
#[derive(Default)]
struct Step {
    /// The comments and blank lines before the command.
    comments: String,
    command: String,
    stdout: String,
    stderr: String,
}

/// Splits a case into its steps.
///
/// Exit statuses and stray lines are dropped. The comparison of the whole text checks those.
fn parse(case: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    // Blank lines belong to the output only if more output follows them.
    let mut pending = String::new();
    for line in case.lines() {
        if line.is_empty() || line.starts_with("# ") {
            pending += &format!("{line}\n");
            continue;
        }
        let comments = std::mem::take(&mut pending);
        if let Some(command) = line.strip_prefix("$ ") {
            steps.push(Step { comments, command: command.to_owned(), ..Step::default() });
            continue;
        }
        let Some(step) = steps.last_mut() else { continue };
        step.stdout += &comments;
        if let Some(more) = line.strip_prefix("> ") {
            step.command += &format!("\n{more}");
        } else if let Some(error) = line.strip_prefix('!') {
            step.stderr += &format!("{}\n", error.strip_prefix(' ').unwrap_or(error));
        } else if !line.starts_with("? ") {
            step.stdout += &format!("{line}\n");
        }
    }
    steps
}

/// Returns lines of text in which every byte of `output` is visible.
fn printable(output: &[u8]) -> String {
    let mut text = String::new();
    for chunk in output.utf8_chunks() {
        text.extend(chunk.valid().chars().map(control_picture));
        text.extend(chunk.invalid().iter().map(|byte| format!("<{byte:02x}>")));
    }
    if !text.is_empty() && !text.ends_with('\n') {
        text += " (no newline)\n";
    }
    text
}

fn control_picture(character: char) -> char {
    match character {
        '\n' => '\n',
        '\0'..='\x1f' => char::from_u32(u32::from('␀') + u32::from(character)).unwrap(),
        '\x7f' => '␡',
        _ => character,
    }
}
