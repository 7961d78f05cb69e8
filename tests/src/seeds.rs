//! The seeds of a generated test, and the cases that they have to reach.
//!
//! `QUORATE_SEED` is the first seed of every generated test. It defaults to 0.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Mutex;

use crate::thorough::is_thorough;

/// How many times its own count a test may add to its seeds, to reach a case that it has missed.
const EXTRA_FACTOR: u64 = 50;

const MAX_EXTRA_SEEDS: u64 = 2000;

/// From this many seeds on, a share has to be met whatever the seeds are.
const LARGE_SAMPLE: u64 = 200;

/// Returns `QUORATE_SEED`, or 0.
pub fn first_seed() -> u64 {
    std::env::var("QUORATE_SEED").map_or(0, |text| number(&text))
}

/// The seeds that a test runs, and what it requires of them.
///
/// A few seeds may miss a case by chance. The test then runs more of them, and fails only if those
/// miss it too. A thorough run that starts at seed 0 never changes, and gets no extra seeds.
#[must_use]
pub struct Seeds {
    range: Range<u64>,
    /// Whether the user has asked for fewer seeds than the requirements are meant for.
    is_reduced: bool,
    requirements: Vec<Requirement>,
}

struct Requirement {
    case: String,
    times: usize,
    percent: usize,
}

impl Seeds {
    /// Returns `count` seeds, starting at [`first_seed`].
    pub fn new(count: u32) -> Self {
        let first = first_seed();
        Self { range: first..first + u64::from(count), is_reduced: false, requirements: Vec::new() }
    }

    /// Like [`new`](Self::new), unless `QUORATE_HISTORIES` is `COUNT` or `FIRST..END`.
    pub fn histories(count: u32) -> Self {
        Self::selected_by("QUORATE_HISTORIES", count)
    }

    /// Like [`new`](Self::new), unless `QUORATE_SCHEDULES` is `COUNT` or `FIRST..END`.
    pub fn schedules(count: u32) -> Self {
        Self::selected_by("QUORATE_SCHEDULES", count)
    }

    fn selected_by(variable: &str, count: u32) -> Self {
        let seeds = Self::new(count);
        let Ok(text) = std::env::var(variable) else { return seeds };
        let range = match text.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => seeds.range.start..seeds.range.start + number(&text),
        };
        Self { is_reduced: range.end < range.start + u64::from(count), range, ..seeds }
    }

    /// Requires that each of these cases occurs.
    pub fn require(self, cases: impl IntoIterator<Item = impl ToString>) -> Self {
        cases.into_iter().fold(self, |seeds, case| seeds.require_times(1, case))
    }

    /// Requires that a case occurs at least so often.
    pub fn require_times(mut self, times: usize, case: impl ToString) -> Self {
        self.requirements.push(Requirement { case: case.to_string(), times, percent: 0 });
        self
    }

    /// Requires that a case occurs, and in at least this share of its opportunities.
    ///
    /// No seeds are added to meet the share, because stopping once it is met would let a lower one
    /// pass. It has to be met by a thorough run that starts at seed 0, and by 200 seeds or more.
    /// Fewer may miss it by chance, so they only have to reach the case, unless the share is 100%.
    pub fn require_percent(mut self, percent: usize, case: impl ToString) -> Self {
        self.requirements.push(Requirement { case: case.to_string(), times: 1, percent });
        self
    }

    /// Runs `test` with each seed, and asserts the requirements.
    #[track_caller]
    pub fn run(self, test: impl FnMut(u64, &Tally)) {
        self.run_with(Tally::default(), test);
    }

    /// Like [`run`](Self::run), and also counts what written cases have added to `tally`.
    #[track_caller]
    pub fn run_with(self, tally: Tally, mut test: impl FnMut(u64, &Tally)) {
        self.run_ranges(tally, |seeds, tally| {
            seeds.for_each(|seed| with_seed(seed, || test(seed, tally)));
        });
    }

    /// Like [`run_with`](Self::run_with), for a test that spreads its seeds over threads.
    #[track_caller]
    pub fn run_ranges(self, tally: Tally, mut test: impl FnMut(Range<u64>, &Tally)) {
        let Range { start, mut end } = self.range;
        assert!(start < end, "there are no seeds to run");
        test(start..end, &tally);

        let is_fixed = is_thorough() && start == 0;
        let extra = if is_fixed { 0 } else { ((end - start) * EXTRA_FACTOR).min(MAX_EXTRA_SEEDS) };
        let limit = end + extra;
        let requirements = if self.is_reduced { &[] } else { &self.requirements[..] };
        for Requirement { case, times, .. } in requirements {
            while tally.get(case).occurred < *times {
                assert!(
                    end < limit,
                    "seeds {start}..{end} must reach \"{case}\" {times} times, but reached: {tally}"
                );
                test(end..end + 1, &tally);
                end += 1;
            }
        }
        for Requirement { case, percent, .. } in requirements {
            let Count { occurred, opportunities } = tally.get(case);
            // The opportunities of one seed are not independent, so they count as one.
            let size = (end - start).min(opportunities as u64);
            let is_enforced = is_fixed || size >= LARGE_SAMPLE || *percent == 100;
            assert!(
                !is_enforced || occurred * 100 >= opportunities * percent,
                "seeds {start}..{end} must reach \"{case}\" in {percent}% of its opportunities, \
                 but reached: {tally}"
            );
        }
        println!("seeds {start}..{end} reached: {tally}");
    }
}

/// How often each named case has occurred.
#[derive(Default)]
pub struct Tally(Mutex<BTreeMap<String, Count>>);

#[derive(Clone, Copy, Default)]
struct Count {
    occurred: usize,
    opportunities: usize,
}

impl Tally {
    /// Counts one occurrence of each case.
    pub fn reach(&self, cases: impl IntoIterator<Item = impl ToString>) {
        cases.into_iter().for_each(|case| self.count(case, true));
    }

    /// Counts one opportunity for a case, and whether the case has occurred.
    pub fn count(&self, case: impl ToString, has_occurred: bool) {
        self.add(case, has_occurred.into(), 1);
    }

    /// Counts several opportunities for a case, and in how many the case has occurred.
    pub fn add(&self, case: impl ToString, occurred: usize, opportunities: usize) {
        let mut counts = self.0.lock().expect("counting does not panic");
        let count = counts.entry(case.to_string()).or_default();
        count.occurred += occurred;
        count.opportunities += opportunities;
    }

    fn get(&self, case: &str) -> Count {
        self.0.lock().expect("counting does not panic").get(case).copied().unwrap_or_default()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.0.lock().expect("counting does not panic");
        let entries = counts.iter().map(|(case, count)| match count {
            Count { occurred, opportunities } if occurred == opportunities => {
                format!("{case}: {occurred}")
            }
            Count { occurred, opportunities } => format!("{case}: {occurred} of {opportunities}"),
        });
        f.write_str(&Vec::from_iter(entries).join("; "))
    }
}

/// Runs `test`. If it panics, this prints how to run the same seed again.
pub fn with_seed<T>(seed: u64, test: impl FnOnce() -> T) -> T {
    let _hint = Hint { seed };
    test()
}

struct Hint {
    seed: u64,
}

impl Drop for Hint {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let seed = self.seed;
            let thorough = if is_thorough() { " QUORATE_THOROUGH=1" } else { "" };
            eprintln!(
                "seed {seed} fails. To repeat it, run this test with QUORATE_SEED={seed}{thorough}"
            );
        }
    }
}

fn number(text: &str) -> u64 {
    text.trim().parse().unwrap_or_else(|_| panic!("{text:?} is not a seed or a number of seeds"))
}
