//! The list of assumptions.

/// The doc comments appear in `--help` and in the report.
#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
pub(super) enum Check {
    /// be-primary makes a primary and sends IS_PRIMARY.
    BePrimary,
    /// be-secondary links the nodes and sends SECONDARY_ARRIVED and SECONDARY_INITIALIZED.
    BeSecondary,
    /// be-secondary without waiting reports failure and success as BESECONDARY_RESULT.
    BeSecondaryResult,
    /// be-secondary without waiting is executed even if a new HA socket is opened at once.
    BeSecondaryReconnect,
    /// be-none unlinks a secondary and sends IS_NONE and SECONDARY_DIED.
    BeNone,
    /// be-relay makes a relay, where the release supports it.
    BeRelay,
    /// secondary-dead disconnects the secondary.
    SecondaryDead,
    /// A secondary that loses its primary sends NOPRIMARY and has no role.
    PrimaryLost,
    /// Primary and secondary can swap roles without a restart.
    Switchover,
    /// A repeated command succeeds and keeps the nodes linked.
    RepeatedOrder,
    /// A secondary with another token is refused with HA_BADTOKEN.
    WrongToken,
    /// A new controller evicts the previous one, and the role stays.
    NewController,
    /// Heartbeats and health checks arrive.
    Heartbeat,
    /// An unacknowledged event holds back the next change of role.
    SyncEvent,
    /// A secondary refuses writes until it loses its primary.
    SecondaryWrites,
    /// A secondary receives the primary's database and each later commit.
    Replication,
    /// A secondary drops an unresponsive primary with HA_NOTICK.
    SilentPrimary,
    /// A commit waits until an unresponsive secondary is dropped: at least two ticks or, without ticks,
    /// until secondary-dead.
    SilentSecondary,
    /// The request for read-only mode is accepted.
    ReadOnlyRequest,
    /// Read-only mode stops writes until it is turned off.
    ReadOnly,
    /// Read-only mode survives losing the primary and being promoted.
    ReadOnlyRoles,
    /// A read-only secondary still replicates.
    ReadOnlyReplication,
    /// Roles can be assigned in start phase 1, send their events, and survive phase 2.
    StartRoles,
    /// Read-only mode can be set in start phase 1, and survives phase 2.
    StartReadOnly,
}

impl Check {
    /// The assumption on which every guarantee of the agent rests.
    pub(super) const DECISIVE: Self = Self::SilentSecondary;
}
