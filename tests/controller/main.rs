//! The loop of `examples/controller`, with fake ConfDs, on fake and real corosync.

#[path = "../../examples/controller/confd.rs"]
mod confd;
#[path = "../../examples/controller/election.rs"]
mod election;
#[path = "../../examples/controller/controller.rs"]
mod example;
#[path = "../../examples/controller/record.rs"]
mod record;
#[path = "../../examples/controller/reports.rs"]
mod reports;

mod cluster;
mod histories;
mod host;
mod released;
mod scenarios;
mod trials;

type Error = Box<dyn std::error::Error + Send + Sync>;
