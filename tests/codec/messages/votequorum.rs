use bytes::{Bytes, BytesMut};
use quorate_codec::corosync::{NodeId, RingId, TrackFlags};
use quorate_codec::votequorum::getinfo::GetInfo;
use quorate_codec::votequorum::qdevice_get_extra_info::{QdeviceExtraInfo, QdeviceGetExtraInfo};
use quorate_codec::votequorum::qdevice_master_wins::QdeviceMasterWins;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_set_extra_info::QdeviceSetExtraInfo;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::qdevice_update::QdeviceUpdate;
use quorate_codec::votequorum::setexpected::SetExpected;
use quorate_codec::votequorum::setvotes::SetVotes;
use quorate_codec::votequorum::status::Status;
use quorate_codec::votequorum::trackstart::TrackStart;
use quorate_codec::votequorum::trackstop::TrackStop;
use quorate_codec::votequorum::{
    Event, ExpectedVotesNotification, MasterWins, Node, NodeInfo, NodeInfoFlags, NodeState,
    NodelistNotification, QdeviceExtraInfoNotification, QdeviceName, QuorumNotification, Reply,
    Request, Response, Vote,
};

use super::sample::{MARK, MARK64, Sample, check_all, text_at, u32_at, u64_at};

check_all!(
    votequorum,
    Votequorum,
    all_requests(),
    all_replies(),
    all_notifications(),
    [(ResponseId::GetInfo, 320), (ResponseId::QdeviceGetExtraInfo, 32)]
);

/// The offset of `seq` in a ring id.
const SEQ: usize = if cfg!(target_arch = "x86") { 4 } else { 8 };

fn name(text: &str) -> QdeviceName {
    QdeviceName::new(text).unwrap()
}

fn all_requests() -> Vec<Sample<Request>> {
    let node = NodeId::new(MARK);
    let device = || name("Qdevice");
    let poll = QdevicePoll { name: device(), vote: Vote::Yes, ring_id: RingId::new(node, MARK64) };
    let master_wins = QdeviceMasterWins { name: device(), allow: MasterWins::Allow };
    let update = QdeviceUpdate { old_name: name("old"), new_name: name("new") };
    let track = TrackStart { context: MARK64, flags: TrackFlags::CHANGES };
    vec![
        Sample::new(Request::GetInfo(GetInfo { node: Some(node) }), 24, [u32_at(16, MARK)]),
        Sample::new(Request::GetInfo(GetInfo { node: None }), 24, [u32_at(0, 0), u64_at(16, 0)]),
        Sample::new(
            Request::SetExpected(SetExpected { expected_votes: MARK }),
            24,
            [u32_at(0, 1), u32_at(16, MARK)],
        ),
        Sample::new(
            Request::SetVotes(SetVotes { node, votes: 7 }),
            24,
            [u32_at(0, 2), u32_at(16, 7), u32_at(20, MARK)],
        ),
        Sample::new(
            Request::TrackStart(track),
            32,
            [u32_at(0, 3), u64_at(16, MARK64), u32_at(24, 2)],
        ),
        Sample::new(Request::TrackStop(TrackStop), 16, [u32_at(0, 4)]),
        Sample::new(
            Request::QdeviceRegister(QdeviceRegister { name: device() }),
            272,
            [u32_at(0, 5), text_at(16, "Qdevice\0")],
        ),
        Sample::new(
            Request::QdeviceUnregister(QdeviceUnregister { name: device() }),
            272,
            [u32_at(0, 6), text_at(16, "Qdevice\0")],
        ),
        Sample::new(
            Request::QdeviceUpdate(update),
            528,
            [u32_at(0, 7), text_at(16, "old\0"), text_at(271, "new\0")],
        ),
        Sample::new(
            Request::QdevicePoll(poll),
            296,
            [
                u32_at(0, 8),
                text_at(16, "Qdevice\0"),
                u32_at(272, 1),
                u32_at(280, MARK),
                u64_at(280 + SEQ, MARK64),
            ],
        ),
        Sample::new(
            Request::QdeviceMasterWins(master_wins),
            280,
            [u32_at(0, 9), text_at(16, "Qdevice\0"), u32_at(272, 1)],
        ),
        Sample::new(
            Request::QdeviceSetExtraInfo(QdeviceSetExtraInfo { info: "extra".into() }),
            29,
            [u32_at(0, 10), u32_at(16, 5), text_at(20, "extra")],
        ),
        Sample::new(
            Request::QdeviceGetExtraInfo(QdeviceGetExtraInfo { node }),
            24,
            [u32_at(0, 11), u32_at(16, MARK)],
        ),
    ]
}

fn info() -> NodeInfo {
    let mut info = NodeInfo::default();
    info.node_id = NodeId::new(1);
    info.state = NodeState::Unknown(77);
    info.votes = 2;
    info.expected_votes = 3;
    info.highest_expected = 4;
    info.total_votes = 5;
    info.quorum = 6;
    info.flags = NodeInfoFlags::from_bits_retain(0x8000_0002);
    info.qdevice_votes = 8;
    info.qdevice_name = Some(name("Qdevice"));
    info
}

fn all_replies() -> Vec<Sample<Reply>> {
    let extra = QdeviceExtraInfo { info: "extra".into() };
    // These are consecutive fields, starting at offset 24.
    let numbers = [1, 77, 2, 3, 4, 5, 6, 0x8000_0002, 8];
    let numbers = numbers.iter().enumerate().map(|(index, number)| u32_at(24 + 4 * index, *number));
    let info_fields = numbers.chain([text_at(60, "Qdevice\0")]);
    vec![
        Sample::new(Reply::Status(Status), 24, [u32_at(0, 0), u32_at(16, 1)]),
        Sample::new(Reply::GetInfo(info()), 320, info_fields),
        Sample::new(Reply::GetInfo(NodeInfo::default()), 320, [u32_at(0, 1)]),
        Sample::new(Reply::QdeviceGetExtraInfo(extra), 37, [u32_at(0, 6)]),
        Sample::new(Reply::QdeviceGetExtraInfo(QdeviceExtraInfo::default()), 32, []),
    ]
}

fn all_notifications() -> Vec<Sample<Event>> {
    let node = NodeId::new(MARK);
    let nodes =
        [Node::new(NodeId::new(2), NodeState::Dead), Node::new(node, NodeState::Unknown(0))];
    let members = [NodeId::new(1), node, NodeId::new(3)];
    let extra = QdeviceExtraInfoNotification::new(MARK64, node, &b"extra"[..]);
    vec![
        Sample::new(
            Event::Quorum(QuorumNotification::new(MARK64, true, nodes)),
            64,
            [u32_at(0, 3), u32_at(24, 1), u64_at(32, MARK64), u32_at(56, MARK)],
        ),
        Sample::new(Event::Quorum(QuorumNotification::new(0, false, [])), 48, []),
        Sample::new(
            Event::Nodelist(NodelistNotification::new(MARK64, RingId::new(node, 9), members)),
            68,
            [
                u32_at(0, 5),
                u64_at(24, MARK64),
                u32_at(32, MARK),
                u64_at(32 + SEQ, 9),
                u32_at(60, MARK),
            ],
        ),
        Sample::new(
            Event::ExpectedVotes(ExpectedVotesNotification::new(MARK64, MARK)),
            40,
            [u32_at(0, 4), u64_at(24, MARK64), u32_at(32, MARK)],
        ),
        Sample::new(
            Event::QdeviceExtraInfo(extra),
            53,
            [u32_at(0, 7), u64_at(24, MARK64), u32_at(32, MARK), u32_at(40, 5)],
        ),
    ]
}

#[test]
fn success_under_an_unknown_id_is_refused() {
    let mut bytes = BytesMut::new();
    Reply::Status(Status).encode(&mut bytes);
    bytes[0..4].copy_from_slice(&2i32.to_ne_bytes());
    assert_eq!(Response::decode(&bytes).unwrap_err().field(), "id");
}

#[test]
fn wrong_node_counts_are_rejected() {
    let nodes = vec![Node::new(NodeId::new(2), NodeState::Dead)];
    for (notification, offset) in [
        (Event::Quorum(QuorumNotification::new(1, true, nodes)), 40),
        (
            Event::Nodelist(NodelistNotification::new(1, RingId::default(), vec![NodeId::new(2)])),
            48,
        ),
    ] {
        for count in [0u32, 2, 386, 387, 0x2000_0001, u32::MAX] {
            let mut bytes = BytesMut::new();
            notification.encode(&mut bytes);
            bytes[offset..offset + 4].copy_from_slice(&count.to_ne_bytes());
            let error = Event::decode(&bytes).unwrap_err();
            assert_eq!((error.field(), error.offset()), ("node_list_entries", offset));
        }
    }
}

#[test]
fn extra_info_is_limited_to_4096_bytes() {
    for (len, fits) in [(4095, true), (4096, true), (4097, false)] {
        let info = Bytes::from(vec![b'x'; len]);
        let mut bytes = BytesMut::new();
        Request::QdeviceSetExtraInfo(QdeviceSetExtraInfo { info: info.clone() }).encode(&mut bytes);
        assert_eq!(Request::decode(&bytes).is_ok(), fits, "{len} bytes");
        let mut bytes = BytesMut::new();
        Reply::QdeviceGetExtraInfo(QdeviceExtraInfo { info: info.clone() }).encode(&mut bytes);
        assert_eq!(Response::decode(&bytes).is_ok(), fits, "{len} bytes");
        let mut bytes = BytesMut::new();
        let extra = QdeviceExtraInfoNotification::new(1, NodeId::new(1), info);
        Event::QdeviceExtraInfo(extra).encode(&mut bytes);
        assert_eq!(Event::decode(&bytes).is_ok(), fits, "{len} bytes");
    }
}

#[test]
fn any_nonzero_vote_is_a_yes() {
    for (cast, vote) in [(0, Vote::No), (1, Vote::Yes), (-1, Vote::Yes), (i32::MAX, Vote::Yes)] {
        let poll = QdevicePoll { name: name("q"), vote: Vote::No, ring_id: RingId::default() };
        let mut bytes = BytesMut::new();
        Request::QdevicePoll(poll).encode(&mut bytes);
        bytes[272..276].copy_from_slice(&cast.to_ne_bytes());
        let Ok(Request::QdevicePoll(poll)) = Request::decode(&bytes) else { panic!("no poll") };
        assert_eq!(poll.vote, vote);
    }
}
