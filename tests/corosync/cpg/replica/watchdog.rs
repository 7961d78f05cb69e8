//! The watchdog of the guide.

use std::collections::BTreeMap;
use std::time::Duration;

use corosync_cpg::Address;
use corosync_cpg::view::{Cause, Status, Watch};
use tokio::time::timeout;

/// Calls `kill` once for each member that has stalled the group for `limit`.
pub(super) async fn watchdog(
    mut watch: Watch,
    limit: Duration,
    mut kill: impl FnMut(Address),
) -> Result<(), Cause> {
    const TICK: Duration = Duration::from_millis(100);
    loop {
        watch.wait_for(|state| matches!(state.status, Status::Stalled(_))).await?;
        let mut totals = BTreeMap::<Address, Duration>::new();
        // Only `Serving` ends a stall. Lost packets interrupt it with `RingBroken`.
        while timeout(TICK, watch.wait_for(|state| state.status.is_serving())).await.is_err() {
            let Status::Stalled(members) = watch.now().status else { continue };
            totals.retain(|member, _| members.contains(member));
            for member in members {
                let total = totals.entry(member).or_default();
                if (*total..*total + TICK).contains(&limit) {
                    kill(member);
                }
                *total += TICK;
            }
        }
    }
}
