use std::fs;

use crate::Outcome;

/// The resident memory of this process, in KiB.
pub(crate) struct Memory {
    pub(crate) anon: i64,
    pub(crate) shmem: i64,
    pub(crate) peak: i64,
}

impl Memory {
    pub(crate) fn now() -> Outcome<Self> {
        let status = fs::read_to_string("/proc/self/status")?;
        let number = |key: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(key));
            let word = line.and_then(|line| line.split_whitespace().next());
            word.and_then(|word| word.parse().ok()).ok_or("a line of /proc/self/status is missing")
        };
        Ok(Self { anon: number("RssAnon:")?, shmem: number("RssShmem:")?, peak: number("VmHWM:")? })
    }
}
