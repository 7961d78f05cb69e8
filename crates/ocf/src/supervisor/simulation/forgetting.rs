//! Pacemaker forgets roles, reports them wrongly, and restarts. No guarantee may depend on that.

use super::administration::PROMOTION;
use super::cases::after;
use super::checker::Situation;
use super::confd::Role;
use super::corosync::Corosync;
use super::faults::Kind::*;
use super::faults::Setup;
use super::maintenance::setups;
use super::world::{Time, World, members, name};
use crate::daemon::Mark;
use crate::outcome::Code;
use crate::pacemaker::Score;
use crate::supervisor::protocol::Request;

/// The cluster's services that an operator has stopped on a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Services {
    Pacemaker,
    PacemakerAndCorosync,
}

/// What is wrong with the roles in the output of `crm_mon`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Misreport {
    /// They stay as they were when the fault began.
    Stale,
    /// The node's instance is shown as unpromoted.
    Unpromoted,
    /// The node's instance is not shown.
    Stopped,
    /// `crm_mon` fails.
    Missing,
}

/// How `crm_mon` shows the instance of one node.
#[derive(Clone, Copy)]
pub(super) struct Instance {
    pub(super) started: bool,
    pub(super) promoted: bool,
}

/// What `crm_mon` shows in place of the truth.
pub(super) struct WrongRoles {
    pub(super) until: Time,
    /// The instance of each node; `None` if `crm_mon` fails.
    instances: Option<Vec<Instance>>,
}

impl World {
    /// The instances as `crm_mon` shows them; `None` if it fails.
    pub(super) fn reported_instances(&self) -> Option<Vec<Instance>> {
        match self.wrong_roles.as_ref().filter(|wrong| wrong.until > self.now) {
            Some(wrong) => wrong.instances.clone(),
            None => Some(self.known_instances()),
        }
    }

    fn known_instances(&self) -> Vec<Instance> {
        let resources = self.hosts.iter().map(|host| &host.resource);
        resources
            .map(|known| Instance { started: known.started, promoted: known.promoted })
            .collect()
    }

    pub(super) fn misreport(&mut self, node: usize, misreport: Misreport) {
        let mut instances = self.known_instances();
        match misreport {
            Misreport::Stale | Misreport::Missing => {}
            Misreport::Unpromoted => instances[node].promoted = false,
            Misreport::Stopped => instances[node] = Instance { started: false, promoted: false },
        }
        let instances = (misreport != Misreport::Missing).then_some(instances);
        self.wrong_roles = Some(WrongRoles { until: self.now + self.rng.u64(..40_000), instances });
    }

    /// Waits until `crm_mon` is right again. In maintenance, that takes a refresh.
    pub(super) fn correct_reports(&mut self) {
        let until = self.wrong_roles.as_ref().map_or(0, |wrong| wrong.until);
        self.run(until.saturating_sub(self.now));
        if let Some(primary) = self.primary().filter(|primary| !self.is_managed(*primary)) {
            let resource = &mut self.hosts[primary].resource;
            resource.promoted |= resource.started;
        }
    }

    /// Erases the node's history. Pacemaker may promote another node before the probe returns.
    pub(super) fn forget_history(&mut self, node: usize) {
        let probe_at = self.now + self.rng.u64(300..8000);
        let resource = &mut self.hosts[node].resource;
        if resource.action.is_none() && !resource.is_offline {
            (resource.started, resource.promoted) = (false, false);
            resource.probe_at = Some(probe_at);
        }
    }

    /// Stops and starts the node's services as the operator wants them, and runs a probe that is due.
    pub(super) fn run_services(&mut self, node: usize) {
        let is_managed = self.is_managed(node);
        let host = &mut self.hosts[node];
        let resource = &mut host.resource;
        match host.outside.stopped {
            _ if !host.powered => {}
            _ if resource.probe_at.take_if(|at| *at <= self.now).is_some() => self.probe(node),
            None if resource.is_offline => {
                resource.is_offline = false;
                host.corosync.get_or_insert_with(|| Corosync::new(self.setup.nodes));
                self.forget_history(node);
            }
            None => {}
            // Pacemaker stops a managed resource first, and fences a node that has left without that.
            Some(_) if resource.started && is_managed => self.fence_if_offline(node),
            Some(_) if resource.action.is_some() || resource.probe_at.is_some() => {}
            Some(services) => {
                resource.is_offline = true;
                (resource.attrd, resource.score, resource.published) = (None, None, None);
                resource.warning.clear();
                if services == Services::PacemakerAndCorosync && host.corosync.take().is_some() {
                    host.outside.is_expected_down = true;
                }
            }
        }
    }

    fn fence_if_offline(&mut self, node: usize) {
        if self.hosts[node].resource.is_offline {
            let has_quorum = |other: &usize| {
                *other != node && self.hosts[*other].corosync.is_some_and(|ring| ring.quorate)
            };
            if let Some(coordinator) = self.nodes().find(has_quorum) {
                self.fence(coordinator, node);
            }
        }
    }

    /// Models `Agent::probe`.
    fn probe(&mut self, node: usize) {
        let is_supervised = self.is_supervised(node);
        let is_primary = self.role(node) == Some(Role::Primary);
        let host = &mut self.hosts[node];
        let is_active = host.marks.contains(&Mark::Active);
        let is_starting = is_supervised && host.marks.contains(&Mark::Starting);
        host.resource.started = is_active && (host.daemon.is_some() || is_starting);
        host.resource.promoted = is_primary;
        let is_paused = host.marks.contains(&Mark::Paused) && host.process.is_none();
        let ledger = host.disk.stored.ledger.as_ref();
        if is_paused && is_primary && ledger.is_some_and(|ledger| ledger.is_led_by(&name(node))) {
            (host.resource.attrd, host.resource.score) = (Some(Score::InSync), Some(Score::InSync));
        }
        if is_paused && host.daemon.is_some() {
            self.publish_unchecked(node);
        } else if is_paused || !is_active {
            self.publish(node);
        }
    }

    /// Notes if Pacemaker is about to promote a node beside an open primary that has no supervisor.
    pub(super) fn note_promotion_request(&mut self, node: usize) {
        let is_hidden = |other: usize| {
            self.role(other) == Some(Role::Primary)
                && self.is_open(other)
                && !self.is_supervised(other)
        };
        if members(self.ring(node).unwrap_or(0)).any(is_hidden) {
            self.checker.reached.insert(Situation::ForgottenPrimary);
        }
    }

    #[track_caller]
    fn expect_primary_to_stay(mut self) {
        assert!(self.primary() == Some(0) && self.takes_writes(), "{:?}", self.setup);
        assert!(!self.log.iter().any(|line| line.ends_with("n1: become primary")));
        assert!(!self.log.iter().any(|line| line.ends_with("n2: become primary")));
        self.inject((StartServices, 0));
        self.run(10_000);
        self.expect_no_replicated_write_lost();
    }
}

#[test]
fn a_paused_primary_stays_when_pacemaker_has_forgotten_its_role() {
    for setup in setups() {
        for nodes in [2, 3] {
            let faults = [(Pause(0), 0, 3000), (ForgetRole, 0, 60_000)];
            after(Setup { nodes, ..setup }, &faults).expect_primary_to_stay();
        }
    }
}

/// Each failed promotion aborts the transition that would start the primary's monitor.
#[test]
fn a_forgotten_primary_yields_when_its_maintenance_ends() {
    let faults = [(Pause(!0), 0, 1000), (ForgetRole, 0, 0), (Manage(!0), 0, 120_000)];
    let world = after(Setup::NORMAL, &faults);
    assert!(world.is_healthy());
    world.expect_no_replicated_write_lost();
}

#[test]
fn a_paused_primary_stays_while_its_pacemaker_restarts() {
    for setup in setups() {
        let stop = StopServices(Services::Pacemaker);
        let faults = [(Pause(0), 0, 1000), (stop, 0, 18_000), (StartServices, 0, 30_000)];
        after(setup, &faults).expect_primary_to_stay();
    }
}

#[test]
fn a_paused_primary_that_has_left_without_being_fenced_is_not_replaced() {
    for services in [Services::Pacemaker, Services::PacemakerAndCorosync] {
        let mut world = after(Setup::NORMAL, &[(Pause(0), 0, 0), (StopServices(services), 0, 0)]);
        world.run(20_000);
        world.inject((ForgetRole, 0));
        for _ in 0..10 {
            world.inject((WrongReport(Misreport::Stopped), 0));
            world.run(5000);
        }
        world.expect_primary_to_stay();
    }
}

#[test]
fn a_paused_primary_that_was_fenced_is_replaced() {
    for setup in setups() {
        let mut world = after(setup, &[(Pause(0), 0, 5000), (Unplug, 0, 0)]);
        let time = world.time_to_replace(0);
        assert!(time <= setup.detection + setup.fencing + 2 * PROMOTION, "{time} ms, {setup:?}");
    }
}

#[test]
fn a_primary_that_was_shut_down_in_order_needs_no_operator() {
    for services in [Services::Pacemaker, Services::PacemakerAndCorosync] {
        let stop = StopServices(services);
        let after_a_stop =
            [(Standby, 0, 0), (Standby, 1, 0), (Standby, 2, 5000), (stop, 0, 20_000)];
        let after_a_crash = [(Ban, 1, 0), (Ban, 2, 0), (Crash, 0, 0), (stop, 0, 20_000)];
        for faults in [&[(stop, 0, 0)][..], &after_a_stop, &after_a_crash] {
            let mut world = after(Setup::NORMAL, faults);
            for fault in [(Online, 1), (Online, 2), (Clear, 1), (Clear, 2)] {
                world.inject(fault);
            }
            let time = world.time_to_replace(0);
            assert!(time <= Setup::NORMAL.detection + PROMOTION, "{time} ms, {faults:?}");
        }
    }
}

#[test]
fn no_node_can_be_forced_beside_a_paused_primary() {
    let mut world = after(Setup::NORMAL, &[(Pause(0), 0, 3000), (ForgetRole, 0, 10_000)]);
    for (asked, forced) in [(1, "n1"), (1, "n2")] {
        let force = Request::Force(forced.into());
        world.expect(asked, force, Code::Failed, "n0 may still be primary");
    }
    world.run(10_000);
    world.expect_primary_to_stay();
}

#[test]
fn no_node_can_be_forced_while_a_paused_primary_is_reported_as_stopped() {
    let mut world = after(Setup::NORMAL, &[(Pause(0), 0, 3000)]);
    for _ in 0..10 {
        world.inject((WrongReport(Misreport::Stopped), 0));
        world.run(3000);
        world.expect(1, Request::Force("n1".into()), Code::Failed, "n0 may still be primary");
    }
    world.expect_primary_to_stay();
}

#[test]
fn a_paused_primary_keeps_its_score_when_its_pacemaker_restarts() {
    let stop = StopServices(Services::Pacemaker);
    let faults = [(Pause(0), 0, 1000), (stop, 0, 18_000), (StartServices, 0, 30_000)];
    assert_eq!(after(Setup::NORMAL, &faults).hosts[0].resource.score, Some(Score::InSync));
}

#[test]
fn a_primary_that_was_restored_from_a_snapshot_can_stay_in_standby() {
    let faults = [
        (Snapshot, 1, 0),
        (Move, 1, 10_000),
        (Blackout, 0, 0),
        (RollBack, 1, 0),
        (Standby, 1, 0),
        (PowerOn, 1, 0),
        (PowerOn, 0, 0),
        (PowerOn, 2, 40_000),
    ];
    let world = after(Setup::NORMAL, &faults);
    let epoch = |node: usize| world.hosts[node].disk.stored.ledger.as_ref().unwrap().epoch;
    assert_eq!([epoch(2), epoch(1)], [3, 1]);
    assert!(world.takes_writes());
}

/// n2 misses writes while the others are paused. The snapshot makes n0 forget that it was paused.
#[test]
fn a_primary_from_before_its_pause_does_not_vouch_for_a_detached_secondary() {
    let pause = [(Snapshot, 0, 3000), (Pause(0b10), 0, 10_000), (Detach, 2, 10_000)];
    let ends = [
        &[(Detach, 0, 1000), (Manage(!0), 0, 15_000), (RollBack, 0, 40_000)][..],
        &[(RollBack, 0, 10_000), (Manage(!0), 0, 40_000)],
    ];
    for end in ends {
        let world = after(Setup::NORMAL, &[&pause, end].concat());
        assert!(!world.log.iter().any(|line| line.ends_with("n2: become primary")));
    }
}

#[test]
fn a_primary_that_hangs_beside_a_paused_secondary_needs_no_operator() {
    let world = after(Setup::NORMAL, &[(Pause(0), 2, 10_000), (Hang, 0, 60_000)]);
    assert!(world.takes_writes());
}

#[test]
fn a_primary_that_was_reinstalled_can_stay_in_standby() {
    let faults = [
        (Blackout, 0, 0),
        (Reinstall, 0, 0),
        (Standby, 0, 0),
        (PowerOn, 0, 0),
        (PowerOn, 1, 0),
        (PowerOn, 2, 40_000),
    ];
    assert!(after(Setup::NORMAL, &faults).takes_writes());
}

/// Only n0 knew that n1 is out of sync. The other node cannot tell a missing ledger from a damaged one.
#[test]
fn a_node_without_a_ledger_does_not_confirm_an_old_one() {
    let faults = [
        (Unplug, 1, 30_000),
        (Blackout, 0, 0),
        (Reinstall, 0, 0),
        (Standby, 0, 0),
        (PowerOn, 0, 0),
        (PowerOn, 1, 60_000),
    ];
    assert!(!after(Setup { nodes: 2, ..Setup::NORMAL }, &faults).takes_writes());
}
