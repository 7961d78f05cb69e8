//! The socket through which actions reach the supervisor: one line each way.

use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fmt, fs, io};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::select;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::protocol::{Request, RequestId};
use crate::error::{Error, NoAnswer};
use crate::flavour::Flavour;
use crate::outcome::{Code, Outcome};
use crate::process::Process;

/// The first word of a request. An action replaces a supervisor of another version.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+6");

/// The version of 0.3.0, whose supervisor still runs right after an upgrade.
const PREVIOUS_VERSION: &str = "0.3.0+6";

const LINE_LIMIT: u64 = 64 << 10;

const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The supervisor of a resource on this node.
#[derive(Clone, Debug)]
pub(crate) struct SupervisorClient {
    socket: PathBuf,
}

impl SupervisorClient {
    pub(crate) fn new(run_directory: &Path) -> Self {
        Self { socket: run_directory.join("holder") }
    }

    /// Starts a supervisor. Requests can be sent at once.
    pub(crate) fn start(&self, flavour: Flavour) -> Result<(), Error> {
        let _missing = fs::remove_file(&self.socket);
        let listener = std::os::unix::net::UnixListener::bind(&self.socket);
        // This path also works if an upgrade has replaced the file.
        Command::new("/proc/self/exe")
            .arg0(flavour.agent())
            .arg("hold")
            .stdin(OwnedFd::from(listener.map_err(Error::file(&self.socket))?))
            // Pacemaker waits for whatever holds its pipes.
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map(drop)
            .map_err(|cause| Error::Spawn { program: "the supervisor".to_owned(), cause })
    }

    /// Kills the supervisor and the commands it runs, and waits for its end.
    pub(crate) async fn kill(&self) -> Result<(), Error> {
        // A child that has not called exec yet holds the socket too.
        while let Some(supervisor) = Process::listening_at_path(&self.socket)? {
            supervisor.kill_with_commands().await?;
        }
        Ok(())
    }

    /// Sends a request. It is cancelled if there is no answer within `limit`.
    pub(crate) async fn ask(
        &self,
        request: &Request,
        limit: Duration,
    ) -> Result<Outcome, NoAnswer> {
        let answer = async {
            let versions: &[&str] = match request {
                // Only these can reach a supervisor before an action has replaced it.
                Request::Show
                | Request::Describe
                | Request::Leave
                | Request::Force(_)
                | Request::Discard => &[VERSION, PREVIOUS_VERSION],
                _ => &[VERSION],
            };
            for version in versions {
                let outcome = self.exchange(version, request).await.ok_or(NoAnswer::Missing)?;
                if outcome.code != Code::Unimplemented {
                    return Ok(outcome);
                }
            }
            Err(NoAnswer::OtherVersion)
        };
        timeout(limit, answer).await.map_err(|_| NoAnswer::Late)?
    }

    async fn exchange(&self, version: &str, request: &Request) -> Option<Outcome> {
        let mut stream = UnixStream::connect(&self.socket).await.ok()?;
        stream.write_all(format!("{version} {request}\n").as_bytes()).await.ok()?;
        let mut line = String::new();
        stream.take(LINE_LIMIT).read_to_string(&mut line).await.ok()?;
        Outcome::parse(&line)
    }
}

/// What the server tells the driver.
pub(super) enum Call {
    Begun(RequestId, Request, oneshot::Sender<Outcome>),
    Cancelled(RequestId),
}

/// Serves each connection in a task of its own.
pub(super) async fn serve(listener: UnixListener, calls: mpsc::Sender<Call>) {
    for id in 0..=u64::MAX {
        match listener.accept().await {
            Ok((stream, _)) => drop(tokio::spawn(answer(id, stream, calls.clone()))),
            Err(_) => sleep(ACCEPT_BACKOFF).await,
        }
    }
}

async fn answer(
    id: RequestId,
    mut stream: UnixStream,
    calls: mpsc::Sender<Call>,
) -> io::Result<()> {
    let (read, mut write) = stream.split();
    let mut read = BufReader::new(read.take(LINE_LIMIT));
    let mut line = String::new();
    read.read_line(&mut line).await?;
    let mut outcome = Outcome::from(Code::Unimplemented);
    if let Some(request) = parse(&line) {
        let (sender, receiver) = oneshot::channel();
        let _ended = calls.send(Call::Begun(id, request, sender)).await;
        select! {
            Ok(answer) = receiver => outcome = answer,
            _closed = read.read_u8() => drop(calls.send(Call::Cancelled(id)).await),
        }
    }
    write.write_all(format!("{outcome}\n").as_bytes()).await
}

fn parse(line: &str) -> Option<Request> {
    use Request::{
        Demote, Describe, Discard, Force, Leave, Monitor, Probe, Promote, Settle, Show, Start,
        Stopped,
    };
    let mut words = line.split_whitespace();
    words.next().filter(|version| *version == VERSION)?;
    match words.next()? {
        "stopped" => Some(Stopped(words.map(str::to_owned).collect())),
        "force" => Some(Force(words.next()?.to_owned())),
        word => [Start, Probe, Monitor, Promote, Demote, Leave, Settle, Discard, Show, Describe]
            .into_iter()
            .find(|request| request.to_string() == word),
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => f.write_str("start"),
            Self::Probe => f.write_str("probe"),
            Self::Monitor => f.write_str("monitor"),
            Self::Promote => f.write_str("promote"),
            Self::Demote => f.write_str("demote"),
            Self::Leave => f.write_str("leave"),
            Self::Settle => f.write_str("settle"),
            Self::Stopped(nodes) => {
                f.write_str("stopped")?;
                nodes.iter().try_for_each(|node| write!(f, " {node}"))
            }
            Self::Force(node) => write!(f, "force {node}"),
            Self::Discard => f.write_str("discard"),
            Self::Show => f.write_str("show"),
            Self::Describe => f.write_str("describe"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends a request to a supervisor that knows only `version`.
    async fn ask(version: &'static str, request: Request) -> Result<Outcome, NoAnswer> {
        let directory = tempfile::tempdir().unwrap();
        let client = SupervisorClient::new(directory.path());
        let listener = UnixListener::bind(&client.socket).unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut line = String::new();
                BufReader::new(&mut stream).read_line(&mut line).await.unwrap();
                let answer = if line.split(' ').next() == Some(version) { "0 \n" } else { "3 \n" };
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        client.ask(&request, Duration::from_secs(60)).await
    }

    #[tokio::test]
    async fn the_previous_supervisor_gets_the_requests_that_precede_its_replacement() {
        use Request::{Describe, Discard, Force, Leave, Show};
        for request in [Show, Describe, Leave, Discard, Force("n1".to_owned())] {
            assert_eq!(ask("0.3.0+6", request).await, Ok(Code::Success.into()));
        }
    }

    #[tokio::test]
    async fn an_action_finds_that_the_previous_supervisor_is_of_another_version() {
        use Request::{Demote, Monitor, Probe, Promote, Settle, Start};
        for request in [Start, Probe, Monitor, Promote, Demote, Settle] {
            assert_eq!(ask("0.3.0+6", request).await, Err(NoAnswer::OtherVersion));
        }
    }
}
