//! What events and statuses show of a role, without any I/O or clock.

use quorate_codec::confd_ha::{HaEvent, HaState, Node, NodeId, Status};
use tokio::time::Instant;
use tracing::debug;

use super::peer::Peer;
use super::{HaView, Secondary, Synchronised, WatchState};
use crate::Event;
use crate::ha::{Cursor, History, JoinCursor};
use crate::stamp::Stamp;

/// What one daemon, and those of its secondaries, have reported.
#[derive(Debug, Default)]
pub(super) struct Model {
    /// What is known of the role. The secondaries in it have no [`Synchronised`] yet.
    view: Option<HaView>,
    /// Whether the connection is up.
    connected: bool,
    /// Whether a heartbeat is missing.
    silent: bool,
    /// Whether the view may be wrong, as only a status can show.
    doubted: bool,
    /// Whether the subscription has been replaced since the last status.
    is_resuming: bool,
    /// How many events were about the role.
    version: u64,
    /// How far the events have come in the client's history.
    cursor: Cursor,
    joins: JoinCursor,
    /// Whether the view rests on an event that may be as old as the cursor.
    rests_on_cursor: bool,
    /// The history's last invalidation that has been applied.
    invalidated: Stamp,
    /// When the client last lost the daemon. If that has restarted, no earlier report counts, and only
    /// a status that precedes the secondary's next join shows it.
    lost: Stamp,
    peers: Vec<Peer>,
    /// Whether events change only the view, and count as missed for the peers.
    ignores_announcements: bool,
}

/// The state of the watch's client.
#[derive(Clone, Copy)]
pub(super) struct ClientState<'a> {
    pub(super) history: &'a History,
    /// Whether it has an HA socket, or is reconnecting.
    pub(super) can_query: bool,
}

impl Model {
    pub(super) fn new() -> Self {
        Self { connected: true, ..Self::default() }
    }

    pub(super) fn add_peer(&mut self, id: NodeId, now: Instant) {
        let mut peer = Peer::new(id);
        if let Some(view) = self.view.as_ref().filter(|_| !self.doubted) {
            peer.set_listed(view.secondary(&peer.id).is_some(), now);
        }
        self.peers.push(peer);
    }

    /// Returns the current state.
    pub(super) fn now(&self) -> WatchState {
        let Some(view) = self.view.as_ref().filter(|_| !self.silent) else {
            return WatchState::Unknown;
        };
        let mut view = view.clone();
        for secondary in &mut view.secondaries {
            let peer = self.peers.iter().find(|peer| peer.id == secondary.node.id);
            secondary.synchronised = peer.map(Peer::synchronised).unwrap_or_default();
        }
        WatchState::Known(view)
    }

    /// Whether only a status can show the role.
    pub(super) fn needs_status(&self) -> bool {
        self.connected && (self.doubted || self.view.is_none())
    }

    /// Whether only a status can show which primary a secondary's report is about.
    pub(super) fn needs_confirmation(&self, now: Instant) -> bool {
        let has_early_report = self.peers.iter().any(|peer| peer.needs_status(now));
        // The status that the view needs may settle that too, unless the commands that follow a
        // reconnection overtake it.
        (has_early_report && (self.is_resuming || !self.needs_status()))
            || self.peers.iter().any(|peer| peer.was_verified_before(self.lost))
    }

    /// Checks the secondaries' reports against a status, which was requested at `asked`.
    pub(super) fn confirm(&mut self, asked: Stamp, status: &Status, now: Instant) {
        for peer in &mut self.peers {
            let mut secondaries = status.nodes.iter().skip(is_secondary(status.state).into());
            let is_listed = secondaries.any(|node| node.id == peer.id);
            peer.confirm(asked, is_listed, now);
            if asked > self.lost && peer.was_verified_before(self.lost) {
                peer.verify(asked, is_listed);
            }
        }
    }

    /// Starts to match the events of a subscription with the client's history.
    pub(super) fn subscribed(&mut self, time: Stamp) {
        self.cursor = Cursor::new(time);
    }

    /// Doubts whatever the client's commands and connections have made obsolete.
    pub(super) fn review(&mut self, client: ClientState<'_>) {
        let history = client.history;
        let is_superseded = self.rests_on_cursor && history.is_superseded(self.cursor);
        if self.invalidated != history.invalidated() {
            self.invalidated = history.invalidated();
            self.doubt("the client has sent a join or be-relay, or its HA socket has changed");
        } else if is_superseded {
            self.doubt("the event that showed it may be older than a command");
        }
        // During a copy, the status may already say secondary.
        if let Some(view) = self.view.as_mut().filter(|_| history.is_joining(self.joins)) {
            view.synchronised = Synchronised::Unknown;
        }
        if self.lost != history.lost() {
            self.lost = history.lost();
            self.peers.iter_mut().for_each(Peer::suspect_departure);
        }
        let cannot_have_secondaries =
            matches!(self.role(), Some(HaState::None | HaState::Secondary))
                && !self.doubted
                && !history.has_promotion_after(self.cursor);
        // After an eviction, the history lacks the other controller's commands.
        if cannot_have_secondaries && client.can_query {
            self.peers.iter_mut().for_each(Peer::reject_early_report);
        }
    }

    /// The event socket is being replaced.
    pub(super) fn resubscribing(&mut self) {
        self.doubt("the event socket is being replaced");
        self.connected = false;
        self.is_resuming = true;
        self.peers.iter_mut().for_each(Peer::missed_events);
    }

    pub(super) fn is_resuming(&self) -> bool {
        self.is_resuming
    }

    /// Sets whether the events that follow are withheld from the peers.
    pub(super) fn ignore_announcements(&mut self, ignore: bool) {
        self.ignores_announcements = ignore;
    }

    /// Whether the daemon announces the peers' joins, or `None` if its role is unknown.
    pub(super) fn expects_announcements(&self, history: &History) -> Option<bool> {
        if self.peers.is_empty() {
            return Some(false);
        }
        Some(history.has_promotion_after(self.cursor) || self.role()? == HaState::Primary)
    }

    /// Whether the view may be wrong.
    pub(super) fn is_doubted(&self) -> bool {
        self.doubted
    }

    /// The role may have changed without an event. Events that arrive from now on may be older than that.
    pub(super) fn doubt(&mut self, reason: &str) {
        log_doubt(reason);
        self.version += 1;
        self.doubted = true;
        self.rests_on_cursor = false;
    }

    /// Which events have been taken into account. A status counts only if no other came since it was
    /// asked for.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// A status has arrived. Without events it would not stay true.
    pub(super) fn status(&mut self, status: Status, now: Instant) {
        if !self.connected {
            return;
        }
        let mut view = HaView::new(status.state);
        let mut nodes = status.nodes.into_iter();
        if is_secondary(view.role) {
            view.primary = nodes.next();
            // No status shows it. Events do not name the primary.
            let same = |known: &&HaView| known.primary.is_none() || known.primary == view.primary;
            let known = self.view.as_ref().filter(|known| is_secondary(known.role)).filter(same);
            view.synchronised = known.map(|known| known.synchronised).unwrap_or_default();
        }
        view.secondaries = nodes.map(secondary).collect();
        for peer in &mut self.peers {
            peer.set_listed(view.secondary(&peer.id).is_some(), now);
        }
        self.view = Some(view);
        self.doubted = false;
        self.is_resuming = false;
        self.rests_on_cursor = false;
    }

    /// Something was reported that cannot be read: it may have been anything.
    pub(super) fn forget(&mut self) {
        self.version += 1;
        self.view = None;
        for peer in &mut self.peers {
            peer.missed_events();
            peer.suspect_departure();
        }
    }

    /// There is no HA socket to ask for a status over.
    pub(super) fn rely_on_events(&mut self) {
        if std::mem::take(&mut self.doubted) {
            self.forget();
        }
    }

    pub(super) fn apply(&mut self, event: &Event, client: Option<ClientState<'_>>, now: Instant) {
        let is_missed = matches!(event, Event::Missed { .. });
        if std::mem::replace(&mut self.silent, is_missed) && !is_missed {
            // What arrives after a silence may have been sent at its start.
            self.doubt("heartbeats were missed");
        }
        match event {
            Event::Ha { event, .. } => {
                self.version += 1;
                let before = self.role();
                self.apply_ha(event);
                self.tell_peers(event, client.is_some_and(|client| client.can_query), now);
                self.match_join(event, client.map(|client| client.history));
                if let Some(client) = client {
                    self.match_command(event, before, client.history);
                }
            }
            Event::Missed { .. } => log_doubt("a heartbeat is overdue"),
            Event::Lost { .. } => {
                log_doubt("the event socket was lost");
                self.forget();
                self.connected = false;
            }
            Event::Restored => self.connected = true,
            _ => {}
        }
    }

    /// Finds the command behind an event that has just been applied. An event that no command
    /// explains is believed.
    fn match_command(&mut self, event: &HaEvent, role_before: Option<HaState>, history: &History) {
        let has_command = history.advance(&mut self.cursor, event);
        if self.role() != role_before {
            self.rests_on_cursor = has_command;
        }
        // Only a primary announces a secondary.
        let is_out_of_place =
            matches!(event, HaEvent::SecondaryArrived(_)) && self.role() != Some(HaState::Primary);
        if is_out_of_place && history.is_superseded(self.cursor) {
            self.doubt("a secondary has arrived at a node that is not known to be primary");
        }
    }

    /// Finds the join that an event reports, if it reports one.
    fn match_join(&mut self, event: &HaEvent, history: Option<&History>) {
        if !matches!(event, HaEvent::SecondaryInitialized(_) | HaEvent::BeSecondaryResult(_)) {
            return;
        }
        match history {
            Some(history) => history.advance_joins(&mut self.joins, self.cursor, event),
            None => self.joins = JoinCursor::at_end(),
        }
    }

    fn tell_peers(&mut self, event: &HaEvent, can_query: bool, now: Instant) {
        if self.ignores_announcements {
            return;
        }
        for peer in &mut self.peers {
            match event {
                HaEvent::SecondaryArrived(node) if node.id == peer.id => {
                    peer.arrived(now, can_query);
                }
                HaEvent::SecondaryDied(node) if node.id == peer.id => peer.departed(),
                HaEvent::IsNone | HaEvent::NoPrimary { .. } => peer.departed(),
                _ => {}
            }
        }
    }

    fn apply_ha(&mut self, event: &HaEvent) {
        match event {
            // A primary starts without secondaries. One that was primary already has dropped them if it was
            // given another id, and has kept them if the order was a repeated one.
            HaEvent::IsPrimary => {
                if self.role() == Some(HaState::Primary) {
                    log_doubt("a primary was promoted again");
                    self.doubted = true;
                }
                self.view = Some(HaView::new(HaState::Primary));
            }
            HaEvent::IsNone | HaEvent::NoPrimary { .. } => {
                self.view = Some(HaView::new(HaState::None));
            }
            HaEvent::SecondaryInitialized(_) | HaEvent::BeSecondaryResult(Ok(())) => {
                if !self.role().is_some_and(is_secondary) {
                    self.view = Some(HaView::new(HaState::Secondary));
                }
                if let Some(view) = &mut self.view {
                    view.synchronised = Synchronised::Yes;
                    if matches!(event, HaEvent::SecondaryInitialized(_)) {
                        // It may have been given another one.
                        view.primary = None;
                    }
                }
            }
            // What role an order leaves behind that failed is not documented.
            HaEvent::BeSecondaryResult(Err(_)) => {
                log_doubt("a join has failed");
                self.view = None;
            }
            HaEvent::SecondaryArrived(node) => {
                if let Some(view) = &mut self.view {
                    view.secondaries.retain(|secondary| secondary.node.id != node.id);
                    view.secondaries.push(secondary(node.clone()));
                }
            }
            HaEvent::SecondaryDied(node) => {
                if let Some(view) = &mut self.view {
                    view.secondaries.retain(|secondary| secondary.node.id != node.id);
                }
            }
            _ => {}
        }
    }

    /// The daemon of a secondary has reported something, or is not heard any more (`None`).
    pub(super) fn apply_peer(&mut self, index: usize, event: Option<&Event>, now: Instant) {
        if let Some(peer) = self.peers.get_mut(index) {
            peer.apply(event, now);
        }
    }

    fn role(&self) -> Option<HaState> {
        self.view.as_ref().map(|view| view.role)
    }
}

fn log_doubt(reason: &str) {
    debug!(reason, "the role is in doubt");
}

fn is_secondary(role: HaState) -> bool {
    matches!(role, HaState::Secondary | HaState::SecondaryRelay)
}

fn secondary(node: Node) -> Secondary {
    Secondary { node, synchronised: Synchronised::Unknown }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_codec::confd_ha::{CdbInitialized, ErrorCode};

    use super::*;

    fn ha(event: HaEvent) -> Event {
        Event::Ha { event, ack: None }
    }

    fn node(id: &str) -> Node {
        Node::new(id, "10.0.0.2")
    }

    fn apply(model: &mut Model, events: impl IntoIterator<Item = HaEvent>) {
        events.into_iter().for_each(|event| model.apply(&ha(event), None, Instant::now()));
    }

    fn connected(model: &Model) -> Vec<String> {
        let state = model.now();
        let secondaries = &state.known().unwrap().secondaries;
        secondaries.iter().map(|secondary| secondary.node.id.to_string()).collect()
    }

    const INITIALIZED: HaEvent = HaEvent::SecondaryInitialized(CdbInitialized::ByCopy);

    #[test]
    fn a_primary_and_its_secondaries() {
        let mut model = Model::new();
        assert!(model.needs_status());
        let status = Status::new(HaState::Primary, vec![node("a"), node("b")]);
        model.status(status, Instant::now());
        apply(
            &mut model,
            [HaEvent::SecondaryArrived(node("c")), HaEvent::SecondaryDied(node("a"))],
        );
        assert_eq!(connected(&model), ["b", "c"]);
        // Reported again, they are not there twice.
        apply(&mut model, [HaEvent::SecondaryArrived(node("c"))]);
        assert_eq!(
            (connected(&model), model.needs_status()),
            (vec!["b".into(), "c".into()], false)
        );
        // Under another id it has dropped them, by a repeated order it has not.
        apply(&mut model, [HaEvent::IsPrimary]);
        assert_eq!((connected(&model), model.needs_status()), (vec![], true));
        apply(&mut model, [HaEvent::IsNone]);
        assert_eq!(model.now(), WatchState::Known(HaView::new(HaState::None)));
    }

    #[test]
    fn a_secondary_that_loses_its_primary_has_no_role() {
        let mut model = Model::new();
        model.status(Status::new(HaState::Secondary, vec![node("p")]), Instant::now());
        let state = model.now();
        let view = state.known().unwrap();
        assert_eq!(view.primary, Some(node("p")));
        // A status does not show it.
        assert_eq!(view.synchronised, Synchronised::Unknown);
        apply(&mut model, [INITIALIZED]);
        assert_eq!(model.now().known().unwrap().synchronised, Synchronised::Yes);
        apply(&mut model, [HaEvent::NoPrimary { reason: ErrorCode::HaNoTick }]);
        assert_eq!(model.now(), WatchState::Known(HaView::new(HaState::None)));
    }

    #[test]
    fn what_does_not_tell_the_role_leaves_it_unknown() {
        let mut model = Model::new();
        apply(&mut model, [HaEvent::SecondaryArrived(node("a"))]);
        assert_eq!(model.now(), WatchState::Unknown, "there may be others");
        apply(&mut model, [HaEvent::IsPrimary]);
        assert!(model.now().known().is_some());
        apply(&mut model, [HaEvent::BeSecondaryResult(Err(ErrorCode::HaConnect))]);
        assert_eq!(model.now(), WatchState::Unknown);
        assert!(model.needs_status());
    }

    #[test]
    fn a_silent_daemon_and_a_lost_one_are_unknown() {
        let mut model = Model::new();
        apply(&mut model, [HaEvent::IsPrimary]);
        model.apply(&Event::Missed { silent_for: Duration::from_secs(15) }, None, Instant::now());
        assert_eq!(model.now(), WatchState::Unknown);
        assert!(!model.needs_status(), "it is silent");
        model.apply(&Event::Heartbeat, None, Instant::now());
        assert!(model.now().known().is_some());
        model.apply(&Event::Lost { reason: crate::Error::events_ended() }, None, Instant::now());
        assert_eq!((model.now(), model.needs_status()), (WatchState::Unknown, false));
        model.apply(&Event::Restored, None, Instant::now());
        assert_eq!((model.now(), model.needs_status()), (WatchState::Unknown, true));
    }

    #[test]
    fn a_secondary_that_was_silent_for_a_while_is_as_it_was() {
        let mut model = Model::new();
        model.add_peer("a".into(), Instant::now());
        apply(&mut model, [HaEvent::IsPrimary, HaEvent::SecondaryArrived(node("a"))]);
        let ready = |model: &Model| model.now().known().unwrap().ready().count();
        model.apply_peer(0, Some(&ha(INITIALIZED)), Instant::now());
        assert_eq!(ready(&model), 1);
        model.apply_peer(
            0,
            Some(&Event::Missed { silent_for: Duration::from_secs(15) }),
            Instant::now(),
        );
        assert_eq!(ready(&model), 0);
        // Its connection has lasted: what it would have reported comes after the silence.
        model.apply_peer(0, Some(&Event::Heartbeat), Instant::now());
        assert_eq!(ready(&model), 1);
    }

    /// The two daemons' events come over two sockets, in any order.
    #[test]
    fn ready_is_who_is_connected_and_says_so_itself() {
        let orders: [&[u8]; 2] = [&[0, 1], &[1, 0]];
        for order in orders {
            let mut model = Model::new();
            model.add_peer("a".into(), Instant::now());
            apply(&mut model, [HaEvent::IsPrimary]);
            for step in order {
                assert_eq!(model.now().known().unwrap().ready().count(), 0);
                match step {
                    0 => apply(&mut model, [HaEvent::SecondaryArrived(node("a"))]),
                    _ => model.apply_peer(0, Some(&ha(INITIALIZED)), Instant::now()),
                }
            }
            // One whose daemon is not listened to is connected, and not known to be ready.
            apply(&mut model, [HaEvent::SecondaryArrived(node("b"))]);
            let ready = |model: &Model| -> Vec<NodeId> {
                model.now().known().unwrap().ready().map(|node| node.id.clone()).collect()
            };
            assert_eq!((connected(&model).len(), ready(&model)), (2, vec!["a".into()]));
            model.apply_peer(0, Some(&Event::Heartbeat), Instant::now());
            assert_eq!(ready(&model).len(), 1);
            model.apply_peer(0, None, Instant::now());
            assert_eq!(ready(&model).len(), 0);
        }
    }
    /// It goes from one primary to another, which its own daemon reports at the end only.
    #[test]
    fn what_a_secondary_had_of_another_primary_does_not_make_it_ready() {
        let now = Instant::now();
        let later = now + Duration::from_secs(60);
        let mut model = Model::new();
        model.add_peer("a".into(), Instant::now());
        model.apply_peer(0, Some(&ha(INITIALIZED)), now);
        model.apply(&ha(HaEvent::IsPrimary), None, later);
        model.apply(&ha(HaEvent::SecondaryArrived(node("a"))), None, later);
        let ready = |model: &Model| model.now().known().unwrap().ready().count();
        assert_eq!(ready(&model), 0);
        model.apply_peer(0, Some(&ha(INITIALIZED)), later);
        assert_eq!(ready(&model), 1);
    }

    #[test]
    fn backlog_of_a_new_subscription_does_not_announce_a_secondary_twice() {
        let now = Instant::now();
        let mut model = Model::new();
        model.add_peer("a".into(), now);
        apply(&mut model, [HaEvent::IsPrimary, HaEvent::SecondaryArrived(node("a"))]);
        model.apply_peer(0, Some(&ha(INITIALIZED)), now);
        model.resubscribing();
        model.ignore_announcements(true);
        model.apply(&Event::Restored, None, now);
        apply(&mut model, [HaEvent::SecondaryArrived(node("a"))]);
        assert!(model.is_resuming());
        model.status(Status::new(HaState::Primary, vec![node("a")]), now);
        assert!(!model.is_resuming());
        assert_eq!(model.now().known().unwrap().ready().count(), 1);
    }

    #[test]
    fn a_secondary_that_is_initialised_again_may_have_another_primary() {
        let mut model = Model::new();
        model.status(Status::new(HaState::Secondary, vec![node("p")]), Instant::now());
        apply(&mut model, [INITIALIZED]);
        assert_eq!(model.now().known().unwrap().primary, None);
    }
}
