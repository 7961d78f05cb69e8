//! What a test may need of its host.
//!
//! Each check prints `SKIPPED` if it returns `false`, or fails the test under
//! `QUORATE_LIVE=required`. For real daemons and namespaces, see [`crate::live::has_corosync`].

use std::net::TcpListener;
use std::os::unix::fs::fchown;
use std::process::Command;
use std::sync::LazyLock;

use quorate_fixtures::live::skip;
use quorate_support::tcp;
use rustix::process::{Resource, Rlimit, geteuid, getrlimit, setrlimit};

const NOBODY: u32 = 65534;

/// Returns whether the loopback interface has IPv6.
pub fn has_ipv6() -> bool {
    require(TcpListener::bind("[::1]:0").is_ok(), "its IPv6 case needs the address ::1")
}

/// Returns whether the kernel answers questions about sockets.
pub fn has_netlink() -> bool {
    require(!lacks_netlink(), "it needs netlink's sock_diag")
}

/// The opposite of [`has_netlink`], for a test that runs either way. Prints nothing.
pub fn lacks_netlink() -> bool {
    static LACKS: LazyLock<bool> = LazyLock::new(|| tcp::listeners(None).is_err());
    *LACKS
}

/// Returns whether the test can act as another user. Root can, unless its user namespace has no
/// other.
pub fn can_switch_users() -> bool {
    let file = tempfile::tempfile().expect("/tmp is writable");
    let can_give_away = fchown(file, Some(NOBODY), Some(NOBODY)).is_ok();
    require(geteuid().is_root() && can_give_away, "it needs root, to act as another user")
}

/// Returns whether all `programs` are in `PATH`, `/usr/sbin` or `/sbin`.
pub fn has_programs(programs: &[&str]) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories: Vec<_> =
        std::env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]).collect();
    programs.iter().all(|program| {
        let is_installed = directories.iter().any(|directory| directory.join(program).exists());
        require(is_installed, &format!("{program} is not installed"))
    })
}

/// Returns whether git has `commit`. A source archive or a shallow clone does not.
pub fn has_commit(commit: &str) -> bool {
    let mut git = Command::new("git");
    let output = git.args(["cat-file", "-e", commit]).current_dir(crate::root()).output();
    let exists = output.is_ok_and(|output| output.status.success());
    require(exists, &format!("it needs commit {commit} from git's history"))
}

/// Allows this process as many open files as its host does.
///
/// A fake cluster with its clients takes a hundred or more, and the usual soft limit is 1,024.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    // If this fails, a test that runs out of files says so.
    let _kept = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}

fn require(holds: bool, reason: &str) -> bool {
    if !holds {
        skip(reason);
    }
    holds
}
