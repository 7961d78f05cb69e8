//! What the supervisors of a cluster tell each other through a corosync process group.
//!
//! A report is one line: `NODE ADDRESS ROLE [LEDGER [DETAILS]]`. The details are a JSON object.
//! A node without a ledger sends none.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ledger::{Ledger, Names};

/// The state of one node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Report {
    pub(crate) node: String,
    /// Where its daemon listens for secondaries.
    pub(crate) address: String,
    pub(crate) role: Role,
    /// The newest ledger it has stored.
    pub(crate) ledger: Option<Ledger>,
    pub(crate) details: Option<Details>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Role {
    None,
    Primary,
    /// It has all data of the primary of this epoch.
    Secondary(u64),
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub(crate) struct Details {
    /// See [`Stored`](crate::store::Stored).
    pub(crate) outdated: bool,
    /// See [`Stored`](crate::store::Stored).
    pub(crate) learner: bool,
    /// See [`Mark::Current`](crate::daemon::Mark::Current).
    pub(crate) current: bool,
    /// See [`Mark::Paused`](crate::daemon::Mark::Paused).
    pub(crate) paused: bool,
    /// Its daemon runs, and is not about to stop.
    pub(crate) ready: bool,
    /// Its last attempt to follow the primary failed, or its daemon has fallen silent. A new primary
    /// does not wait for it.
    pub(crate) refused: bool,
    /// It can lose its role without taking writes. A secondary says so only once it knows of the
    /// handover, or else it would rank behind those that do.
    pub(crate) closed: bool,
    pub(crate) followed: Position,
    /// It asks the primary for admission.
    pub(crate) ticket: Option<u64>,
    /// Its daemon is connecting to the primary, or copying.
    pub(crate) copying: bool,
    /// Of a primary: it is closed, and drops its role once the secondaries are.
    pub(crate) yielding: bool,
    /// Of a primary: the secondaries in its daemon's status.
    pub(crate) connected: Names,
    /// Of a primary: the tickets it has accepted.
    pub(crate) admitted: BTreeMap<String, u64>,
    /// Of a primary: the nodes whose copies have failed, and are retried with a backoff.
    pub(crate) failing: Names,
    /// See [`Mark::CannotOpen`](crate::daemon::Mark::CannotOpen).
    pub(crate) cannot_open: bool,
}

/// Until when a node had every write of the primary. The HA API has no transaction id to compare.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Position {
    epoch: u64,
    /// Milliseconds since the Unix epoch.
    until: u64,
}

impl Position {
    /// Nodes that notice the same event differ by less than this.
    pub(crate) const TOLERANCE: Duration = Duration::from_millis(250);

    pub(crate) fn at(epoch: u64, time: Duration) -> Self {
        Self { epoch, until: Self::milliseconds(time) }
    }

    /// Of a node that still follows, or did so until the primary had closed. It needs no clock.
    pub(crate) fn end_of(epoch: u64) -> Self {
        Self { epoch, until: u64::MAX }
    }

    /// Of a primary that was paused. Nobody has seen until when it took writes, or which secondaries
    /// have them.
    pub(crate) fn unknown(epoch: u64) -> Self {
        Self { epoch, until: u64::MAX - 1 }
    }

    pub(crate) fn is_unknown(self) -> bool {
        self == Self::unknown(self.epoch)
    }

    /// The time since the Unix epoch.
    pub(crate) fn time(self) -> Duration {
        Duration::from_millis(self.until)
    }

    pub(crate) fn milliseconds(time: Duration) -> u64 {
        time.as_millis().try_into().unwrap_or(u64::MAX)
    }

    pub(crate) fn is_of(self, ledger: Option<&Ledger>) -> bool {
        ledger.is_some_and(|ledger| ledger.epoch == self.epoch)
    }

    pub(crate) fn is_past(self, other: Self) -> bool {
        self.is_past_by(other, Self::TOLERANCE)
    }

    pub(crate) fn is_past_by(self, other: Self, margin: Duration) -> bool {
        let margin = other.until.saturating_add(Self::milliseconds(margin));
        (self.epoch, self.until) > (other.epoch, margin)
    }
}

impl Report {
    /// Whether it has details, and they satisfy `condition`.
    pub(crate) fn says(&self, condition: impl FnOnce(&Details) -> bool) -> bool {
        self.details.as_ref().is_some_and(condition)
    }

    /// The ledger under which the node is primary, if it is.
    pub(crate) fn leads(&self) -> Option<&Ledger> {
        let is_primary = self.role == Role::Primary && !self.says(|it| it.outdated);
        self.ledger.as_ref().filter(|ledger| is_primary && ledger.is_led_by(&self.node))
    }

    /// Whether a supervisor's report says that the node takes no writes.
    pub(crate) fn is_closed(&self) -> bool {
        match self.role {
            Role::Primary => false,
            Role::Secondary(_) => true,
            // A daemon without a role takes writes until its node is closed.
            Role::None => !self.says(|details| !details.closed),
        }
    }

    pub(crate) fn followed(&self) -> Position {
        match (&self.details, self.role) {
            (Some(details), _) => details.followed,
            (None, Role::Secondary(epoch)) => Position::end_of(epoch),
            (None, _) => Position::default(),
        }
    }

    /// Reads what `Display` writes.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (text, details) = text.split_at(text.find(" {").unwrap_or(text.len()));
        let mut words = text.splitn(4, ' ');
        let (node, address) = (words.next()?.to_owned(), words.next()?.to_owned());
        let role = match words.next()? {
            "none" => Role::None,
            "primary" => Role::Primary,
            role => Role::Secondary(role.strip_prefix("secondary:")?.parse().ok()?),
        };
        let ledger = words.next().map(str::parse).transpose().ok()?;
        let details = (!details.is_empty()).then(|| serde_json::from_str(details));
        Some(Self { node, address, role, ledger, details: details.transpose().ok()? })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.node, self.address)?;
        match self.role {
            Role::None => f.write_str("none")?,
            Role::Primary => f.write_str("primary")?,
            Role::Secondary(epoch) => write!(f, "secondary:{epoch}")?,
        }
        let Some(ledger) = &self.ledger else { return Ok(()) };
        write!(f, " {ledger}")?;
        let Some(details) = &self.details else { return Ok(()) };
        // Operators see these lines, so defaults are left out.
        let (mut json, defaults) =
            (serde_json::json!(details), serde_json::json!(Details::default()));
        if let Some(fields) = json.as_object_mut() {
            fields.retain(|name, value| defaults.get(name) != Some(value));
        }
        write!(f, " {json}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_read_as_it_was_written() {
        for line in [
            "n1 10.0.0.1 none",
            "n1 10.0.0.1 primary v1 epoch=7 seq=3 primary=n1 isr=n1,n2",
            "n2 10.0.0.2 secondary:7 v1 epoch=7 seq=3 primary=n1 isr=n1,n2 {}",
            r#"n2 - none v1 epoch=7 seq=3 primary=- isr= origin=1f {"ready":true,"ticket":4}"#,
        ] {
            assert_eq!(Report::parse(line).unwrap().to_string(), line);
        }
        assert_eq!(Report::parse("n1 10.0.0.1 captain"), None);
        assert_eq!(Report::parse("n1"), None);
    }
}
