//! The client against corosync daemons: fakes, and real ones in network namespaces of their own.
//!
//! The real ones need root, corosync and iproute2. Where one is missing the tests print that and
//! pass; with `QUORATE_LIVE=required` in the environment they fail instead, with `skip` they never
//! run.

mod access;
mod c_client;
mod calls;
mod cancellation;
mod cmap_example;
mod concurrency;
mod extra_info;
mod fairness;
mod faults;
mod idle;
mod patience;
mod qdevice;
mod quorum_device;
mod reconnect;
#[path = "../common/sleeper.rs"]
mod sleeper;
mod support;
#[path = "../common/thorough.rs"]
mod thorough;
mod three_nodes;
mod tracking;
mod truncation;
mod undecided;
mod unhurt;
#[path = "../common/watched.rs"]
mod watched;
mod watching;
