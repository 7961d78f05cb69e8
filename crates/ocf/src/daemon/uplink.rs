//! Tells whether a secondary has kept its *uplink*, the connection to its primary, while the supervisor was paused.
//!
//! The daemon's status shows neither a reconnection, nor whether the database copy that follows has finished.

use std::path::Path;

use super::recorded_process;
use crate::files;

/// The file with the sockets that the daemon had when the pause began.
const FILE: &str = "uplink";

/// Records the daemon's uplink. Call this when a pause begins, but not when `pause` is repeated during a pause.
pub(crate) fn record(run_directory: &Path) {
    // Sockets that are not recorded count as new.
    let _not_kept = files::write_json(&run_directory.join(FILE), &sockets(run_directory));
}

/// Whether the daemon has the connection that was recorded, and no other.
pub(crate) fn is_kept(run_directory: &Path) -> bool {
    let now = sockets(run_directory);
    !now.is_empty() && files::read_json(&run_directory.join(FILE)) == Some(now)
}

/// The inodes of the daemon's connections to another node's HA port.
fn sockets(run_directory: &Path) -> Vec<u64> {
    let port = files::read_json(&run_directory.join("ha-port"));
    let found = recorded_process(run_directory).zip(port);
    found.and_then(|(daemon, port)| daemon.connections_to(port).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use quorate_tests::host::has_netlink;
    use quorate_tests::live::skip_unless;

    use super::*;
    use crate::process::Process;

    #[test]
    fn a_new_connection_to_the_same_primary_is_not_the_recorded_one() {
        skip_unless!(has_netlink());
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let primary = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = primary.local_addr().unwrap();
        let daemon = Process::with_id(std::process::id().try_into().unwrap()).unwrap();
        files::write_json(&directory.join("process"), &daemon).unwrap();
        files::write_json(&directory.join("ha-port"), &address.port()).unwrap();
        record(directory);
        assert!(!is_kept(directory), "there is no connection");

        let first = TcpStream::connect(address).unwrap();
        assert!(!is_kept(directory), "it was not recorded");
        record(directory);
        assert!(is_kept(directory));
        drop(first);
        let _second = TcpStream::connect(address).unwrap();
        assert!(!is_kept(directory));
    }
}
