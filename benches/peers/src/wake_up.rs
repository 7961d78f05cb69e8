//! Measures how long this machine takes to wake a thread that sleeps on an idle core.
//!
//! A call that waits pays this time, and a call that busy-polls does not. It differs widely between
//! machines, most of all between virtual ones.

use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::Outcome;

const SAMPLES: usize = 500;

/// How long the sleeper's core is idle before each wake-up.
const IDLE: Duration = Duration::from_millis(1);

/// The time from waking a thread until it runs.
pub(crate) struct WakeUp {
    pub(crate) median: Duration,
    pub(crate) p99: Duration,
}

/// Wakes a thread from another core. Returns `None` if this process has only one.
pub(crate) fn measure() -> Outcome<Option<WakeUp>> {
    let allowed = sched_getaffinity(None)?;
    let cores: Vec<usize> = (0..CpuSet::MAX_CPU).filter(|&core| allowed.is_set(core)).collect();
    // Neighbouring numbers are more likely to be two threads of one core.
    let [first, .., last] = cores[..] else { return Ok(None) };
    let (sender, receiver) = mpsc::channel();
    let (woken_sender, woken_receiver) = mpsc::channel();
    let sleeper = thread::spawn(move || sleep_on(last, &receiver, &woken_sender));
    let waker = thread::spawn(move || wake_from(first, &sender, &woken_receiver));
    sleeper.join().map_err(|_| "the sleeping thread panicked")??;
    let mut delays = waker.join().map_err(|_| "the waking thread panicked")??;
    delays.sort_unstable();
    Ok(Some(WakeUp { median: delays[SAMPLES / 2], p99: delays[SAMPLES * 99 / 100] }))
}

/// Answers each message with the time at which it arrived.
fn sleep_on(core: usize, wake: &Receiver<()>, woken: &Sender<Instant>) -> io::Result<()> {
    pin_to(core)?;
    wake.iter().try_for_each(|()| woken.send(Instant::now())).map_err(io::Error::other)
}

/// Returns the delay of each wake-up.
fn wake_from(
    core: usize,
    wake: &Sender<()>,
    woken: &Receiver<Instant>,
) -> io::Result<Vec<Duration>> {
    pin_to(core)?;
    let sample = |_| {
        thread::sleep(IDLE);
        let start = Instant::now();
        wake.send(()).map_err(io::Error::other)?;
        Ok(woken.recv().map_err(io::Error::other)? - start)
    };
    (0..SAMPLES).map(sample).collect()
}

/// Pins the calling thread.
fn pin_to(core: usize) -> io::Result<()> {
    let mut cores = CpuSet::new();
    cores.set(core);
    Ok(sched_setaffinity(None, &cores)?)
}
