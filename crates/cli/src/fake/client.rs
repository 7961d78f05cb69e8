//! The client of a fake's [control socket](super::control).
//!
//! It blocks instead of awaiting: only a process with a single thread can enter a user namespace.

use std::io::{self, ErrorKind, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use quorate_codec::qb::CsError;
use rustix::net::sockopt::socket_peercred;
use rustix::process::geteuid;

use super::control::{MAX_REQUEST, OK, socket_name};
use super::message;
use crate::failure::{Exit, Failure};
use crate::seconds;

const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Identifies a running `quorate fake corosync`.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub(super) struct Fake {
    /// The --socket-dir of `quorate fake corosync`.
    #[arg(long, value_name = "DIR")]
    socket_dir: PathBuf,
    /// The --service of `quorate fake corosync`.
    #[arg(long, value_name = "NAME", default_value = "votequorum")]
    service: String,
    /// How long to wait for the fake to start.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = seconds::positive)]
    timeout: Duration,
}

impl Fake {
    /// Sends a request, and returns the descriptors in its reply.
    pub(super) fn call(&self, request: &str) -> Result<Vec<OwnedFd>, Failure> {
        if request.len() > MAX_REQUEST {
            return Err(Failure::usage(format!("the request exceeds {MAX_REQUEST} bytes")));
        }
        let stream = self.connect().map_err(|error| {
            let dir = self.socket_dir.display();
            let text = format!("cannot connect to a fake corosync in {dir}: {error}");
            Failure::new(Exit::NotThere, CsError::Library, text)
                .advise("start `quorate fake corosync` with the same --socket-dir and --service")
        })?;
        if socket_peercred(&stream).map_err(io::Error::from)?.uid != geteuid() {
            let text = "the fake belongs to another user; run both as the same one";
            return Err(Failure::new(Exit::Failed, CsError::Access, text));
        }
        let (reply, fds) = exchange(stream, request).map_err(|error| {
            let text = format!("the fake did not reply: {error}");
            Failure::new(Exit::NotThere, CsError::Library, text)
        })?;
        if reply != OK {
            return Err(Failure::new(Exit::Failed, CsError::FailedOperation, reply));
        }
        Ok(fds)
    }

    /// Retries, so that a script can start the fake in the background and go on.
    fn connect(&self) -> io::Result<UnixStream> {
        let path = self.socket_dir.join(socket_name(&self.service));
        let started = Instant::now();
        loop {
            match UnixStream::connect(&path) {
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::NotFound | ErrorKind::ConnectionRefused
                    ) && self.socket_dir.is_dir()
                        && started.elapsed() < self.timeout =>
                {
                    sleep(RETRY_DELAY);
                }
                connected => return connected,
            }
        }
    }
}

fn exchange(mut stream: UnixStream, request: &str) -> io::Result<(String, Vec<OwnedFd>)> {
    stream.write_all(request.as_bytes())?;
    stream.shutdown(Shutdown::Write)?;
    message::receive(&stream)
}
