//! The table of nodes and links, fitted to the width of the screen.

use anstyle::Style;
use unicode_width::UnicodeWidthStr;

use super::columns::{Column, Row};
use crate::model::state::{Node, State};
use crate::util::line::{Line, elided};
use crate::util::output::{BAD, join};

/// The steps that narrow the table until it fits: a column, and its least width. 0 hides it.
const NARROWING: [(Column, usize); 9] = [
    (Column::Address, 15),
    (Column::Name, 20),
    (Column::Joins, 0),
    (Column::Mtu, 0),
    (Column::Votes, 0),
    (Column::Latency, 0),
    (Column::Downs, 0),
    (Column::Address, 0),
    (Column::Name, 8),
];

/// The text of a [`Row`]. Every row names its node, because the previous row may have scrolled away.
struct RowText {
    cells: [String; Column::ALL.len()],
    is_bad: bool,
}

/// The table of the full screen as text, narrowed to `width`.
pub(super) fn narrow_table(state: &State, width: usize) -> String {
    let (header, rows) = of(state, width);
    let rows = rows.iter().map(|row| format!("{0}{1}{0:#}", row.style, row.clipped(width)));
    join([header.clipped(width).trim_end().to_owned()].into_iter().chain(rows), "\n")
}

/// Returns the header, and a line per link. Nodes with a fault come first, then the local node.
pub(crate) fn of(state: &State, width: usize) -> (Line, Vec<Line>) {
    let mut nodes: Vec<_> =
        state.nodes().iter().map(|node| (rows(node, state), node.is_local)).collect();
    nodes.sort_by_key(|(rows, is_local)| (!rows.iter().any(|row| row.is_bad), !is_local));
    fitted(&nodes.into_iter().flat_map(|(rows, _)| rows).collect::<Vec<_>>(), width)
}

fn rows(node: &Node<'_>, state: &State) -> Vec<RowText> {
    let text = |row: &Row<'_>| RowText {
        cells: Column::ALL.map(|column| row.cell(column)),
        is_bad: row.is_bad(),
    };
    Row::all_of(node, state).iter().map(text).collect()
}

fn fitted(rows: &[RowText], width: usize) -> (Line, Vec<Line>) {
    // With room for the longer values, so that the columns stay in place when a link fails.
    let mut widths = Column::ALL.map(|column| match column {
        Column::LinkState => "disconnected".len(),
        Column::Mtu => "1397".len(),
        _ => column.title().len(),
    });
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(&row.cells) {
            *width = cell.width().max(*width);
        }
    }
    let excess = |widths: &[usize], gap: usize| {
        let columns = widths.iter().filter(|width| **width > 0).map(|width| width + gap);
        columns.sum::<usize>().saturating_sub(width + gap)
    };
    for (narrowed, least) in NARROWING {
        let excess = excess(&widths, 1);
        let column = widths.iter_mut().zip(Column::ALL).filter(|(_, other)| *other == narrowed);
        for (width, _) in column.filter(|_| excess > 0) {
            *width =
                if least == 0 { 0 } else { width.saturating_sub(excess).max(least).min(*width) };
        }
    }
    let gap = if excess(&widths, 2) == 0 { "  " } else { " " };
    let text = |cells: &[String]| {
        let columns =
            cells.iter().zip(widths).zip(Column::ALL).filter(|((_, width), _)| *width > 0);
        let cells = columns.map(|((cell, width), column)| {
            let cell = elided(cell, width);
            let padding = " ".repeat(width.saturating_sub(cell.width()));
            if column.is_number() { padding + &cell } else { cell + &padding }
        });
        join(cells, gap)
    };
    let header = format!("{:width$}", text(&Column::ALL.map(|column| column.title().into())));
    let line =
        |row: &RowText| Line::new(text(&row.cells), if row.is_bad { BAD } else { Style::new() });
    (Line::new(header, Style::new().invert()), rows.iter().map(line).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(name: &str, address: &str, width: usize) -> String {
        let cells =
            ["2", name, "member", "1", "1", "0", address, "1397", "0.21ms", "4", "disconnected"];
        let row = RowText { cells: cells.map(String::from), is_bad: false };
        fitted(&[row], width).1[0].clipped(width)
    }

    #[test]
    fn a_narrow_table_keeps_the_node_and_its_states() {
        let name = "database-17.frankfurt.example.org";
        let address = "2001:db8:1234:5678:9abc::17";
        for width in 36..140 {
            let row = row(name, address, width);
            assert!(row.starts_with(" 2 ") && row.ends_with(" disconnected"), "{width}: {row}");
            assert!(row.contains(" dat") && row.contains(" member "), "{width}: {row}");
        }
        assert_eq!(
            row("pve-node2", "192.168.100.102", 80),
            " 2 pve-node2 member     1    0 192.168.100.102 1397  0.21ms     4 disconnected"
        );
        assert!(row(name, address, 80).contains(" 2001:db~abc::17 "));
    }
}
