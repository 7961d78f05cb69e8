//! The watchdog of the guide.

use std::time::Duration;

use corosync_cpg::Address;
use corosync_cpg::view::{Cause, Status, Watch};
use tokio::time::timeout;

/// Calls `kill` for the members that have stalled the group for `limit`.
pub(super) async fn watchdog(
    mut watch: Watch,
    limit: Duration,
    mut kill: impl FnMut(Address),
) -> Result<(), Cause> {
    loop {
        let seen = watch.wait_for(|state| matches!(state.status, Status::Stalled(_))).await?.status;
        let change = timeout(limit, watch.wait_for(|state| state.status != seen)).await;
        if let (Err(_), Status::Stalled(members)) = (change, seen) {
            members.into_iter().for_each(&mut kill);
        }
    }
}
