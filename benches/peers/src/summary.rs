//! The tables of the manual: one row for each workload, on the multi-threaded runtime.

use std::fmt::Write;

use crate::contender::Sample;
use crate::row::{CPU, MEMORY, Metric, ratio};
use crate::spread::Spread;

#[derive(Default)]
pub(crate) struct Summary {
    /// Each row, with its section.
    times: Vec<(&'static str, String)>,
    memory: Vec<String>,
}

impl Summary {
    /// Adds a row for the first of the `metrics` that is a time, and one for each that is memory.
    pub(crate) fn add(
        &mut self,
        section: &'static str,
        title: &str,
        metrics: &[Metric],
        samples: &[Vec<Sample>; 2],
    ) {
        if let Some(time) = metrics.iter().find(|metric| !metric.is_memory()) {
            let row = format!("| {title} | {} | {} |", ratio(time, samples), ratio(&CPU, samples));
            self.times.push((section, row));
        }
        for metric in metrics.iter().filter(|metric| metric.is_memory()) {
            self.memory.push(format!("| {title}{} | {} |", metric.label, ratio(metric, samples)));
        }
    }

    /// Returns a Markdown table for each section, with any warning below it.
    pub(crate) fn tables(&self, spread: &Spread) -> String {
        let mut text = String::new();
        for rows in self.times.chunk_by(|a, b| a.0 == b.0) {
            let section = rows[0].0;
            let _ = writeln!(
                text,
                "\n### {section}\n\n| Workload | Time | Processor time |\n|---|---|---|"
            );
            for (_, row) in rows {
                let _ = writeln!(text, "{row}");
            }
            if let Some(warning) = spread.warning(section) {
                let _ = writeln!(text, "\n{warning}");
            }
        }
        let memory = self.memory.join("\n");
        text + &format!("\n### {MEMORY}\n\n| Workload | Memory |\n|---|---|\n{memory}\n")
    }
}
