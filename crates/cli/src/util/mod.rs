//! What several subcommands need: connections, arguments, input, output and errors.

pub(crate) mod bytes;
pub(crate) mod cluster;
pub(crate) mod consent;
pub(crate) mod embedded;
pub(crate) mod ending;
pub(crate) mod explain;
pub(crate) mod extra_info;
pub(crate) mod failure;
pub(crate) mod guard;
pub(crate) mod hook;
pub(crate) mod input;
pub(crate) mod line;
pub(crate) mod log;
pub(crate) mod node;
pub(crate) mod node_table;
pub(crate) mod output;
pub(crate) mod process;
pub(crate) mod reconnect;
pub(crate) mod replace;
pub(crate) mod seconds;
