//! Daemons for the tests: real corosyncs, and fakes.

mod daemon;
mod fake;
mod node;
mod quorumtool;

pub(crate) use daemon::Daemon;
pub(crate) use fake::Fake;
pub(crate) use node::{Clients, connect, shm_dirs, wait_until_clean};
pub(crate) use quorate_fixtures::live::{Config, Namespace, QbIpcType, wait_until};
pub(crate) use quorate_tests::live::{
    Cluster, Node, for_both_transports as over_both_transports, has_corosync as available,
};
pub(crate) use quorumtool::QuorumTool;

/// Runs a future on a runtime of its own.
pub(crate) fn on_runtime<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime can be built").block_on(future)
}

/// Defines tests of what every daemon does, real or not, over both transports. Each is a function
/// in a module called `cases`, which takes a running daemon.
macro_rules! on_every_daemon {
    ($($name:ident),+ $(,)?) => {$(
        mod $name {
            use super::cases;
            use crate::votequorum::support::{Daemon, available, over_both_transports};

            #[test]
            fn fake() {
                over_both_transports(|qb_ipc_type| cases::$name(&Daemon::fake(qb_ipc_type)));
            }

            #[test]
            fn live() {
                if available() {
                    over_both_transports(|qb_ipc_type| cases::$name(&Daemon::live(qb_ipc_type)));
                }
            }
        }
    )+};
}

/// Defines tests of what real daemons do, over both transports. Each is a function in a module
/// called `cases`, which takes a running node.
macro_rules! on_live_daemons {
    ($($name:ident),+ $(,)?) => {$(
        mod $name {
            use super::cases;
            use crate::votequorum::support::{Config, Node, available, over_both_transports};

            #[test]
            fn live() {
                if available() {
                    over_both_transports(|qb_ipc_type| {
                        cases::$name(&Node::start(&Config::single(qb_ipc_type)));
                    });
                }
            }
        }
    )+};
}

pub(crate) use {on_every_daemon, on_live_daemons};
