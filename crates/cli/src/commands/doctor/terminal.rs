//! The report for a person: wrapped, coloured, grouped by cause, and with a summary.

use anstyle::{AnsiColor, Style};

use super::finding::{Finding, Verdict, counted};
use crate::util::output::{BAD, join, wrap};

/// The width of the verdict and the check.
const INDENT: usize = 24;

pub(super) fn report(findings: &[Finding], columns: usize) -> String {
    let mut groups: Vec<Vec<&Finding>> = Vec::new();
    for finding in findings {
        match groups.iter_mut().find(|group| group[0].has_cause_of(finding)) {
            Some(group) => group.push(finding),
            None => groups.push(vec![finding]),
        }
    }
    let width = columns.saturating_sub(INDENT).max(16);
    let entries = join(groups.iter().map(|group| entry(group, width)), "\n");
    format!("{entries}\n\n{}", summary(&groups, columns))
}

/// Findings with one cause, and their remedy.
fn entry(group: &[&Finding], width: usize) -> String {
    let Finding { check, verdict, remedy, .. } = group[0];
    let nodes: Option<Vec<_>> = group.iter().map(|finding| finding.missing.as_ref()).collect();
    let mut lines = match nodes.filter(|nodes| nodes.len() > 1) {
        Some(nodes) => {
            let (count, nodes) = (nodes.len(), join(nodes, ", "));
            wrap(&format!("{count} nodes are configured, but not members: {nodes}"), "", width)
        }
        None => group.iter().flat_map(|finding| wrap(&finding.what, "", width)).collect(),
    };
    if let Some(remedy) = remedy {
        lines.extend(wrap(&remedy.text, "-> ", width));
        lines.extend(remedy.causes.iter().flat_map(|cause| wrap(cause, "   - ", width)));
    }
    let (style, text) = (style(*verdict), lines.join(&format!("\n{:INDENT$}", "")));
    format!("{style}{:<8}{style:#} {:<14} {text}", verdict.name(), check.name())
}

fn summary(groups: &[Vec<&Finding>], columns: usize) -> String {
    let with = |verdict| groups.iter().filter(move |group| group[0].verdict == verdict);
    let count = |verdict| with(verdict).count() as u64;
    let mut checks: Vec<_> = with(Verdict::Problem).map(|group| group[0].check.name()).collect();
    checks.dedup();
    let (verdict, mut text) = match count(Verdict::Problem) {
        0 => (Verdict::Ok, "No problems found".into()),
        count => {
            (Verdict::Problem, format!("{} ({})", counted(count, "problem"), checks.join(", ")))
        }
    };
    text += &format!("; {}, {} ok", counted(count(Verdict::Note), "note"), count(Verdict::Ok));
    if count(Verdict::Unchecked) > 0 {
        text += &format!(", {} not checked", count(Verdict::Unchecked));
    }
    let style = style(verdict).bold();
    format!("{style}{}{style:#}", textwrap::fill(&text, columns))
}

fn style(verdict: Verdict) -> Style {
    match verdict {
        Verdict::Ok => AnsiColor::Green.on_default(),
        Verdict::Note | Verdict::Unchecked => AnsiColor::Yellow.on_default(),
        Verdict::Problem => BAD,
    }
}
