//! The tables of a document. What a run has not measured stays as it is.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use std::{fmt, fs};

use crate::cluster::Kind;
use crate::faults;

/// A table for each token timeout, with a row for each fault and a column for each kind of cluster.
#[derive(Debug, Default)]
pub(crate) struct Report {
    /// Lines about what the figures depend on: one, unless not all are of the same run.
    pub(crate) settings: Vec<String>,
    pub(crate) cells: BTreeMap<Place, String>,
    /// The longest time for which a node took writes that had lost its primary.
    pub(crate) open_without_role: Duration,
}

/// The place of a cell.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Place {
    token: Duration,
    row: String,
    column: String,
}

impl Place {
    pub(crate) fn of(kind: Kind, fault: &str) -> Self {
        Self { token: kind.token, row: fault.to_owned(), column: kind.name() }
    }

    /// Whether anything is measured for it.
    fn exists(&self) -> bool {
        let kind = Kind::all(self.token).find(|kind| kind.name() == self.column);
        kind.is_some_and(|kind| faults::of(kind).iter().any(|fault| fault.name == self.row))
    }
}

const OPEN: &str = "Nodes that had lost their primary took writes, which are lost, for at most ";

impl Report {
    /// Puts it over the one between the markers in a file.
    pub(crate) fn update(self, file: &Path) {
        let text = fs::read_to_string(file).expect("the file is there");
        let updated = self.put_into(&text).expect("the file has both markers");
        fs::write(file, updated).expect("the file is writable");
    }

    fn put_into(self, text: &str) -> Option<String> {
        const BEGIN: &str = "<!-- pacemaker-times: begin -->\n";
        const END: &str = "<!-- pacemaker-times: end -->";
        let (before, rest) = text.split_once(BEGIN)?;
        let (old, after) = rest.split_once(END)?;
        let report = self.over(Self::read(old));
        Some(format!("{before}{BEGIN}\n{report}\n{END}{after}"))
    }

    /// Keeps those cells of the old one that this one does not have.
    fn over(mut self, mut old: Self) -> Self {
        if self.cells.is_empty() {
            return old;
        }
        old.cells.retain(|place, _| place.exists() && !self.cells.contains_key(place));
        if !old.cells.is_empty() {
            self.cells.append(&mut old.cells);
            self.open_without_role = self.open_without_role.max(old.open_without_role);
            old.settings.retain(|setting| !self.settings.contains(setting));
            self.settings.append(&mut old.settings);
        }
        self
    }

    /// Reads what `Display` has written.
    fn read(text: &str) -> Self {
        let mut report = Self::default();
        let (mut token, mut columns) = (Duration::ZERO, Vec::new());
        for line in text.lines().filter(|line| !line.is_empty()) {
            if let Some(open) = line.strip_prefix(OPEN) {
                report.open_without_role = milliseconds(open);
            } else if let Some(row) = line.strip_prefix("| ") {
                let mut words = row.split('|').map(|word| word.trim().to_owned());
                let row = words.next().unwrap_or_default();
                if let Some(corner) = row.strip_prefix("token ") {
                    (token, columns) = (milliseconds(corner), words.collect());
                    continue;
                }
                let cells = columns.iter().cloned().zip(words).filter(|(_, cell)| !cell.is_empty());
                let place = |column| Place { token, row: row.clone(), column };
                report.cells.extend(cells.map(|(column, cell)| (place(column), cell)));
            } else if !line.starts_with('|') {
                report.settings.push(line.to_owned());
            }
        }
        report
    }
}

/// Reads `292 ms`.
fn milliseconds(text: &str) -> Duration {
    let number = text.split(' ').next().and_then(|number| number.parse().ok());
    Duration::from_millis(number.unwrap_or_else(|| panic!("no number of milliseconds: {text}")))
}

/// In the order of the tables.
fn columns() -> Vec<String> {
    Kind::all(Duration::ZERO).map(|kind| kind.name()).collect()
}

fn rows() -> Vec<&'static str> {
    let mut rows = Vec::new();
    for fault in Kind::all(Duration::ZERO).flat_map(faults::of) {
        if !rows.contains(&fault.name) {
            rows.push(fault.name);
        }
    }
    rows
}

/// Markdown.
impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for setting in &self.settings {
            writeln!(out, "{setting}\n")?;
        }
        let tokens: BTreeSet<_> = self.cells.keys().map(|place| place.token).collect();
        for token in tokens {
            self.write_table(token, out)?;
        }
        writeln!(out, "{OPEN}{} ms.", self.open_without_role.as_millis())
    }
}

impl Report {
    fn write_table(&self, token: Duration, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places = || self.cells.keys().filter(|place| place.token == token);
        let mut columns = columns();
        columns.retain(|column| places().any(|place| place.column == *column));
        writeln!(out, "| token {} ms | {} |", token.as_millis(), columns.join(" | "))?;
        writeln!(out, "|---|{}", "---|".repeat(columns.len()))?;
        for row in rows().into_iter().filter(|row| places().any(|place| place.row == *row)) {
            let cell = |column: &String| {
                let place = Place { token, row: row.to_owned(), column: column.clone() };
                self.cells.get(&place).map_or("", String::as_str)
            };
            let cells: Vec<_> = columns.iter().map(cell).collect();
            writeln!(out, "| {row} | {} |", cells.join(" | "))?;
        }
        writeln!(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::application::Application;

    const OLD: &str = "\
above
<!-- pacemaker-times: begin -->

An old machine.

| token 1000 ms | Stateful, 3 nodes | ConfD, 3 nodes |
|---|---|---|
| power loss | 3.76 / 3.82 | 4.30 / 4.94 |
| cut off | 4.03 / 4.94 | 4.11 / 4.51, 125 lost |
| ConfD crashes |  | 1.29 / 1.64 |

| token 3000 ms | ConfD, 3 nodes |
|---|---|
| power loss | 9.81 / 10.12 |

Nodes that had lost their primary took writes, which are lost, for at most 292 ms.

<!-- pacemaker-times: end -->
below
";

    fn measured(cells: &[(Application, u64, &str)]) -> Report {
        let cell = |&(application, token, fault): &(_, _, _)| {
            let kind = Kind { application, nodes: 3, token: Duration::from_millis(token) };
            (Place::of(kind, fault), "NEW".to_owned())
        };
        Report {
            settings: vec!["A new machine.".to_owned()],
            cells: cells.iter().map(cell).collect(),
            open_without_role: Duration::from_millis(50),
        }
    }

    #[test]
    fn nothing_new_changes_nothing() {
        assert_eq!(measured(&[]).put_into(OLD).unwrap(), OLD);
    }

    #[test]
    fn only_what_was_measured_is_replaced() {
        let new = measured(&[
            (Application::Confd, 1000, "cut off"),
            (Application::Confd, 3000, "frozen"),
            (Application::Bare, 1000, "power loss"),
        ]);
        let expected = OLD
            .replace("An old machine.", "A new machine.\n\nAn old machine.")
            .replace(
                "ConfD, 3 nodes |\n|---|---|---|",
                "ConfD, 3 nodes | ConfD without a firewall, 3 nodes |\n|---|---|---|---|",
            )
            .replace("4.30 / 4.94 |", "4.30 / 4.94 | NEW |")
            .replace("4.11 / 4.51, 125 lost |", "NEW |  |")
            .replace("1.29 / 1.64 |", "1.29 / 1.64 |  |")
            .replace("9.81 / 10.12 |", "9.81 / 10.12 |\n| frozen | NEW |");
        assert_eq!(new.put_into(OLD).unwrap(), expected);
    }

    /// Also without the faults that no longer exist.
    #[test]
    fn a_whole_run_leaves_nothing_of_the_old() {
        let old = OLD
            .replace("| ConfD crashes |  | 1.29 / 1.64 |", "| ConfD crashes | 1.29 / 1.64 |  |")
            .replace("cut off", "earthquake");
        let new = measured(&[
            (Application::Stateful, 1000, "power loss"),
            (Application::Confd, 1000, "power loss"),
            (Application::Confd, 3000, "power loss"),
        ]);
        let alone = new.to_string();
        let updated = new.put_into(&old).unwrap();
        assert!(updated.contains(&alone), "{updated}");
    }

    #[test]
    fn the_document_is_read_and_written_alike() {
        let document = include_str!("../../docs/operations/pacemaker-guarantees.md");
        assert_eq!(measured(&[]).put_into(document).unwrap(), document);
    }
}
