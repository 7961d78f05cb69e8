//! One test for each timer that no other test needs. Each test's name begins with its timer.

use super::cases::after;
use super::faults::Kind::*;
use super::faults::Setup;
use super::world::World;
use crate::outcome::Code;
use crate::parameters::Gate;
use crate::report::Position;
use crate::supervisor::protocol::{Request, Task};

impl World {
    fn task_count(&self, node: usize, task: &Task) -> usize {
        self.hosts[node].task_counts.get(task.name()).copied().unwrap_or(0)
    }

    fn has_logged(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.contains(text))
    }
}

/// A healthy cluster in which Pacemaker runs no action.
fn held(setup: Setup) -> World {
    let mut world = after(setup, &[]);
    world.is_held = true;
    world
}

#[test]
fn startup_leaves_a_primary_open_until_the_others_could_have_reported() {
    // No report arrives while the ring is broken.
    let mut world = after(Setup::NORMAL, &[(Unplug, 2, 0), (KillSupervisor, 0, 0)]);
    world.revive(0);
    world.run(2000);
    assert!(world.is_open(0));
    world.run(2000);
    assert!(!world.is_open(0));
}

#[test]
fn backoff_limits_the_retries_of_a_failing_task() {
    let open = Task::Open { writable: true };
    let mut world = after(Setup::STRICT, &[(BreakOpening, 0, 3000)]);
    let before = world.task_count(0, &open);
    world.run(10_000);
    assert!((5..=11).contains(&(world.task_count(0, &open) - before)));
}

#[test]
fn backlog_keeps_late_events_from_advancing_the_position() {
    let mut world = held(Setup::NORMAL);
    for fault in [(KillSupervisor, 0), (StopSupervisor, 1), (Reset, 1)] {
        world.inject(fault);
    }
    let lost_at = Position::at(1, world.clock(1).wall);
    world.run(5000);
    world.inject((ContinueSupervisor, 1));
    world.run(500);
    assert!(!world.hosts[1].disk.position.is_past(lost_at));
}

#[test]
fn poll_finds_a_crash_without_a_subscription() {
    let mut world = held(Setup::NORMAL);
    world.inject((RefuseEvents, 1));
    world.inject((KillSupervisor, 1));
    world.revive(1);
    world.run(2000);
    world.inject((Crash, 1));
    world.run(2000);
    assert_eq!(world.hosts[1].last_failure, "the daemon has ended");
}

#[test]
fn answer_ends_a_recurring_monitor_before_the_poll_times_out() {
    let mut world = held(Setup::NORMAL);
    world.inject((Hang, 1));
    let begun = world.now;
    world.expect(1, Request::Monitor, Code::Success, "");
    assert!(world.now - begun < 1500);
}

#[test]
fn merging_repairs_a_record_that_is_replaced_after_a_change_of_membership() {
    let faults = [(Standby, 2, 40_000), (Online, 2, 5000), (RestoreCib, 0, 3000)];
    assert!(after(Setup::NORMAL, &faults).is_healthy());
}

#[test]
fn takeover_waits_for_a_slow_check_of_the_database() {
    let mut world = after(Setup::NORMAL, &[(SlowDisk, 1, 0)]);
    world.switch_by_hand(1, true);
    for _ in 0..20 {
        world.expect(1, Request::Monitor, Code::Promoted, "");
        world.run(100);
    }
    world.run(20_000);
    assert_eq!((world.primary(), world.hosts[1].resource.fail_count), (Some(1), 0));
}

#[test]
fn handover_ends_although_a_secondary_never_closes() {
    let mut world = held(Setup::STRICT);
    world.inject((StopSupervisor, 1));
    world.expect(0, Request::Demote, Code::Success, "");
}

#[test]
fn removal_is_awaited_unless_the_primary_does_not_answer() {
    let mut world = held(Setup::STRICT);
    world.expect(1, Request::Leave, Code::Success, "");
    assert!(!world.hosts[1].disk.stored.ledger.as_ref().unwrap().in_sync.contains("n1"));
    world.inject((StopSupervisor, 0));
    world.expect(2, Request::Leave, Code::Success, "");
}

#[test]
fn stop_timeout_lets_the_node_follow_again() {
    let mut world = held(Setup::NORMAL);
    world.expect(1, Request::Leave, Code::Success, "");
    world.run(2000);
    assert!(!world.is_healthy());
    world.run(20_000);
    assert!(world.is_healthy());
}

#[test]
fn relaunch_avoids_a_start_between_a_demotion_and_a_stop() {
    let world = after(
        Setup { gate: Gate::Process, ..Setup::NORMAL },
        &[(Standby, 1, 3000), (Standby, 2, 3000), (Standby, 0, 5000)],
    );
    assert_eq!(world.task_count(0, &Task::Launch), 1);
}

#[test]
fn unlisted_ends_a_half_open_connection() {
    let faults = [(CutReplication(!0, !0), 1, 4500), (Heal, 0, 15_000)];
    assert!(after(Setup::STRICT, &faults).is_healthy());
}

#[test]
fn blocked_closes_a_primary_that_cannot_remove_a_stalled_secondary() {
    let faults = [(Standby, 2, 3000), (Pause(0), 1, 0), (CutReplication(!0, !0), 1, 50_000)];
    let mut world = after(Setup::STRICT, &faults);
    assert!(world.is_open(0) && !world.takes_writes());
    world.run(20_000);
    assert!(!world.is_open(0));
}

#[test]
fn score_of_a_secondary_stays_while_it_follows_a_new_primary() {
    let mut world = after(Setup::NORMAL, &[]);
    world.log.clear();
    for node in [1, 2, 0, 1, 2, 0] {
        world.inject((Move, node));
        world.run(3000);
    }
    assert!(!world.has_logged("set the promotion score"));
}

#[test]
fn score_lost_for_good_is_reported() {
    let mut world = held(Setup::NORMAL);
    for _ in 0..400 {
        world.hosts[1].resource.score = None;
        world.run(100);
    }
    assert!(world.hosts[1].resource.warning.contains("does not keep this node's promotion score"));
}

#[test]
fn recovery_suppresses_the_report_of_a_second_failure() {
    let mut world = held(Setup::NORMAL);
    world.expect(1, Request::Promote, Code::Failed, "n0 is primary");
    world.run(1000);
    world.inject((Crash, 1));
    world.run(20_000);
    assert_eq!(world.task_count(1, &Task::ReportFailure), 0);
}

#[test]
fn spare_that_is_missing_briefly_is_not_reported() {
    let mut world = after(Setup::STRICT, &[(Standby, 1, 3000)]);
    world.expect(0, Request::Probe, Code::Promoted, "");
}

#[test]
fn warning_with_a_transient_cause_is_not_shown() {
    let mut world = after(Setup::STRICT, &[(BreakOpening, 0, 0)]);
    assert!((0..50).any(|_| {
        world.run(100);
        world.has_logged("error: cannot open")
    }));
    world.repair();
    world.run(5000);
    assert!(!world.has_logged("warning:"));
}

#[test]
fn join_wait_keeps_the_in_sync_set_through_a_switchover() {
    let mut world = after(Setup::NORMAL, &[]);
    world.log.clear();
    world.inject((Move, 1));
    world.run(3000);
    assert!(world.is_healthy() && !world.has_logged("isr=n1 "));
}

#[test]
fn redundancy_that_is_missing_briefly_is_not_reported() {
    let mut world = after(Setup { copy: 7000, ..Setup::NORMAL }, &[(WipeDatabase, 1, 3000)]);
    world.expect(1, Request::Probe, Code::Success, "");
}
