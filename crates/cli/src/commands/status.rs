//! `quorate status`: the quorum, as `corosync-quorumtool -s` shows it, and the state of the nodes.

use std::fmt::{self, Write};
use std::io::stdout;

use chrono::Local;
use quorate_codec::qb::CsError;
use rustix::termios::tcgetwinsize;
use serde_json::{Value, json};
use votequorum::{Corosync3, Error, ErrorKind, NodeInfo, NodeInfoFlags, Reason, Transport};

use crate::commands::nodes::{missing_json, nodes_json};
use crate::model::state::{Presence, Quorate, Quorum, State, counted_device_votes};
use crate::util::bytes::printable;
use crate::util::cluster::{Cluster, Target};
use crate::util::extra_info;
use crate::util::failure::{Exit, Failure};
use crate::util::node::NodeArg;
use crate::util::node_table::{fitted_table, or_absent};
use crate::util::output::{BAD, print, print_styled};

/// Shows whether this partition is quorate, its votes, its members, and the links to all nodes.
///
/// During a membership change it waits up to --timeout for the quorum decision, then reports "undecided".
/// So does a node that has long been without the token.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node to show, by id, name or address; 0 is the local one.
    #[arg(long, value_name = "NODE", default_value = "0")]
    node: NodeArg,
    /// Exits with status 4 if this partition is not quorate, or the quorum is undecided.
    #[arg(long)]
    check: bool,
    /// Prints nothing but errors.
    #[arg(long, short)]
    quiet: bool,
    /// Confirms that this corosync is 3.0 or later (see `corosync -v`), and shows the extra information
    /// of quorum devices. corosync 2 aborts when it is asked for that.
    #[arg(long = "corosync-3")]
    corosync_3: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
    let node = args.node.id(&cluster).await?;
    let state = State::read(&cluster, &client, cluster.timeout).await?;
    let info = match (node.get(), state.quorum.node(node)) {
        (0, _) => state.quorum.local.clone(),
        (_, Some(info)) => info.clone(),
        // The daemon's error explains why the node is unknown.
        (_, None) => client.get_info(node).await?,
    };
    let extra_info = match args.corosync_3 {
        true => ExtraInfo::fetch(&cluster, &state.quorum).await?,
        false => ExtraInfo::NotRequested,
    };
    match (args.quiet, json) {
        (true, _) => {}
        (false, true) => print(status_json(&state, &info, client.transport(), &extra_info))?,
        (false, false) => {
            let text = status_text(&state, &info, &extra_info);
            print_styled(text.trim_end())?;
            if exceeds_terminal(&text) {
                print_styled(format_args!("\n{}", quorate_line(&state)))?;
            }
            state.warn_if_incomplete();
        }
    }
    if args.check && !state.is_quorate() {
        return Err(Failure::silent(Exit::NotQuorate));
    }
    Ok(())
}

/// Whether standard output is a terminal with too few rows for `text` and the next prompt.
fn exceeds_terminal(text: &str) -> bool {
    tcgetwinsize(stdout())
        .is_ok_and(|size| (1..=text.lines().count()).contains(&size.ws_row.into()))
}

/// The extra information of quorum devices.
enum ExtraInfo {
    NotRequested,
    /// This corosync does not support extra information.
    NotSupported,
    /// The node id and the information of each member that has any.
    Known(Vec<(u32, Vec<u8>)>),
}

impl ExtraInfo {
    /// Fetches the extra information of all members.
    async fn fetch(cluster: &Cluster, quorum: &Quorum) -> Result<Self, Error> {
        let client = cluster.votequorum().connect().await?;
        let mut known = Vec::new();
        for member in quorum.members.iter() {
            match client.extra_info(Corosync3).get(*member).await {
                Ok(info) if info.is_empty() => {}
                Ok(info) => known.push((member.get(), info.to_vec())),
                Err(error) if error.kind() == ErrorKind::NotSupported => {
                    return Ok(Self::NotSupported);
                }
                // This daemon has no quorum device in its configuration.
                Err(error) if error.status() == Some(CsError::Access) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(Self::Known(known))
    }
}

/// Formats the state as text. It starts with the exact output of `corosync-quorumtool -s`,
/// including trailing blanks, and adds further sections.
fn status_text(state: &State, info: &NodeInfo, extra_info: &ExtraInfo) -> String {
    let mut text = String::new();
    write_status(state, info, extra_info, &mut text).expect("writing to a string cannot fail");
    text
}

fn write_status(
    state: &State,
    info: &NodeInfo,
    extra_info: &ExtraInfo,
    out: &mut String,
) -> fmt::Result {
    write_quorum(state, info, out)?;
    write_votes(state, info, out)?;
    write_members(state, info, out)?;
    write_heading("\nCluster information", out)?;
    writeln!(out, "Cluster name:     {}", or_absent(state.config.cluster_name.as_ref()))?;
    writeln!(out, "Config version:   {}", or_absent(state.config.version))?;
    writeln!(out, "Transport:        {}", or_absent(state.config.transport.as_ref()))?;
    if let Some(why) = state.quorum.why_undecided() {
        writeln!(out, "Warning:          {BAD}{why}{BAD:#}")?;
    }
    write_heading("\nNode information", out)?;
    writeln!(out, "{}", fitted_table(state))?;
    write_extra_info(extra_info, out)
}

fn write_heading(text: &str, out: &mut String) -> fmt::Result {
    writeln!(out, "{text}\n{}", "-".repeat(text.trim_start().len()))
}

fn write_quorum(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    let quorum = &state.quorum;
    write_heading("Quorum information", out)?;
    writeln!(out, "Date:             {}", Local::now().format("%a %b %e %H:%M:%S %Y"))?;
    // votequorum has answered, so it is the provider.
    writeln!(out, "Quorum provider:  corosync_votequorum")?;
    writeln!(out, "Nodes:            {}", quorum.members.len())?;
    writeln!(out, "Node ID:          {}", info.node_id)?;
    writeln!(out, "Ring ID:          {}", quorum.ring_id)?;
    writeln!(out, "{}", quorate_line(state))
}

/// Formats the line that says whether this partition is quorate.
fn quorate_line(state: &State) -> String {
    match state.quorum.quorate {
        Quorate::Yes => "Quorate:          Yes".into(),
        Quorate::Undecided(_) => format!("Quorate:          {BAD}Undecided{BAD:#}"),
        Quorate::No => format!("Quorate:          {BAD}No{BAD:#}"),
    }
}

fn write_votes(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    write_heading("\nVotequorum information", out)?;
    writeln!(out, "Expected votes:   {}", info.expected_votes)?;
    writeln!(out, "Highest expected: {}", info.highest_expected)?;
    writeln!(out, "Total votes:      {}", info.total_votes)?;
    let blocked = if state.is_quorate() { " " } else { "Activity blocked" };
    writeln!(out, "Quorum:           {} {blocked}", info.quorum)?;
    writeln!(out, "Flags:            {}", quorumtool_flags(info.flags))
}

/// Writes a row for each member. If any member has registered a quorum device, it follows as node
/// 0, with the votes that it casts for the node in `info`.
fn write_members(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    let quorum = &state.quorum;
    let is_registered = |node: &NodeInfo| node.flags.contains(NodeInfoFlags::QDEVICE_REGISTERED);
    let has_device = quorum.members().any(is_registered);
    let column = |text: &str| if has_device { format!(" {text:>10}") } else { String::new() };
    write_heading("\nMembership information", out)?;
    writeln!(out, "    Nodeid      Votes{} Name", column("Qdevice"))?;
    for NodeInfo { node_id, votes, flags, .. } in quorum.members() {
        let device = column(&device_flags(*flags));
        let name = state.config.name(*node_id);
        let local = if *node_id == quorum.local.node_id { " (local)" } else { "" };
        writeln!(out, "{node_id:>10} {votes:>10}{device} {name}{local}")?;
    }
    if !has_device {
        return Ok(());
    }
    let name = info.qdevice_name.as_ref().map(printable).unwrap_or_default();
    let votes = counted_device_votes(info);
    let configured = info.qdevice_votes;
    let counts = info.flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE);
    let silent = if counts { String::new() } else { format!(" (votes {configured})") };
    writeln!(out, "{:>10} {votes:>10}{} {name}{silent}", 0, column(""))
}

fn write_extra_info(extra_info: &ExtraInfo, out: &mut String) -> fmt::Result {
    if matches!(extra_info, ExtraInfo::NotRequested) {
        return Ok(());
    }
    write_heading("\nExtra information of quorum devices", out)?;
    match extra_info {
        ExtraInfo::NotRequested => Ok(()),
        ExtraInfo::NotSupported => {
            writeln!(out, "not supported by this corosync; requires a version later than 3.1.10")
        }
        ExtraInfo::Known(known) if known.is_empty() => writeln!(out, "none"),
        ExtraInfo::Known(known) => known
            .iter()
            .try_for_each(|(node, info)| writeln!(out, "{node:>10} {}", extra_info::as_text(info))),
    }
}

/// Abbreviates the state of a node's quorum device: Alive, Voting and Master Wins, each prefixed
/// with N for "not". NR means not registered.
fn device_flags(flags: NodeInfoFlags) -> String {
    if !flags.contains(NodeInfoFlags::QDEVICE_REGISTERED) {
        return "NR".into();
    }
    let names = [
        (NodeInfoFlags::QDEVICE_ALIVE, "A"),
        (NodeInfoFlags::QDEVICE_CAST_VOTE, "V"),
        (NodeInfoFlags::QDEVICE_MASTER_WINS, "MW"),
    ];
    names
        .map(|(flag, name)| format!("{}{name}", if flags.contains(flag) { "" } else { "N" }))
        .join(",")
}

/// Names the flags as `corosync-quorumtool` does. The flags of a quorum device have their own
/// column.
fn quorumtool_flags(flags: NodeInfoFlags) -> String {
    let names = [
        (NodeInfoFlags::TWONODE, "2Node "),
        (NodeInfoFlags::QUORATE, "Quorate "),
        (NodeInfoFlags::WAIT_FOR_ALL, "WaitForAll "),
        (NodeInfoFlags::LAST_MAN_STANDING, "LastManStanding "),
        (NodeInfoFlags::AUTO_TIE_BREAKER, "AutoTieBreaker "),
        (NodeInfoFlags::ALLOW_DOWNSCALE, "AllowDownscale "),
        (NodeInfoFlags::QDEVICE_REGISTERED, "Qdevice "),
    ];
    names.into_iter().filter(|(flag, _)| flags.contains(*flag)).map(|(_, name)| name).collect()
}

/// Formats the state as JSON. Keys may be added, but not removed.
fn status_json(
    state: &State,
    info: &NodeInfo,
    transport: Option<Transport>,
    extra_info: &ExtraInfo,
) -> Value {
    let quorum = &state.quorum;
    json!({
        "node_id": info.node_id.get(),
        "state": Presence::of(info.node_id, info.state, &state.config).to_string(),
        "votes": info.votes,
        "expected_votes": info.expected_votes,
        "highest_expected": info.highest_expected,
        "total_votes": info.total_votes,
        "quorum": info.quorum,
        "quorate": state.is_quorate(),
        "flags": flag_names_json(info.flags),
        "qdevice_votes": info.qdevice_votes,
        "qdevice_counted_votes": counted_device_votes(info),
        "qdevice_name": info.qdevice_name.as_ref().map(ToString::to_string),
        "transport": transport.map(|transport| transport.to_string()),
        "ring_id": quorum.ring_id.to_string(),
        "members": quorum.members.iter().map(|member| member.get()).collect::<Vec<_>>(),
        "extra_info": extra_info_json(extra_info),
        "nodes": nodes_json(state),
        "missing": missing_json(state),
        "quorum_state": quorum.quorate.as_str(),
        "cluster_name": state.config.cluster_name,
        "config_version": state.config.version,
        "totem_transport": state.config.transport,
        "undecided_reason": quorum.undecided().map(|reason| match reason {
            Reason::NoToken => "no_token",
            Reason::TokenUnreadable => "token_unreadable",
            _ => "membership",
        }),
        "token_age_ms": quorum.token_age.and_then(|age| u64::try_from(age.as_millis()).ok()),
    })
}

fn extra_info_json(extra_info: &ExtraInfo) -> Value {
    match extra_info {
        ExtraInfo::NotRequested | ExtraInfo::NotSupported => Value::Null,
        ExtraInfo::Known(known) => {
            known.iter().map(|(node, info)| extra_info::as_json(*node, info)).collect()
        }
    }
}

fn flag_names_json(flags: NodeInfoFlags) -> Vec<String> {
    let mut unnamed = flags;
    let mut names = Vec::new();
    for (name, flag) in NodeInfoFlags::all().iter_names() {
        if flags.contains(flag) {
            names.push(name.to_lowercase());
            unnamed.remove(flag);
        }
    }
    if !unnamed.is_empty() {
        names.push(format!("{:#x}", unnamed.bits()));
    }
    names
}
