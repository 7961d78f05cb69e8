//! Whom corosync would authorize after a reload.

use std::collections::BTreeSet;
use std::fs;

use quorate_codec::cmap::conf::{Conf, NamedUser};

use super::file::{self, File};
use crate::model::state::Running;
use crate::util::output::join;

const PREFIX: &str = "uidgid.config.";

/// Returns the entries of `conf` and of `uidgid.d`, such as `uid.1000`.
///
/// It leaves out what it cannot read or resolve, which then looks like a removal.
pub(super) fn authorized(file: &File, conf: &Conf) -> BTreeSet<String> {
    let mut conf = conf.clone();
    let entries = fs::read_dir(file.installed.with_file_name("uidgid.d")).into_iter().flatten();
    for bytes in entries.flatten().filter_map(|entry| file::read(&entry.path()).ok()) {
        // `corosync -t` reports a malformed file.
        let _included = conf.include_users(&bytes);
    }
    conf.resolve_users(|user| id_of(file, user));
    conf.settings().filter_map(|(key, _)| Some(key.as_str().strip_prefix(PREFIX)?.into())).collect()
}

fn id_of(file: &File, user: &NamedUser) -> Option<u32> {
    let path = file.locate(if user.kind == "uid" { "/etc/passwd" } else { "/etc/group" })?;
    let database = file::read(&path).ok()?;
    let database = String::from_utf8_lossy(&database);
    let line = database.lines().find(|line| line.split(':').next() == Some(&user.name))?;
    line.split(':').nth(2)?.parse().ok()
}

/// Says what to check if a reload may lock out a user or a group.
pub(super) fn doubt(authorized: &BTreeSet<String>, running: Running<'_>) -> Option<String> {
    let now = running.map.below(PREFIX).map(|(entry, _)| entry);
    let removed = Vec::from_iter(now.filter(|entry| !authorized.contains(*entry)));
    (!removed.is_empty()).then(|| {
        format!(
            "whether a program needs `uidgid` for {}: no file seems to list it any more, so check \
             that nothing connects as that user or group",
            join(removed.iter().map(|entry| entry.replace('.', " ")), " and ")
        )
    })
}
