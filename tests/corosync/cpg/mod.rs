//! The client of cpg: recorded messages, and real corosyncs in network namespaces of their own.

mod batches;
mod captures;
mod confirming;
mod dropped;
mod exit;
mod fake;
mod fidelity;
mod groups;
mod leaving;
mod membership;
mod order;
mod outcomes;
mod overload;
mod parts;
pub(crate) mod released;
mod replica;
mod rings;
mod runtimes;
mod schedules;
mod sending;
mod shutdown;
mod support;
mod three_nodes;
mod unhurt;
mod views;
pub(crate) mod voter;
mod window;
