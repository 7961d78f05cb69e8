use quorate_codec::cfg::get_node_addrs::GetNodeAddrs;
use quorate_codec::cfg::kill_node::{KillNode, NodeKilled};
use quorate_codec::cfg::local_get::{Local, LocalGet};
use quorate_codec::cfg::node_status_get::NodeStatusGet;
use quorate_codec::cfg::reload_config::{ConfigReloaded, ReloadConfig};
use quorate_codec::cfg::reopen_log_files::{LogFilesReopened, ReopenLogFiles};
use quorate_codec::cfg::reply_to_shutdown::{ReplyToShutdown, ShutdownReplied};
use quorate_codec::cfg::ring_reenable::{RingReenable, RingReenabled};
use quorate_codec::cfg::ring_status_get::RingStatusGet;
use quorate_codec::cfg::track::{TrackStart, TrackStarted, TrackStop, TrackStopped};
use quorate_codec::cfg::try_shutdown::{ShutdownTried, TryShutdown};
use quorate_codec::cfg::{
    Event, Interface, LinkStatus, NodeAddrs, NodeStatus, Reply, Request, RingStatus, ShutdownKind,
    TestShutdown,
};
use quorate_codec::corosync::NodeId;

use super::sample::{MARK, Sample, check_all, text_at, u32_at};

check_all!(
    cfg,
    Cfg,
    all_requests(),
    all_replies(),
    all_events(),
    [
        (ResponseId::RingStatusGet, 10_272),
        (ResponseId::GetNodeAddrs, 32),
        (ResponseId::NodeStatusGet, 32),
    ]
);

const NODE: NodeId = NodeId::new(MARK);

fn all_requests() -> Vec<Sample<Request>> {
    let kind = ShutdownKind::Unknown(MARK);
    vec![
        Sample::new(Request::RingStatusGet(RingStatusGet), 16, [u32_at(0, 0)]),
        Sample::new(Request::RingReenable(RingReenable), 16, [u32_at(0, 1)]),
        Sample::new(
            Request::KillNode(KillNode::new(NODE, "why").unwrap()),
            288,
            [u32_at(0, 2), u32_at(16, MARK), text_at(26, "why\0")],
        ),
        Sample::new(
            Request::TryShutdown(TryShutdown { kind }),
            24,
            [u32_at(0, 3), u32_at(16, MARK)],
        ),
        Sample::new(
            Request::ReplyToShutdown(ReplyToShutdown { allow: true }),
            24,
            [u32_at(0, 4), u32_at(16, 1)],
        ),
        Sample::new(
            Request::GetNodeAddrs(GetNodeAddrs { node: NODE }),
            24,
            [u32_at(0, 5), u32_at(16, MARK)],
        ),
        Sample::new(Request::LocalGet(LocalGet), 16, [u32_at(0, 6)]),
        Sample::new(Request::ReloadConfig(ReloadConfig), 16, [u32_at(0, 7)]),
        Sample::new(Request::ReopenLogFiles(ReopenLogFiles), 16, [u32_at(0, 8)]),
        Sample::new(
            Request::NodeStatusGet(NodeStatusGet::new(NODE)),
            32,
            [u32_at(0, 9), u32_at(16, MARK), u32_at(24, 1)],
        ),
        Sample::new(
            Request::TrackStart(TrackStart { flags: 2 }),
            24,
            [u32_at(0, 10), (16, vec![2])],
        ),
        Sample::new(Request::TrackStop(TrackStop), 16, [u32_at(0, 11)]),
    ]
}

/// Returns two statuses with opposite flags, for the node and for its first link.
fn node_statuses() -> [NodeStatus; 2] {
    [true, false].map(|flag| {
        let mut status = NodeStatus::new(NODE);
        (status.reachable, status.remote, status.external) = (flag, !flag, flag);
        (status.onwire_min, status.onwire_max, status.onwire_ver) = (1, 2, 3);
        let mut link = LinkStatus::default();
        (link.enabled, link.connected, link.dynconnected) = (flag, !flag, flag);
        link.mtu = MARK;
        (link.src, link.dst) = ("10.0.0.1".into(), "10.0.0.2".into());
        status.links = std::iter::once(link).chain(status.links.iter().skip(1).cloned()).collect();
        status
    })
}

fn all_replies() -> Vec<Sample<Reply>> {
    let interfaces = [Interface::new("10.0.0.1", "OK"), Interface::new("10.0.1.1", "faulty")];
    let status = RingStatus { interfaces: interfaces.into() };
    let mut samples = vec![
        Sample::new(Reply::RingStatusGet(status), 10_272, [u32_at(0, 0), u32_at(24, 2)]),
        Sample::new(Reply::RingReenable(RingReenabled), 24, [u32_at(0, 1)]),
        Sample::new(Reply::TrackStart(TrackStarted), 24, [u32_at(0, 2)]),
        Sample::new(Reply::TrackStop(TrackStopped), 24, [u32_at(0, 3)]),
        Sample::new(Reply::KillNode(NodeKilled), 24, [u32_at(0, 8)]),
        Sample::new(Reply::TryShutdown(ShutdownTried), 24, [u32_at(0, 9)]),
        Sample::new(
            Reply::GetNodeAddrs(NodeAddrs::new(10, [[1; 16], [2; 16]])),
            64,
            [u32_at(0, 11), u32_at(24, 10), u32_at(28, 2), (32, vec![1; 16])],
        )
        .with_room(),
        Sample::new(Reply::LocalGet(Local { node: NODE }), 32, [u32_at(0, 12), u32_at(24, MARK)]),
        Sample::new(Reply::ReplyToShutdown(ShutdownReplied), 24, [u32_at(0, 13)]),
        Sample::new(Reply::ReloadConfig(ConfigReloaded), 24, [u32_at(0, 14)]),
        Sample::new(Reply::ReopenLogFiles(LogFilesReopened), 24, [u32_at(0, 15)]),
    ];
    samples.extend(node_statuses().map(|status| {
        let flags = |flag: bool| vec![flag.into(), (!flag).into(), flag.into()];
        let fields = [u32_at(28, MARK), (32, flags(status.reachable)), u32_at(44, MARK)];
        Sample::new(Reply::NodeStatusGet(status), 4200, fields)
    }));
    samples
}

fn all_events() -> Vec<Sample<Event>> {
    let question = TestShutdown::new(ShutdownKind::Unknown(MARK));
    vec![Sample::new(Event::TestShutdown(question), 32, [u32_at(0, 10), u32_at(24, MARK)])]
}
