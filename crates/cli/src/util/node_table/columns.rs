//! The columns of the table, and what a row shows in them.

use super::or_absent;
use crate::model::state::{Link, Node, State};
use crate::util::bytes::printable;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Column {
    Id,
    Name,
    State,
    Votes,
    Joins,
    Link,
    Address,
    Mtu,
    Latency,
    Downs,
    LinkState,
}

impl Column {
    pub(super) const ALL: [Self; 11] = [
        Self::Id,
        Self::Name,
        Self::State,
        Self::Votes,
        Self::Joins,
        Self::Link,
        Self::Address,
        Self::Mtu,
        Self::Latency,
        Self::Downs,
        Self::LinkState,
    ];

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Id => "Id",
            Self::Name => "Name",
            Self::State => "State",
            Self::Votes => "Votes",
            Self::Joins => "Joins",
            Self::Link => "Link",
            Self::Address => "Address",
            Self::Mtu => "MTU",
            Self::Latency => "Latency",
            Self::Downs => "Downs",
            Self::LinkState => "Link state",
        }
    }

    /// Numbers are aligned to the right.
    pub(super) fn is_number(self) -> bool {
        !matches!(self, Self::Name | Self::State | Self::Address | Self::LinkState)
    }

    /// Returns whether the column describes the node, and not one of its links.
    pub(super) fn is_of_node(self) -> bool {
        matches!(self, Self::Id | Self::Name | Self::State | Self::Votes | Self::Joins)
    }
}

/// One link to a node, or a node that has no link.
pub(super) struct Row<'a> {
    pub(super) node: &'a Node<'a>,
    /// The link's number and address in corosync.conf.
    pub(super) configured: Option<(u8, &'a str)>,
    state: &'a State,
}

impl<'a> Row<'a> {
    pub(super) fn all_of(node: &'a Node<'a>, state: &'a State) -> Vec<Self> {
        let row = |configured| Self { node, configured, state };
        let rows: Vec<_> = node.addresses().map(Some).map(row).collect();
        if rows.is_empty() { vec![row(None)] } else { rows }
    }

    /// Returns whether the node is missing, or the link is down.
    pub(super) fn is_bad(&self) -> bool {
        self.node.is_missing() || self.link().is_some_and(|link| !link.is_connected)
    }

    pub(super) fn cell(&self, column: Column) -> String {
        let node = self.node;
        let link = self.link();
        match column {
            Column::Id => node.id.to_string(),
            Column::Name => node.name.clone(),
            Column::State => node.presence.to_string(),
            Column::Votes => or_absent(node.info.map(|info| info.votes)),
            Column::Joins => or_absent(node.joins()),
            Column::Link => or_absent(self.configured.map(|(number, _)| number)),
            Column::Address => or_absent(self.address().map(printable)),
            Column::Mtu => or_absent(link.and_then(|link| link.mtu)),
            Column::Latency => or_absent(link.and_then(Link::latency_us).map(in_milliseconds)),
            Column::Downs => or_absent(link.and_then(|link| link.statistics).map(|all| all.downs)),
            Column::LinkState if node.is_local => "localhost".into(),
            Column::LinkState => or_absent(
                link.map(|link| if link.is_connected { "connected" } else { "disconnected" }),
            ),
        }
    }

    /// Returns the address that corosync uses, or else the configured one.
    pub(super) fn address(&self) -> Option<&'a str> {
        let (number, configured) = self.configured?;
        Some(self.state.resolved(self.node.id, number).unwrap_or(configured))
    }

    fn link(&self) -> Option<&'a Link> {
        self.configured.and_then(|(number, _)| self.state.link(self.node.id, number))
    }
}

fn in_milliseconds(microseconds: u32) -> String {
    format!("{:.2}ms", f64::from(microseconds) / 1e3)
}
