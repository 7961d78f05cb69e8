//! The table of nodes and links, fitted to the width of the screen.

use anstyle::Style;
use unicode_width::UnicodeWidthStr;

use super::or_absent;
use crate::model::state::{Link, Node, State};
use crate::util::bytes::printable;
use crate::util::line::{Line, elided};
use crate::util::output::{BAD, join};

const HEADER: [&str; 11] = [
    "Id",
    "Name",
    "State",
    "Votes",
    "Joins",
    "Link",
    "Address",
    "MTU",
    "Latency",
    "Downs",
    "Link state",
];

const NUMBERS: [&str; 7] = ["Id", "Votes", "Joins", "Link", "MTU", "Latency", "Downs"];

/// The steps that narrow the table until it fits: a column, and its least width. 0 hides it.
const NARROWING: [(&str, usize); 9] = [
    ("Address", 15),
    ("Name", 20),
    ("Joins", 0),
    ("MTU", 0),
    ("Votes", 0),
    ("Latency", 0),
    ("Downs", 0),
    ("Address", 0),
    ("Name", 8),
];

struct Row {
    cells: [String; HEADER.len()],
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

/// Every row names its node, because the previous row may have scrolled away.
fn rows(node: &Node<'_>, state: &State) -> Vec<Row> {
    let row = |configured: Option<(u8, &str)>| {
        let link = configured.and_then(|(number, _)| state.link(node.id, number));
        let address = configured
            .map(|(number, address)| printable(state.resolved(node.id, number).unwrap_or(address)));
        let latency = link.and_then(Link::latency_us).map(|us| f64::from(us) / 1e3);
        let status = link.map(|link| if link.is_connected { "connected" } else { "disconnected" });
        let cells = [
            node.id.to_string(),
            node.name.clone(),
            node.presence.to_string(),
            or_absent(node.info.map(|info| info.votes)),
            or_absent(node.joins()),
            or_absent(configured.map(|(number, _)| number)),
            or_absent(address),
            or_absent(link.and_then(|link| link.mtu)),
            or_absent(latency.map(|ms| format!("{ms:.2}ms"))),
            or_absent(link.and_then(|link| link.statistics).map(|statistics| statistics.downs)),
            or_absent(if node.is_local { Some("localhost") } else { status }),
        ];
        Row { cells, is_bad: node.is_missing() || link.is_some_and(|link| !link.is_connected) }
    };
    let rows: Vec<_> = node.addresses().map(Some).map(row).collect();
    if rows.is_empty() { vec![row(None)] } else { rows }
}

fn fitted(rows: &[Row], width: usize) -> (Line, Vec<Line>) {
    // With room for the longer values, so that the columns stay in place when a link fails.
    let mut widths = HEADER.map(|name| match name {
        "Link state" => "disconnected".len(),
        "MTU" => "1397".len(),
        _ => name.len(),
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
    for (name, least) in NARROWING {
        let excess = excess(&widths, 1);
        let column = widths.iter_mut().zip(HEADER).filter(|(_, other)| *other == name);
        for (width, _) in column.filter(|_| excess > 0) {
            *width =
                if least == 0 { 0 } else { width.saturating_sub(excess).max(least).min(*width) };
        }
    }
    let gap = if excess(&widths, 2) == 0 { "  " } else { " " };
    let text = |cells: &[String]| {
        let columns = cells.iter().zip(widths).zip(HEADER).filter(|((_, width), _)| *width > 0);
        let cells = columns.map(|((cell, width), name)| {
            let cell = elided(cell, width);
            let padding = " ".repeat(width.saturating_sub(cell.width()));
            if NUMBERS.contains(&name) { padding + &cell } else { cell + &padding }
        });
        join(cells, gap)
    };
    let header = format!("{:width$}", text(&HEADER.map(String::from)));
    let line = |row: &Row| Line::new(text(&row.cells), if row.is_bad { BAD } else { Style::new() });
    (Line::new(header, Style::new().invert()), rows.iter().map(line).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(name: &str, address: &str, width: usize) -> String {
        let cells =
            ["2", name, "member", "1", "1", "0", address, "1397", "0.21ms", "4", "disconnected"];
        let row = Row { cells: cells.map(String::from), is_bad: false };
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
