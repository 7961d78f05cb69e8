//! Whether knet notices a failed link before the token is lost.

use super::adviser::Adviser;
use super::finding::{Check, Finding};
use crate::model::consequences::Edit;
use crate::model::state::{Running, SlowPings, knet_links};

pub(super) fn check(adviser: Adviser<'_>) -> Option<Finding> {
    let Running { map, config, .. } = adviser.running;
    let slow = SlowPings::in_use(map, config)?;
    let remedy = match slow.are_configured(map) {
        true => adviser.reload(
            Edit::RemovePingTimers,
            "remove `knet_ping_timeout` and `knet_ping_interval`, so that they follow the token timeout; ",
        ),
        false => adviser.reload(Edit::None, "a reload derives it from the token timeout again: "),
    };
    Some(match knet_links(config).len() > 1 && config.nodes.len() > 1 {
        true => {
            let what =
                format!("{slow}: if a link fails, the ring can break although another link works");
            Finding::problem(Check::Links, what, remedy)
        }
        false => {
            let what = format!("{slow}, which matters once two nodes have a second link");
            Finding::note(Check::Links, what).remedy(remedy)
        }
    })
}
