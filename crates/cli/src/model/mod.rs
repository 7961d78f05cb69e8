//! What the subcommands know about a cluster: its state, its configuration, and what a change would do.

pub(crate) mod conf;
pub(crate) mod consequences;
pub(crate) mod device_vote;
pub(crate) mod state;
pub(crate) mod writes;
