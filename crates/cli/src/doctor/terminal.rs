//! The report for a person: wrapped, coloured, grouped by cause, and with a summary.

use anstyle::{AnsiColor, Style};
use textwrap::{Options, WordSplitter};

use super::finding::{Finding, Verdict, counted};
use crate::output::{BAD, join};

/// The width of the verdict and the check.
const INDENT: usize = 24;

/// Stands for a space inside a command, so that it stays on one line. Findings have no control characters.
const GLUE: &str = "\0";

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
    lines.extend(remedy.iter().flat_map(|remedy| wrap(&remedy.text, "-> ", width)));
    let (style, text) = (style(*verdict), lines.join(&format!("\n{:INDENT$}", "")));
    format!("{style}{:<8}{style:#} {:<14} {text}", verdict.name(), check.name())
}

fn wrap(text: &str, lead: &str, width: usize) -> Vec<String> {
    let parts = text.split('`').enumerate().map(|(index, part)| {
        let is_glued = index % 2 == 1 && part.len() + lead.len() + 5 <= width;
        if is_glued { part.replace(' ', GLUE) } else { part.into() }
    });
    let (text, indent) = (join(parts, "`"), " ".repeat(lead.len()));
    let options = Options::new(width).initial_indent(lead).subsequent_indent(&indent);
    let lines = textwrap::wrap(&text, options.word_splitter(WordSplitter::NoHyphenation));
    lines.iter().map(|line| line.replace(GLUE, " ")).collect()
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
