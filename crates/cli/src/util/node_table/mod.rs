//! The table of nodes and links, which `nodes`, `status` and `top` show.

pub(crate) mod fitted;

use std::io::{IsTerminal, stdout};
use std::mem::take;

use anstream::adapter::strip_str;
use comfy_table::presets::NOTHING;
use comfy_table::{CellAlignment, Table};
use unicode_width::UnicodeWidthStr;

use self::fitted::narrow_table;
use crate::model::state::{Link, Node, State};
use crate::util::bytes::printable;
use crate::util::output::BAD;

const HEADER: [&str; 10] = [
    "Nodeid",
    "Name",
    "State",
    "Votes",
    "Joins",
    "Link",
    "Address",
    "MTU",
    "Latency",
    "Link state",
];

/// The columns of [`HEADER`] that are aligned to the right.
const NUMERIC_COLUMNS: [usize; 6] = [0, 3, 4, 5, 7, 8];

/// The placeholder for an unknown value.
const ABSENT: &str = "-";

/// Returns the [full table](full_table), or one with fewer columns on a terminal that is too narrow for it.
pub(crate) fn fitted_table(state: &State) -> String {
    let table = full_table(state);
    let text = strip_str(&table).to_string();
    let width = stdout().is_terminal().then(textwrap::termwidth);
    match width.filter(|width| text.lines().any(|line| line.width() > *width)) {
        Some(width) => narrow_table(state, width),
        None => table,
    }
}

/// Formats the nodes as a table with one line per link. A node's own cells are on its first line.
/// Missing nodes and disconnected links are red.
pub(crate) fn full_table(state: &State) -> String {
    let mut table = Table::new();
    table.load_preset(NOTHING);
    table.set_header(HEADER);
    // One entry per line, starting with the header.
    let mut are_bad = vec![false];
    for node in state.nodes() {
        let mut node_cells = node_cells(&node);
        let mut links: Vec<_> = node
            .addresses()
            .map(|(number, address)| link_cells(&node, number, address, state))
            .collect();
        if links.is_empty() {
            links.push(([ABSENT; 5].map(String::from), false));
        }
        for (cells, is_down) in links {
            table.add_row(take(&mut node_cells).into_iter().chain(cells));
            are_bad.push(node.is_missing() || is_down);
        }
    }
    for number in NUMERIC_COLUMNS {
        if let Some(column) = table.column_mut(number) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    let line = |(line, is_bad): (String, bool)| {
        let line = line.trim_end();
        if is_bad { format!("{BAD}{line}{BAD:#}") } else { line.to_owned() }
    };
    table.lines().zip(are_bad).map(line).collect::<Vec<_>>().join("\n")
}

fn node_cells(node: &Node<'_>) -> [String; 5] {
    [
        node.id.to_string(),
        if node.is_local { format!("{} (local)", node.name) } else { node.name.clone() },
        node.presence.to_string(),
        or_absent(node.info.map(|info| info.votes)),
        or_absent(node.joins()),
    ]
}

/// Returns the cells of a link, and whether it is down.
fn link_cells(node: &Node<'_>, number: u8, address: &str, state: &State) -> ([String; 5], bool) {
    let link = state.link(node.id, number);
    let is_connected = link.map(|link| link.is_connected);
    let status = match is_connected {
        _ if node.is_local => "localhost",
        Some(true) => "connected",
        Some(false) => "disconnected",
        None => ABSENT,
    };
    let address = match state.resolved(node.id, number) {
        Some(resolved) if resolved != address => format!("{} ({resolved})", printable(address)),
        _ => printable(address),
    };
    let mtu = or_absent(link.and_then(|link| link.mtu));
    let latency = link.and_then(Link::latency_us).map(|us| format!("{:.2}ms", f64::from(us) / 1e3));
    (
        [number.to_string(), address, mtu, or_absent(latency), status.into()],
        is_connected == Some(false),
    )
}

pub(crate) fn or_absent(value: Option<impl ToString>) -> String {
    value.map_or_else(|| ABSENT.to_owned(), |value| value.to_string())
}
