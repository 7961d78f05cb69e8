//! Whether all members run the same configuration.

use std::collections::BTreeMap;

use super::adviser::Adviser;
use super::finding::{Check, Finding};
use super::remedy::Action;
use crate::model::consequences::Edit;
use crate::util::output::join;

pub(super) fn check(adviser: Adviser<'_>) -> Vec<Finding> {
    let config = adviser.running.config;
    let mut findings = Vec::new();
    if config.has_reload_failed {
        let what = match &config.reload_error {
            Some(message) => format!("the last reload could not be applied: {message}"),
            None => "the last reload was refused".into(),
        };
        let mut remedy = adviser.reload(Edit::None, "once that is fixed, ");
        if remedy.action == Some(Action::Later(Check::Config)) {
            remedy.text = "the next reload that succeeds clears this, so see to corosync.conf as \
                described above"
                .into();
        }
        let remedy = remedy.after("look for the cause in `journalctl -u corosync`; ");
        findings.push(Finding::problem(Check::Config, what, remedy));
    }
    let mut versions: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for node in config.nodes.iter().filter(|node| node.is_member()) {
        versions.entry(node.config_version.unwrap_or(0)).or_default().push(config.name(node.id));
    }
    if adviser.running.has_several_versions() {
        let versions =
            versions.iter().map(|(version, names)| format!("{version} on {}", names.join(", ")));
        let what = format!("config_version differs: {}", join(versions, "; "));
        let mut remedy =
            adviser.reload(Edit::None, "a node that restarts with an older version can exit: ");
        if remedy.changes_cluster() {
            remedy.text += ". A member that keeps its version may have refused the file: run \
                `quorate doctor` there";
        }
        findings.push(Finding::problem(Check::Config, what, remedy));
    } else if let (Some(version), true) = (config.version, findings.is_empty()) {
        findings
            .push(Finding::ok(Check::Config, format!("all members have config_version {version}")));
    }
    findings
}
