//! Error messages whose advice names this command's flags instead of the clients' settings.

use std::fmt::Display;

use qbipc::engine::{Error, Hint, Setting};

/// The message of an error, followed by its advice.
pub(crate) fn text(error: &Error) -> String {
    advised(error.message(), error.hint().and_then(of))
}

/// The advice of a hint; `None` if it concerns a setting that has no flag.
pub(crate) fn of(hint: Hint) -> Option<String> {
    let flag = match hint.setting() {
        None => return Some(hint.text().replace("corosync-cfgtool -R", "quorate reload")),
        Some(Setting::ServerUids) => "--server-uid",
        Some(Setting::ShmRoot) => "--shm-root",
        Some(Setting::CallTimeout) => "--timeout",
        Some(Setting::EventCapacity) => "--event-capacity",
        Some(_) => return None,
    };
    Some(format!("{} with {flag}", hint.text()))
}

pub(crate) fn advised(message: impl Display, advice: Option<String>) -> String {
    advice.map_or_else(|| message.to_string(), |advice| format!("{message}; {advice}"))
}
