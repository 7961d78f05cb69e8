//! A copy of the test program that is killed at a chosen point of its work.

use std::process::Stdio;

use quorate_fixtures::live::Namespace;

use crate::process::{Running, run_only};

/// The environment variable that marks the victim.
const VARIABLE: &str = "QUORATE_VICTIM";

/// The line that a victim writes to standard error for each step.
const STEP: &str = ".";

#[derive(Debug)]
pub struct Victim(Running);

impl Victim {
    /// Starts a process that runs only `test`, in which [`is_victim`] is true.
    pub fn start(namespace: &Namespace, test: &str) -> Self {
        let mut command =
            namespace.command(std::env::current_exe().expect("this program has a path"));
        run_only(&mut command, test).env(VARIABLE, "1").stdin(Stdio::piped());
        Self(Running::start_with_stderr(&mut command))
    }

    /// Lets the victim continue past [`wait_for_release`].
    pub fn release(&mut self) {
        self.0.close_stdin();
    }

    /// Gives the victim its [`next_instruction`].
    pub fn instruct(&mut self, instruction: &str) {
        self.0.write_line(instruction);
    }

    /// Waits until the victim has reported `steps` more steps.
    pub fn wait_for_steps(&mut self, steps: u32) {
        for _ in 0..steps {
            assert_eq!(self.0.stderr_line().as_deref(), Some(STEP), "the victim has failed");
        }
    }

    /// Waits until the victim has exited by itself, and returns its status.
    pub fn wait(mut self) -> Option<i32> {
        self.0.wait()
    }

    pub fn kill(mut self) {
        self.0.kill();
    }
}

/// Returns whether this process is a victim. Otherwise the victim's test has nothing to do.
pub fn is_victim() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Tells the parent process that the victim has made a step.
pub fn report_step() {
    eprintln!("{STEP}");
}

/// Blocks until the parent process calls [`Victim::release`].
pub fn wait_for_release() {
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink()).expect("standard input is readable");
}

/// Blocks until the parent process calls [`Victim::instruct`], and returns the instruction.
pub fn next_instruction() -> String {
    let line = std::io::stdin().lines().next().expect("the parent has an instruction");
    line.expect("standard input is readable")
}
