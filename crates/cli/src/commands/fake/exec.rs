//! `quorate fake exec`.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_fixtures::corosync::engine::ServiceName;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::client::Fake;
use crate::util::failure::{Exit, Failure};
use crate::util::log;

/// If this file exists, libqb ignores the abstract namespace.
const FORCE_FILESYSTEM: &str = "/etc/libqb/force-filesystem-sockets";

/// Where this project's clients look for a service that is not in the abstract namespace.
const SOCKET_DIRS: [&str; 3] = ["/run", "/var/run", "/tmp"];

/// Runs a program on one node of a fake corosync.
///
/// The program finds that node under corosync's standard socket names. It runs in the node's network
/// namespace, which has only a loopback interface. Without root, it also runs in a user namespace, as
/// user 0. As on a real node, corosync accepts root and the users and groups of `uidgid`; it also accepts
/// the fake's own user.
///
/// The program replaces this process, so signals and the exit status are its own. If it is not started,
/// the exit status is 127 (not found), 126 (not executable) or 125 (any other failure).
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node's id or name.
    #[arg(long)]
    node: String,
    /// The program and its arguments.
    #[arg(value_name = "PROGRAM", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
    #[command(flatten)]
    fake: Fake,
}

/// Returns only if the program is not started. The exit statuses are those of env(1).
pub(super) fn run(args: &Args) -> Failure {
    let [program, arguments @ ..] = &args.command[..] else {
        return Failure::usage("no program is given");
    };
    if let Err(failure) = enter_node(args) {
        log::warn(failure);
        return Failure::with_status(125);
    }
    let error = Command::new(program).args(arguments).exec();
    log::warn(format_args!("cannot run {program:?}: {error}"));
    Failure::with_status(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 })
}

fn enter_node(args: &Args) -> Result<(), Failure> {
    let refuse = |text: String| Failure::without_code(Exit::Failed, text);
    if let Some(path) = way_out() {
        return Err(refuse(format!(
            "{} exists, so the program could reach another corosync through the file system; \
             remove it, or run the test in a container",
            path.display()
        )));
    }
    let namespaces = args.fake.call(&format!("exec {}", args.node), None)?;
    enter(namespaces).map_err(|error| {
        refuse(format!("cannot enter the namespace of node {}: {error}", args.node))
    })
}

/// Returns a file that would lead clients out of the network namespace.
fn way_out() -> Option<PathBuf> {
    let force = Some(PathBuf::from(FORCE_FILESYSTEM)).filter(|path| path.exists());
    let in_dir = |dir| ServiceName::ALL.map(|service| Path::new(dir).join(service.as_str()));
    let is_socket =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|metadata| metadata.file_type().is_socket());
    force.or_else(|| SOCKET_DIRS.into_iter().flat_map(in_dir).find(is_socket))
}

fn enter(namespaces: Vec<OwnedFd>) -> io::Result<()> {
    let [user, network] = <[_; 2]>::try_from(namespaces).map_err(|_| io::ErrorKind::InvalidData)?;
    let user = File::from(user);
    // A process cannot enter the user namespace that it is in.
    if user.metadata()?.ino() != fs::metadata("/proc/self/ns/user")?.ino() {
        move_into_link_name_space(user.as_fd(), Some(LinkNameSpaceType::User))?;
    }
    Ok(move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?)
}
