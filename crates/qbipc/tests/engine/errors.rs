//! What errors say: the cause, the advice, and whether the request may have been executed.

use std::error::Error as _;

use tokio::spawn;

use super::*;
use crate::engine::{Hint, Service, Setting};

/// Fails one call that is in flight and one that is queued.
async fn sent_and_queued(reconnects: bool, fail: impl FnOnce(&Wire)) -> [Error; 2] {
    let wire = Wire::idle();
    let port = Port::accepting(&wire);
    let builder = port.builder::<Made<Tracked>>().window(std::num::NonZeroU8::MIN);
    let builder = if reconnects { builder.reconnect(FAST) } else { builder };
    let client = builder.connect().await.unwrap();
    let [sent, queued] = [1, 2].map(|number| spawn(get(&client, number)));
    settle().await;
    assert_eq!(wire.with(|state| state.requests.len()), 1);
    fail(&wire);
    [sent.await.unwrap().unwrap_err(), queued.await.unwrap().unwrap_err()]
}

#[tokio::test(start_paused = true)]
async fn only_a_request_that_was_sent_may_have_executed() {
    for (kind, errors) in [
        (ErrorKind::Timeout, sent_and_queued(false, |_| {}).await),
        (ErrorKind::Lost, sent_and_queued(true, Wire::end).await),
        (ErrorKind::Closed, sent_and_queued(false, Wire::end).await),
    ] {
        let found = errors.map(|error| (error.kind(), error.may_have_executed()));
        assert_eq!(found, [(kind, true), (kind, false)]);
    }
    let [refused, _] = sent_and_queued(false, |wire| wire.reply(0, CsError::Access, 0)).await;
    assert_eq!((refused.kind(), refused.may_have_executed()), (ErrorKind::Refused, false));
    let client = connect::<Tracked>(&Wire::idle()).await;
    assert!(!client.try_send(Request::Get(1)).unwrap_err().may_have_executed());
}

#[tokio::test(start_paused = true)]
async fn the_message_has_no_advice() {
    let [error, _] = sent_and_queued(false, |_| {}).await;
    let (message, hint) = (error.message().to_string(), error.hint().unwrap());
    assert!(!message.contains(hint.text()), "{message}");
    assert_eq!(error.to_string(), format!("{message}; {hint}"));

    let hint = Hint::new("wait longer").with_setting(Setting::CallTimeout);
    let changed = error.clone().with_request("JOIN").with_hint(hint).with_retryable(false);
    let text = changed.to_string();
    assert!(text.starts_with("JOIN: ") && text.ends_with("; wait longer with `call_timeout`"));
    assert!(error.is_retryable() && !changed.is_retryable());
}

#[tokio::test(start_paused = true)]
async fn only_the_services_of_corosync_get_advice_about_it() {
    async fn advice<S: Service>() -> &'static str {
        let port = Port::open([Attempt::NoDaemon]);
        port.builder::<S>().connect().await.unwrap_err().hint().unwrap().text()
    }
    assert!(!advice::<Made<Tracked>>().await.contains("corosync"));
    let cpg = advice::<quorate_codec::cpg::Cpg>().await;
    assert!(cpg.contains("corosync is not running") && !cpg.contains("provider"), "{cpg}");
    assert!(advice::<quorate_codec::votequorum::Votequorum>().await.contains("provider"));
}

#[tokio::test(start_paused = true)]
async fn the_cause_of_a_close_is_kept() {
    let client = connect::<Tracked>(&Wire::served()).await;
    let hint = Hint::new("raise the limit").with_setting(Setting::MaxMessage);
    client.close_with(Error::missed("a message is too long").with_hint(hint));
    client.close_with(Error::missed("a later cause"));
    for error in [get(&client, 1).await.unwrap_err(), client.closed().await, client.close_error()] {
        assert_eq!((error.kind(), error.hint()), (ErrorKind::Closed, Some(hint)));
        assert!(error.message().to_string().ends_with("a message is too long"), "{error}");
        let cause = error.source().unwrap().downcast_ref::<Error>().unwrap();
        assert_eq!(cause.kind(), ErrorKind::Overflowed);
    }
}

#[tokio::test(start_paused = true)]
async fn an_overflow_is_the_cause_of_the_close_that_follows() {
    let wire = Wire::served();
    let client = connect::<Group>(&wire).await;
    let mut reader = client.subscribe_with(Topic::Follow, Begin::Snapshot, 4).await.unwrap();
    (0..10).for_each(|value| wire.tell(1, value));
    let closed = client.closed().await;
    let overflow = loop {
        if let Err(error) = reader.next().await.unwrap() {
            break error;
        }
    };
    for error in [overflow, closed, client.send(say(1, true)).await.unwrap_err()] {
        assert!(error.to_string().contains("too slow"), "{error}");
        assert_eq!(error.hint().unwrap().setting(), Some(Setting::EventCapacity));
    }
}
