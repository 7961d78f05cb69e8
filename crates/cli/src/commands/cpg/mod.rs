//! `quorate cpg`: process groups, whose members get the same messages in the same order.

mod groups;
mod join;
mod listen;
mod send;

use std::os::unix::ffi::OsStringExt;

use clap::builder::{OsStringValueParser, TypedValueParser};
use corosync_cpg::{Address, GroupName};

use crate::util::bytes::unescaped;
use crate::util::cluster::Target;
use crate::util::failure::Failure;

/// Shows process groups, listens to their messages, and sends some.
///
/// GROUP accepts the escapes that `groups` prints. Pacemaker's names end in NUL: 'crmd\x00'.
/// `listen` and `send` join the group, which can stop cluster software that uses it.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Groups(groups::Groups),
    Members(groups::Members),
    Listen(listen::Listen),
    Send(send::Send),
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    match &args.command {
        Command::Groups(groups) => groups.run(&cluster, json).await,
        Command::Members(members) => members.run(&cluster, json).await,
        Command::Listen(listen) => listen.run(&cluster, json).await,
        Command::Send(send) => send.run(&cluster, json).await,
    }
}

/// Reads the name of a group, with the escapes that `groups` prints.
fn group_name() -> impl TypedValueParser<Value = GroupName> {
    OsStringValueParser::new().try_map(|name| GroupName::new(unescaped(&name.into_vec())))
}

/// A process for programs: its node and its process id.
fn pair(process: &Address) -> [u32; 2] {
    [process.node.get(), process.pid]
}
