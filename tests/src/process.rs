//! Child processes, and their output.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use quorate_fixtures::live::Namespace;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// How long a process may take to print its next line, or to exit.
const TIMEOUT: Duration = Duration::from_secs(120);

/// How long a dropped process may take to exit before it is killed.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// A child process whose output is read while it runs. Dropping this terminates it.
#[derive(Debug)]
pub struct Running {
    child: Child,
    stdout: Option<Lines>,
    stderr: Option<Lines>,
}

impl Running {
    /// Starts a process, and captures its standard output.
    pub fn start(command: &mut Command) -> Self {
        let mut running = Self::redirected(command.stdout(Stdio::piped()));
        running.stdout = running.child.stdout.take().map(Lines::read);
        running
    }

    /// Starts a process, and captures its standard output and standard error.
    pub fn start_with_stderr(command: &mut Command) -> Self {
        let mut running = Self::start(command.stderr(Stdio::piped()));
        running.stderr = running.child.stderr.take().map(Lines::read);
        running
    }

    /// Starts a process without capturing its output.
    pub fn redirected(command: &mut Command) -> Self {
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        Self { child, stdout: None, stderr: None }
    }

    /// Starts a fake daemon, and waits for its line `serving ..`.
    pub fn serving(command: &mut Command) -> Self {
        let mut fake = Self::start(command);
        let line = fake.line().expect("the fake reports that it is serving");
        assert!(line.starts_with("serving "), "{line}");
        fake
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Writes a line to standard input, which has to be piped.
    pub fn write_line(&mut self, line: &str) {
        let stdin = self.child.stdin.as_mut().expect("standard input is piped and open");
        stdin.write_all(format!("{line}\n").as_bytes()).expect("the process reads its input");
    }

    pub fn close_stdin(&mut self) {
        drop(self.child.stdin.take());
    }

    /// Returns the pipe of a process that was [`redirected`](Self::redirected) to one.
    pub fn take_stdout(&mut self) -> ChildStdout {
        self.child.stdout.take().expect("standard output is piped, and not captured")
    }

    /// Returns the next line of standard output, or `None` at its end.
    pub fn line(&mut self) -> Option<String> {
        self.stdout.as_ref().expect("standard output is captured").next()
    }

    /// Returns the next line of standard error, or `None` at its end.
    pub fn stderr_line(&mut self) -> Option<String> {
        self.stderr.as_ref().expect("standard error is captured").next()
    }

    /// Skips lines of standard output, up to and including the first that ends with `text`.
    pub fn skip_to(&mut self, text: &str) {
        let mut lines = std::iter::from_fn(|| self.line());
        assert!(lines.any(|line| line.ends_with(text)), "the output ended without {text:?}");
    }

    /// Reads lines of JSON until one matches, and returns it. `what` describes it for a failure.
    pub fn wait_for(&mut self, what: &str, matches: impl Fn(&Value) -> bool) -> Value {
        loop {
            let line = self.line().unwrap_or_else(|| panic!("the output ended without {what}"));
            let json = parse_json(&line);
            if matches(&json) {
                return json;
            }
        }
    }

    pub fn is_running(&mut self) -> bool {
        self.child.try_wait().expect("the process is a child").is_none()
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(self.pid(), signal).expect("the process has not been reaped");
    }

    /// Sends SIGTERM, as systemd does, without waiting for the exit.
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGKILL unless the process has exited, and waits for the exit.
    pub fn kill(&mut self) -> ExitStatus {
        self.child.kill().expect("the process is a child");
        self.child.wait().expect("the process is a child")
    }

    /// Closes standard input, and waits for the exit code. Returns `None` if a signal ended the process.
    pub fn wait(&mut self) -> Option<i32> {
        self.close_stdin();
        self.exit_status().code()
    }

    /// Waits for the exit, and leaves standard input open.
    pub fn exit_status(&mut self) -> ExitStatus {
        self.wait_timeout(TIMEOUT).expect("the process exits")
    }

    fn wait_timeout(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + timeout;
        loop {
            let status = self.child.try_wait().expect("the process is a child");
            if status.is_some() || Instant::now() > deadline {
                return status;
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if !self.is_running() {
            return;
        }
        // SIGTERM lets a server remove its files. A stopped process handles it only after SIGCONT.
        self.terminate();
        self.signal(Signal::CONT);
        if self.wait_timeout(GRACE_PERIOD).is_none() {
            self.kill();
            assert!(thread::panicking(), "process {} ignored SIGTERM", self.id());
        }
    }
}

/// Starts corosync-qdevice or corosync-qnetd with its own `/run`.
pub fn start_daemon(namespace: &Namespace, program: &str, arguments: &str) -> Running {
    let script = format!(
        "mount -t tmpfs none /run && mkdir /run/{program} && exec {program} -f {arguments}"
    );
    Running::redirected(namespace.command("sh").args(["-c", &script]).stderr(Stdio::null()))
}

/// The lines of a pipe. They are read on demand, so a writer blocks once the pipe is full.
#[derive(Debug)]
struct Lines(Mutex<Receiver<String>>);

impl Lines {
    fn read(pipe: impl Read + Send + 'static) -> Self {
        let (sender, receiver) = sync_channel(0);
        thread::spawn(move || {
            for line in BufReader::new(pipe).lines() {
                if sender.send(line.expect("the output is UTF-8")).is_err() {
                    return;
                }
            }
        });
        Self(Mutex::new(receiver))
    }

    fn next(&self) -> Option<String> {
        match self.0.lock().expect("no reader has panicked").recv_timeout(TIMEOUT) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("the process neither prints a line nor exits"),
        }
    }
}

/// Makes `command`, which starts the current test program, run only `test` and not capture its output.
///
/// Tests use this to get a child process that runs their own code. A test that is nothing but
/// such a child is named `child_body_..` and ignored, so that it is not counted as passed.
pub fn run_only<'a>(command: &'a mut Command, test: &str) -> &'a mut Command {
    command.args([
        "--exact",
        test,
        "--include-ignored",
        "--nocapture",
        "--quiet",
        "--test-threads=1",
    ])
}

pub fn stdout(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).expect("standard output is UTF-8")
}

pub fn stderr(output: &Output) -> &str {
    std::str::from_utf8(&output.stderr).expect("standard error is UTF-8")
}

/// Parses each line of standard output as JSON.
pub fn json_lines(output: &Output) -> Vec<Value> {
    stdout(output).lines().map(parse_json).collect()
}

fn parse_json(line: &str) -> Value {
    serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"))
}

/// Runs a process to its end, with `input` on a pipe as its standard input.
pub fn output_with_input(command: &mut Command, input: &[u8]) -> Output {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let mut stdin = child.stdin.take().expect("standard input is piped");
    thread::scope(|scope| {
        // The write fails if the process exits early, which its status then shows.
        scope.spawn(move || stdin.write_all(input).is_ok());
        child.wait_with_output().expect("the process is a child")
    })
}

/// Returns a command for `program` that does not inherit an ignored SIGHUP, as under `nohup`.
pub fn with_default_sighup(program: impl AsRef<OsStr>) -> Command {
    let status = std::fs::read_to_string("/proc/self/status").expect("/proc is mounted");
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap();
    let ignores_sighup = u128::from_str_radix(ignored.trim(), 16).unwrap() & 1 != 0;
    // Only a recent `env` of GNU has the option, so avoid it if possible.
    if !ignores_sighup {
        return Command::new(program);
    }
    let mut command = Command::new("env");
    command.arg("--default-signal=HUP").arg(program);
    command
}
