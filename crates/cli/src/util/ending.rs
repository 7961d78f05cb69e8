//! The end of commands that show things as they come.

use std::future::{Future, pending};
use std::io;
use std::pin::Pin;
use std::time::Duration;

use clap::value_parser;
use futures::future::select_all;
use procfs::process::Process;
use quorate_codec::qb::CsError;
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

use crate::util::failure::{Exit, Failure};
use crate::util::seconds;

/// When a command ends that shows events as they come.
#[derive(Debug, clap::Args)]
pub(crate) struct Until {
    /// Exits after N events.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub(crate) count: Option<u64>,
    /// Exits after this duration.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, allow_negative_numbers = true)]
    pub(crate) seconds: Option<Duration>,
}

/// Comes after a time, or when the command is interrupted or terminated.
pub(crate) struct Ending(Pin<Box<dyn Future<Output = ()>>>);

impl Ending {
    pub(crate) fn after(time: Option<Duration>) -> io::Result<Self> {
        let interrupted = interrupted()?;
        let time_is_up = async move {
            match time {
                Some(time) => sleep(time).await,
                None => pending().await,
            }
        };
        Ok(Self(Box::pin(async move {
            tokio::select! {
                () = time_is_up => {}
                () = interrupted => {}
            }
        })))
    }

    /// Waits for a connection, which is an error if there is none until the end.
    pub(crate) async fn or_fail<T>(
        &mut self,
        connection: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        self.or(connection).await.unwrap_or_else(|| {
            let text = "ended before there was a connection";
            Err(Failure::new(Exit::NotThere, CsError::Timeout, text))
        })
    }

    /// What a future returns; `None` if the end comes first, which it does once.
    pub(crate) async fn or<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = &mut self.0 => None,
            output = future => Some(output),
        }
    }
}

/// Signals that would otherwise end the process without cleanup.
const SIGNALS: [Signal; 9] = [
    Signal::INT,
    Signal::TERM,
    Signal::HUP,
    Signal::QUIT,
    Signal::USR1,
    Signal::USR2,
    Signal::ALARM,
    Signal::XCPU,
    Signal::POWER,
];

/// Resolves on a terminating signal, including one that arrives before the first poll.
pub(crate) fn interrupted() -> io::Result<impl Future<Output = ()>> {
    let handled = SIGNALS.into_iter().filter(|kind| *kind != Signal::HUP || !is_nohup());
    let signals = handled.map(|kind| signal(SignalKind::from_raw(kind.as_raw())));
    let mut signals = signals.collect::<io::Result<Vec<_>>>()?;
    Ok(async move {
        select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    })
}

/// Whether the process was started with SIGHUP ignored.
fn is_nohup() -> bool {
    let status = Process::myself().and_then(|process| process.status());
    status.is_ok_and(|status| status.sigign & (1 << (Signal::HUP.as_raw() - 1)) != 0)
}
