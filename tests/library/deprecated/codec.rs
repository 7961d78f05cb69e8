use std::num::NonZeroU8;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use quorate_codec::confd_ha::access::CHALLENGE_LEN;
use quorate_codec::confd_ha::frame::{FrameBuffer, write_frame};
use quorate_codec::confd_ha::handshake::AccessCheck;
use quorate_codec::confd_ha::session::{Answered, Closed, EventSession, HaSession, NotReady};
use quorate_codec::confd_ha::{EventMask, Order, Reply, Subscription};
use quorate_codec::qb::CsError;
use quorate_codec::qb::header::{RequestHeader, ResponseHeader, finish};
use quorate_codec::votequorum::session::{CallError, Session, Window};
use quorate_codec::votequorum::{
    Message, Notification, NotificationId, QuorumNotification, Request, UnknownRequest,
};
use quorate_codec::{Reader, Writer};
use tokio_util::codec::Encoder;

#[test]
fn the_reader_reads_what_the_writer_wrote() {
    let mut out = vec![9];
    let mut writer = Writer::new(&mut out);
    writer.u8(1);
    writer.pad_to(2);
    writer.u16_be(2);
    writer.u32_be(3);
    writer.u64_be(4);
    writer.i32_ne(-5);
    writer.u32_ne(6);
    writer.u64_ne(7);
    assert_eq!(out[..5], [9, 1, 0, 0, 2]);
    let mut reader = Reader::new("test", &out);
    reader.padding(3).unwrap();
    assert_eq!((reader.u16_be(""), reader.u32_be(""), reader.u64_be("")), (Ok(2), Ok(3), Ok(4)));
    assert_eq!((reader.i32_ne(""), reader.u32_ne(""), reader.u64_ne("")), (Ok(-5), Ok(6), Ok(7)));
}

#[test]
fn a_notification_is_written_field_by_field() {
    let quorum = QuorumNotification::new(7, true, Vec::new());
    let mut out = Vec::new();
    let mut writer = Writer::new(&mut out);
    ResponseHeader { id: QuorumNotification::ID, error: CsError::Ok }.encode(&mut writer);
    quorum.write(&mut writer);
    finish(&mut writer);
    let mut body = Reader::new(QuorumNotification::NAME, &out[24..]);
    assert_eq!(QuorumNotification::read(&mut body).unwrap(), quorum);
    let decoded = Notification::decode(&out).unwrap();
    assert_eq!((decoded.id(), decoded), (NotificationId::Quorum, Notification::Quorum(quorum)));
}

#[test]
fn the_votequorum_session_matches_a_reply_to_its_request() {
    let mut session = Session::new(Window::new(NonZeroU8::MIN));
    let ticket = session.call(Request::Unknown(UnknownRequest { id: 99, body: "".into() }), None);
    let (mut sent, mut expected) = (Vec::new(), Vec::new());
    let mut writer = Writer::new(&mut expected);
    RequestHeader { id: 99 }.encode(&mut writer);
    finish(&mut writer);
    assert!(session.poll_transmit(&mut sent));
    assert_eq!(sent, expected);
    session.transmitted();
    let refusal = ResponseHeader { id: 0, error: CsError::InvalidParam }.to_bytes(24);
    assert_eq!(session.handle_response(&refusal), Ok(Some(ticket)));
    assert_eq!(session.take(ticket), Some(Err(CallError::Status(CsError::InvalidParam))));
}

#[test]
fn a_frame_is_reassembled() {
    let mut out = Vec::new();
    write_frame(&mut out, |out| out.extend(b"ab"));
    assert_eq!(out, b"\0\0\0\x02ab");
    let mut frames = FrameBuffer::new();
    frames.feed(&out[..5]);
    assert_eq!((frames.pending(), frames.next_frame()), (5, Ok(None)));
    frames.space()[0] = b'b';
    frames.advance(1);
    assert_eq!(frames.next_frame(), Ok(Some(&b"ab"[..])));
}

#[test]
fn the_ha_session_buffers_input_and_keeps_a_deadline() {
    let now = Instant::now();
    let deadline = now + Duration::from_secs(1);
    let waiting = || {
        let (mut session, mut out, mut expected) = (HaSession::new(), Vec::new(), BytesMut::new());
        session.order(&Order::BeNone, Some(deadline), &mut out).unwrap();
        HaSession::new().encode(&Order::BeNone, &mut expected).unwrap();
        assert_eq!(out, expected);
        session
    };
    let mut session = waiting();
    assert_eq!(session.order(&Order::Status, None, &mut Vec::new()), Err(NotReady::Waiting));
    assert_eq!((session.poll(now), session.deadline()), (Ok(None), Some(deadline)));
    let mut reply = BytesMut::new();
    Reply::Ok.encode(&mut reply);
    session.space()[..reply.len()].copy_from_slice(&reply);
    session.advance(reply.len());
    assert_eq!(session.poll(deadline), Ok(Some(Answered::Reply(Reply::Ok))));
    assert_eq!(session.eof(), Closed::Eof);

    assert_eq!(waiting().poll(deadline), Err(Closed::TimedOut));
    let mut session = waiting();
    session.abandon();
    assert_eq!(session.order(&Order::Status, None, &mut Vec::new()), Err(Closed::Abandoned.into()));
}

#[test]
fn handshake_and_subscription_names() {
    assert_eq!(AccessCheck::Without, None);
    assert_eq!(AccessCheck::WantChallenge.map(AccessCheck::message_len), Some(CHALLENGE_LEN));
    let mut session = EventSession::new(None, Instant::now());
    assert!(!session.holds_up());
    session.encode(&Subscription::new(EventMask::HA_INFO_SYNC), &mut BytesMut::new()).unwrap();
    assert!(session.holds_up());
}
