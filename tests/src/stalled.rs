//! A process that is stuck in `execve`, as when the file server with its program has died.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::mem::replace;
use std::process::Command;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use quorate_fixtures::live::{available, skip, wait_until};
use rustix::io::Errno;
use rustix::param::page_size;

use crate::process::Running;

const DEVICE: &str = "/dev/fuse";

const PATIENCE: Duration = Duration::from_secs(60);

/// The mount is private to the process, and ends with it.
const SCRIPT: &str = "mount -i -t fuse -o fd=0,rootmode=40000,user_id=0,group_id=0 stalled /tmp
    echo $$
    exec /tmp/program </dev/null";

/// Returns whether a process can be stalled here. Prints `SKIPPED` if not, or fails if that is required.
pub fn can_stall() -> bool {
    if !available(&["unshare", "mount", "setsid"]) {
        return false;
    }
    open_device().inspect_err(|error| skip(&format!("{DEVICE}: {error}"))).is_ok()
}

/// Executes a program from a FUSE file system that serves only its first page. It can be killed.
pub struct Stalled {
    /// In its own namespace.
    pub pid: i32,
    writer: Option<Running>,
    _launcher: Running,
}

impl Stalled {
    /// Starts it through a command that runs its arguments, such as `env`, and waits until it is stuck.
    pub fn start(launcher: &[&str]) -> Self {
        let device = open_device().unwrap();
        let mut command = Command::new(launcher[0]);
        command.args(&launcher[1..]).args(["unshare", "--mount", "sh", "-ec", SCRIPT]);
        let mut launcher = Running::start(command.stdin(device.try_clone().unwrap()));
        let pid = launcher.line().expect("the file system is mounted").parse().unwrap();
        let (report, unanswered) = mpsc::channel();
        thread::spawn(move || serve(&device, &report));
        unanswered.recv_timeout(PATIENCE).expect("the kernel loads the program");
        Self { pid, writer: None, _launcher: launcher }
    }

    /// Makes every read of its memory block, as `ps` does on a host with a dead file server.
    ///
    /// The process holds the lock of its memory map for reading. A writer that waits for it stops other readers.
    pub fn lock_memory(mut self) -> Self {
        let script = format!("echo 5 >/proc/{}/clear_refs", self.pid);
        let writer = Running::redirected(Command::new("sh").args(["-c", &script]));
        let writer_directory = format!("/proc/{}", writer.id());
        wait_until("the writer waits for the lock", || {
            let output = fs::read_link(format!("{writer_directory}/fd/1")).unwrap_or_default();
            let status = fs::read_to_string(format!("{writer_directory}/status")).unwrap();
            output.ends_with("clear_refs") && status.contains("State:\tD")
        });
        self.writer = Some(writer);
        self
    }
}

fn open_device() -> std::io::Result<File> {
    File::options().read(true).write(true).open(DEVICE)
}

/// Answers the kernel until the file system is unmounted. `<linux/fuse.h>` has the layouts.
fn serve(mut device: &File, unanswered: &Sender<()>) {
    const LOOKUP: u32 = 1;
    const OPEN: u32 = 14;
    const READ: u32 = 15;
    const INIT: u32 = 26;
    const INTERRUPT: u32 = 36;
    let program = fs::read("/bin/sleep").unwrap();
    let (mut request, mut has_failed) = (vec![0; 1 << 17], false);
    while device.read(&mut request).is_ok() {
        let field = |at: usize| u64::from_ne_bytes(request[at..at + 8].try_into().unwrap());
        let opcode = u32::from_ne_bytes(request[4..8].try_into().unwrap());
        let (id, answer) = match opcode {
            // Version 7.22, without readahead.
            INIT => (field(8), Ok([7, 22, 0, 0, 0, 4096].map(u32::to_ne_bytes).concat())),
            LOOKUP => (field(8), Ok(entry(program.len()))),
            OPEN => (field(8), Ok(vec![0; 16])),
            READ if field(48) == 0 => (field(8), Ok(program[..page_size()].to_vec())),
            // The kernel releases the memory map during the first attempt, and holds it during the second.
            READ if !replace(&mut has_failed, true) => (field(8), Err(Errno::IO)),
            READ => {
                let _dropped = unanswered.send(());
                continue;
            }
            INTERRUPT => (field(40), Err(Errno::INTR)),
            _ => (field(8), Err(Errno::NOSYS)),
        };
        let error = answer.as_ref().map_or_else(|errno| -errno.raw_os_error(), |_| 0);
        let body = answer.unwrap_or_default();
        let length = u32::try_from(16 + body.len()).unwrap();
        let reply = [&length.to_ne_bytes()[..], &error.to_ne_bytes(), &id.to_ne_bytes(), &body];
        let _not_awaited = device.write(&reply.concat());
    }
}

/// The `fuse_entry_out` of an executable file.
fn entry(size: usize) -> Vec<u8> {
    let (node, valid_seconds, mode, links) = (2, 3600, 0o100_755, 1);
    let wide = [node, 0, valid_seconds, valid_seconds, 0, node, size as u64, 0, 0, 0, 0];
    let narrow = [0, 0, 0, mode, links, 0, 0, 0, 0, 0];
    [wide.map(u64::to_ne_bytes).concat(), narrow.map(u32::to_ne_bytes).concat()].concat()
}
