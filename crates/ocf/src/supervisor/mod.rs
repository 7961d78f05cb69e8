//! The supervisor: the process that manages a daemon between Pacemaker's actions.
//!
//! [`state::Supervisor`] is a state machine without I/O: [events](protocol::Event) and time go in,
//! [actions](protocol::Action) come out. It keeps a [`view::View`] of the node and the cluster, of
//! which the rules in [`policy`] are pure functions. [`driver`] connects it to the real world, and
//! the tests connect it to a simulated one.
//!
//! Other programs can undo what the supervisor has set, so it repeats these steps:
//!
//! - It reads the daemon's role at each event and monitor, and every second while it is not
//!   subscribed to the daemon's events.
//! - It applies the firewall rules every 2 s, or every 10 s on an open node with normal durability.
//! - It checks the promotion score at each probe and monitor, and every 10 s.
//! - It checks the settings and sets the warning every 10 s.
//! - It reads the CIB's copy of the in-sync record at least every 30 s. The primary overwrites an
//!   old or malformed copy.

mod driver;
mod executor;
mod policy;
mod protocol;
mod roster;
mod rpc;
#[cfg(test)]
mod simulation;
mod sources;
mod state;
mod timers;
mod topology;
mod view;

pub(crate) use self::driver::run;
pub(crate) use self::protocol::Request;
pub(crate) use self::rpc::SupervisorClient;
pub(crate) use self::topology::TopologyReader;
