//! Running other programs.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::process::Stdio;
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::error::Error;

/// How much of the end of a program's output is read.
const OUTPUT_LIMIT: u64 = 16 << 20;

/// Builds a command from a program and its arguments.
pub(crate) fn new<S: AsRef<str>>(words: &[S]) -> Command {
    let mut words = words.iter().map(S::as_ref);
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words);
    command
}

/// Runs a command to its end, and returns its standard output.
///
/// Its process group is killed if it exceeds `limit` or if the future is dropped. A daemon that it
/// has started is not in that group.
pub(crate) async fn run(mut command: Command, limit: Duration) -> Result<String, Error> {
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let finished = async {
        // Files, since a daemon would keep a pipe open. In memory, since disks fill up.
        let capture = || memfd_create("output", MemfdFlags::CLOEXEC).map(File::from);
        let (stdout, stderr) = (capture()?, capture()?);
        command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        let status = Group(command.process_group(0).spawn()?).0.wait().await?;
        io::Result::Ok((status, tail(stdout)?, tail(stderr)?))
    };
    match timeout(limit, finished).await {
        Ok(Ok((status, stdout, _))) if status.success() => Ok(stdout),
        Ok(Ok((status, stdout, stderr))) => {
            Err(Error::Exit { program, status, output: format!("{stdout}\n{stderr}") })
        }
        Ok(Err(cause)) => Err(Error::Spawn { program, cause }),
        Err(_) => Err(Error::Timeout { what: program, limit }),
    }
}

fn tail(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(OUTPUT_LIMIT)))?;
    file.take(OUTPUT_LIMIT).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}

/// Kills a command and its process group when dropped.
struct Group(Child);

impl Drop for Group {
    fn drop(&mut self) {
        // A child that has been reaped has no id.
        if let Some(pid) = self.0.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?)) {
            let _ended = kill_process_group(pid, Signal::KILL);
        }
    }
}
