//! Whatever becomes of a client, the daemon serves the others.
//!
//! A daemon that waits for one client serves no other meanwhile: see `quorate_tests::watched`.

mod dropped;
mod killed;
mod unanswered;

use crate::votequorum::support::on_live_daemons;

on_live_daemons!(
    calls_dropped_and_aborted,
    processes_killed,
    killed_before_its_first_answer,
    gone_before_its_first_answer,
    gone_before_its_first_event,
    runtime_gone_before_its_first_answer,
);

mod cases {
    pub(super) use super::dropped::calls_dropped_and_aborted;
    pub(super) use super::killed::{killed_before_its_first_answer, processes_killed};
    pub(super) use super::unanswered::{
        gone_before_its_first_answer, gone_before_its_first_event,
        runtime_gone_before_its_first_answer,
    };
}
