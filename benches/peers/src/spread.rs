//! Tells an unsteady run by the rows that time the same C loop.
//!
//! `tests/repository/benchmark.rs` includes this file, so it may use only the standard library.

/// The largest ratio of the slowest row to the fastest in a steady run.
const STEADY_RATIO: f64 = 1.5;

/// The C loop's time in each row, in microseconds, with the row's section.
///
/// Each section has its own daemon and transport, so only the rows within one are compared.
#[derive(Default)]
pub(crate) struct Spread(Vec<(&'static str, f64)>);

impl Spread {
    pub(crate) fn add(&mut self, section: &'static str, microseconds: f64) {
        self.0.push((section, microseconds));
    }

    /// Returns a warning for a section's table, if its rows differ by too much.
    pub(crate) fn warning(&self, section: &str) -> Option<String> {
        let rows = self.0.iter().filter(|(row_section, _)| *row_section == section);
        let times = rows.map(|(_, time)| *time);
        let fastest = times.clone().reduce(f64::min)?;
        let slowest = times.reduce(f64::max)?;
        (slowest > STEADY_RATIO * fastest).then(|| {
            format!(
                "The same C loop took between {fastest:.0} and {slowest:.0} µs per call in these \
                 rows, so the ratios of calls are uncertain."
            )
        })
    }
}
