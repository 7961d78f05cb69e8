//! Pacemaker's `on-fail`: what follows from the failure of each operation.

use fastrand::Rng;
use quorate_tests::thorough::sample;

use super::cases::after;
use super::checker::Situation;
use super::faults::Kind::{Crash, DropRole, Hang};
use super::faults::Setup;
use super::world::{Mask, World, members};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum OnFail {
    Restart,
    Ignore,
    /// The instance is left as it is.
    Block,
    /// All instances are stopped.
    Stop,
    /// The instance is demoted. Only `promote` and the primary's monitor allow this policy.
    Demote,
    Fence,
    Standby,
}

impl OnFail {
    const OF_ANY_OPERATION: [Self; 6] =
        [Self::Restart, Self::Ignore, Self::Block, Self::Stop, Self::Fence, Self::Standby];
}

/// The `on-fail` of each operation that can fail here.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Policies {
    pub(super) start: OnFail,
    pub(super) promote: OnFail,
    pub(super) demote: OnFail,
    promoted_monitor: OnFail,
    unpromoted_monitor: OnFail,
}

impl Policies {
    pub(super) const DEFAULT: Self = Self {
        start: OnFail::Restart,
        promote: OnFail::Restart,
        demote: OnFail::Restart,
        promoted_monitor: OnFail::Restart,
        unpromoted_monitor: OnFail::Restart,
    };

    pub(super) fn random(rng: &mut Rng) -> Self {
        let mut pick = |may_demote: bool| match rng.u8(..4) {
            0 if may_demote => OnFail::Demote,
            0 | 1 => OnFail::Restart,
            _ => rng.choice(OnFail::OF_ANY_OPERATION).unwrap(),
        };
        Self {
            start: pick(false),
            promote: pick(true),
            demote: pick(false),
            promoted_monitor: pick(true),
            unpromoted_monitor: pick(false),
        }
    }

    pub(super) fn of_monitor(self, is_promoted: bool) -> OnFail {
        if is_promoted { self.promoted_monitor } else { self.unpromoted_monitor }
    }
}

impl World {
    pub(super) fn fail_action(&mut self, node: usize, on_fail: OnFail) {
        if on_fail != OnFail::Restart {
            self.checker.reached.insert(Situation::FailureWithOwnPolicy);
        }
        let resource = &mut self.hosts[node].resource;
        resource.sanctions.push(on_fail);
        match on_fail {
            OnFail::Ignore => {}
            OnFail::Demote => resource.fail_count += 1,
            OnFail::Fence => {
                let others = self.ring(node).unwrap_or(0) & !(1 << node);
                self.fence(members(others).next().unwrap_or(node), node);
            }
            OnFail::Restart | OnFail::Block | OnFail::Stop | OnFail::Standby => resource.fail(),
        }
    }

    pub(super) fn has_sanction(&self, node: usize, sanction: OnFail) -> bool {
        self.hosts[node].resource.sanctions.contains(&sanction)
    }

    pub(super) fn is_stopped_by_failure(&self, node: usize, ring: Mask) -> bool {
        self.has_sanction(node, OnFail::Standby)
            || members(ring).any(|member| self.has_sanction(member, OnFail::Stop))
    }

    /// Whether `crm_mon` shows a failure from which Pacemaker was told not to recover.
    pub(super) fn awaits_cleanup(&self) -> bool {
        let mut sanctions = self.hosts.iter().flat_map(|host| &host.resource.sanctions);
        sanctions.any(|sanction| *sanction != OnFail::Restart)
    }

    /// Resets the policies to their defaults, and models `crm_resource --cleanup`.
    pub(super) fn clean_up(&mut self) {
        self.setup.on_fail = Policies::DEFAULT;
        for host in &mut self.hosts {
            host.resource.sanctions.clear();
        }
    }
}

#[test]
fn only_the_monitors_policy_applies_to_a_failed_primary() {
    for on_fail in OnFail::OF_ANY_OPERATION {
        for kind in [Crash, DropRole, Hang] {
            for managed in sample(2, [true, false]) {
                let on_fail = Policies {
                    start: on_fail,
                    promote: on_fail,
                    demote: on_fail,
                    ..Policies::DEFAULT
                };
                let setup = Setup { managed, on_fail, ..Setup::NORMAL };
                let world = after(setup, &[(kind, 0, 40_000)]);
                assert!(world.is_healthy() && !world.awaits_cleanup(), "{kind:?}, {setup:?}");
                assert!(!world.log.iter().any(|line| line.contains("fences")), "{setup:?}");
            }
        }
    }
}
