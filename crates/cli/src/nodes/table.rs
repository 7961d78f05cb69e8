use std::io::{IsTerminal, stdout};
use std::mem::take;

use anstream::adapter::strip_str;
use comfy_table::presets::NOTHING;
use comfy_table::{CellAlignment, Table};
use unicode_width::UnicodeWidthStr;

use crate::bytes::printable;
use crate::output::BAD;
use crate::state::{Link, Node, State};
use crate::top::narrow_table;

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

/// What is in place of what is not known.
const ABSENT: &str = "-";

/// Returns [the table](of), or one with fewer columns on a terminal that is too narrow for it.
pub(crate) fn fitted(state: &State) -> String {
    let table = of(state);
    let text = strip_str(&table).to_string();
    let width = stdout().is_terminal().then(textwrap::termwidth);
    match width.filter(|width| text.lines().any(|line| line.width() > *width)) {
        Some(width) => narrow_table(state, width),
        None => table,
    }
}

/// The nodes for people: a line for each link, the first of a node's with the node itself. Lines of
/// nodes that are no members, and of links that are disconnected, are red.
pub(crate) fn of(state: &State) -> String {
    let mut table = Table::new();
    table.load_preset(NOTHING);
    table.set_header(HEADER);
    let mut are_bad = vec![false];
    for node in state.nodes() {
        let mut own_cells = own_cells(&node);
        let mut links: Vec<_> = node
            .addresses()
            .map(|(number, address)| link_cells(&node, number, address, state))
            .collect();
        if links.is_empty() {
            links.push(([ABSENT; 5].map(String::from), false));
        }
        for (cells, is_down) in links {
            table.add_row(take(&mut own_cells).into_iter().chain(cells));
            are_bad.push(node.is_missing() || is_down);
        }
    }
    for number in [0, 3, 4, 5, 7, 8] {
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

fn own_cells(node: &Node<'_>) -> [String; 5] {
    [
        node.id.to_string(),
        if node.is_local { format!("{} (local)", node.name) } else { node.name.clone() },
        node.presence.to_string(),
        or_absent(node.info.map(|info| info.votes)),
        or_absent(node.joins()),
    ]
}

/// The cells of a link, and whether it is down.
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
