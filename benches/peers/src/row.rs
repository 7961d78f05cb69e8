//! The rows of the detailed tables: medians, ratios and their spread.

use std::fmt::Write;

use crate::contender::Sample;
use crate::spread::Spread;

/// The last section, which compares a long run of quorate with a short one.
pub(crate) const MEMORY: &str = "Memory";

/// The section that times `quorate`, whose runtime cannot be chosen.
pub(crate) const COMMAND: &str = "The command";

/// A figure that is read from a sample.
pub(crate) struct Metric {
    /// What follows the workload's title.
    pub(crate) label: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) of: fn(&Sample) -> f64,
    /// Whether the daemon's load can bound this figure.
    pub(crate) shows_load: bool,
}

impl Metric {
    pub(crate) fn is_memory(&self) -> bool {
        self.unit == "KiB"
    }
}

/// Elapsed time per operation.
pub(crate) const TIME: Metric = Metric {
    label: ", elapsed",
    unit: "µs",
    of: |sample| sample.get("ns") / sample.get("ops") / 1e3,
    shows_load: true,
};

/// The clients' processor time per operation.
pub(crate) const CPU: Metric = Metric {
    label: ", CPU",
    unit: "µs",
    of: |sample| sample.get("cpu_ns") / sample.get("ops") / 1e3,
    shows_load: false,
};

pub(crate) struct Row {
    section: &'static str,
    cells: Vec<String>,
}

impl Row {
    /// `runtimes` holds `[theirs, ours]` for each runtime. Absolute figures are those of the first.
    pub(crate) fn new(
        section: &'static str,
        title: &str,
        metric: &Metric,
        runtimes: &[[Vec<Sample>; 2]],
    ) -> Self {
        let both = |of: fn(&Sample) -> f64| {
            runtimes[0].each_ref().map(|samples| median(samples.iter().map(of)))
        };
        let [theirs, ours] =
            both(metric.of).map(|value| format!("{} {}", short(value), metric.unit));
        let mut cells = vec![format!("{title}{}", metric.label), ours, theirs];
        let shown = if section == COMMAND { 1 } else { runtimes.len() };
        cells.extend(runtimes.iter().take(shown).map(|samples| ratio(metric, samples)));
        let [theirs, ours] = both(Sample::daemon_load);
        if ![COMMAND, MEMORY].contains(&section) {
            cells.push(if metric.shows_load {
                format!("{ours:.2}, {theirs:.2}")
            } else {
                "".into()
            });
        }
        Self { section, cells }
    }
}

/// Returns a Markdown table for each section, with any warning below it.
pub(crate) fn tables(rows: &[Row], spread: &Spread) -> String {
    let mut text = String::new();
    for rows in rows.chunk_by(|a, b| a.section == b.section) {
        let section = rows[0].section;
        let columns = match section {
            COMMAND => "Ours | Theirs | Ratio",
            MEMORY => "Long run | Short run | Ratio | Ratio on `current_thread`",
            _ => "Ours | Theirs | Ratio | Ratio on `current_thread` | Daemon load",
        };
        let rule = "|---".repeat(rows[0].cells.len());
        let _ = writeln!(text, "\n### {section}\n\n| Workload | {columns} |\n{rule}|");
        for row in rows {
            let _ = writeln!(text, "| {} |", row.cells.join(" | "));
        }
        if let Some(warning) = spread.warning(section) {
            let _ = writeln!(text, "\n{warning}");
        }
    }
    text
}

pub(crate) fn median(numbers: impl Iterator<Item = f64>) -> f64 {
    let mut numbers: Vec<f64> = numbers.collect();
    numbers.sort_by(f64::total_cmp);
    numbers.get(numbers.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Ours divided by theirs in each round, as `MEDIAN (MIN–MAX)`.
pub(crate) fn ratio(metric: &Metric, [theirs, ours]: &[Vec<Sample>; 2]) -> String {
    // Skipping events is no way to be fast.
    let missed: f64 = ours.iter().map(|sample| sample.get("missed").max(0.0)).sum();
    if missed > 0.0 {
        return format!("missed {missed}");
    }
    let ratios = ours.iter().zip(theirs).map(|(a, b)| (metric.of)(a) / (metric.of)(b));
    let min = ratios.clone().fold(f64::NAN, f64::min);
    let max = ratios.clone().fold(f64::NAN, f64::max);
    format!("{:.2} ({min:.2}–{max:.2})", median(ratios))
}

/// Three significant digits, or all digits before the point.
fn short(number: f64) -> String {
    match number {
        ..1.0 => format!("{number:.3}"),
        ..10.0 => format!("{number:.2}"),
        ..100.0 => format!("{number:.1}"),
        _ => format!("{number:.0}"),
    }
}
