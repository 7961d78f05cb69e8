use std::fs;
use std::path::PathBuf;

use quorate_fixtures::live::{Pid, wait_until};
use votequorum::{Builder, Client, Error};

use super::Node;

/// Runs votequorum clients on a real node.
pub(crate) trait Clients {
    /// Runs a future on the single-threaded runtime, in the node's namespace.
    fn with_options<T: Send>(&self, future: impl AsyncFnOnce(Builder) -> T + Send) -> T;
    /// Runs something on a thread in the node's namespace.
    fn in_namespace<T: Send>(&self, run: impl FnOnce(Builder) -> T + Send) -> T;
}

impl Clients for Node {
    fn with_options<T: Send>(&self, future: impl AsyncFnOnce(Builder) -> T + Send) -> T {
        self.run(async || future(self.options()).await)
    }

    fn in_namespace<T: Send>(&self, run: impl FnOnce(Builder) -> T + Send) -> T {
        self.namespace().run(|| run(self.options()))
    }
}

/// Directories in shared memory that a daemon made for this process and that still exist.
pub(crate) fn shm_dirs(daemon: Pid) -> Vec<PathBuf> {
    let prefix = format!("qb-{}-{}-", daemon.as_raw_nonzero(), std::process::id());
    let entries = fs::read_dir("/dev/shm").expect("it is mounted");
    let paths = entries.filter_map(|entry| entry.ok().map(|entry| entry.path()));
    let ours = |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&prefix))
    };
    paths.filter(ours).collect()
}

/// Waits until the daemon has cleaned up after the connections of this process.
pub(crate) fn wait_until_clean(node: &Node) {
    wait_until("the connection's files are removed", || shm_dirs(node.pid()).is_empty());
}

/// Connects, or fails the test.
pub(crate) async fn connect(options: Builder) -> Client {
    let connected: Result<Client, Error> = options.connect().await;
    connected.unwrap_or_else(|error| panic!("{error}"))
}
