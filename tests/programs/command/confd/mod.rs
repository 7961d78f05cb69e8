//! `quorate confd`, against `quorate fake confd`.

mod check_role;
mod cluster;
mod conformance;
mod connecting;
mod orders;
mod script;
mod watch;

use std::io::Write;
use std::process::{Command, Output, Stdio};

use crate::command::process::{Running, quorate};
use quorate_tests::loopback::own_address;

/// A fake daemon in a process of its own, which ends with this.
struct Fake {
    _process: Running,
    address: String,
}

impl Fake {
    fn start(words: &str) -> Self {
        Self::at(&own_address().to_string(), words)
    }

    fn at(address: &str, words: &str) -> Self {
        let mut process = Running::start(
            quorate("fake confd")
                .args(["--listen", address])
                .args(words.split(' ').filter(|word| !word.is_empty())),
        );
        let line = process.line().expect("it says where it listens");
        let address = line.strip_prefix("listening on ").unwrap().to_owned();
        Self { _process: process, address }
    }

    /// The command for this daemon.
    fn confd(&self, words: &str) -> Command {
        let mut command = confd(words);
        command.args(["--addr", &self.address]);
        command
    }
}

/// The command, with a token in its environment and nothing else that it looks for there.
fn confd(words: &str) -> Command {
    let mut command = quorate("confd");
    command.args(words.split_whitespace()).env_clear().env("CONFD_HA_TOKEN", "t");
    command
}

/// Runs a command with this on its standard input.
fn run_with(command: &mut Command, input: &str) -> Output {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // It may have ended already, and not have read it.
    let _unread = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}
