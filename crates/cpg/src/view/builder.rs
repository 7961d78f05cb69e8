use std::num::NonZeroU32;
use std::time::Duration;

use quorate_codec::cpg::Bounds;

use super::round::Limits;
use super::{Group, Replica, StateMachine};
use crate::client::group_name;
use crate::{ConnectOptions, Error, Reconnect};

/// A hung daemon is noticed within twice this, before other nodes drop it with corosync's defaults.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Configures a [`Group`] or a [`Replica`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    pub(super) cpg: crate::Builder,
    pub(super) quorum: corosync_quorum::Builder,
    pub(super) rejoin: Reconnect,
    pub(super) limits: Limits,
    pub(super) nodes: Option<NonZeroU32>,
    /// Kept for builders that are passed later.
    options: Option<ConnectOptions>,
}

impl Builder {
    /// Returns the default settings, for the local corosync.
    pub fn new() -> Self {
        Self {
            cpg: crate::Builder::new(),
            quorum: corosync_quorum::Builder::new(),
            rejoin: Reconnect::new(),
            limits: Limits { max_payload: 256 << 20, send_buffer: 64 << 20 },
            nodes: None,
            options: None,
        }
    }

    /// Replaces the settings of the connection to the cpg service.
    ///
    /// [`keep_alive`](crate::Builder::keep_alive) is 2 s unless `cpg` sets another interval.
    /// `initial_ring`, `max_message` and `reconnect` do not apply.
    pub fn cpg(mut self, cpg: crate::Builder) -> Self {
        self.cpg = match &self.options {
            Some(options) if !cpg.engine.selects_daemon_over(options) => {
                cpg.connect_options(options.clone())
            }
            _ => cpg,
        };
        self
    }

    /// Replaces the settings of the connection to the quorum service of the same daemon. Its calls use
    /// the deadline of the cpg connection.
    pub fn quorum(mut self, quorum: corosync_quorum::Builder) -> Self {
        self.quorum = match &self.options {
            Some(options) if !quorum.selects_daemon_over(options) => {
                quorum.connect_options(options.clone())
            }
            _ => quorum,
        };
        self
    }

    /// Sets the options of all connections.
    ///
    /// A service name in `options` selects the daemon: it can be that of any of its
    /// services. So this call alone points a group at a fake corosync.
    ///
    /// The options also apply to builders passed to [`cpg`](Self::cpg) and [`quorum`](Self::quorum)
    /// later, except to one that selects a daemon itself: by namespace, shared-memory root or server
    /// uids, or by service name if `options` has one too.
    pub fn connect_options(mut self, options: ConnectOptions) -> Self {
        self.cpg = self.cpg.connect_options(options.clone());
        self.quorum = self.quorum.connect_options(options.clone());
        self.options = Some(options);
        self
    }

    /// Sets the backoff for rejoining. Defaults to [`Reconnect::new`], which never gives up.
    ///
    /// For a [`Replica`], keep the longest delay at the default of 5 s or below. Replicas that may lack
    /// its latest commands wait for it until its node has been in the ring for 10 s, and then serve
    /// without them.
    pub fn rejoin(mut self, rejoin: Reconnect) -> Self {
        self.rejoin = rejoin;
        self
    }

    /// Sets the maximum size of a sent or received state or message, in bytes. Defaults to 256 MiB.
    ///
    /// One payload per member is held in memory while it arrives. A view uses the lowest limit of its
    /// members, but a newcomer whose limit is below their states fails instead of them. A [`Replica`]
    /// uses at least 64 KiB, and only for commands: its snapshots have no limit.
    pub fn max_payload(mut self, bytes: usize) -> Self {
        self.limits.max_payload = bytes;
        self
    }

    /// Sets how many bytes may be queued for sending. Defaults to 64 MiB. One payload always fits.
    pub fn send_buffer(mut self, bytes: usize) -> Self {
        self.limits.send_buffer = bytes;
        self
    }

    /// Sets the number of nodes that run a [`Replica`]. Defaults to the nodes of corosync's node list.
    ///
    /// Set it if only some nodes with votes run one, if corosync has no quorum provider, or if it has a
    /// quorum device and cmap cannot be read. Any `nodes` nodes can start a new history, so running on
    /// more than that voids the guarantee.
    pub fn nodes(mut self, nodes: NonZeroU32) -> Self {
        self.nodes = Some(nodes);
        self
    }

    /// Joins a group as a replica of `machine`, and spawns the task that drives it.
    ///
    /// # Errors
    ///
    /// See [`join`](Self::join).
    ///
    /// # Cancel safety
    ///
    /// See [`join`](Self::join).
    ///
    /// # Panics
    ///
    /// See [`join`](Self::join).
    pub async fn replica<M: StateMachine>(
        &self,
        group: impl AsRef<[u8]>,
        machine: M,
    ) -> Result<Replica<M>, Error> {
        // The replicas' own messages have to fit.
        let builder = self.clone().max_payload(self.limits.max_payload.max(64 << 10));
        Ok(Replica::spawn(builder.join(group).await?, machine, self))
    }

    /// Joins a group.
    ///
    /// # Errors
    ///
    /// See [`Client::join`](crate::Client::join). The first join is attempted once, unless
    /// [`Reconnect::including_first`] is set.
    ///
    /// # Cancel safety
    ///
    /// See [`Client::join`](crate::Client::join).
    ///
    /// # Panics
    ///
    /// Panics if the runtime was built without its I/O or time driver.
    pub async fn join(&self, group: impl AsRef<[u8]>) -> Result<Group, Error> {
        let cpg = self.cpg.clone().initial_ring(true).max_message(Bounds::default().message);
        let cpg = cpg.keep_alive(self.cpg.keep_alive.unwrap_or(KEEP_ALIVE));
        let quorum = self.quorum.clone().call_timeout(cpg.member_timeout);
        Group::start(Self { cpg, quorum, ..self.clone() }, group_name(group.as_ref())?).await
    }
}

impl Default for Builder {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use quorate_fixtures::corosync::FakeCorosync;
    use quorate_fixtures::corosync::engine::{Config, ServiceName};

    use super::*;

    fn fake() -> FakeCorosync {
        let builder = FakeCorosync::builder(Config::new([1, 2]));
        builder.unique_name().services(ServiceName::ALL).start().unwrap()
    }

    #[tokio::test]
    async fn any_service_name_selects_the_daemon_for_both_connections() {
        let fake = fake();
        for service in [ServiceName::Cpg, ServiceName::Quorum, ServiceName::Votequorum] {
            let name = fake.node(2).name_of(service);
            let options = ConnectOptions::new(name).server_uids([fake.uid()]);
            let group = Builder::new().connect_options(options).join(service.as_str()).await;
            assert_eq!(group.unwrap().address().node.get(), 2);
        }
    }

    #[tokio::test]
    async fn a_later_builder_inherits_the_options_unless_it_selects_a_daemon() {
        let fake = fake();
        let cpg = crate::Builder::new().service(fake.name_of(ServiceName::Cpg));
        let quorum = corosync_quorum::Builder::new().service(fake.name_of(ServiceName::Quorum));
        let trusted = [fake.uid(), u32::MAX - 1];
        let stranger = [fake.uid() + 1];
        let own = (cpg.clone().server_uids(trusted), quorum.clone().server_uids(trusted));
        let base = Builder::new().connect_options(ConnectOptions::default().server_uids(stranger));
        base.clone().cpg(cpg).quorum(own.1.clone()).join("g").await.unwrap_err();
        base.clone().cpg(own.0.clone()).quorum(quorum).join("g").await.unwrap_err();
        drop(base.cpg(own.0).quorum(own.1).join("g").await.unwrap());
    }
}
