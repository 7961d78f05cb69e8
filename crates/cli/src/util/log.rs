//! Diagnostics, and the output of subcommands whose work must not wait for a reader.
//!
//! After [`detach`], lines go through a bounded queue to one thread per stream. Lines that do not fit
//! are dropped and counted.

use std::fmt::Display;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{env, thread};

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt;
use tracing_subscriber::prelude::*;

use crate::util::bytes::printable;

/// How many writes each stream can have queued.
const CAPACITY: usize = 1024;

/// How long the process waits at exit for queued output.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

static STDOUT: OnceLock<Queue> = OnceLock::new();
static STDERR: OnceLock<Queue> = OnceLock::new();

/// Whether the log that `RUST_LOG` selects is discarded.
static IS_MUTED: AtomicBool = AtomicBool::new(false);

/// Makes all later writes through this module non-blocking.
pub(crate) fn detach() {
    STDOUT.get_or_init(|| Queue::start(io::stdout()));
    STDERR.get_or_init(|| Queue::start(io::stderr()));
}

/// Writes a line to standard output. Returns `false` if it was dropped.
pub(crate) fn line(text: impl Display) -> bool {
    write(&STDOUT, io::stdout(), format!("{text}\n").into_bytes())
}

/// Writes a diagnostic to standard error, with control characters escaped.
pub(crate) fn warn(text: impl Display) {
    let lines: Vec<_> = text.to_string().split('\n').map(printable).collect();
    stderr(format!("quorate: {}\n", lines.join("\n")).into_bytes());
}

/// Writes the `tracing` events that `RUST_LOG` selects to standard error. The warnings of the module
/// `forwarded` are diagnostics, with or without that variable. Call this at most once.
pub(crate) fn subscribe(forwarded: Option<&str>) {
    let log = requested_targets()
        .map(|targets| fmt::layer().with_ansi(false).with_writer(|| LogLine).with_filter(targets));
    let warnings = forwarded.map(|module| {
        let format =
            fmt::layer().with_ansi(false).without_time().with_level(false).with_target(false);
        let filter = Targets::new().with_target(module, LevelFilter::WARN);
        format.with_writer(|| Warning).with_filter(filter)
    });
    if log.is_some() || warnings.is_some() {
        tracing_subscriber::registry().with(log).with(warnings).init();
    }
}

/// Discards the rest of the log that `RUST_LOG` selects. Diagnostics are still written.
pub(crate) fn mute() {
    IS_MUTED.store(true, Ordering::Relaxed);
}

/// Parses `RUST_LOG`. An invalid value is ignored, since it may be meant for another program.
fn requested_targets() -> Option<Targets> {
    // The parser takes an empty directive for the level `error`.
    env::var("RUST_LOG").ok().filter(|text| !text.is_empty())?.parse().ok()
}

/// Writes bytes to standard error unchanged.
pub(crate) fn stderr(bytes: Vec<u8>) {
    write(&STDERR, io::stderr(), bytes);
}

/// Waits for queued output, for at most [`FLUSH_TIMEOUT`].
pub(crate) fn flush() {
    let deadline = Instant::now() + FLUSH_TIMEOUT;
    for queue in [&STDOUT, &STDERR].into_iter().filter_map(OnceLock::get) {
        while queue.counts.pending.load(Ordering::Acquire) > 0 && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

fn write(queue: &OnceLock<Queue>, mut stream: impl Write, bytes: Vec<u8>) -> bool {
    match queue.get() {
        Some(queue) => queue.push(bytes),
        None => stream.write_all(&bytes).is_ok(),
    }
}

/// Takes one formatted `tracing` event per write.
struct Warning;

impl Write for Warning {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        warn(format_args!("warning: {}", String::from_utf8_lossy(event).trim()));
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Takes one formatted `tracing` event per write, and keeps it on one line.
struct LogLine;

impl Write for LogLine {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        if !IS_MUTED.load(Ordering::Relaxed) {
            stderr(format!("{}\n", printable(String::from_utf8_lossy(event).trim())).into_bytes());
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Queue {
    sender: SyncSender<Vec<u8>>,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    pending: AtomicU64,
    dropped: AtomicU64,
}

impl Queue {
    fn start(mut stream: impl Write + Send + 'static) -> Self {
        let (sender, receiver) = sync_channel(CAPACITY);
        let queue = Self { sender, counts: Arc::default() };
        let counts = Arc::clone(&queue.counts);
        thread::spawn(move || {
            for bytes in receiver {
                let _ = stream.write_all(&bytes);
                let is_drained = counts.pending.fetch_sub(1, Ordering::Release) == 1;
                if is_drained && counts.dropped.load(Ordering::Relaxed) > 0 {
                    let dropped = counts.dropped.swap(0, Ordering::Relaxed);
                    warn(format_args!("dropped {dropped} writes while the output was not read"));
                }
            }
        });
        queue
    }

    fn push(&self, bytes: Vec<u8>) -> bool {
        self.counts.pending.fetch_add(1, Ordering::Relaxed);
        let is_queued = self.sender.try_send(bytes).is_ok();
        if !is_queued {
            self.counts.dropped.fetch_add(1, Ordering::Relaxed);
            self.counts.pending.fetch_sub(1, Ordering::Relaxed);
        }
        is_queued
    }
}
