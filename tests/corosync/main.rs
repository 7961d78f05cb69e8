//! The corosync clients against fakes, real daemons in network namespaces, and corosync's own tools.
//!
//! Live tests need root, corosync and iproute2, and print `SKIPPED` without them.
//! `QUORATE_LIVE=required` makes that a failure, and `QUORATE_LIVE=skip` skips them all.

mod cfg;
mod cmap;
mod connection_contract;
mod cpg;
mod mistakes;
mod names;
mod quickstart;
mod quorum;
mod reloads;
mod shared_memory;
mod suspended;
mod votequorum;
