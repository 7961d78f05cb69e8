//! The end of commands that show things as they come.

use std::future::{Future, pending};
use std::io;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::time::Duration;

use clap::value_parser;
use futures::StreamExt;
use futures::future::select_all;
use futures::stream::FuturesUnordered;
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

/// The numbers of all signals.
const NUMBERS: RangeInclusive<u8> = 1..=64;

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

/// Signals that do not end a process, or that report a fault from which no handler can return.
const NOT_ABORTING: [Signal; 16] = [
    Signal::BUS,
    Signal::CHILD,
    Signal::CONT,
    Signal::FPE,
    Signal::ILL,
    Signal::KILL,
    Signal::PIPE,
    Signal::SEGV,
    Signal::STOP,
    Signal::SYS,
    Signal::TRAP,
    Signal::TSTP,
    Signal::TTIN,
    Signal::TTOU,
    Signal::URG,
    Signal::WINCH,
];

/// Resolves on a terminating signal, including one that arrives before the first poll.
pub(crate) fn interrupted() -> io::Result<impl Future<Output = ()>> {
    let is_nohup = ignored_signals().contains(&Signal::HUP.as_raw());
    let handled = SIGNALS.into_iter().filter(|kind| *kind != Signal::HUP || !is_nohup);
    let signals = handled.map(|kind| signal(SignalKind::from_raw(kind.as_raw())));
    let mut signals = signals.collect::<io::Result<Vec<_>>>()?;
    Ok(async move {
        select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    })
}

/// Resolves on any fatal signal that [`interrupted`] does not handle, such as the SIGABRT of systemd's
/// watchdog. The failure has the status that a shell reports for that signal.
pub(crate) fn aborted() -> impl Future<Output = Failure> {
    let mut excluded = ignored_signals();
    excluded.extend(SIGNALS.iter().chain(&NOT_ABORTING).map(|kind| kind.as_raw()));
    let numbers = NUMBERS.filter(|number| !excluded.contains(&i32::from(*number)));
    let arrivals = numbers.filter_map(|number| {
        // The C library refuses the real-time signals that it uses itself.
        let mut signal = signal(SignalKind::from_raw(number.into())).ok()?;
        Some(async move {
            signal.recv().await;
            Failure::with_status(128 + number)
        })
    });
    let mut arrivals: FuturesUnordered<_> = arrivals.collect();
    async move {
        match arrivals.next().await {
            Some(failure) => failure,
            None => pending().await,
        }
    }
}

/// Returns the numbers of the signals that this process ignores, as it does SIGHUP under `nohup`.
fn ignored_signals() -> Vec<i32> {
    let status = Process::myself().and_then(|process| process.status());
    let mask = status.map_or(0, |status| status.sigign);
    NUMBERS.filter(|number| mask & (1 << (number - 1)) != 0).map(i32::from).collect()
}
