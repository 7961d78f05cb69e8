//! Fixed scenarios for availability and messages, which the random schedules do not check.

use confd_ha::{ErrorCode, HaEvent};
use quorate_tests::thorough::sample;

use super::administration::PROMOTION;
use super::confd::Role;
use super::faults::Kind::{self, *};
use super::faults::{NoQuorum, Schedule, Setup};
use super::world::{Time, World};
use crate::outcome::{Code, Outcome};
use crate::parameters::Gate;
use crate::supervisor::protocol::{Event, Request};

/// Injects each fault into a healthy cluster, and runs for the given time after it.
pub(super) fn after(setup: Setup, faults: &[(Kind, usize, Time)]) -> World {
    let mut world = World::new(setup, 1);
    for (kind, node, time) in faults {
        world.inject((*kind, *node));
        world.run(*time);
    }
    println!("{}", world.log.join("\n"));
    assert_eq!(world.violation, None);
    world
}

impl World {
    #[track_caller]
    pub(super) fn expect(&mut self, node: usize, request: Request, code: Code, text: &str) {
        let Outcome { code: found, reason } = self.ask(node, request).unwrap();
        assert!(found == code && reason.contains(text), "{found:?} {reason}");
    }

    /// Runs for `time`, and returns for how long no writes were taken.
    pub(super) fn outage(&mut self, time: Time) -> Time {
        let step = |_| {
            self.run(100);
            if self.takes_writes() { 0 } else { 100 }
        };
        (0..time / 100).map(step).sum()
    }

    #[track_caller]
    pub(super) fn expect_no_loss(mut self) {
        self.finish();
        assert_eq!((self.lost().count(), &self.violation), (0, &None));
    }
}

#[test]
fn a_planned_switchover_loses_nothing() {
    let normal = Setup::NORMAL;
    for setup in [
        normal,
        Setup::STRICT,
        Setup { gate: Gate::Process, ..normal },
        Setup { managed: false, ..normal },
    ] {
        let world = after(setup, &[(Move, 1, 6000), (Move, 2, 6000), (Standby, 2, 6000)]);
        assert!(world.takes_writes() && world.primary() != Some(2), "{setup:?}");
        world.expect_no_loss();
    }
}

#[test]
fn a_slow_daemon_start_does_not_delay_a_failover() {
    for setup in [Setup::NORMAL, Setup::STRICT, Setup { managed: false, ..Setup::NORMAL }] {
        for (kind, node) in [(Move, 1), (Crash, 0), (Standby, 0), (WipeDatabase, 0)] {
            let world = after(Setup { launch: 12_000, ..setup }, &[(kind, node, 2000)]);
            assert!(world.takes_writes() && world.primary() != Some(0), "{kind:?}, {setup:?}");
        }
    }
}

#[test]
fn the_cluster_takes_writes_while_one_fault_lasts() {
    for setup in [Setup::NORMAL, Setup::STRICT] {
        for kind in [Unplug, Isolate, Hang, CutReplication(!0, 0), Standby, KillSupervisor] {
            for (nodes, node) in sample(3, [(3, 0), (3, 1), (2, 0), (2, 1)]) {
                let world = after(Setup { nodes, ..setup }, &[(kind, node, 40_000)]);
                assert!(world.takes_writes(), "{kind:?} on n{node} of {nodes}, {setup:?}");
            }
        }
    }
}

#[test]
fn a_node_that_is_behind_is_not_promoted() {
    let faults = [(KillSupervisor, 0, 10), (Reset, 1, 3000), (Unplug, 0, 20_000)];
    assert_eq!(after(Setup::NORMAL, &faults).primary(), Some(2));
}

#[test]
fn a_node_that_is_behind_is_not_promoted_when_the_better_node_crashes_during_promotion() {
    let faults = [(KillSupervisor, 0, 10), (Reset, 1, 3000), (Unplug, 0, 0)];
    let mut world = after(Setup { launch: 12_000, ..Setup::NORMAL }, &faults);
    assert!((0..10_000).any(|_| {
        world.run(2);
        world.hosts[2].disk.stored.ledger.as_ref().is_some_and(|ledger| ledger.is_led_by("n2"))
    }));
    world.inject((Crash, 2));
    world.run(20_000);
    assert_eq!(world.primary(), Some(2));
}

#[test]
fn a_service_that_restarts_blank_before_the_subscription_is_noticed() {
    for delay in sample(10, (0..600).step_by(10)) {
        let faults = [(Crash, 0, delay), (WipeDatabase, 0, 20), (PowerLoss, 1, 22_000)];
        after(Setup { nodes: 2, managed: false, ..Setup::STRICT }, &faults).expect_no_loss();
    }
}

#[test]
fn a_blank_or_stale_node_needs_an_operator() {
    let faults =
        [(Standby, 1, 2000), (Standby, 2, 2000), (WipeDatabase, 0, 0), (Online, 1, 20_000)];
    let mut world = after(Setup::NORMAL, &faults);
    assert_eq!(world.primary(), None);
    world.expect(0, Request::Probe, Code::Degraded, "blank");
    world.expect(1, Request::Probe, Code::Degraded, "not in the in-sync set");
    world.expect(1, Request::Promote, Code::Failed, "not in the in-sync set");
    world.expect(0, Request::Force("n9".into()), Code::Failed, "n9 has not reported");
    world.expect(0, Request::Force("n1".into()), Code::Success, "");
    world.run(3000);
    assert!(world.takes_writes());
    world.expect(0, Request::Force("n0".into()), Code::Failed, "n1 is primary");
}

#[test]
fn a_forced_primary_stays_when_the_lost_nodes_return() {
    let moves = [(Move, 2, 3000), (Move, 0, 3000), (Move, 2, 3000), (Move, 1, 0)];
    let faults = [&[(Unplug, 1, 15_000)], &moves[..], &[(Disaster, 1, 5000)]].concat();
    let mut world = after(Setup::NORMAL, &faults);
    assert!(world.takes_writes());
    world.preferred = None;
    world.repair();
    world.run(10_000);
    assert!(world.is_healthy() && world.primary() == Some(1));
    world.expect_no_loss();
}

#[test]
fn a_node_of_another_cluster_neither_wins_nor_is_overwritten() {
    let mut world = after(Setup::NORMAL, &[(Unplug, 2, 15_000)]);
    let disk = &mut world.hosts[2].disk;
    disk.stored.ledger = "v1 epoch=99 seq=0 primary=n2 isr=n2 origin=1".parse().ok();
    (disk.stored.sole, disk.data) = (true, [0].into());
    world.repair();
    world.run(20_000);
    world.expect(2, Request::Probe, Code::Degraded, "another history");
    assert!(world.primary() == Some(0) && world.hosts[2].disk.data.contains(&0));
    world.expect(2, Request::Discard, Code::Success, "");
    world.expect_no_loss();
}

#[test]
fn a_second_bootstrap_does_not_overwrite_a_stale_survivor() {
    let faults = [(Standby, 1, 3000), (Unplug, 1, 0), (Reinstall, 0, 0), (Disaster, 0, 3000)];
    let mut world = after(Setup { nodes: 2, ..Setup::NORMAL }, &faults);
    world.repair();
    world.run(10_000);
    world.expect(1, Request::Probe, Code::Degraded, "another history");
}

#[test]
fn a_reinstalled_node_does_not_count_as_in_sync() {
    let setup =
        Setup { managed: false, tick: 1000, detection: 3600, fencing: 25_000, ..Setup::NORMAL };
    let faults = vec![(0, (Unplug, 1)), (12_846, (Standby, 0)), (70_146, (Reinstall, 2))];
    let world = World::play(&Schedule { seed: 2367, setup, faults, aftermath: 26_570 });
    assert_eq!(world.violation, None);
}

#[test]
fn an_always_open_primary_starts_as_the_only_in_sync_node() {
    let mut world = World::new(Setup { stays_open: true, ..Setup::NORMAL }, 1);
    world.inject((Unplug, 0));
    let primary = (0..10_000).find_map(|_| {
        world.run(2);
        world.primary()
    });
    let primary = primary.unwrap();
    assert!(world.is_open(primary));
    assert_eq!(world.hosts[primary].disk.stored.ledger.as_ref().unwrap().in_sync.len(), 1);
    world.expect_no_loss();
}

#[test]
fn a_replaced_supervisor_ends_a_copy_before_it_orders_another() {
    let faults = [(WipeDatabase, 1, 45_000), (Hang, 1, 0), (KillSupervisor, 1, 0)];
    let mut world = after(Setup { copy: 60_000, ..Setup::STRICT }, &faults);
    // Its first status says nothing about the copy, and Pacemaker does not intervene.
    world.is_held = true;
    world.revive(1);
    world.run(11_000);
    world.hosts[1].daemon.as_mut().unwrap().hung = false;
    world.run(3000);
    assert!(world.log.iter().any(|line| line.ends_with("n1: drop the role")));
    assert_eq!((world.role(1), &world.violation), (Some(Role::Copying), &None));
}

#[test]
fn a_promotion_waits_for_the_report_of_every_member() {
    let mut world = after(Setup::NORMAL, &[(StopSupervisor, 2, 0), (KillSupervisor, 1, 0)]);
    world.is_held = true;
    world.inject((Crash, 0));
    world.revive(1);
    world.expect(1, Request::Promote, Code::Failed, "report has not been read");
}

#[test]
fn a_supervisor_that_hangs_in_maintenance_and_blocks_a_promotion_is_reported() {
    let faults =
        [(Maintain(0), 1, 0), (StopSupervisor, 1, 0), (Standby, 2, 10_000), (Unplug, 0, 0)];
    let mut world = after(Setup::NORMAL, &faults);
    world.inject_all(&[(0, (Online, 2)), (0, (PowerOn, 0))]);
    world.run(60_000);
    assert_eq!(world.primary(), None);
    let warning = &world.hosts[0].resource.warning;
    assert!(warning.contains("a supervisor does not report"), "{warning}");
}

#[test]
fn an_upgraded_cluster_learns_to_recognize_foreign_nodes() {
    let mut world = after(Setup::NORMAL, &[(Blackout, 0, 0)]);
    for host in &mut world.hosts {
        host.disk.cib.1 = "v1 epoch=7 seq=3 primary=n0 isr=n0,n1,n2".parse().ok();
        host.disk.stored.ledger.clone_from(&host.disk.cib.1);
    }
    world.finish();
    world.run(1000);
    world.inject((Unplug, 2));
    world.run(20_000);
    world.hosts[2].disk.stored.ledger = "v1 epoch=99 seq=0 primary=n2 isr=n2".parse().ok();
    world.repair();
    world.run(10_000);
    world.expect(2, Request::Probe, Code::Degraded, "another history");
    assert!(world.takes_writes());
}

#[test]
fn a_node_that_was_removed_does_not_count_as_the_fenced_peer() {
    let mut world = after(Setup { nodes: 2, fencing: 25_000, ..Setup::STRICT }, &[]);
    world.expect(0, Request::Stopped(["n9".into()].into()), Code::Success, "");
    world.inject((Isolate, 0));
    world.run(15_000);
    assert!(!world.takes_writes());
}

#[test]
fn a_switchover_by_hand_is_adopted() {
    let world = after(Setup::NORMAL, &[(SwitchByHand, 1, 10_000)]);
    assert!(world.is_healthy());
    world.expect_no_loss();
}

#[test]
fn lost_redundancy_and_an_unsafe_tick_are_reported() {
    let mut world = after(Setup::NORMAL, &[(CutReplication(!0, !0), 0, 40_000)]);
    world.expect(0, Request::Probe, Code::DegradedPromoted, "n1 is not connected to port 4569");
    world.expect(1, Request::Probe, Code::Degraded, "n0 at n0 port 4569: CONFD_ERR_HA_CONNECT");
    world.finish();
    world.expect(0, Request::Probe, Code::Promoted, "");
    world.expect(1, Request::Probe, Code::Success, "");
    after(Setup { tick: 1000, ..Setup::NORMAL }, &[]).expect(
        0,
        Request::Probe,
        Code::DegradedPromoted,
        "PT5S",
    );
}

#[test]
fn a_long_copy_is_reported_and_not_restarted() {
    let mut world = after(Setup { copy: 60_000, ..Setup::NORMAL }, &[(WipeDatabase, 1, 55_000)]);
    world.expect(1, Request::Probe, Code::Degraded, "is being copied");
    world.run(8000);
    assert!(world.is_healthy());
}

#[test]
fn only_a_refusal_before_the_copy_leaves_the_database_complete() {
    use ErrorCode::{BadState, HaBadToken, HaClosed, HaConnect, HaWithUpgrade};
    for code in [HaConnect, HaBadToken, BadState, HaWithUpgrade, HaClosed] {
        let mut world = after(Setup::NORMAL, &[(Reset, 1, 5), (CutReplication(!0, !0), 1, 1000)]);
        assert!(world.role(1) == Some(Role::Copying) && world.hosts[1].disk.stored.outdated);
        world.handle(1, Event::Ha(HaEvent::BeSecondaryResult(Err(code))), 0);
        world.run(200);
        assert_eq!(world.hosts[1].disk.stored.outdated, code == HaClosed, "{code}");
        if code == HaBadToken {
            world.expect(1, Request::Probe, Code::Degraded, "the same token");
        }
    }
}

#[test]
fn a_primary_below_min_in_sync_is_closed() {
    let mut world =
        after(Setup { nodes: 2, min_in_sync: 1, ..Setup::STRICT }, &[(Unplug, 1, 20_000)]);
    assert!(world.checker.writes.keys().all(|id| world.hosts[1].disk.data.contains(id)));
    world.expect(0, Request::Probe, Code::DegradedPromoted, "0 of 1");
}

#[test]
fn a_hung_primary_is_replaced_only_after_two_late_answers() {
    for (pause, primary_stays) in [(4000, true), (7000, false)] {
        let mut world = after(Setup::NORMAL, &[(Hang, 0, 0)]);
        world.ask(0, Request::Probe);
        world.run(pause);
        world.hosts[0].daemon.iter_mut().for_each(|daemon| daemon.hung = false);
        world.finish();
        assert_eq!(world.primary() == Some(0), primary_stays);
    }
}

#[test]
fn a_replaced_supervisor_does_not_disturb_clients() {
    for node in [0, 1] {
        let mut world = after(Setup::NORMAL, &[(KillSupervisor, node, 0)]);
        for _ in 0..4000 {
            world.run(5);
            assert!(world.nodes().all(|node| world.is_open(node)));
        }
        assert!(world.is_healthy());
    }
}

#[test]
fn a_flushed_firewall_is_closed_again() {
    let mut world = after(Setup::STRICT, &[]);
    world.hosts[1].firewall_closed = false;
    world.run(2200);
    assert!(!world.is_open(1));
}

#[test]
fn a_firewall_that_was_saved_closed_is_opened_again() {
    assert!(after(Setup::NORMAL, &[(LoadFirewall, 0, 11_000)]).takes_writes());
}

#[test]
fn a_probe_restores_the_scores_that_pacemaker_has_forgotten() {
    for kind in [EraseAttributes, EraseFromCib] {
        let mut world = after(Setup::NORMAL, &[]);
        world.is_held = true;
        for node in world.nodes() {
            world.inject((kind, node));
            assert!(world.ask(node, Request::Probe).unwrap().reason.is_empty());
            assert!(world.hosts[node].resource.score.is_some(), "{kind:?}");
        }
        world.is_held = false;
        assert_eq!((world.outage(5000), world.primary()), (0, Some(0)), "{kind:?}");
    }
}

#[test]
fn the_supervisor_restores_forgotten_scores_without_a_probe() {
    let mut world = after(Setup::NORMAL, &[]);
    world.is_held = true;
    world.nodes().for_each(|node| world.inject((EraseFromCib, node)));
    world.run(11_000);
    assert!(world.is_healthy());
}

#[test]
fn in_sync_nodes_report_that_no_node_is_promoted() {
    let mut world = after(Setup::NORMAL, &[]);
    world.is_held = true;
    world.expect(0, Request::Demote, Code::Success, "");
    world.run(7000);
    world.expect(1, Request::Probe, Code::Success, "");
    world.run(1500);
    world.expect(1, Request::Probe, Code::Degraded, "no node is promoted");
}

#[test]
fn a_rolled_back_disk_does_not_overwrite_newer_data() {
    use NoQuorum::{Demote, Stop};
    for (kind, no_quorum) in [(RollBack, Demote), (RollBack, Stop), (LoseTail, Demote)] {
        for setup in [Setup::NORMAL, Setup::STRICT] {
            let faults = [(Snapshot, 1, 3000), (Unplug, 0, 0), (kind, 1, 0), (Move, 1, 11_000)];
            let mut world = after(Setup { no_quorum, ..setup }, &faults);
            world.inject((PowerOn, 1));
            world.run(30_000);
            assert!(world.takes_writes(), "{kind:?} {setup:?}");
            world.expect_no_loss();
        }
    }
}

/// The guarantees list this loss. To n1 and n2, it looks like the last case of the next test.
#[test]
fn only_strict_durability_keeps_what_a_disk_loses_while_the_primary_is_silent() {
    for (setup, loses) in [(Setup::NORMAL, true), (Setup::STRICT, false)] {
        let faults = [(Snapshot, 1, 3000), (Unplug, 0, 2000), (LoseTail, 1, 11_000)];
        let mut world = after(Setup { no_quorum: NoQuorum::Demote, ..setup }, &faults);
        world.inject((PowerOn, 1));
        world.run(60_000);
        assert!(world.takes_writes(), "{setup:?}");
        assert_eq!(world.lost().any(|write| write.by_primary), loses, "{setup:?}");
    }
}

#[test]
fn a_restarted_node_wins_if_the_primary_went_on_without_the_running_one() {
    let silence = CutReplication(!0, !0);
    // In the last case, the primary sees a reset, and n2 sees only silence.
    for (cut, is_dropped, time) in
        [(Reset, false, 2000), (silence, false, 15_000), (silence, true, 2000)]
    {
        let mut world = after(Setup { no_quorum: NoQuorum::Demote, ..Setup::NORMAL }, &[]);
        // No supervisor removes n2 from the in-sync set.
        world.is_held = true;
        world.inject_all(&[(0, (StopSupervisor, 0)), (10, (cut, 2))]);
        world.run(1100);
        if is_dropped {
            world.disconnect(0, 2);
        }
        world.inject_all(&[(time, (Unplug, 0)), (time, (Unplug, 1)), (time, (Heal, 0))]);
        assert!(world.hosts[1].disk.data.len() > world.hosts[2].disk.data.len() + 5);
        world.is_held = false;
        world.inject_all(&[(0, (Move, 2)), (20_000, (PowerOn, 1))]);
        world.run(30_000);
        assert!(world.lost().all(|write| !write.by_primary), "{cut:?} {time}");
        assert!(world.takes_writes() && world.violation.is_none(), "{cut:?} {time}");
    }
}

#[test]
fn an_order_that_the_daemon_has_missed_is_repeated() {
    for setup in [Setup::NORMAL, Setup::STRICT] {
        assert!(after(setup, &[(DropOrder, 1, 0), (Move, 2, 20_000)]).is_healthy());
    }
}

#[test]
fn a_primary_that_cannot_open_is_replaced() {
    let setups = [Setup::NORMAL, Setup::STRICT, Setup { gate: Gate::Process, ..Setup::NORMAL }];
    for setup in sample(3, setups) {
        // Pacemaker keeps preferring n1.
        let mut world = after(setup, &[(BreakOpening, 1, 0), (Move, 1, 25_000)]);
        assert_eq!(world.outage(120_000), 0, "{setup:?}");
        world.repair();
        world.run(620_000);
        assert!(world.is_healthy() && world.primary() == Some(1), "{setup:?}");
        world.expect_no_loss();
    }
}

#[test]
fn a_primary_that_cannot_open_stays_if_no_other_node_can_open() {
    let faults = [(BreakOpening, 0, 0), (BreakOpening, 1, 0), (Move, 1, 90_000)];
    let mut world = after(Setup { nodes: 2, ..Setup::NORMAL }, &faults);
    let primary = world.primary().unwrap();
    world.expect(primary, Request::Probe, Code::DegradedPromoted, "cannot open northbound");
    assert_eq!(world.hosts[primary].resource.fail_count, 0);
}

#[test]
fn a_copy_that_keeps_failing_seldom_blocks_the_primary() {
    for setup in [Setup::NORMAL, Setup::STRICT] {
        let mut world = after(setup, &[(Crash, 1, 0), (ShrinkMtu, 1, 0)]);
        let outage = world.outage(180_000);
        assert!(outage < 20_000, "{outage} ms, {setup:?}");
        world.expect(0, Request::Probe, Code::DegradedPromoted, "copies to n1 fail");
        world.expect(1, Request::Probe, Code::Degraded, "MTU");
        world.expect_no_loss();
    }
}

#[test]
fn a_failure_is_counted_once() {
    // Fencing delays the recovery, so that a monitor runs before it.
    for delay in sample(4, (0..10_000).step_by(500)) {
        let faults = [(Heal, 0, delay), (Unplug, 0, 8500), (Crash, 1, 30_000)];
        let world = after(Setup { fencing: 8000, ..Setup::STRICT }, &faults);
        assert_eq!(world.hosts[1].resource.fail_count, 1, "after {delay} ms");
    }
}

#[test]
fn strict_durability_reports_how_many_nodes_it_needs() {
    let mut world = after(Setup::STRICT, &[(Standby, 1, 10_000)]);
    world.expect(0, Request::Probe, Code::DegradedPromoted, "2 of 3 nodes, and has none to spare");
    world.inject((Standby, 0));
    world.run(20_000);
    world.expect(2, Request::Probe, Code::Degraded, "2 of 3 nodes, and it runs on 1: start it");
}

#[test]
fn a_switchover_by_hand_waits_for_a_supervisor_that_is_late() {
    let mut world = after(Setup::NORMAL, &[]);
    world.hosts[2].outside.busy_until = world.now + 9000;
    world.switch_by_hand(1, true);
    world.run(15_000);
    assert_eq!((world.primary(), world.hosts[1].resource.fail_count), (Some(1), 0));
}

#[test]
fn a_subscription_that_fails_is_reported() {
    let mut world = after(Setup::NORMAL, &[(RefuseEvents, 1, 0), (Crash, 1, 15_000)]);
    world.expect(1, Request::Probe, Code::Degraded, "cannot subscribe");
    world.expect_no_loss();
}

/// A daemon that is slow to start refuses subscriptions too, and then follows.
#[test]
fn a_new_primary_waits_for_an_in_sync_node_that_cannot_subscribe_yet() {
    let faults = [(RefuseEvents, 1, 0), (Crash, 1, 0), (Unplug, 0, 11_000)];
    // The daemon of n1 has to run again before n2 is promoted.
    let mut world = after(Setup { fencing: 200, launch: 0, ..Setup::STRICT }, &faults);
    assert!(world.primary() == Some(2) && !world.takes_writes());
    world.hosts[1].outside.refuses_events = false;
    assert!(world.time_to_replace(0) < PROMOTION);
    assert_eq!(world.role(1), Some(Role::Secondary(2)));
}

#[test]
fn a_subscription_that_has_gone_silent_is_renewed() {
    let mut world = after(Setup::NORMAL, &[]);
    world.hosts[1].process.as_mut().unwrap().is_deaf = true;
    world.run(30_000);
    assert!(!world.hosts[1].process.as_ref().unwrap().is_deaf);
    world.expect(1, Request::Probe, Code::Success, "");
}

#[test]
fn the_status_is_available_as_json() {
    let mut world = after(Setup::NORMAL, &[(Standby, 2, 3000)]);
    let text = world.ask(0, Request::Describe).unwrap().reason;
    let status: serde_json::Value = serde_json::from_str(&text).unwrap();
    for (pointer, value) in [
        ("/role", r#""primary""#),
        ("/northbound", r#""open""#),
        ("/quorate", "true"),
        ("/promotion_score", r#""100""#),
        ("/ledger/in_sync", r#"["n0","n1"]"#),
        ("/monitor/code", "8"),
        ("/peers/0/role", r#""secondary""#),
        ("/peers/1/away", "true"),
    ] {
        assert_eq!(status.pointer(pointer).unwrap().to_string(), value, "{text}");
    }
    let released: serde_json::Map<_, _> =
        serde_json::from_str(&crate::released::released("35588e6d", "status.json")).unwrap();
    // The command adds the notes to what the supervisor says.
    let missing = released.keys().filter(|key| status.get(key).is_none());
    let mut missing: Vec<_> = missing.collect();
    missing.sort();
    assert_eq!(missing, ["last_failure", "warning"]);
}

#[test]
fn a_preferred_node_follows_the_new_primary_before_it_replaces_it() {
    let setup = Setup { managed: false, tick: 1000, fencing: 25_000, copy: 7000, ..Setup::NORMAL };
    let faults = vec![(16_280, (Move, 2)), (16_798, (SlowDisk, 2)), (16_809, (Hang, 2))];
    let schedule = Schedule { seed: 3844, setup, faults, aftermath: 11_275 };
    assert_eq!(World::play(&schedule).violation, None);
}

#[test]
fn an_open_primary_that_cannot_apply_its_rules_again_stays_and_warns() {
    for setup in [Setup::NORMAL, Setup::STRICT] {
        let mut world = after(setup, &[(BreakOpening, 0, 0)]);
        assert_eq!((world.outage(60_000), world.primary()), (0, Some(0)), "{setup:?}");
        let warning = &world.hosts[0].resource.warning;
        assert!(warning.starts_with("the firewall rules cannot be applied again"), "{warning}");
    }
}

#[test]
fn a_restored_primary_does_not_win_after_all_nodes_were_down() {
    for setup in [Setup::NORMAL, Setup::STRICT] {
        let faults =
            [(Snapshot, 0, 3000), (Unplug, 1, 0), (Unplug, 2, 0), (RollBack, 0, 0), (Move, 0, 0)];
        after(setup, &faults).expect_no_loss();
    }
}

#[test]
fn a_hang_is_not_recorded_as_a_crash() {
    let world = after(Setup::STRICT, &[(Hang, 0, 40_000)]);
    assert_eq!(world.hosts[0].last_failure, "the daemon does not answer");
}

#[test]
fn a_service_that_does_not_start_in_time_fails_although_start_has_returned() {
    let mut world = after(Setup { managed: false, ..Setup::NORMAL }, &[]);
    world.setup.launch = 60_000;
    world.inject((Crash, 0));
    world.run(50_000);
    assert!(world.hosts[0].last_failure.contains("cannot start the daemon"));
    assert!(world.takes_writes());
    world.finish();
    assert_eq!(world.violation, None);
}

#[test]
fn a_fault_of_the_node_hides_no_other_warning() {
    let faults =
        [(BreakOpening, 2, 0), (Crash, 2, 8000), (Ban, 1, 0), (Ban, 2, 0), (Ban, 0, 30_000)];
    let warning = &after(Setup::NORMAL, &faults).hosts[2].resource.warning;
    for part in ["cannot enter start phase 2", "no node is promoted"] {
        assert!(warning.contains(part), "{warning}");
    }
}

#[test]
fn a_missing_secondary_does_not_hide_an_unsafe_tick() {
    let setup = Setup { tick: 1000, ..Setup::NORMAL };
    let warning = &after(setup, &[(Standby, 1, 0), (Standby, 2, 30_000)]).hosts[0].resource.warning;
    for part in ["no secondary is in sync", "a tick timeout of 1s"] {
        assert!(warning.contains(part), "{warning}");
    }
}
