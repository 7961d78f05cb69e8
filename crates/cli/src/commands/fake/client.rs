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
use rustix::net::{self, AddressFamily, SocketAddrUnix, SocketFlags, SocketType};
use rustix::process::geteuid;

use super::control::{MAX_REQUEST, OK, PING};
use super::message;
use crate::util::cluster::control_socket;
use crate::util::failure::{Exit, Failure};
use crate::util::seconds;

const RETRY_DELAY: Duration = Duration::from_millis(10);

/// How often a fake that has not replied yet is asked whether it still runs.
const PING_INTERVAL: Duration = Duration::from_millis(250);

/// The shortest limit for a reply. A shorter `--timeout` only means not to wait for the start.
const MIN_REPLY_TIMEOUT: Duration = Duration::from_secs(1);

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
    /// How long to wait for the fake to start, and for a fake that is unresponsive (at least 1s).
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = seconds::positive)]
    timeout: Duration,
}

impl Fake {
    /// Sends a request, and returns the descriptors in its reply.
    ///
    /// A step can take long, so without a `limit` this waits for as long as the fake is responsive.
    pub(super) fn call(
        &self,
        request: &str,
        limit: Option<Duration>,
    ) -> Result<Vec<OwnedFd>, Failure> {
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
        send(&stream, request).map_err(|error| self.no_reply(&error))?;
        let (reply, fds) = self.receive(&stream, limit)?;
        if reply != OK {
            return Err(Failure::new(Exit::Failed, CsError::FailedOperation, reply));
        }
        Ok(fds)
    }

    fn receive(
        &self,
        stream: &UnixStream,
        limit: Option<Duration>,
    ) -> Result<(String, Vec<OwnedFd>), Failure> {
        stream.set_read_timeout(Some(PING_INTERVAL))?;
        let started = Instant::now();
        let mut ping = Ok(());
        loop {
            match message::receive(stream) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                received => return received.map_err(|error| self.no_reply(&error)),
            }
            // Checked only now: the fake may have replied, and then exited.
            ping.map_err(|error| self.no_reply(&error))?;
            if let Some(limit) = limit.filter(|limit| started.elapsed() >= *limit) {
                let text =
                    format!("the step was sent, but the cluster has not settled within {limit:?}");
                return Err(Failure::new(Exit::Failed, CsError::Timeout, text));
            }
            ping = self.ping();
        }
    }

    /// Any reply will do, including an older fake's error.
    fn ping(&self) -> io::Result<()> {
        let stream = self.connect_once()?;
        send(&stream, PING)?;
        message::receive(&stream).map(drop)
    }

    fn reply_timeout(&self) -> Duration {
        self.timeout.max(MIN_REPLY_TIMEOUT)
    }

    fn no_reply(&self, error: &io::Error) -> Failure {
        if error.kind() == ErrorKind::WouldBlock {
            let text = format!("the fake did not reply within {:?}", self.reply_timeout());
            return Failure::new(Exit::NotThere, CsError::Timeout, text)
                .advise("if it is stopped, it performs the request when it continues");
        }
        Failure::new(Exit::NotThere, CsError::Library, format!("the fake did not reply: {error}"))
    }

    /// Retries, so that a script can start the fake in the background and go on.
    fn connect(&self) -> io::Result<UnixStream> {
        let started = Instant::now();
        loop {
            match self.connect_once() {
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

    /// The timeouts are set first, because `connect` blocks while the listener's backlog is full.
    fn connect_once(&self) -> io::Result<UnixStream> {
        let address = SocketAddrUnix::new(self.socket_dir.join(control_socket(&self.service)))?;
        let socket =
            net::socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
        let stream = UnixStream::from(socket);
        stream.set_read_timeout(Some(self.reply_timeout()))?;
        stream.set_write_timeout(Some(self.reply_timeout()))?;
        rustix::io::retry_on_intr(|| net::connect(&stream, &address))?;
        Ok(stream)
    }
}

fn send(mut stream: &UnixStream, request: &str) -> io::Result<()> {
    stream.write_all(request.as_bytes())?;
    stream.shutdown(Shutdown::Write)
}
