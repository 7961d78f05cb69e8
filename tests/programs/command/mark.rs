//! Processes that are left over.

use std::fs;
use std::process::Command;

use quorate_fixtures::live::wait_until;

const NAME: &str = "QUORATE_TEST_MARK";

/// A mark in the environment of a process, and so of all that it starts.
pub(crate) struct Mark(String);

impl Mark {
    pub(crate) fn new(name: &str) -> Self {
        Self(format!("{}-{name}", std::process::id()))
    }

    pub(crate) fn put_on<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env(NAME, &self.0)
    }

    /// How many processes have it.
    pub(crate) fn count(&self) -> usize {
        let variable = format!("{NAME}={}", self.0);
        let has_it = |process: &fs::DirEntry| {
            let environment = fs::read(process.path().join("environ")).unwrap_or_default();
            environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes())
        };
        fs::read_dir("/proc").unwrap().flatten().filter(has_it).count()
    }

    /// Waits until no process has it: one that was killed takes a moment to go.
    pub(crate) fn wait_until_gone(&self) {
        wait_until("nothing is left running", || self.count() == 0);
    }
}
