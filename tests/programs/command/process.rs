use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

use quorate_fixtures::live::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The command, with a subcommand's words.
pub(crate) fn quorate(words: &str) -> Command {
    let mut command = Command::new(quorate_tests::program("quorate"));
    command.args(words.split_whitespace());
    command
}

/// A name of a service that no other process has.
pub(crate) fn service(of: &str) -> String {
    format!("quorate-command-{}-{of}", std::process::id())
}

/// A process whose output is read while it runs. It ends with this.
pub(crate) struct Running {
    child: Child,
    lines: Lines,
    complaints: Option<Lines>,
}

/// The lines of a pipe, each of which has to come within a minute. They are hardly read before they are
/// asked for: what does not fit into the pipe holds up its writer.
struct Lines(Mutex<Receiver<String>>);

impl Lines {
    fn of(pipe: impl Read + Send + 'static) -> Self {
        let (sender, lines) = sync_channel(0);
        thread::spawn(move || {
            let lines = BufReader::new(pipe).lines().map(Result::unwrap);
            // Until the lines are dropped.
            let _ended = lines.map(|line| sender.send(line)).find(Result::is_err);
        });
        Self(Mutex::new(lines))
    }

    /// The next line, if the pipe has not ended.
    fn next(&self) -> Option<String> {
        match self.0.lock().unwrap().recv_timeout(Duration::from_secs(60)) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("it prints nothing more, and does not end"),
        }
    }
}

impl Running {
    pub(crate) fn start(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let lines = Lines::of(child.stdout.take().unwrap());
        Self { child, lines, complaints: None }
    }

    /// Starts a process whose complaints are read as well.
    pub(crate) fn start_with_complaints(command: &mut Command) -> Self {
        let mut running = Self::start(command.stderr(Stdio::piped()));
        running.complaints = running.child.stderr.take().map(Lines::of);
        running
    }

    /// Starts a process whose output the caller has redirected.
    pub(crate) fn redirected(command: &mut Command) -> Self {
        Self {
            child: command.spawn().unwrap(),
            lines: Lines::of(std::io::empty()),
            complaints: None,
        }
    }

    /// Starts a fake, which serves when this returns.
    pub(crate) fn serving(command: &mut Command) -> Self {
        let mut fake = Self::start(command);
        let said = fake.line().expect("it says that it serves");
        assert!(said.starts_with("serving "), "{said}");
        fake
    }

    /// Writes a line to its standard input, which has to be piped.
    pub(crate) fn tell(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// The next line it prints on standard error, if it has not ended.
    pub(crate) fn complaint(&mut self) -> Option<String> {
        self.complaints.as_ref()?.next()
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Closes its standard input, waits for its end, and returns its exit status unless a signal ended it.
    pub(crate) fn wait(&mut self) -> Option<i32> {
        drop(self.child.stdin.take());
        let mut status = None;
        wait_until("it has ended", || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        status.unwrap().code()
    }

    /// Asks it to end, as systemd does.
    pub(crate) fn terminate(&self) {
        let _ended = kill_process(Pid::from_child(&self.child), Signal::TERM);
    }

    /// The next line it prints, if it has not ended.
    pub(crate) fn line(&mut self) -> Option<String> {
        self.lines.next()
    }

    /// Reads on until a line of JSON is as wanted.
    pub(crate) fn wait_for(&mut self, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        loop {
            let line = self.line().unwrap_or_else(|| panic!("it has ended without {what}"));
            let json: Value = serde_json::from_str(&line).unwrap();
            if wanted(&json) {
                return json;
            }
        }
    }
}

/// A server's shared memory, while it is there and afterwards.
pub(crate) struct Remains(String);

impl Remains {
    pub(crate) fn of(server: &Running) -> Self {
        Self(format!("qb-{}-", server.child.id()))
    }

    pub(crate) fn assert_none(&self) {
        assert_eq!(self.directories(), [""; 0].map(PathBuf::from));
    }

    fn directories(&self) -> Vec<PathBuf> {
        let entries = std::fs::read_dir("/dev/shm").unwrap().map(Result::unwrap);
        let ours = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&self.0));
        ours.map(|entry| entry.path()).collect()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if !matches!(self.child.try_wait(), Ok(None)) {
            return;
        }
        // Terminated, not killed: a server removes its files.
        self.terminate();
        self.child.wait().unwrap();
    }
}

/// What a process has printed, as JSON.
pub(crate) fn json_lines(output: &Output) -> Vec<Value> {
    let text = std::str::from_utf8(&output.stdout).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// What a process has complained of.
pub(crate) fn complaint(output: &Output) -> &str {
    std::str::from_utf8(&output.stderr).unwrap()
}
