//! The subcommands, one module each.

pub(crate) mod admin;
pub(crate) mod bench;
pub(crate) mod cmap;
pub(crate) mod completions;
pub(crate) mod confd;
pub(crate) mod cpg;
pub(crate) mod doctor;
pub(crate) mod exporter;
#[cfg(feature = "fake")]
pub(crate) mod fake;
pub(crate) mod man;
pub(crate) mod nodes;
pub(crate) mod notify;
pub(crate) mod qdevice;
pub(crate) mod reload;
pub(crate) mod status;
pub(crate) mod top;
pub(crate) mod votes;
pub(crate) mod wait;
pub(crate) mod watch;
