//! Checks that nothing else uses the machine.
//!
//! The load average takes minutes to follow a change, so this reads the idle time in `/proc/stat`.

use std::time::Duration;
use std::{fs, thread};

use crate::Outcome;

/// The most cores that may be busy, on average, while no workload runs.
const MAX_BUSY_CORES: f64 = 0.2;

/// The kernel counts in hundredths of a second, so a shorter sample would be too coarse.
const SAMPLE: Duration = Duration::from_millis(500);

/// The daemons and the kernel go on cleaning up for a moment after a workload.
const MAX_SAMPLES: usize = 6;

/// Fails unless the machine is idle within three seconds.
pub(crate) fn require_idle() -> Outcome<()> {
    let mut lowest = f64::INFINITY;
    for _ in 0..MAX_SAMPLES {
        lowest = lowest.min(busy_cores()?);
        if lowest <= MAX_BUSY_CORES {
            return Ok(());
        }
    }
    Err(format!(
        "other processes keep {lowest:.2} cores busy, and --update allows {MAX_BUSY_CORES}: \
         the file is unchanged"
    )
    .into())
}

/// Returns how many cores are busy, on average, during the next half second.
pub(crate) fn busy_cores() -> Outcome<f64> {
    let before = Ticks::now()?;
    thread::sleep(SAMPLE);
    let after = Ticks::now()?;
    let idle = (after.idle - before.idle) / (after.total - before.total);
    Ok((1.0 - idle) * after.cores as f64)
}

/// The time that all cores together have spent since boot.
struct Ticks {
    cores: usize,
    idle: f64,
    total: f64,
}

impl Ticks {
    fn now() -> Outcome<Self> {
        let stat = fs::read_to_string("/proc/stat")?;
        // The first of these lines is the sum of the others.
        let mut lines = stat.lines().filter(|line| line.starts_with("cpu"));
        let sum = lines.next().ok_or("/proc/stat has no processor times")?;
        let ticks = sum.split_whitespace().skip(1).map(str::parse);
        let ticks = ticks.collect::<Result<Vec<f64>, _>>()?;
        let [user, nice, system, idle, iowait, irq, softirq, steal, ..] = ticks[..] else {
            return Err("/proc/stat has too few processor times".into());
        };
        let idle = idle + iowait;
        let busy = user + nice + system + irq + softirq + steal;
        Ok(Self { cores: lines.count(), idle, total: idle + busy })
    }
}
