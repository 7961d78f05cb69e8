use std::fmt::{self, Write};

use chrono::Local;
use votequorum::{NodeInfo, NodeInfoFlags};

use super::extra_info::ExtraInfo;
use crate::bytes::printable;
use crate::extra_info;
use crate::nodes::table::{self, or_absent};
use crate::output::BAD;
use crate::state::{Quorate, State, counted_device_votes};

/// The state for people: what `corosync-quorumtool -s` prints, down to the blanks at the ends of lines,
/// and then what is more.
pub(super) fn of(state: &State, info: &NodeInfo, extra_info: &ExtraInfo) -> String {
    let mut text = String::new();
    write(state, info, extra_info, &mut text).expect("a string takes any text");
    text
}

fn write(state: &State, info: &NodeInfo, extra_info: &ExtraInfo, out: &mut String) -> fmt::Result {
    write_quorum(state, info, out)?;
    write_votes(state, info, out)?;
    write_members(state, info, out)?;
    heading("\nCluster information", out)?;
    writeln!(out, "Cluster name:     {}", or_absent(state.config.cluster_name.as_ref()))?;
    writeln!(out, "Config version:   {}", or_absent(state.config.version))?;
    writeln!(out, "Transport:        {}", or_absent(state.config.transport.as_ref()))?;
    if let Some(why) = state.quorum.why_undecided() {
        writeln!(out, "Warning:          {BAD}{why}{BAD:#}")?;
    }
    heading("\nNode information", out)?;
    writeln!(out, "{}", table::fitted(state))?;
    write_extra_info(extra_info, out)
}

fn heading(text: &str, out: &mut String) -> fmt::Result {
    writeln!(out, "{text}\n{}", "-".repeat(text.trim_start().len()))
}

fn write_quorum(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    let quorum = &state.quorum;
    heading("Quorum information", out)?;
    writeln!(out, "Date:             {}", Local::now().format("%a %b %e %H:%M:%S %Y"))?;
    // Without this provider there is no votequorum that could answer.
    writeln!(out, "Quorum provider:  corosync_votequorum")?;
    writeln!(out, "Nodes:            {}", quorum.members.len())?;
    writeln!(out, "Node ID:          {}", info.node_id)?;
    writeln!(out, "Ring ID:          {}", quorum.ring_id)?;
    writeln!(out, "{}", verdict(state))
}

/// The line that says whether this partition is quorate.
pub(super) fn verdict(state: &State) -> String {
    match state.quorum.quorate {
        Quorate::Yes => "Quorate:          Yes".into(),
        Quorate::Undecided(_) => format!("Quorate:          {BAD}Undecided{BAD:#}"),
        Quorate::No => format!("Quorate:          {BAD}No{BAD:#}"),
    }
}

fn write_votes(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    heading("\nVotequorum information", out)?;
    writeln!(out, "Expected votes:   {}", info.expected_votes)?;
    writeln!(out, "Highest expected: {}", info.highest_expected)?;
    writeln!(out, "Total votes:      {}", info.total_votes)?;
    let blocked = if state.is_quorate() { " " } else { "Activity blocked" };
    writeln!(out, "Quorum:           {} {blocked}", info.quorum)?;
    writeln!(out, "Flags:            {}", flag_names(info.flags))
}

/// A row for each member; then, if any of them has registered one, the quorum device as node 0, with the
/// votes that it has for the node that was asked about.
fn write_members(state: &State, info: &NodeInfo, out: &mut String) -> fmt::Result {
    let quorum = &state.quorum;
    let is_registered = |node: &NodeInfo| node.flags.contains(NodeInfoFlags::QDEVICE_REGISTERED);
    let has_device = quorum.members().any(is_registered);
    let column = |text: &str| if has_device { format!(" {text:>10}") } else { String::new() };
    heading("\nMembership information", out)?;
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
    let (votes, configured) = (counted_device_votes(info), info.qdevice_votes);
    let counts = info.flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE);
    let silent = if counts { String::new() } else { format!(" (votes {configured})") };
    writeln!(out, "{:>10} {votes:>10}{} {name}{silent}", 0, column(""))
}

fn write_extra_info(extra_info: &ExtraInfo, out: &mut String) -> fmt::Result {
    if matches!(extra_info, ExtraInfo::NotAsked) {
        return Ok(());
    }
    heading("\nExtra information of quorum devices", out)?;
    match extra_info {
        ExtraInfo::NotAsked => Ok(()),
        ExtraInfo::NotSupported => {
            writeln!(out, "not supported by this corosync; requires a version later than 3.1.10")
        }
        ExtraInfo::Known(known) if known.is_empty() => writeln!(out, "none"),
        ExtraInfo::Known(known) => known
            .iter()
            .try_for_each(|(node, info)| writeln!(out, "{node:>10} {}", extra_info::as_text(info))),
    }
}

/// What the quorum device of a node does: Alive, Voting, Master Wins, each with an N for not; NR if
/// none is registered.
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

/// The names that quorumtool has for them. Those of a quorum device are in a column of their own.
fn flag_names(flags: NodeInfoFlags) -> String {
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
