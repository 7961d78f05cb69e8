//! How each setting of corosync.conf takes effect.
//!
//! A live test includes this file, changes each setting on real daemons, and observes the effect. A
//! setting whose effect it cannot observe does not belong here.

/// What applies a change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Takes {
    Reload,
    /// A reload, and then a stop of corosync-qdevice on all nodes before it starts on any.
    DeviceRestart,
    /// A restart of corosync, on one node after the other.
    Restart,
    /// corosync refuses the reload, unless an earlier one has removed the link or the node.
    Relink,
    /// A restart of all nodes together.
    FullRestart,
    /// corosync ignores the setting.
    Nothing,
    /// The setting is not in the table.
    Unknown,
}

/// What happens while only some nodes have applied a change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Apart {
    /// Nothing, with any value that corosync accepts.
    Harmless,
    /// Nothing, within the range that `timers` accepts.
    Timer,
    /// That is not known, and some values do harm even on all nodes.
    Unknown,
    /// They stay members, but decide on the quorum or on later joins by different rules.
    Disagree,
    /// They lose each other.
    CutOff,
}

/// Stands for a node that is added or removed.
pub(crate) const NODE: &str = "a node";

/// Stands for a link that is added or removed. A removal is also a doubt of its own.
pub(crate) const LINK: &str = "a link";

/// Settings and their effect. `*` stands for any text within one part of a key, and a final `.` for a
/// whole section.
pub(crate) const TABLE: [(&[&str], Takes, Apart); 12] = [
    (&[LINK, "logging.", "totem.cluster_uuid", "uidgid.config."], Takes::Reload, Apart::Harmless),
    (
        &[
            "totem.consensus",
            "totem.interface.*.knet_ping_interval",
            "totem.interface.*.knet_ping_timeout",
            "totem.token",
            "totem.token_coefficient",
        ],
        Takes::Reload,
        Apart::Timer,
    ),
    (
        &[
            "totem.block_unlisted_ips",
            "totem.cancel_token_hold_on_retransmit",
            "totem.crypto_model",
            "totem.downcheck",
            "totem.fail_recv_const",
            "totem.hold",
            "totem.interface.*.knet_link_priority",
            "totem.interface.*.knet_pong_count",
            "totem.join",
            "totem.knet_compression_level",
            "totem.knet_compression_model",
            "totem.knet_compression_threshold",
            "totem.knet_mtu",
            "totem.knet_pmtud_interval",
            "totem.max_messages",
            "totem.merge",
            "totem.miss_count_const",
            "totem.send_join",
            "totem.seqno_unchanged_const",
            "totem.token_retransmit",
            "totem.token_retransmits_before_loss_const",
            "totem.token_warning",
            "totem.window_size",
        ],
        Takes::Reload,
        Apart::Unknown,
    ),
    (
        &[
            NODE,
            "nodelist.node.*.name",
            "nodelist.node.*.quorum_votes",
            "quorum.device.heuristics.exec_*",
            "quorum.device.heuristics.mode",
            "quorum.device.model",
            "quorum.device.votes",
            "quorum.expected_votes",
            "quorum.two_node",
            "totem.config_version",
        ],
        Takes::Reload,
        Apart::Disagree,
    ),
    (
        &[
            "totem.crypto_cipher",
            "totem.crypto_hash",
            "totem.key",
            "totem.keyfile",
            "totem.secauth",
        ],
        Takes::Reload,
        Apart::CutOff,
    ),
    (
        &[
            "quorum.device.net.algorithm",
            "quorum.device.net.connect_timeout",
            "quorum.device.net.force_ip_version",
            "quorum.device.net.host",
            "quorum.device.net.keep_active_partition_tie_breaker",
            "quorum.device.net.port",
            "quorum.device.net.tie_breaker",
            "quorum.device.net.tls",
            // corosync applies these two at a reload, while corosync-qdevice keeps its intervals.
            "quorum.device.sync_timeout",
            "quorum.device.timeout",
        ],
        Takes::DeviceRestart,
        Apart::Disagree,
    ),
    (
        &[
            "system.priority",
            "system.qb_ipc_type",
            "system.state_dir",
            "totem.ip_version",
            "totem.link_mode",
        ],
        Takes::Restart,
        Apart::Harmless,
    ),
    (
        &[
            "quorum.expected_votes_tracking",
            "quorum.last_man_standing_window",
            "quorum.wait_for_all",
        ],
        Takes::Restart,
        Apart::Disagree,
    ),
    // These let a partition be quorate without a majority, which is safe only if all nodes agree.
    (
        &[
            "quorum.allow_downscale",
            "quorum.auto_tie_breaker",
            "quorum.auto_tie_breaker_node",
            "quorum.last_man_standing",
        ],
        Takes::FullRestart,
        Apart::Disagree,
    ),
    (
        &["nodelist.node.*.ring*_addr", "totem.interface.*.knet_transport"],
        Takes::Relink,
        Apart::CutOff,
    ),
    (
        &[
            "totem.cluster_name",
            "totem.interface.*.mcastaddr",
            "totem.interface.*.mcastport",
            "totem.transport",
        ],
        Takes::FullRestart,
        Apart::CutOff,
    ),
    (&["quorum.votes", "totem.nodeid", "totem.rrp_mode"], Takes::Nothing, Apart::Harmless),
];

/// Returns how a change of `key` takes effect.
pub(crate) fn effect(key: &str) -> (Takes, Apart) {
    let row = TABLE.iter().find(|(keys, ..)| keys.iter().any(|pattern| matches(pattern, key)));
    row.map_or((Takes::Unknown, Apart::Unknown), |(_, takes, apart)| (*takes, *apart))
}

pub(crate) fn matches(pattern: &str, key: &str) -> bool {
    if pattern.ends_with('.') {
        return key.starts_with(pattern);
    }
    let part_matches = |(pattern, part): (&str, &str)| match pattern.split_once('*') {
        Some((start, end)) => part.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => pattern == part,
    };
    pattern.split('.').count() == key.split('.').count()
        && pattern.split('.').zip(key.split('.')).all(part_matches)
}

impl Takes {
    /// The value of `needs` in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Reload => "reload",
            Self::DeviceRestart => "device_restart",
            Self::Restart => "restart",
            Self::Relink => "relink",
            Self::FullRestart => "full_restart",
            Self::Nothing => "nothing",
            Self::Unknown => "unknown",
        }
    }
}
