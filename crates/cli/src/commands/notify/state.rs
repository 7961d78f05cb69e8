//! What is known of the cluster's quorum, and what is new about it.

use std::fmt;
use std::sync::Arc;

use corosync_cmap::NodeId;
use serde_json::{Value, json};
use tokio::process::Command;
use votequorum::{Error, QuorumView, Reason};

use crate::model::state::Config;
use crate::util::explain;

/// What is known at one time.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    /// This node, from the time on when corosync was there first.
    pub(super) local: Option<NodeId>,
    pub(super) config: Arc<Config>,
    pub(super) quorum: Quorum,
}

/// The quorum, or why it is unknown.
#[derive(Clone, Debug, Default)]
pub(super) enum Quorum {
    Known(Arc<QuorumView>),
    /// corosync answers, but has no current decision.
    Undecided(Reason),
    /// There is no connection, for this reason.
    Lost(Error),
    /// This program is exiting.
    Exiting,
    /// corosync does not answer, or has not yet.
    #[default]
    Silent,
}

/// A state, and what is new about it.
#[derive(Debug)]
pub(super) struct News<'a> {
    pub(super) state: &'a State,
    reason: &'static str,
}

impl State {
    /// What is new since another state, or since the start; `None` if nothing is.
    pub(super) fn since(&self, before: Option<&Self>) -> Option<News<'_>> {
        let reason = match before {
            None => "start",
            Some(before) => self.quorum.reason(&before.quorum)?,
        };
        Some(News { state: self, reason })
    }

    fn local_name(&self) -> Option<String> {
        self.local.map(|id| self.config.name(id))
    }

    /// The names of the members, one word each.
    fn names(&self, view: &QuorumView) -> String {
        words(view, |id| self.config.name(*id).replace(' ', r"\x20"))
    }
}

/// A word for each member.
fn words(view: &QuorumView, word: impl Fn(&NodeId) -> String) -> String {
    view.members.iter().map(word).collect::<Vec<_>>().join(" ")
}

impl Quorum {
    fn reason(&self, before: &Self) -> Option<&'static str> {
        match (before.view(), self) {
            (Some(before), Self::Known(now)) if before.quorate == now.quorate => {
                if now.missed_rings > before.missed_rings {
                    Some("missed")
                } else {
                    (now.ring_id != before.ring_id).then_some("membership")
                }
            }
            (_, Self::Known(_)) => Some("quorum"),
            (_, Self::Exiting) => Some("exit"),
            (None, _) => None,
            (_, Self::Undecided(_)) => Some("undecided"),
            (_, Self::Lost(_)) => Some("lost"),
            (_, Self::Silent) => Some("silent"),
        }
    }

    fn view(&self) -> Option<&QuorumView> {
        match self {
            Self::Known(view) => Some(view),
            Self::Undecided(_) | Self::Lost(_) | Self::Exiting | Self::Silent => None,
        }
    }

    pub(super) fn is_quorate(&self) -> bool {
        self.view().is_some_and(|view| view.quorate)
    }

    fn as_word(&self) -> &'static str {
        match self.view() {
            Some(view) if view.quorate => "yes",
            Some(_) => "no",
            None => "unknown",
        }
    }
}

impl News<'_> {
    /// Sets the environment of a command. What is not known is empty.
    pub(super) fn tell(&self, command: &mut Command) {
        let (state, view) = (self.state, self.state.quorum.view());
        let local = state.local.map(|id| id.to_string());
        let local_name = state.local_name();
        let members = view.map(|view| words(view, ToString::to_string));
        command
            .env("QUORATE", state.quorum.as_word())
            .env("REASON", self.reason)
            .env("NODE_ID", local.unwrap_or_default())
            .env("NODE_NAME", local_name.unwrap_or_default())
            .env("MEMBERS", members.unwrap_or_default())
            .env("MEMBER_NAMES", view.map(|view| state.names(view)).unwrap_or_default())
            .env("RING_ID", view.map(|view| view.ring_id.to_string()).unwrap_or_default());
    }

    pub(super) fn to_json(&self) -> Value {
        let (state, view) = (self.state, self.state.quorum.view());
        json!({
            "event": "state",
            "quorate": state.quorum.as_word(),
            "reason": self.reason,
            "node_id": state.local.map(NodeId::get),
            "node_name": state.local_name(),
            "members": view.map(|view| view.members.iter().map(|id| id.get()).collect::<Vec<_>>()),
            "ring_id": view.map(|view| view.ring_id.to_string()),
        })
    }
}

/// A line for people.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.quorum {
            Quorum::Known(view) => {
                let not = if view.quorate { "" } else { "NOT " };
                write!(f, "{not}quorate: ring {}, members {}", view.ring_id, self.names(view))
            }
            Quorum::Undecided(reason) => write!(f, "unknown: {reason}"),
            Quorum::Exiting => f.write_str("unknown: exiting"),
            Quorum::Lost(error) => write!(f, "unknown: {}", explain::text(error)),
            Quorum::Silent => f.write_str("unknown: no recent reply from corosync"),
        }
    }
}
