//! Whether corosync refuses to reload a file.

use super::Edit;
use crate::model::conf::{Checked, Outcome, Takes};
use crate::model::state::Running;
use crate::util::bytes::printable;

/// Whether corosync refuses a change, with the reason.
#[derive(Debug, Default)]
pub(crate) enum Refusal {
    #[default]
    No,
    Possible(String),
    Certain(String),
}

impl Refusal {
    /// A reload checks only part of what a start checks, and keeps the transport and the IP version.
    pub(super) fn of_reload(running: Running<'_>, file: &Checked, edit: &Edit) -> Self {
        let conf = match &file.conf {
            Ok(conf) => conf,
            Err(error) => return Self::Certain(error.clone()),
        };
        let kept = (running.transport(), running.ip_version());
        let is_accepted = matches!(file.test, Outcome::Accepted);
        let is_tested = is_accepted && (conf.transport(), conf.ip_version()) == kept;
        let broken_rule = conf.check_reload(kept.0, kept.1).err().filter(|_| !is_tested);
        let error = (file.test.reload_error().map(printable))
            .or_else(|| broken_rule.map(|error| error.to_string()))
            .or_else(|| file.host.error(conf, running.ip_version()));
        if let Some(error) = error {
            return Self::Certain(error);
        }

        let moved = || file.taking(Takes::Relink).filter(|difference| !edit.removes(difference));
        if let Some(change) = moved().find(|change| !change.is_uncertain) {
            return Self::Certain(format!("a link that is in use cannot change: {change}"));
        }
        if let Some(change) = moved().next() {
            return Self::Possible(format!("the address must stay the same: {change}"));
        }
        match &file.test {
            // A rule that only a start checks explains the rejection.
            Outcome::Rejected(_) if conf.check().is_err() => Self::No,
            Outcome::Rejected(_) => Self::Possible("`corosync -t` rejects the file".into()),
            Outcome::Accepted | Outcome::NotRun(_) => Self::No,
        }
    }
}

/// Whether the other members are sure to refuse a file that this node refuses.
///
/// They have their own key files and host names, and may use another address for an absent node.
pub(super) fn is_refused_by_all(running: Running<'_>, file: &Checked) -> bool {
    let Ok(conf) = &file.conf else { return true };
    let members = running.members();
    let moves_member = file
        .taking(Takes::Relink)
        .any(|change| change.is_edit && change.node.is_none_or(|node| members.contains(&node)));
    members.len() == 1
        || moves_member
        || conf.check_reload(running.transport(), running.ip_version()).is_err()
}
