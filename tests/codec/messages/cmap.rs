use bytes::Bytes;
use quorate_codec::cmap::adjust_int::{AdjustInt, Adjusted};
use quorate_codec::cmap::delete::{Delete, Deleted};
use quorate_codec::cmap::get::{Get, Got};
use quorate_codec::cmap::iter::{
    IterFinalize, IterFinalized, IterHandle, IterInit, IterNext, Iteration, KeyInfo,
};
use quorate_codec::cmap::set::{Set, SetDone};
use quorate_codec::cmap::set_current_map::{CurrentMapSet, SetCurrentMap};
use quorate_codec::cmap::track::{TrackAdd, TrackAdded, TrackDelete, TrackDeleted, TrackHandle};
use quorate_codec::cmap::{
    ChangeKind, ChangeKinds, Event, Key, Map, Notify, Prefix, Reply, Request, Room, Target, Topic,
    Value, ValueType,
};

use super::sample::{MARK, MARK64, Sample, check_all, text_at, u32_at, u64_at};

check_all!(
    cmap,
    Cmap,
    all_requests(),
    all_replies(),
    all_events(),
    [
        (ResponseId::Get, 40),
        (ResponseId::IterInit, 32),
        (ResponseId::IterNext, 304),
        (ResponseId::TrackAdd, 32),
        (ResponseId::TrackDelete, 32),
    ]
);

/// Returns one value of each type.
fn values() -> [Value; 12] {
    [
        Value::I8(-7),
        Value::U8(7),
        Value::I16(-700),
        Value::U16(700),
        Value::I32(-70_000),
        Value::U32(MARK),
        Value::I64(i64::MIN),
        Value::U64(MARK64),
        Value::F32(0.5),
        Value::F64(-0.25),
        Value::from("text"),
        Value::Binary(Bytes::from_static(&[0, 1, 2])),
    ]
}

fn key() -> Key {
    Key::new("totem.token").unwrap()
}

fn all_requests() -> Vec<Sample<Request>> {
    let name = || [(16, 11u16.to_ne_bytes().to_vec()), text_at(24, "totem.token\0")];
    let set = |value: Value| {
        let len = 296 + value_len(&value);
        let kind = (288, vec![value.value_type().code()]);
        let set = Set::new(key(), value).unwrap();
        Sample::new(Request::Set(set), len, [u32_at(0, 0), kind].into_iter().chain(name()))
    };
    let track = |target| {
        let topic = Topic::new(Map::Icmap, target, ChangeKinds::ADD).unwrap();
        Request::TrackAdd(TrackAdd::new(&topic, MARK64))
    };
    let prefix = Prefix::new("totem.").unwrap();
    let mut samples: Vec<_> = values().into_iter().map(set).collect();
    samples.extend([
        Sample::new(Request::Delete(Delete { key: key() }), 280, name()),
        Sample::new(Request::Get(Get { key: key(), room: Room::SMALL }), 288, [u64_at(280, 512)]),
        Sample::new(
            Request::AdjustInt(AdjustInt { key: key(), step: -2 }),
            288,
            [u32_at(0, 3), u32_at(280, u32::MAX - 1)],
        ),
        Sample::new(
            Request::IterInit(IterInit { prefix: prefix.clone() }),
            280,
            [u32_at(0, 4), text_at(24, "totem.\0")],
        ),
        Sample::new(
            Request::IterNext(IterNext { handle: IterHandle(MARK64) }),
            24,
            [u32_at(0, 5), u64_at(16, MARK64)],
        ),
        Sample::new(
            Request::IterFinalize(IterFinalize { handle: IterHandle(MARK64) }),
            24,
            [u32_at(0, 6), u64_at(16, MARK64)],
        ),
        Sample::new(track(Target::Key(key())), 296, [u32_at(280, 4), u64_at(288, MARK64)]),
        Sample::new(track(Target::Prefix(prefix)), 296, [u32_at(280, 4 | 8)]),
        Sample::new(
            Request::TrackDelete(TrackDelete { handle: TrackHandle(MARK64) }),
            24,
            [u32_at(0, 8), u64_at(16, MARK64)],
        ),
        Sample::new(
            Request::SetCurrentMap(SetCurrentMap { map: Map::Stats }),
            24,
            [u32_at(0, 9), u32_at(16, 1)],
        ),
    ]);
    samples
}

/// Returns the value's length on the wire.
fn value_len(value: &Value) -> usize {
    match value {
        Value::I8(_) | Value::U8(_) => 1,
        Value::I16(_) | Value::U16(_) => 2,
        Value::I32(_) | Value::U32(_) | Value::F32(_) => 4,
        Value::I64(_) | Value::U64(_) | Value::F64(_) => 8,
        Value::String(bytes) | Value::Binary(bytes) => bytes.len(),
        _ => unreachable!("there are no others above"),
    }
}

/// Returns the value's length in the daemon, which stores strings with their NUL.
fn stored_len(value: &Value) -> usize {
    value_len(value) + usize::from(matches!(value, Value::String(_)))
}

fn all_replies() -> Vec<Sample<Reply>> {
    let (iteration, track) = (IterHandle(MARK64), TrackHandle(MARK64));
    let info = KeyInfo::new(key(), MARK64, ValueType::Binary);
    let mut samples = vec![
        Sample::new(Reply::Set(SetDone), 24, [u32_at(0, 0)]),
        Sample::new(Reply::Delete(Deleted), 24, [u32_at(0, 1)]),
        Sample::new(Reply::AdjustInt(Adjusted), 24, [u32_at(0, 3)]),
        Sample::new(Reply::IterInit(Iteration { handle: iteration }), 32, [u64_at(24, MARK64)]),
        Sample::new(
            Reply::IterNext(info),
            304,
            [text_at(32, "totem.token\0"), u64_at(288, MARK64)],
        ),
        Sample::new(Reply::IterFinalize(IterFinalized), 24, [u32_at(0, 6)]),
        Sample::new(Reply::TrackAdd(TrackAdded { handle: track }), 32, [u64_at(24, MARK64)]),
        Sample::new(
            Reply::TrackDelete(TrackDeleted { instance: MARK64 }),
            32,
            [u64_at(24, MARK64)],
        ),
        Sample::new(Reply::SetCurrentMap(CurrentMapSet), 24, [u32_at(0, 10)]),
    ];
    samples.extend(values().map(|value| {
        let (kind, len) = (value.value_type().code(), 40 + stored_len(&value));
        Sample::new(Reply::Get(Got::Value(value)), len, [(32, vec![kind])]).with_room()
    }));
    samples
}

fn all_events() -> Vec<Sample<Event>> {
    let notify = |new: Option<Value>, old: Option<Value>| {
        Event::Notify(Notify::new(MARK64, key(), ChangeKind::Modify, new, old))
    };
    let mut samples =
        vec![Sample::new(notify(None, None), 336, [u64_at(24, MARK64), u32_at(296, 2)])];
    samples.extend(values().map(|value| {
        let kind = |offset| (offset, vec![value.value_type().code()]);
        let len = 336 + 2 * stored_len(&value);
        Sample::new(notify(Some(value.clone()), Some(value.clone())), len, [kind(304), kind(312)])
    }));
    samples
}

#[test]
fn as_integer_accepts_only_integer_types() {
    let numbers = values().map(|value| value.as_integer());
    let expected = [-7, 7, -700, 700, -70_000, MARK.into(), i64::MIN.into(), MARK64.into()];
    assert_eq!(numbers[..8], expected.map(Some));
    assert_eq!(numbers[8..], [None; 4]);
}
