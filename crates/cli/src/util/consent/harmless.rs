//! The changes that never need consent.
#![expect(clippy::disallowed_methods, reason = "each of these is known to be harmless")]

use bytes::Bytes;
use corosync_cfg::Admin;
use corosync_cmap::{Cleared, Stats};
use corosync_cpg::{Events, Member};
use qbipc::engine::{self, Error};
use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::{Request, Votequorum};
use votequorum::ExtraInfo;

pub(crate) async fn reopen_log_files(admin: &Admin) -> Result<(), Error> {
    admin.reopen_log_files().await
}

pub(crate) async fn clear_statistics(stats: &Stats, what: Cleared) -> Result<(), Error> {
    stats.clear(what).await
}

/// Joins a group whose name belongs to this program.
pub(crate) async fn join_own_group(
    client: &corosync_cpg::Client,
    name: &str,
) -> Result<(Member, Events), Error> {
    client.join(format!("quorate-{name}")).await
}

/// corosync only passes this on.
pub(crate) async fn set_extra_info(all: ExtraInfo<'_>, info: Bytes) -> Result<(), Error> {
    all.set(info).await
}

/// Waits until corosync has answered the earlier requests of `client`, even a deferred registration.
pub(crate) async fn wait_for_replies(client: &engine::Client<Votequorum>) -> Result<(), Error> {
    client.send_before_exit(Request::GetInfo(GetInfo { node: None })).await
}
