//! Checks that nothing else uses the machine.
//!
//! The load average takes minutes to follow a change, so this reads processor times from `/proc`.

use std::collections::HashMap;
use std::time::{Duration, Instant};
use std::{fs, process, thread};

use crate::Outcome;

/// The most cores that other work may keep busy, on average.
pub(crate) const MAX_BUSY_CORES: f64 = 0.2;

/// The unit of the times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The parent of all kernel threads. They work for the benchmark too.
const KTHREADD: u32 = 2;

/// Waits up to ten seconds for an idle machine, because a build may just have ended. Returns how many
/// cores are busy then.
pub(crate) fn wait_until_idle() -> Outcome<f64> {
    let mut busy = busy_cores()?;
    let start = Instant::now();
    while busy > MAX_BUSY_CORES && start.elapsed() < Duration::from_secs(10) {
        busy = busy_cores()?;
    }
    if busy > MAX_BUSY_CORES {
        let limit = format!("--update allows {MAX_BUSY_CORES}");
        return Err(format!("other work keeps {busy:.2} cores busy, and {limit}").into());
    }
    Ok(busy)
}

/// Returns how many cores are busy, on average, during the next second.
pub(crate) fn busy_cores() -> Outcome<f64> {
    let before = busy_ticks()?;
    thread::sleep(Duration::from_secs(1));
    Ok((busy_ticks()? - before) / TICKS_PER_SECOND)
}

/// Measures the processor time of other processes while a workload runs.
///
/// Idle time would not do: the daemons and the kernel clean up for seconds after some workloads.
pub(crate) struct OtherProcesses {
    start: Instant,
    ticks: f64,
}

impl OtherProcesses {
    pub(crate) fn start() -> Outcome<Self> {
        Ok(Self { start: Instant::now(), ticks: ticks_of_other_processes()? })
    }

    /// Returns how many cores they have kept busy since the start, on average.
    pub(crate) fn busy_cores(self) -> Outcome<f64> {
        let used = (ticks_of_other_processes()? - self.ticks) / TICKS_PER_SECOND;
        // Ticks are too coarse for less than a second.
        Ok(used / self.start.elapsed().as_secs_f64().max(1.0))
    }
}

/// Returns the time that all cores together have been busy since boot.
fn busy_ticks() -> Outcome<f64> {
    let stat = fs::read_to_string("/proc/stat")?;
    let all_cores = stat.lines().next().unwrap_or_default().split_whitespace().skip(1);
    let ticks = all_cores.map(str::parse).collect::<Result<Vec<f64>, _>>()?;
    let [user, nice, system, _idle, _iowait, irq, softirq, steal, ..] = ticks[..] else {
        return Err("/proc/stat has too few processor times".into());
    };
    Ok(user + nice + system + irq + softirq + steal)
}

/// Returns the time of all processes except this one, its descendants and kernel threads.
fn ticks_of_other_processes() -> Outcome<f64> {
    let mut processes = HashMap::new();
    for entry in fs::read_dir("/proc")? {
        let Ok(pid) = entry?.file_name().to_string_lossy().parse::<u32>() else { continue };
        // It may have exited meanwhile.
        processes.extend(Process::read(pid).map(|process| (pid, process)));
    }
    let parent = |pid: &u32| processes.get(pid).map(|process| process.parent);
    let is_other = |pid: u32| {
        let mut ancestry = std::iter::successors(Some(pid), parent);
        !ancestry.any(|pid| pid == process::id() || pid == KTHREADD)
    };
    Ok(processes.iter().filter(|(pid, _)| is_other(**pid)).map(|(_, process)| process.ticks).sum())
}

struct Process {
    parent: u32,
    /// Includes its children that have exited, so that short-lived processes count.
    ticks: f64,
}

impl Process {
    fn read(pid: u32) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        // The name before these fields may contain spaces and parentheses.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        // utime, stime, cutime and cstime.
        let times = fields.get(11..15)?.iter().map(|time| time.parse::<f64>().ok());
        Some(Self { parent: fields.get(1)?.parse().ok()?, ticks: times.sum::<Option<f64>>()? })
    }
}
