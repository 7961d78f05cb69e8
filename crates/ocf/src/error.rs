//! Why an operation of the agent failed.

use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;
use std::{fmt, io};

use confd_ha::{Endpoint, ErrorCode, ErrorKind};

pub(crate) const ALLOW_NETLINK: &str = "allow AF_NETLINK, and load the module tcp_diag";

/// Each message includes its cause, since Pacemaker shows a single line.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{}: {cause}", path.display())]
    File { path: PathBuf, cause: io::Error },
    #[error("{} is damaged: run quorate-confd-ocf discard {resource}: {problem:.200}", path.display())]
    Damaged { path: PathBuf, resource: String, problem: String },
    #[error("{0}")]
    Installation(String),
    #[error("{program} cannot be run: {cause}")]
    Spawn { program: String, cause: io::Error },
    #[error("{program} failed ({status}): {}", summary(output))]
    Exit { program: String, status: ExitStatus, output: String },
    #[error("{what} took longer than {} s", limit.as_secs())]
    Timeout { what: String, limit: Duration },
    #[error("{}", .0.message())]
    Daemon(#[from] confd_ha::Error),
    /// An order that has certainly not reached the daemon.
    #[error(transparent)]
    NotSent(Box<Self>),
    #[error("token_file: {0}")]
    Token(confd_ha::Error),
    #[error("the parameter token_file is not set: name the file with the HA token")]
    NoToken,
    #[error("the parameter {0} has changed, and takes effect with a restart on this node")]
    NeedsRestart(&'static str),
    #[error("the in-sync record {text:?} is malformed: {problem}")]
    Ledger { text: String, problem: String },
    #[error("crm_mon gives no status: {0}")]
    NoStatus(String),
    #[error("corosync: {0}")]
    Corosync(#[from] corosync_cmap::Error),
    #[error("corosync.conf gives no usable address for {0}: set the parameter ha_address")]
    NoAddress(String),
    #[error("corosync.conf has neither a node list nor quorum.expected_votes")]
    NoNodes,
    #[error(
        "corosync has refused its last reload, so its nodes are unknown: reload a valid corosync.conf"
    )]
    UncertainNodes,
    #[error(
        "the database directory is not found, so a blank database could be promoted: set db_dir"
    )]
    NoDatabase,
    #[error("ha_address {0} does not resolve to an address that other nodes can reach")]
    BadAddress(String),
    #[error("cannot inspect processes: {0}")]
    Procfs(#[from] procfs::ProcError),
    #[error("{0}: {ALLOW_NETLINK}")]
    Sockets(io::Error),
    #[error("cannot signal process {pid}: {cause}")]
    Signal { pid: i32, cause: io::Error },
    #[error("{0} accepts connections, and its process cannot be found")]
    Untraceable(String),
    #[error(
        "no process called confd or ncs is found behind the IPC endpoint: run the daemon on this \
         node, under its own name"
    )]
    HiddenDaemon,
    #[error(
        "northbound_ports cannot close a daemon in another network namespace: give it the host's \
         network"
    )]
    ForeignNetwork,
    #[error(
        "no run of the command close is recorded before the daemon's start: run close in \
         ExecStartPre, and restart the daemon"
    )]
    NotClosed,
    /// A listener that is not trusted, and may be the daemon.
    #[error("the daemon {0}")]
    Stranger(Stranger),
    #[error("the user {0} does not exist")]
    NoUser(String),
    #[error("this node has no in-sync record of resource {0}")]
    NoState(String),
    #[error("NSO's rule-based HA is enabled too: run `high-availability disable` in ncs_cli")]
    RuleBasedHa,
    #[error("the daemon {0}")]
    State(String),
    #[error(transparent)]
    Supervisor(#[from] NoAnswer),
}

/// Why the supervisor has not answered a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum NoAnswer {
    #[error("the supervisor is not running: see the log")]
    Missing,
    #[error("the supervisor is of another version: try again after the next monitor")]
    OtherVersion,
    #[error("the supervisor did not finish in time: see the log")]
    Late,
}

/// A listener that is not trusted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Stranger {
    /// With its user, or that of a part of its path.
    Untrusted(Endpoint, u32),
    /// No socket of this host has the other end of the connection.
    Redirected(Endpoint),
    /// The kernel cannot be asked.
    Hidden,
}

impl Error {
    /// For `map_err`.
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |cause| Self::File { path: path.to_owned(), cause }
    }

    pub(crate) fn is_timeout(&self) -> bool {
        match self {
            Self::Daemon(error) => error.kind() == ErrorKind::Timeout,
            error => matches!(error, Self::Timeout { .. }),
        }
    }

    /// Blames `name` for a command that was run through another program.
    pub(crate) fn of_program(mut self, name: &str) -> Self {
        if let Self::Exit { program, .. } | Self::Timeout { what: program, .. } = &mut self {
            name.clone_into(program);
        }
        self
    }

    /// The daemon's error code, if it refused an order.
    pub(crate) fn status(&self) -> Option<ErrorCode> {
        match self {
            Self::Daemon(error) => error.status(),
            _ => None,
        }
    }
}

impl fmt::Display for Stranger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("is not identified: ")?;
        match self {
            Self::Untrusted(endpoint @ Endpoint::Unix(_), uid) => write!(
                f,
                "uid {uid} holds {endpoint} or owns a directory above it: give that directory to the \
                 daemon's user, or if the uid is the daemon's, set the parameter user or ipc_users"
            ),
            Self::Untrusted(endpoint, uid) => write!(
                f,
                "uid {uid} holds {endpoint}: if that is the daemon, set the parameter user or \
                 ipc_users"
            ),
            Self::Redirected(endpoint) => {
                write!(f, "no user is found behind {endpoint}: behind DNAT, set ipc_users=any")
            }
            Self::Hidden => write!(f, "the kernel's sock_diag cannot be asked: {ALLOW_NETLINK}"),
        }
    }
}

/// The line that gives the reason. ConfD follows its reason with a line that has only a number.
fn summary(output: &str) -> &str {
    let mut lines = output.lines().map(str::trim).filter(|line| !line.is_empty());
    let reason = lines.clone().rfind(|line| !line.starts_with("Daemon died status="));
    reason.or_else(|| lines.next_back()).unwrap_or("no output")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_start_shows_the_reason_of_the_daemon() {
        let output = "starting\nAddress already in use\nDaemon died status=20\n\n";
        assert_eq!(summary(output), "Address already in use");
        assert_eq!(summary("Daemon died status=20\n"), "Daemon died status=20");
    }
}
