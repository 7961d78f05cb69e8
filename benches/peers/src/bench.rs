//! Runs contenders in turn, and collects the rows.

use std::collections::HashMap;

use serde_json::{Map, Value};

use crate::Outcome;
use crate::contender::{Contender, Programs, Sample};
use crate::host::Host;
use crate::load::{MAX_BUSY_CORES, OtherProcesses};
use crate::row::{CPU, Metric, Row, TIME, median};
use crate::spread::Spread;
use crate::summary::Summary;
use crate::workloads::C_LOOP;

/// The first argument of `ours`, in the order of the table's columns.
const RUNTIMES: [&str; 2] = ["multi", "current"];

pub(crate) struct Bench<'a> {
    programs: &'a Programs,
    rounds: usize,
    /// Selects the workloads whose heading or title contains it.
    only: String,
    section: &'static str,
    results: Results,
}

/// What a run has measured.
#[derive(Default)]
pub(crate) struct Results {
    pub(crate) rows: Vec<Row>,
    pub(crate) summary: Summary,
    pub(crate) spread: Spread,
    pub(crate) samples: Map<String, Value>,
    /// The workloads that ran while other processes were busy.
    pub(crate) disturbed: Vec<String>,
}

/// The samples of one workload: `[theirs, ours]` for each runtime.
pub(crate) struct Comparison {
    title: String,
    pub(crate) runtimes: Vec<[Vec<Sample>; 2]>,
}

impl<'a> Bench<'a> {
    pub(crate) fn new(programs: &'a Programs, rounds: usize, only: String) -> Self {
        Self { programs, rounds, only, section: "", results: Results::default() }
    }

    pub(crate) fn programs(&self) -> &'a Programs {
        self.programs
    }

    /// Begins a new table.
    pub(crate) fn section(&mut self, heading: &'static str) {
        self.section = heading;
    }

    pub(crate) fn finish(self) -> Results {
        self.results
    }

    /// Returns whether a workload is selected.
    pub(crate) fn wants(&self, title: &str) -> bool {
        format!("{}: {title}", self.section).contains(&self.only)
    }

    /// Compares `ours RUNTIME CASE` on each runtime with another program.
    pub(crate) fn versus(
        &mut self,
        host: &Host,
        title: &str,
        [theirs, case]: [&str; 2],
        metrics: &[Metric],
    ) -> Outcome<()> {
        let pair =
            |runtime: &str| [theirs.into(), format!("ours {runtime} {case}")].map(Contender::new);
        self.compare(host, title, pair, metrics).map(drop)
    }

    /// Compares two cases of `ours` on each runtime: the second with the first.
    pub(crate) fn against_ourselves(
        &mut self,
        host: &Host,
        title: &str,
        cases: [&str; 2],
    ) -> Outcome<()> {
        let pair =
            |runtime: &str| cases.map(|case| Contender::new(format!("ours {runtime} {case}")));
        self.compare(host, title, pair, &[TIME, CPU]).map(drop)
    }

    /// Runs `[theirs, ours]` for each runtime, and adds a row for each metric. Returns `None` if the
    /// workload is not selected.
    pub(crate) fn compare(
        &mut self,
        host: &Host,
        title: &str,
        pair: impl Fn(&str) -> [Contender; 2],
        metrics: &[Metric],
    ) -> Outcome<Option<Comparison>> {
        self.compare_means(host, title, pair, metrics, 1)
    }

    /// Like [`compare`](Self::compare), but each round takes the mean of `runs` alternating runs.
    pub(crate) fn compare_means(
        &mut self,
        host: &Host,
        title: &str,
        pair: impl Fn(&str) -> [Contender; 2],
        metrics: &[Metric],
        runs: usize,
    ) -> Outcome<Option<Comparison>> {
        if !self.wants(title) {
            return Ok(None);
        }
        eprintln!("{}: {title}", self.section);
        let pairs = RUNTIMES.map(pair);
        let all_samples = self.run_undisturbed(host, title, pairs.as_flattened(), runs)?;
        if let Some(samples) = all_samples.get(&Contender::new(C_LOOP)) {
            self.results.spread.add(self.section, median(samples.iter().map(TIME.of)));
        }
        let mut runtimes = Vec::new();
        for (runtime, pair) in RUNTIMES.iter().zip(&pairs) {
            let samples = pair.each_ref().map(|contender| all_samples[contender].clone());
            for (contender, samples) in pair.iter().zip(&samples) {
                let key = format!("{}: {title}: {runtime}: {}", self.section, contender.name());
                self.results.samples.insert(key, samples.iter().map(Sample::json).collect());
            }
            runtimes.push(samples);
        }
        let comparison = Comparison { title: title.into(), runtimes };
        self.add(&comparison, metrics);
        Ok(Some(comparison))
    }

    /// Runs the rounds, and once more if other processes were busy meanwhile.
    fn run_undisturbed(
        &mut self,
        host: &Host,
        title: &str,
        contenders: &[Contender],
        runs: usize,
    ) -> Outcome<HashMap<Contender, Vec<Sample>>> {
        let mut is_repeated = false;
        loop {
            let others = OtherProcesses::start()?;
            let samples = self.run_rounds(host, contenders, runs)?;
            let busy = others.busy_cores()?;
            if busy <= MAX_BUSY_CORES {
                return Ok(samples);
            }
            let workload = format!("{}: {title} ({busy:.2} cores)", self.section);
            eprintln!("other processes were busy during {workload}");
            if std::mem::replace(&mut is_repeated, true) {
                self.results.disturbed.push(workload);
                return Ok(samples);
            }
        }
    }

    /// Runs each contender `runs` times per round, even if it is listed for both runtimes, as a C program is.
    fn run_rounds(
        &self,
        host: &Host,
        contenders: &[Contender],
        runs: usize,
    ) -> Outcome<HashMap<Contender, Vec<Sample>>> {
        let mut all_samples = HashMap::<Contender, Vec<Sample>>::new();
        for run in 0..self.rounds * runs {
            for contender in contenders {
                let samples = all_samples.entry(contender.clone()).or_default();
                if samples.len() == run {
                    samples.push(contender.run(self.programs, host)?);
                }
            }
        }
        for samples in all_samples.values_mut() {
            *samples = samples.chunks(runs).map(Sample::mean).collect();
        }
        Ok(all_samples)
    }

    /// Adds a row that compares our samples of `large` with our samples of `small`.
    pub(crate) fn scaling(&mut self, title: &str, [small, large]: [Comparison; 2], of: &Metric) {
        let pairs = small.runtimes.into_iter().zip(large.runtimes);
        let runtimes = pairs.map(|([_, small], [_, large])| [small, large]).collect();
        self.add(&Comparison { title: title.into(), runtimes }, std::slice::from_ref(of));
    }

    fn add(&mut self, Comparison { title, runtimes }: &Comparison, metrics: &[Metric]) {
        let rows = metrics.iter().map(|metric| Row::new(self.section, title, metric, runtimes));
        self.results.rows.extend(rows);
        self.results.summary.add(self.section, title, metrics, &runtimes[0]);
    }
}
