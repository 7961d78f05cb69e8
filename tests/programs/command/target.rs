use std::ffi::OsStr;
use std::io::Write;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::command::process::{Running, json_lines, quorate, service};
use quorate_tests::live::Node;

/// A corosync, real or fake, and one subcommand that is tried on it.
pub(crate) struct Target<'a>(Box<dyn Fn() -> Command + Sync + 'a>);

impl<'a> Target<'a> {
    /// A real daemon, in whose namespace the command runs.
    pub(crate) fn real(node: &'a Node, subcommand: &'a str) -> Self {
        Self(Box::new(move || {
            let mut command =
                node.corosync().namespace().command(quorate_tests::program("quorate"));
            command.arg(subcommand);
            command
        }))
    }

    /// A fake that serves under a name.
    pub(crate) fn fake(service: &'a str, subcommand: &'a str) -> Self {
        Self(Box::new(move || {
            let mut command = quorate(subcommand);
            command.args(["--service", service]);
            command
        }))
    }

    /// Runs a case against fakes, over both transports.
    pub(crate) fn on_fakes(subcommand: &str, case: impl Fn(&Target<'_>)) {
        for transport in ["shm", "socket"] {
            let service = service(&format!("{subcommand}-{transport}"));
            let arguments = ["--transport", transport, "--service", &service];
            let _fake = Running::serving(quorate("fake corosync").args(arguments));
            case(&Target::fake(&service, subcommand));
        }
    }

    pub(crate) fn command(&self, arguments: &[impl AsRef<OsStr>]) -> Command {
        let mut command = (self.0)();
        command.args(arguments);
        command
    }

    /// What the command prints, which has to succeed.
    pub(crate) fn bytes(&self, arguments: &[&str]) -> Vec<u8> {
        succeeded(self.command(arguments).output().unwrap())
    }

    pub(crate) fn text(&self, arguments: &[&str]) -> String {
        String::from_utf8(self.bytes(arguments)).unwrap()
    }

    /// As [`text`](Self::text), with standard input.
    pub(crate) fn fed(&self, arguments: &[&str], input: &[u8]) -> Vec<u8> {
        let piped = Stdio::piped;
        let mut command = self.command(arguments);
        let mut child = command.stdin(piped()).stdout(piped()).stderr(piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        succeeded(child.wait_with_output().unwrap())
    }

    /// The last line of JSON that the command prints.
    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        let output = self.command(arguments).arg("--json").output().unwrap();
        json_lines(&output).pop().unwrap_or_else(|| panic!("{output:?}"))
    }

    /// Asserts that the command fails: with an exit status, the name of an error, and words that explain it.
    pub(crate) fn refuses(&self, arguments: &[&str], status: i32, name: &str, words: &str) {
        let output = self.command(arguments).arg("--json").output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{arguments:?}: {output:?}");
        let refused = json_lines(&output).pop().unwrap();
        assert_eq!((&refused["ok"], &refused["name"]), (&false.into(), &name.into()), "{refused}");
        assert!(refused["error"].as_str().unwrap().contains(words), "{refused}");
    }
}

fn succeeded(output: Output) -> Vec<u8> {
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    output.stdout
}
