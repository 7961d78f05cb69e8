//! The supervisor: the process that manages a daemon between Pacemaker's actions.
//!
//! [`state::Supervisor`] is a state machine without I/O: [events](protocol::Event) and time go in,
//! [actions](protocol::Action) come out. It keeps a [`view::View`] of the node and the cluster, of
//! which the rules in [`policy`] are pure functions. [`driver`] connects it to the real world, and
//! the tests connect it to a simulated one.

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
