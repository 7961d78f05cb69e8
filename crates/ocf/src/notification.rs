//! What Pacemaker tells the instances of a clone about each other.

use std::collections::BTreeSet;

/// A notification: before or after something happens to instances on other nodes or on this one.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Notification {
    /// `pre` or `post`.
    kind: String,
    /// `start`, `stop`, `promote` or `demote`.
    operation: String,
    /// The nodes whose instance is stopped.
    stop: BTreeSet<String>,
    /// The nodes that Pacemaker knows as promoted, or is promoting.
    promoted: BTreeSet<String>,
}

/// What a notification is a reason for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Duty {
    /// Another node is about to be promoted, and Pacemaker does not know this one as primary: to drop
    /// that role if it has it. Pacemaker can forget the role after `reload-agent`.
    Yield,
    /// Another node has become primary: to follow it, before Pacemaker goes on.
    Settle,
    /// These nodes have stopped, or were fenced: the primary need not wait for them any more.
    Forget(BTreeSet<String>),
}

impl Notification {
    /// Reads it from the variables of the action.
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let field = |name: &str| {
            variable(&format!("OCF_RESKEY_CRM_meta_notify_{name}")).unwrap_or_default()
        };
        Self {
            kind: field("type"),
            operation: field("operation"),
            // An empty list is one blank.
            stop: field("stop_uname").split_whitespace().map(str::to_owned).collect(),
            promoted: ["promote_uname", "promoted_uname", "master_uname"]
                .map(field)
                .join(" ")
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
        }
    }

    /// What there is to do about it on this node.
    pub(crate) fn duty(&self, me: &str) -> Option<Duty> {
        match (self.kind.as_str(), self.operation.as_str()) {
            ("pre", "promote") if !self.promoted.is_empty() && !self.promoted.contains(me) => {
                Some(Duty::Yield)
            }
            ("post", "promote") => Some(Duty::Settle),
            ("post", "stop") => {
                let others: BTreeSet<_> =
                    self.stop.iter().filter(|node| *node != me).cloned().collect();
                (!others.is_empty()).then_some(Duty::Forget(others))
            }
            _ => None,
        }
    }
}
