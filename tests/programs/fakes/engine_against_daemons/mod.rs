//! The engine of the fake corosync next to real daemons, and next to corosync's own simulator.
//!
//! Both mostly wait for timers of corosync's, so they do that at the same time.

mod corosync;
mod vqsim;
