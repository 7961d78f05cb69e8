use serde_json::{Value, json};
use votequorum::{NodeInfo, NodeInfoFlags, Reason, Transport};

use super::extra_info::ExtraInfo;
use crate::extra_info;
use crate::nodes::json::{missing, nodes};
use crate::state::{Presence, State, counted_device_votes};

/// The state for programs. Keys stay; new ones may come.
pub(super) fn of(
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
        "flags": flag_names(info.flags),
        "qdevice_votes": info.qdevice_votes,
        "qdevice_counted_votes": counted_device_votes(info),
        "qdevice_name": info.qdevice_name.as_ref().map(ToString::to_string),
        "transport": transport.map(|transport| transport.to_string()),
        "ring_id": quorum.ring_id.to_string(),
        "members": quorum.members.iter().map(|member| member.get()).collect::<Vec<_>>(),
        "extra_info": extra_info_json(extra_info),
        "nodes": nodes(state),
        "missing": missing(state),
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
        ExtraInfo::NotAsked | ExtraInfo::NotSupported => Value::Null,
        ExtraInfo::Known(known) => {
            known.iter().map(|(node, info)| extra_info::as_json(*node, info)).collect()
        }
    }
}

fn flag_names(flags: NodeInfoFlags) -> Vec<String> {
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
