use quorate_codec::corosync::{NodeId, RingId, TrackFlags};
use quorate_codec::quorum::getquorate::{GetQuorate, Quorate};
use quorate_codec::quorum::gettype::{GetType, TypeReply};
use quorate_codec::quorum::model_gettype::{ModelGetType, ModelTypeReply};
use quorate_codec::quorum::trackstart::{TrackStart, TrackStarted};
use quorate_codec::quorum::trackstop::{TrackStop, TrackStopped};
use quorate_codec::quorum::{
    Event, Model, NodelistNotification, QuorumNotification, QuorumType, Reply, Request,
    V0Notification,
};

use super::sample::{MARK, MARK64, Sample, check_all, u32_at, u64_at};

check_all!(
    quorum,
    Quorum,
    all_requests(),
    all_replies(),
    all_events(),
    [(ResponseId::ModelGetType, 32)]
);

fn all_requests() -> Vec<Sample<Request>> {
    let start = TrackStart { flags: TrackFlags::CHANGES };
    let choice = ModelGetType { model: Model::Unknown(MARK) };
    vec![
        Sample::new(Request::GetQuorate(GetQuorate), 16, [u32_at(0, 0)]),
        Sample::new(Request::TrackStart(start), 24, [u32_at(0, 1), u32_at(16, 2)]),
        Sample::new(Request::TrackStop(TrackStop), 16, [u32_at(0, 2)]),
        Sample::new(Request::GetType(GetType), 16, [u32_at(0, 3)]),
        Sample::new(Request::ModelGetType(choice), 24, [u32_at(0, 4), u32_at(16, MARK)]),
    ]
}

fn all_replies() -> Vec<Sample<Reply>> {
    let quorum_type = QuorumType::Unknown(MARK);
    vec![
        Sample::new(
            Reply::GetQuorate(Quorate { quorate: true }),
            32,
            [u32_at(0, 0), u32_at(24, 1)],
        ),
        Sample::new(Reply::GetQuorate(Quorate { quorate: false }), 32, [u32_at(24, 0)]),
        Sample::new(Reply::TrackStart(TrackStarted), 24, [u32_at(0, 1)]),
        Sample::new(Reply::TrackStop(TrackStopped), 24, [u32_at(0, 2)]),
        Sample::new(
            Reply::GetType(TypeReply { quorum_type }),
            32,
            [u32_at(0, 4), u32_at(24, MARK)],
        ),
        Sample::new(
            Reply::ModelGetType(ModelTypeReply { quorum_type }),
            32,
            [u32_at(0, 5), u32_at(24, MARK)],
        ),
    ]
}

fn all_events() -> Vec<Sample<Event>> {
    let ids = |ids: &[u32]| ids.iter().map(|&id| NodeId::new(id)).collect::<Vec<_>>();
    let ring = RingId::new(NodeId::new(MARK), MARK64);
    let nodelist = NodelistNotification::new(ring, ids(&[1, 2]), ids(&[2]), ids(&[3, 4, 5]));
    let lists = [2, 0, 1, 0, 3, 1, 2, 2, 3, 4, 5];
    let lists = lists.iter().enumerate().map(|(index, number)| u32_at(40 + 4 * index, *number));
    vec![
        Sample::new(
            Event::Nodelist(nodelist),
            88,
            [u32_at(0, 7), u32_at(24, MARK), u64_at(32, MARK64)].into_iter().chain(lists),
        ),
        Sample::new(
            Event::Quorum(QuorumNotification::new(true, ring, ids(&[1, MARK]))),
            64,
            [
                u32_at(0, 6),
                u32_at(24, 1),
                u32_at(32, MARK),
                u64_at(40, MARK64),
                u32_at(48, 2),
                u32_at(56, MARK),
            ],
        ),
        Sample::new(
            Event::V0(V0Notification::new(true, MARK64, ids(&[1, MARK]))),
            56,
            [u32_at(0, 3), u32_at(24, 1), u64_at(32, MARK64), u32_at(40, 2), u32_at(48, MARK)],
        ),
    ]
}
