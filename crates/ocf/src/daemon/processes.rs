//! Finds, suspends and ends the processes of the daemon and of its applications.
//!
//! The *listener* is the process that listens at the IPC endpoint. A *tag* is an environment variable whose value
//! names the resource, and which a process inherits from a command that the agent has run.

use std::time::Duration;

use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use super::endpoint::{self, CONNECT_LIMIT};
use super::{Daemon, Mark, POLL_INTERVAL, launcher, recorded_process, tagged};
use crate::error::Error;
use crate::process::Process;

/// The tag of the start command. The agent needs the tag to find a daemon that does not listen as expected.
pub(super) const TAG: &str = "QUORATE_DAEMON";

/// The tag of the hooks between the start phases.
pub(super) const APPLICATION_TAG: &str = "QUORATE_APPLICATION";

/// How long an application may take to end before it is killed.
const TERM_LIMIT: Duration = Duration::from_secs(2);

/// The daemon's process. Returns `None` only if the daemon certainly does not run.
pub(crate) async fn find(daemon: &Daemon) -> Result<Option<Process>, Error> {
    if let Some(process) = launched(daemon).await? {
        return Ok(Some(process));
    }
    let found = listener(daemon).await;
    if matches!(found, Ok(None) | Err(Error::Stranger(_)))
        && daemon.marks.has(Mark::Starting)
        && let Some(process) = with_tag(daemon, TAG).await?.pop()
    {
        return Ok(Some(process));
    }
    found
}

/// The recorded daemon process, if it still runs. The agent records a daemon that it starts, takes over or checks.
pub(crate) async fn launched(daemon: &Daemon) -> Result<Option<Process>, Error> {
    match recorded_process(&daemon.run_directory) {
        Some(process) if process.is_running()? => Ok(Some(process)),
        _ => Ok(None),
    }
}

/// The process that listens at the IPC endpoint. `None` only if none of the possible endpoints has a listener.
pub(super) async fn listener(daemon: &Daemon) -> Result<Option<Process>, Error> {
    // A process that is exiting loses its entries in /proc before its sockets.
    let deadline = Instant::now() + CONNECT_LIMIT;
    for candidate in daemon.orders.candidates() {
        loop {
            match endpoint::listener(&candidate, daemon.orders.guess_at(&candidate)).await {
                Err(Error::Untraceable(_)) if Instant::now() < deadline => {
                    sleep(POLL_INTERVAL).await;
                }
                Ok(None) => break,
                found => return found,
            }
        }
    }
    Ok(None)
}

/// Records the listener as the daemon, so that the agent finds the daemon even without its socket.
pub(crate) async fn remember(daemon: &Daemon) -> Result<(), Error> {
    if launched(daemon).await?.is_some() {
        return Ok(());
    }
    daemon.remember("process", &listener(daemon).await?)
}

/// Runs the stop command, and kills the daemon if it has not ended after `patience`.
pub(crate) async fn stop(daemon: &Daemon, patience: Duration) -> Result<(), Error> {
    let deadline = Instant::now() + patience;
    record_listener_beside_tcp(daemon).await;
    let process = find(daemon).await;
    if !matches!(process, Ok(None)) {
        // The command's result is ignored: all that matters is whether the process ends.
        let _said =
            launcher::control(daemon, daemon.parameters.stop.as_ref(), "--stop", patience).await;
    }
    if let Ok(Some(process)) = process {
        let _killed_next = process.ended(deadline.duration_since(Instant::now())).await;
    }
    kill(daemon).await
}

/// Kills the daemon. Succeeds only once its process has ended and its endpoint refuses connections.
pub(crate) async fn kill(daemon: &Daemon) -> Result<(), Error> {
    record_listener_beside_tcp(daemon).await;
    while let Some(process) = find(daemon).await? {
        process.kill().await?;
    }
    Ok(())
}

/// Records whether the daemon listens on TCP, which shows that the listener at the [guessed socket](super::guess)
/// is another program.
///
/// The TCP port vanishes with the daemon, so call this before ending the daemon. No user is looked up,
/// because a lookup can be slow, and clients may have access to the node until the daemon has ended.
async fn record_listener_beside_tcp(daemon: &Daemon) {
    let Some(guess) = &daemon.orders.guess else { return };
    if let Some(uid) = guess.unknown_listener().await {
        guess.record_if_beside_tcp(uid).await;
    }
}

/// Fails if the guessed socket has an untrusted listener that may be the daemon.
pub(super) async fn rule_out_stranger(daemon: &Daemon) -> Result<(), Error> {
    let Some(guess) = &daemon.orders.guess else { return Ok(()) };
    let Some(uid) = guess.stranger().await else { return Ok(()) };
    guess.rule_out(uid).await
}

pub(crate) async fn suspend(daemon: &Daemon) -> Result<(), Error> {
    let Some(process) = find(daemon).await? else { return Ok(()) };
    process.suspend().await
}

pub(crate) async fn resume(daemon: &Daemon) -> Result<(), Error> {
    find(daemon).await?.map_or(Ok(()), |process| process.signal(Signal::CONT))
}

pub(crate) async fn is_suspended(daemon: &Daemon) -> bool {
    daemon.marks.has(Mark::Suspended)
        && find(daemon).await.is_ok_and(|process| process.is_some_and(Process::is_stopped))
}

/// Ends the processes that the hooks between the start phases have left running.
pub(crate) async fn end_applications(daemon: &Daemon) -> Result<(), Error> {
    if daemon.parameters.after_phase0.is_none() && daemon.parameters.after_phase1.is_none() {
        return Ok(());
    }
    let applications = with_tag(daemon, APPLICATION_TAG).await?;
    let deadline = Instant::now() + TERM_LIMIT;
    applications.iter().try_for_each(|process| process.signal(Signal::TERM))?;
    for process in applications {
        let _killed_next = process.ended(deadline.duration_since(Instant::now())).await;
    }
    while let Some(process) = with_tag(daemon, APPLICATION_TAG).await?.pop() {
        process.kill().await?;
    }
    Ok(())
}

/// The processes that have the tag `name`, with the value that names this resource.
pub(super) async fn with_tag(daemon: &Daemon, name: &str) -> Result<Vec<Process>, Error> {
    tagged::find(name, &daemon.tag, &daemon.run_directory).await
}
