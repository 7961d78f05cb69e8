//! Checks a remedy before it is given.

use crate::conf::Checked;
use crate::consequences::{Change, Edit, Refusal, Running, predict};
use crate::output::join;

/// How every remedy that needs a reload ends. Each member reloads its own file.
pub(super) const RELOAD: &str = "copy the file to all nodes and run `quorate reload`";

/// Turns an action into a remedy that is safe to follow.
#[derive(Clone, Copy)]
pub(super) struct Adviser<'a> {
    pub(super) running: Running<'a>,
    /// `None` if this user cannot read corosync.conf.
    pub(super) file: Option<&'a Checked>,
}

impl Adviser<'_> {
    /// The remedy for an `action` that makes `edit` in corosync.conf and reloads it.
    pub(super) fn reload(&self, edit: &Edit, action: &str) -> String {
        self.advise(Change::Reload(self.file, edit), action)
    }

    /// The remedy for an `action` that restarts corosync.
    pub(super) fn restart(&self, action: &str) -> String {
        self.advise(Change::Restart(self.file), action)
    }

    /// Returns `action` with its costs, or what has to happen instead.
    pub(super) fn advise(&self, change: Change<'_>, action: &str) -> String {
        self.check(change, action).unwrap_or_else(|instead| instead)
    }

    /// Like [`advise`](Self::advise), but fails if `action` is withheld.
    pub(super) fn check(&self, change: Change<'_>, action: &str) -> Result<String, String> {
        let consequences = predict(self.running, change);
        let refusal = match &consequences.refusal {
            Refusal::Certain(reason) | Refusal::Possible(reason) => Some(reason),
            Refusal::No => None,
        };
        if let Some(obstacle) = consequences.obstacles(self.running).first() {
            return Err(format!("do not apply this corosync.conf: {obstacle}"));
        }
        if let Some(reason) = consequences.start_error.as_ref().or(refusal) {
            return Err(format!("first fix corosync.conf: {reason}"));
        }
        if consequences.endangers_missing_nodes() {
            return Err(format!(
                "first let {} join: until then, the fix could leave two partitions quorate",
                self.running.names(&consequences.missing)
            ));
        }
        let mut remedy = action.to_owned();
        if consequences.endangers_removed_nodes() {
            // They can never join, so this cannot wait for them.
            let removed = join(&consequences.removed, ", ");
            remedy = format!(
                "first make sure that corosync is stopped on the removed nodes ({removed}); {remedy}"
            );
        }
        let costs = consequences.costs(self.running);
        if !costs.is_empty() {
            remedy += &format!(". Cost: {}", costs.join("; "));
        }
        if matches!(change, Change::Reload(None, _) | Change::Restart(None)) {
            remedy += ". That also applies any other change in the file, which was not read: \
                `quorate reload --dry-run` shows them";
        }
        Ok(remedy)
    }

    /// Whether corosync.conf is fit to be copied to another node, as far as this user can tell.
    pub(super) fn is_file_sound(&self) -> bool {
        let consequences = predict(self.running, Change::Restart(self.file));
        consequences.start_error.is_none() && consequences.obstacles(self.running).is_empty()
    }
}
