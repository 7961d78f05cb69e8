//! Runs a property on generated histories, and shrinks the first that fails.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::conf::Conf;
use super::{HOSTS, History, Mix, Step};
use crate::seeds::{Seeds, Tally};

/// Runs `property` on the history of each seed, as [`check_seed`] does.
#[track_caller]
pub fn check(seeds: Seeds, mix: Mix, property: impl Fn(&History, &Tally)) {
    seeds.run(|seed, tally| check_seed(seed, mix, |history| property(history, tally)));
}

/// Runs `property` on the history of a seed.
///
/// If it panics, this prints the smallest history found for which it still does, and fails.
pub fn check_seed(seed: u64, mix: Mix, property: impl Fn(&History)) {
    let run = |history: &History| catch_unwind(AssertUnwindSafe(|| property(history)));
    let history = History::generate(seed, mix);
    let Err(mut panic) = run(&history) else { return };
    // Without some of its steps, a planned history would not be planned any more.
    let smallest = match mix {
        Mix::Planned => history,
        _ => shrink(history, |smaller| run(smaller).map_err(|last| panic = last).is_err()),
    };
    eprintln!("The last panic above is that of the smallest history that fails:");
    eprintln!("History::parse(\n\"{smallest}\")");
    resume_unwind(panic);
}

/// Removes steps, nodes and options from a history for as long as it `fails`.
pub fn shrink(mut history: History, mut fails: impl FnMut(&History) -> bool) -> History {
    loop {
        let before = history.clone();
        let mut attempt = |history: &mut History, change: &dyn Fn(&mut History)| {
            let mut smaller = history.clone();
            change(&mut smaller);
            if smaller != *history
                && confs(&mut smaller).all(|conf| conf.is_valid())
                && fails(&smaller)
            {
                *history = smaller;
            }
        };
        // Long runs of steps first, and from the end, which often follows the failure.
        let mut length = history.steps.len().next_power_of_two() / 2;
        while length > 0 {
            for start in (0..history.steps.len()).step_by(length).rev() {
                attempt(&mut history, &|smaller| {
                    smaller.steps.drain(start..smaller.steps.len().min(start + length));
                });
            }
            length /= 2;
        }
        for host in HOSTS.into_iter().rev() {
            attempt(&mut history, &|smaller| remove_host(smaller, host));
        }
        for simplify in SIMPLIFICATIONS {
            attempt(&mut history, &|smaller| confs(smaller).for_each(simplify));
        }
        if history == before {
            return history;
        }
    }
}

const SIMPLIFICATIONS: [fn(&mut Conf); 15] = [
    |conf| conf.nodes.values_mut().for_each(|votes| *votes = 1),
    |conf| conf.version = 0,
    |conf| conf.expected_votes = None,
    |conf| conf.two_node = false,
    |conf| conf.wait_for_all = None,
    |conf| conf.last_man_standing = false,
    |conf| conf.auto_tie_breaker = None,
    |conf| conf.allow_downscale = false,
    |conf| conf.expected_votes_tracking = false,
    |conf| conf.device = None,
    |conf| conf.key = 0,
    |conf| conf.moved.clear(),
    |conf| conf.by_name = false,
    |conf| conf.names.clear(),
    |conf| conf.qnetd = 0,
];

fn remove_host(history: &mut History, host: u32) {
    history.steps.retain(|step| *step != Step::Start(host));
    for conf in confs(history) {
        conf.nodes.remove(&host);
    }
}

fn confs(history: &mut History) -> impl Iterator<Item = &mut Conf> {
    let written = history.steps.iter_mut().filter_map(|step| match step {
        Step::Write(_, conf) => Some(conf),
        _ => None,
    });
    std::iter::once(&mut history.conf).chain(written)
}
