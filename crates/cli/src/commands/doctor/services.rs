//! Who may connect, and which services answer.

use std::error::Error as _;

use qbipc::ConnectError;
use qbipc::engine::{Error, ErrorKind};

use super::answers::Answers;
use super::finding::{Check, Finding};
use super::nodes::mtu_test;
use super::remedy::Remedy;
use crate::model::state::Map;
use crate::util::explain;

/// Whether corosync lets this user in.
pub(crate) fn user(answers: &Answers) -> Option<Finding> {
    let (uid, gid) = (rustix::process::getuid(), rustix::process::getgid());
    let mut errors = answers.services().into_iter().filter_map(|(_, error)| error);
    if let Some(error) = errors.find(|error| error.kind() == ErrorKind::AccessDenied) {
        let what = format!("corosync does not authorize user {uid} with group {gid}");
        // This user cannot see what else a reload would change.
        let remedy = format!(
            "{}. As root, `quorate reload --dry-run` shows what a reload does",
            remedy(error)
        );
        return Some(Finding::problem(Check::User, what, remedy));
    }
    let (map, _) = answers.cmap.as_ref().ok()?;
    let others = match &let_in(map)[..] {
        [] => "no others".into(),
        others => others.join(", "),
    };
    let what = format!("user {uid} may connect; `uidgid` authorizes {others}");
    Some(Finding::ok(Check::User, what))
}

/// The users and groups that the configuration lets in, or a program that has written to cmap.
fn let_in(map: &Map) -> Vec<String> {
    let entries = ["uidgid.", "uidgid.config."].into_iter().flat_map(|prefix| map.below(prefix));
    let allowed = entries.filter(|(_, value)| value.as_integer() == Some(1));
    allowed
        .filter_map(|(key, _)| match key.split_once('.')? {
            ("uid", id) => Some(format!("user {id}")),
            ("gid", id) => Some(format!("group {id}")),
            _ => None,
        })
        .collect()
}

/// Which services answer. `is_running` says that corosync was seen to run, and not to be stopped.
pub(crate) fn services(answers: &Answers, is_running: bool) -> Vec<Finding> {
    let services = answers.services();
    let names = |failed: bool| {
        let names = services.iter().filter(|(_, error)| error.is_some() == failed);
        names.map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
    };
    let mut failed =
        services.iter().filter_map(|(name, error)| Some((*name, (*error)?))).peekable();
    let Some((_, first)) = failed.peek() else {
        return vec![Finding::ok(Check::Services, format!("{} answer", names(false)))];
    };
    if names(false).is_empty() {
        // For one reason, which is shown once.
        let what = format!("{} do not answer: {}", names(true), reason(first));
        let remedy = match first.is_timeout() {
            true if is_running => unresponsive_causes(),
            _ => remedy(first).into(),
        };
        return vec![Finding::problem(Check::Services, what, remedy)];
    }
    failed.map(|(name, error)| one(name, error, answers)).collect()
}

/// Why a corosync that runs may let no client in.
fn unresponsive_causes() -> Remedy {
    let address = "it has started with an address that this host lacks: correct any that `config` \
        reports, and restart corosync";
    let mtu = format!("the path MTU is too small: try {} with each node", mtu_test("ADDRESS"));
    Remedy::causes("possible causes", ["corosync is overloaded", address, &mtu])
}

/// A service that does not answer, while others do.
fn one(name: &str, error: &Error, answers: &Answers) -> Finding {
    let provider = answers.cmap.as_ref().ok().map(|(map, _)| map.text("quorum.provider"));
    match provider {
        Some(provider) if name == "votequorum" && provider != Some("corosync_votequorum") => {
            let provider = provider.unwrap_or("not set");
            Finding::problem(
                Check::Services,
                format!("votequorum is unavailable: `quorum.provider` is {provider}"),
                "set `provider: corosync_votequorum` in `quorum` of corosync.conf, and restart \
                 corosync. Until then every partition can count as quorate",
            )
        }
        _ if answers.is_suspended(error) => Finding::note(
            Check::Services,
            format!("{name} is suspended while the quorum is undecided"),
        ),
        _ => {
            let what = format!("{name} does not answer: {}", reason(error));
            Finding::problem(Check::Services, what, remedy(error))
        }
    }
}

fn connect_error(error: &Error) -> Option<&ConnectError> {
    error.source()?.downcast_ref()
}

fn reason(error: &Error) -> String {
    connect_error(error).map_or_else(|| error.message().to_string(), ToString::to_string)
}

fn remedy(error: &Error) -> String {
    error.hint().and_then(explain::of).unwrap_or_else(|| "see corosync's log".into())
}
