//! Tracks the role that the commands on the open HA socket have given the node.
//!
//! A *role command* is `be_primary`, `be_secondary`, `be_relay` or `be_none`. A *join* is a `be_secondary` command.

use quorate_codec::confd_ha::{BeSecondary, HaState, Order};
use tokio::time::Instant;

use crate::stamp::Stamp;
use crate::{HaView, Synchronised};

#[derive(Debug, Default)]
pub(crate) struct Roles {
    /// The last role command that has succeeded. `None` if the role that it set may have ended without an event.
    pub(crate) confirmed: Option<Confirmed>,
    /// The last role command, if its outcome is not known yet.
    pub(crate) pending: Option<RoleCommand>,
    /// Whether the call that sent `pending` was cancelled or has timed out.
    is_abandoned: bool,
}

#[derive(Debug)]
pub(crate) struct RoleCommand {
    /// What is known of the node if the command succeeds.
    pub(crate) view: HaView,
    pub(crate) sent: Stamp,
}

#[derive(Debug)]
pub(crate) struct Confirmed {
    pub(crate) command: RoleCommand,
    pub(crate) answered: Stamp,
    pub(crate) time: Instant,
}

impl Roles {
    /// Returns whether the node may have left `role`, or may still leave it, because the call that sent the pending
    /// command was cancelled or has timed out, and the command sets a different role.
    pub(crate) fn may_have_left(&self, role: HaState) -> bool {
        self.is_abandoned && self.pending.as_ref().is_some_and(|command| command.view.role != role)
    }

    pub(super) fn sent(&mut self, order: &Order) {
        let view = match order {
            Order::BePrimary(_) => HaView::new(HaState::Primary),
            Order::BeNone => HaView::new(HaState::None),
            Order::BeSecondary(join) => {
                self.confirmed = None;
                secondary_of(join)
            }
            Order::BeRelay => {
                let role = HaState::SecondaryRelay;
                let before = self.confirmed.take().map(|confirmed| confirmed.command.view);
                HaView { role, ..before.unwrap_or_else(|| HaView::new(role)) }
            }
            _ => return,
        };
        self.pending = Some(RoleCommand { view, sent: Stamp::now() });
        self.is_abandoned = false;
    }

    pub(super) fn abandoned(&mut self) {
        self.is_abandoned = true;
    }

    pub(super) fn succeeded(&mut self) {
        let confirm = |command| Confirmed { command, answered: Stamp::now(), time: Instant::now() };
        self.confirmed = self.pending.take().map(confirm);
    }

    pub(super) fn refused(&mut self) {
        self.pending = None;
    }

    /// Confirms a pending join whose success was reported by an event instead of a reply.
    ///
    /// Does nothing if the pending command is not the join in `joined`, or was sent after the event was received.
    pub(super) fn joined(&mut self, joined: &Joined) {
        let is_that_join = |command: &&mut RoleCommand| {
            command.sent < joined.received && command.view == secondary_of(&joined.order)
        };
        if let Some(command) = self.pending.as_mut().filter(is_that_join) {
            command.view.synchronised = joined.synchronised;
            self.succeeded();
        }
    }
}

/// A join whose success has arrived as an event.
#[derive(Debug)]
pub(crate) struct Joined {
    pub(crate) order: BeSecondary,
    pub(crate) received: Stamp,
    /// Whether the node is in sync with its primary. `Unknown` if the event may belong to an earlier join.
    pub(crate) synchronised: Synchronised,
}

/// Whether `order` gives the node a role.
pub(super) fn sets_role(order: &Order) -> bool {
    matches!(order, Order::BePrimary(_) | Order::BeNone | Order::BeSecondary(_) | Order::BeRelay)
}

fn secondary_of(join: &BeSecondary) -> HaView {
    HaView {
        primary: Some(join.primary.clone()),
        synchronised: Synchronised::Yes,
        ..HaView::new(HaState::Secondary)
    }
}
