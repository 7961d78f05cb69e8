//! The end of what a command prints.

use std::convert::Infallible;
use std::future::pending;
use std::io;

use tokio::net::unix::pipe::Receiver;
use tokio::process::Command;

use crate::hook;

/// What a pipe of Linux holds.
const PIPE: usize = 64 * 1024;

/// How many bytes are kept.
const KEPT: usize = 1024;

/// Takes what a command prints, so that it is not held up, and keeps the end of it.
pub(super) struct Tail {
    pipe: Receiver,
    buffer: Vec<u8>,
    kept: Vec<u8>,
}

impl Tail {
    /// Gets the standard output and standard error of a command that is yet to be run.
    pub(super) fn of(command: &mut Command) -> io::Result<Self> {
        let pipe = hook::capture(command)?;
        Ok(Self { pipe, buffer: vec![0; PIPE], kept: Vec::new() })
    }

    /// Reads for ever.
    pub(super) async fn read(&mut self) -> Infallible {
        while self.pipe.readable().await.is_ok() && self.take() != Some(0) {}
        pending().await
    }

    /// The last line that is not blank, of a command that has ended.
    pub(super) fn last_line(mut self) -> Option<String> {
        self.take();
        let text = String::from_utf8_lossy(&self.kept);
        let mut lines = text.split(['\n', '\r']).map(str::trim);
        lines.rfind(|line| !line.is_empty()).map(str::to_owned)
    }

    /// Reads all that the pipe holds, and returns how much it was; `None` if nothing is there yet.
    fn take(&mut self) -> Option<usize> {
        let read = self.pipe.try_read(&mut self.buffer).ok()?;
        self.kept.extend_from_slice(&self.buffer[..read]);
        self.kept.drain(..self.kept.len().saturating_sub(KEPT));
        Some(read)
    }
}
