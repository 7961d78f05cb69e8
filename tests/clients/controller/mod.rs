//! The loop of `examples/controller`, with fake ConfDs, on fake and real corosync.

#[path = "../../../examples/controller/controller.rs"]
mod example;
#[path = "../../../examples/controller/reports.rs"]
mod reports;

mod cluster;
mod histories;
mod scenarios;
