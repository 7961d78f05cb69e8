//! The signals that end a device.
//!
//! corosync may then owe the reply to a registration, and uses freed memory if the process exits first.

use std::io;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};
use votequorum::CsError;

use crate::util::ending::interrupted;
use crate::util::failure::{Exit, Failure};
use crate::util::log;

/// Signals this close together count as one: `timeout` signals a command, and then its process group.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// How long after a signal the command says why it is still running.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// Why a running device is stopped.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Stop {
    ForGood,
    /// Another process is about to continue its votes.
    ForRestart,
}

/// Resolves on a terminating signal. SIGUSR2 is the `RestartKillSignal=` of quorate-qdevice.service.
pub(super) fn stopped() -> io::Result<impl Future<Output = Stop>> {
    let mut restart = signal(SignalKind::user_defined2())?;
    let any = interrupted()?;
    Ok(async move {
        tokio::select! {
            biased;
            _ = restart.recv() => Stop::ForRestart,
            () = any => Stop::ForGood,
        }
    })
}

/// Lets `work` finish after one terminating signal, and cancels it at the second.
pub(super) async fn until_second_signal(
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let first = interrupted()?;
    let cancelled = async {
        first.await;
        sleep(DEBOUNCE).await;
        let mut second = Box::pin(interrupted()?);
        if timeout(NOTICE_DELAY, &mut second).await.is_err() {
            log::warn("waiting for corosync to reply; a second signal ends the wait");
            second.await;
        }
        let text = "interrupted before corosync replied; the device may be registered";
        Err(Failure::new(Exit::Failed, CsError::Interrupt, text))
    };
    tokio::select! {
        biased;
        outcome = Box::pin(work) => outcome,
        outcome = cancelled => outcome,
    }
}
