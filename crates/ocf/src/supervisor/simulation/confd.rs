//! ConfD as its manual describes it, its TCP connections, and one client on each node.

use std::collections::BTreeSet;
use std::mem;

use confd_ha::{ErrorCode, HaEvent, Node};

use super::faults::Setup;
use super::world::{Time, World, name};
use crate::daemon::DaemonState;
use crate::ledger::Names;
use crate::supervisor::protocol::{Event, Output, Subscription};

/// The ids of the writes in a database.
pub(super) type Data = BTreeSet<u64>;

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Role {
    #[default]
    None,
    Primary,
    Copying,
    Secondary(usize),
}

#[derive(Default)]
pub(super) struct Daemon {
    pub(super) pid: u64,
    pub(super) role: Role,
    pub(super) phase2: bool,
    pub(super) suspended: bool,
    pub(super) hung: bool,
    /// Whether this process has ever been a secondary.
    pub(super) was_in_sync: bool,
    /// When the daemon last lost its primary or a secondary without being ordered to.
    pub(super) surprised_at: Option<Time>,
    /// The write that its client waits for.
    commit: Option<u64>,
}

impl Daemon {
    pub(super) fn is_frozen(&self) -> bool {
        self.suspended || self.hung
    }
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Socket {
    Open,
    /// The socket is closed, and the peer notices once the network delivers the close.
    Closed,
    /// The socket is gone, and the peer is not notified.
    Lost,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Stage {
    Connecting,
    Copying { until: Time },
    InSync,
}

#[derive(Clone, Copy)]
pub(super) struct Connection {
    primary: usize,
    secondary: usize,
    at_primary: Socket,
    at_secondary: Socket,
    stage: Stage,
    /// When the daemons last heard each other.
    heard_at: Time,
    /// When the kernels last heard each other.
    acked_at: Time,
    /// The secondary had it when its last pause began.
    predates_pause: bool,
}

impl Connection {
    fn is_served_by(&self, node: usize) -> bool {
        self.primary == node && self.at_primary == Socket::Open
    }
}

impl World {
    pub(super) fn role(&self, node: usize) -> Option<Role> {
        Some(self.hosts[node].daemon.as_ref()?.role)
    }

    pub(super) fn status(&self, node: usize) -> Output {
        let served = self.connections.iter().filter(|connection| connection.is_served_by(node));
        Output::Daemon(match &self.hosts[node].daemon {
            None => DaemonState::Gone,
            Some(daemon) if daemon.suspended => return Output::Suspended,
            Some(daemon) => match daemon.role {
                Role::Copying if self.setup.secondary_during_copy => self
                    .source_of_copy(node)
                    .map_or(DaemonState::NoRole, |primary| DaemonState::Secondary(name(primary))),
                Role::None | Role::Copying => DaemonState::NoRole,
                Role::Primary => DaemonState::Primary(
                    served.map(|connection| name(connection.secondary)).collect(),
                ),
                Role::Secondary(primary) => DaemonState::Secondary(name(primary)),
            },
        })
    }

    /// Returns the primary that has admitted `node`, until the copy ends.
    pub(super) fn source_of_copy(&self, node: usize) -> Option<usize> {
        let copy = self.connections.iter().find(|connection| {
            connection.secondary == node
                && connection.at_secondary == Socket::Open
                && matches!(connection.stage, Stage::Copying { .. })
        });
        copy.map(|connection| connection.primary)
    }

    /// Models `uplink::record`.
    pub(super) fn record_uplink(&mut self, node: usize) {
        for connection in &mut self.connections {
            connection.predates_pause |= connection.secondary == node;
        }
    }

    /// Models `uplink::is_kept`.
    pub(super) fn has_kept_uplink(&self, node: usize) -> bool {
        self.connections.iter().any(|connection| {
            connection.secondary == node
                && connection.at_secondary == Socket::Open
                && connection.predates_pause
        })
    }

    /// Returns the peers whose connections are stalled. The kernel retransmits only if there is
    /// something to send.
    pub(super) fn stalled(&self, node: usize) -> Names {
        let has_commit =
            self.hosts[node].daemon.as_ref().is_some_and(|daemon| daemon.commit.is_some());
        let silent =
            self.connections.iter().filter(|connection| connection.acked_at + 3000 < self.now);
        let peer = |connection: &Connection| match connection.stage {
            Stage::Connecting => (connection.secondary == node).then_some(connection.primary),
            Stage::InSync if !has_commit => None,
            _ => connection.is_served_by(node).then_some(connection.secondary),
        };
        silent.filter_map(peer).map(name).collect()
    }

    pub(super) fn launch(&mut self, node: usize) {
        self.kill_daemon(node);
        if !self.setup.managed {
            // This models the `ExecStartPre` of the systemd unit.
            self.hosts[node].firewall_closed = true;
            self.with_files(node, |store, _| store.inspect().unwrap());
        }
        let pid = self.id();
        let host = &mut self.hosts[node];
        host.disk.files.has_data_file = true;
        host.daemon = Some(Daemon { pid, phase2: !self.setup.managed, ..Daemon::default() });
    }

    /// With `mode=roles`, a service manager starts a daemon that does not run.
    pub(super) fn run_service(&mut self, node: usize) {
        let host = &mut self.hosts[node];
        if self.setup.managed || !host.powered || host.daemon.is_some() {
            host.service_ready_at = None;
            return;
        }
        let delay = self.setup.launch - Setup::NORMAL.launch;
        if *host.service_ready_at.get_or_insert(self.now + delay) <= self.now && self.rng.bool() {
            host.service_ready_at = None;
            self.launch(node);
        }
    }

    pub(super) fn kill_daemon(&mut self, node: usize) {
        self.hosts[node].daemon = None;
        if self.hosts[node]
            .process
            .as_mut()
            .is_some_and(|process| mem::take(&mut process.subscribed))
        {
            self.send(node, Event::Subscription(Subscription::Absent));
        }
        self.drop_connections(node, true);
    }

    pub(super) fn drop_connections(&mut self, node: usize, tells_peer: bool) {
        for connection in &mut self.connections {
            for (owner, socket) in [
                (connection.primary, &mut connection.at_primary),
                (connection.secondary, &mut connection.at_secondary),
            ] {
                if owner == node && *socket != Socket::Lost {
                    *socket = if tells_peer { Socket::Closed } else { Socket::Lost };
                }
            }
        }
        self.after(0..3, Self::replicate);
    }

    pub(super) fn set_role(&mut self, node: usize, role: Role) {
        let Some(daemon) = self.hosts[node].daemon.as_mut().filter(|daemon| daemon.role != role)
        else {
            return;
        };
        daemon.commit = None;
        if mem::replace(&mut daemon.role, role) == Role::Copying {
            self.emit(node, HaEvent::BeSecondaryResult(Err(ErrorCode::HaAbort)));
        }
        match role {
            Role::Primary => self.emit(node, HaEvent::IsPrimary),
            Role::None => self.emit(node, HaEvent::IsNone),
            _ => {}
        }
        self.drop_connections(node, true);
    }

    pub(super) fn follow(&mut self, secondary: usize, primary: usize) {
        self.set_role(secondary, Role::Copying);
        self.connections.push(Connection {
            primary,
            secondary,
            at_primary: Socket::Lost,
            at_secondary: Socket::Open,
            stage: Stage::Connecting,
            heard_at: self.now,
            acked_at: self.now,
            predates_pause: false,
        });
    }

    pub(super) fn disconnect(&mut self, primary: usize, secondary: usize) {
        let is_target = |connection: &&mut Connection| {
            connection.is_served_by(primary) && connection.secondary == secondary
        };
        if let Some(connection) = self.connections.iter_mut().find(is_target) {
            // The kernel does not repeat its FIN for ever.
            let is_cut = connection.acked_at + 1000 < self.now;
            connection.at_primary = if is_cut { Socket::Lost } else { Socket::Closed };
            self.emit(primary, HaEvent::SecondaryDied(Node::new(name(secondary).as_str(), "")));
        }
        // A commit that waited for this secondary is acknowledged before the supervisor can react.
        self.replicate();
    }

    /// Resets a secondary's connection to its primary.
    pub(super) fn reset(&mut self, node: usize) {
        if matches!(self.role(node), Some(Role::Secondary(_) | Role::Copying))
            && self.is_awake(node)
        {
            self.drop_connections(node, true);
            self.lose_primary(node, ErrorCode::HaClosed);
        }
    }

    fn lose_primary(&mut self, node: usize, reason: ErrorCode) {
        let daemon = self.hosts[node].daemon.as_mut().unwrap();
        daemon.surprised_at = Some(self.now);
        match mem::take(&mut daemon.role) {
            Role::Copying => self.emit(node, HaEvent::BeSecondaryResult(Err(reason))),
            _ => self.emit(node, HaEvent::NoPrimary { reason }),
        }
        // A client writes before any supervisor can react.
        self.write_to(node);
    }

    fn emit(&mut self, node: usize, event: HaEvent) {
        if self.hosts[node].process.as_ref().is_some_and(|process| process.subscribed) {
            self.send(node, Event::Ha(event));
        }
    }

    fn is_awake(&self, node: usize) -> bool {
        self.hosts[node].daemon.as_ref().is_some_and(|daemon| !daemon.is_frozen())
    }

    pub(super) fn is_open(&self, node: usize) -> bool {
        let host = &self.hosts[node];
        !host.firewall_closed
            && host.daemon.as_ref().is_some_and(|daemon| daemon.phase2 && !daemon.is_frozen())
    }

    fn passes(&self, from: usize, to: usize) -> bool {
        self.hosts[from].powered && self.hosts[from].outside.replication_cut & (1 << to) == 0
    }

    pub(super) fn write(&mut self) {
        self.nodes().for_each(|node| self.write_to(node));
    }

    fn write_to(&mut self, node: usize) {
        let (id, is_open) = (self.id(), self.is_open(node));
        let host = &mut self.hosts[node];
        let Some(daemon) = host.daemon.as_mut().filter(|daemon| is_open && daemon.commit.is_none())
        else {
            return;
        };
        if matches!(daemon.role, Role::Primary | Role::None) {
            daemon.commit = Some(id);
            host.disk.data.insert(id);
        }
    }

    pub(super) fn replicate(&mut self) {
        for index in 0..self.connections.len() {
            self.connections[index] = self.advance(self.connections[index]);
        }
        self.connections.retain(|connection| {
            connection.at_primary == Socket::Open || connection.at_secondary == Socket::Open
        });
        for node in self.nodes() {
            let waits = self
                .connections
                .iter()
                .any(|connection| connection.is_served_by(node) && !self.is_working(connection));
            let daemon =
                self.hosts[node].daemon.as_mut().filter(|daemon| !waits && !daemon.is_frozen());
            if let Some(id) =
                daemon.and_then(|daemon| daemon.commit.take()).filter(|_| self.is_open(node))
            {
                self.acknowledge(node, id);
            }
        }
    }

    fn is_intact(&self, connection: &Connection) -> bool {
        (connection.at_primary, connection.at_secondary) == (Socket::Open, Socket::Open)
            && self.passes(connection.primary, connection.secondary)
            && self.passes(connection.secondary, connection.primary)
            && [connection.primary, connection.secondary]
                .iter()
                .all(|node| !self.hosts[*node].outside.small_mtu)
    }

    fn is_working(&self, connection: &Connection) -> bool {
        self.is_intact(connection)
            && self.is_awake(connection.primary)
            && self.is_awake(connection.secondary)
    }

    fn advance(&mut self, mut connection: Connection) -> Connection {
        let Connection { primary, secondary, .. } = connection;
        let is_overdue =
            self.setup.tick > 0 && connection.heard_at + 3 * self.setup.tick < self.now;
        if connection.stage == Stage::Connecting {
            return self.connect(connection, is_overdue);
        }
        if self.is_intact(&connection) {
            connection.acked_at = self.now;
        }
        if self.is_working(&connection) {
            return self.transfer(Connection { heard_at: self.now, ..connection });
        }
        // Strict durability drops FIN and RST on their way to the primary.
        let is_told = connection.at_secondary == Socket::Closed
            && self.passes(secondary, primary)
            && !self.setup.strict;
        if connection.at_primary == Socket::Open
            && self.is_awake(primary)
            && (is_told || is_overdue)
        {
            connection.at_primary = Socket::Closed;
            self.hosts[primary].daemon.as_mut().unwrap().surprised_at = Some(self.now);
            self.emit(primary, HaEvent::SecondaryDied(Node::new(name(secondary).as_str(), "")));
        }
        let is_told = connection.at_primary == Socket::Closed && self.passes(primary, secondary);
        if connection.at_secondary == Socket::Open
            && self.is_awake(secondary)
            && (is_told || is_overdue)
        {
            connection.at_secondary = Socket::Closed;
            self.lose_primary(
                secondary,
                if is_overdue { ErrorCode::HaNoTick } else { ErrorCode::HaClosed },
            );
        }
        connection
    }

    fn connect(&mut self, mut connection: Connection, is_overdue: bool) -> Connection {
        let Connection { primary, secondary, .. } = connection;
        let arrives = self.passes(primary, secondary) && self.passes(secondary, primary);
        let is_known = self
            .connections
            .iter()
            .any(|other| other.is_served_by(primary) && other.secondary == secondary);
        let refusal = match self.role(primary) {
            _ if connection.at_secondary != Socket::Open || !self.is_awake(secondary) => {
                return connection;
            }
            _ if is_overdue => ErrorCode::HaConnect,
            _ if !arrives => return connection,
            Some(Role::Primary) if !self.is_awake(primary) => return connection,
            Some(Role::Primary) if is_known => ErrorCode::HaBadName,
            Some(Role::Primary) => {
                let mut until = self.now;
                if self.hosts[primary].disk.data != self.hosts[secondary].disk.data {
                    // A copy destroys the old database first.
                    self.hosts[secondary].disk.data.clear();
                    until += self.setup.copy;
                }
                (connection.at_primary, connection.stage) =
                    (Socket::Open, Stage::Copying { until });
                self.emit(
                    primary,
                    HaEvent::SecondaryArrived(Node::new(name(secondary).as_str(), "")),
                );
                return Connection { heard_at: self.now, acked_at: self.now, ..connection };
            }
            _ => ErrorCode::HaConnect,
        };
        self.lose_primary(secondary, refusal);
        Connection { at_secondary: Socket::Lost, ..connection }
    }

    fn transfer(&mut self, mut connection: Connection) -> Connection {
        let Connection { primary, secondary, .. } = connection;
        match connection.stage {
            Stage::Copying { until } if until <= self.now => {
                connection.stage = Stage::InSync;
                self.hosts[secondary].disk.data = self.hosts[primary].disk.data.clone();
                let daemon = self.hosts[secondary].daemon.as_mut().unwrap();
                (daemon.role, daemon.was_in_sync) = (Role::Secondary(primary), true);
                self.emit(secondary, HaEvent::BeSecondaryResult(Ok(())));
            }
            Stage::InSync => {
                let commit = self.hosts[primary].daemon.as_ref().unwrap().commit;
                self.hosts[secondary].disk.data.extend(commit);
            }
            _ => {}
        }
        connection
    }
}
