//! Lets a watch report the role that a command has set, before the command's event arrives.
//!
//! The *confirmed role* is the role set by the client's last successful command. The [`Model`] holds the role that
//! the daemon's events and statuses have shown. A command's reply and its event arrive on different sockets, so the
//! model can be several commands behind. The confirmed role therefore takes precedence over the model, until:
//!
//! - the HA socket ends, or the client sends a command that can end the role without an event;
//! - an event or a status that is known to be newer than the command shows another role;
//! - `IsPrimary`, `IsNone` or any newer event about the role matches none of the client's commands (see [`ends`]);
//! - the event socket is lost, which may be the first sign that the daemon has restarted;
//! - the model still does not agree, or a heartbeat is missed, when the command's reply is as old as `patience`, the
//!   time for which a hung daemon can go unnoticed anyway.

use std::time::Duration;

use quorate_codec::confd_ha::{HaEvent, HaState};
use tokio::time::Instant;

use super::model::{Model, is_secondary};
use super::{HaView, Synchronised};
use crate::Event;
use crate::ha::{Confirmed, Cursor, History, RoleCommand};
use crate::stamp::Stamp;

#[derive(Debug)]
pub(super) struct Commanded {
    /// How long after the reply the confirmed role takes precedence over a model that does not agree.
    patience: Duration,
    /// A command that was sent at or before this time no longer determines the reported role.
    ended: Stamp,
    /// When the last `NoPrimary` event was read. Reset to the default when an event reports a successful join.
    lost_primary: Stamp,
}

impl Commanded {
    /// Ignores the commands that have already been sent, because a status says more about the node's role than those
    /// commands do.
    pub(super) fn new(patience: Duration) -> Self {
        Self { patience, ended: Stamp::now(), lost_primary: Stamp::default() }
    }

    /// Returns the confirmed role, if it still applies. If the model shows the same role and is not in doubt, the
    /// view includes the model's details, such as the secondaries.
    pub(super) fn view(&self, model: &Model, history: &History) -> Option<HaView> {
        let commanded = &self.standing(model, history)?.command.view;
        let reported =
            model.view().filter(|view| !model.is_doubted() && view.role == commanded.role);
        let Some(mut view) = reported.cloned() else { return Some(commanded.clone()) };
        view.primary = view.primary.or_else(|| commanded.primary.clone());
        if commanded.synchronised == Synchronised::Yes {
            view.synchronised = Synchronised::Yes;
        }
        Some(view)
    }

    /// Returns when the confirmed role expires, or `None` if no confirmed role applies or the model agrees with it.
    pub(super) fn deadline(&self, model: &Model, history: &History) -> Option<Instant> {
        let confirmed = self.standing(model, history)?;
        let is_certain = model.is_connected() && !model.is_doubted();
        let agrees = is_certain && model.role() == Some(confirmed.command.view.role);
        confirmed.time.checked_add(self.patience).filter(|_| !agrees)
    }

    /// Ends the confirmed role if its deadline has passed, and puts the model in doubt, so that the watch requests a
    /// status.
    pub(super) fn expire(&mut self, model: &mut Model, history: &History) {
        if self.deadline(model, history).is_some_and(|deadline| deadline <= Instant::now()) {
            self.end_confirmed(history, |_| true);
            model.doubt("no event or status has shown the role that a command has set");
        }
    }

    /// Ends the confirmed role if a status that is newer than the command's reply shows a different `role`.
    ///
    /// `requested` is a time before the status request was sent.
    pub(super) fn status(&mut self, role: HaState, requested: Stamp, history: &History) {
        self.end_confirmed(history, |confirmed| {
            confirmed.answered < requested && confirmed.command.view.role != role
        });
    }

    /// Handles a lost event socket or an unreadable event: ends the role of every command sent so far, unless the
    /// subscription [predates the HA socket](predates_ha_socket).
    pub(super) fn lose_events(&mut self, model: &Model, history: &History) {
        if !predates_ha_socket(model.cursor(), history) {
            self.ended = Stamp::now();
        }
    }

    /// Handles an event that the model has already applied.
    ///
    /// `has_command` is true if one of the client's commands can have caused the event.
    pub(super) fn apply(
        &mut self,
        event: &Event,
        has_command: bool,
        model: &mut Model,
        history: &History,
    ) {
        match event {
            Event::Ha { event, .. } if !predates_ha_socket(model.cursor(), history) => {
                self.apply_ha(event, has_command, model, history);
            }
            Event::Lost { .. } => self.lose_events(model, history),
            // The daemon was silent for `patience`. A more recent reply shows that the silence is over, so the
            // confirmed role ends only if its reply is at least that old.
            Event::Missed { .. } => {
                let patience = self.patience;
                self.end_confirmed(history, |confirmed| confirmed.time.elapsed() >= patience);
            }
            _ => {}
        }
    }

    fn apply_ha(
        &mut self,
        event: &HaEvent,
        has_command: bool,
        model: &mut Model,
        history: &History,
    ) {
        let cursor = model.cursor();
        let roles = history.roles();
        let confirmed = roles.confirmed.as_ref();
        // An event can arrive before a command's reply, so check the pending command too.
        let pending = roles.pending.as_ref().map(|command| (command, false));
        let answered = confirmed.map(|it| (&it.command, it.answered < cursor.subscribed()));
        for (command, is_before_subscription) in answered.into_iter().chain(pending) {
            let is_later = is_before_subscription || cursor.has_passed(command.sent);
            if ends(event, command, has_command, is_later) {
                self.ended = self.ended.max(command.sent);
            }
        }
        match event {
            HaEvent::NoPrimary { .. } => {
                let is_joined = self.standing(model, history).map(|it| it.command.view.role);
                if is_joined == Some(HaState::Secondary) && history.is_superseded(cursor) {
                    model.doubt("the lost primary may be the one before the last join");
                }
                self.lost_primary = Stamp::now();
            }
            HaEvent::SecondaryInitialized(_) | HaEvent::BeSecondaryResult(Ok(())) => {
                self.lost_primary = Stamp::default();
            }
            _ => {}
        }
    }

    fn standing<'a>(&self, model: &Model, history: &'a History) -> Option<&'a Confirmed> {
        let confirmed = history.roles().confirmed.as_ref()?;
        let RoleCommand { view, sent } = &confirmed.command;
        // Only a secondary can lose its role without a command, by losing its primary. Its confirmed role therefore
        // applies only if the watch has been subscribed since before the command, and has read no `NoPrimary` since.
        let has_primary = || {
            model.is_connected()
                && (history.replaced()..*sent).contains(&model.cursor().subscribed())
                && self.lost_primary < *sent
        };
        (self.ended < *sent && (!is_secondary(view.role) || has_primary())).then_some(confirmed)
    }

    fn end_confirmed(&mut self, history: &History, has_ended: impl FnOnce(&&Confirmed) -> bool) {
        if let Some(confirmed) = history.roles().confirmed.as_ref().filter(has_ended) {
            self.ended = self.ended.max(confirmed.command.sent);
        }
    }
}

/// Returns whether `event` ends the role that `command` sets.
///
/// `has_command` is true if one of the client's commands can have caused the event. `is_later` is true if the event is
/// known not to be older than `command`.
fn ends(event: &HaEvent, command: &RoleCommand, has_command: bool, is_later: bool) -> bool {
    let role = match event {
        HaEvent::IsPrimary => Some(HaState::Primary),
        HaEvent::IsNone | HaEvent::NoPrimary { .. } => Some(HaState::None),
        HaEvent::SecondaryInitialized(_) | HaEvent::BeSecondaryResult(Ok(())) => {
            Some(HaState::Secondary)
        }
        HaEvent::BeSecondaryResult(Err(_)) => None,
        _ => return false,
    };
    if has_command {
        // During a join, the daemon may send `IsNone` as it leaves its previous role.
        let is_leaving = *event == HaEvent::IsNone && is_secondary(command.view.role);
        is_later && role != Some(command.view.role) && !is_leaving
    } else {
        // Only a command causes `IsPrimary` or `IsNone`, and such an event can be older than `command` only if this
        // client sent the command behind the event. No command of this client matches, so the event counts as later.
        is_later || matches!(event, HaEvent::IsPrimary | HaEvent::IsNone)
    }
}

/// Returns whether the subscription was opened before the client's previous HA socket ended. If so, its events may
/// result from another controller's commands, or date from before a restart of the daemon.
fn predates_ha_socket(cursor: Cursor, history: &History) -> bool {
    cursor.subscribed() < history.replaced()
}
