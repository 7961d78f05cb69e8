//! The commands themselves.

use std::process::Command;

use confd_ha::{CdbInitialized, ErrorCode, Event, HaEvent, Node};

use super::process::{Process, Transport};

#[tokio::test]
async fn events_whatever_the_state_is() {
    let mut fake = Process::start(Transport::Tcp, &[]);
    let mut one = fake.member(1).await;
    let other = Node::new("n9", "10.0.0.9");
    for (event, expected) in [
        ("no-primary 31", HaEvent::NoPrimary { reason: ErrorCode::HaNoTick }),
        ("secondary-died n9 10.0.0.9", HaEvent::SecondaryDied(other.clone())),
        ("secondary-arrived n9 10.0.0.9", HaEvent::SecondaryArrived(other)),
        ("secondary-initialized 0", HaEvent::SecondaryInitialized(CdbInitialized::WithoutCopy)),
        ("secondary-initialized 1", HaEvent::SecondaryInitialized(CdbInitialized::ByCopy)),
        ("is-primary", HaEvent::IsPrimary),
        ("is-none", HaEvent::IsNone),
        ("be-secondary-result 0", HaEvent::BeSecondaryResult(Ok(()))),
        ("be-secondary-result 28", HaEvent::BeSecondaryResult(Err(ErrorCode::HaBadToken))),
    ] {
        fake.tell(&[&format!("event n1 {event}")]);
        assert_eq!(one.next().await, expected);
    }
    // The others have had none.
    assert_eq!(fake.ask("status n2"), "ok n2 none phase 2 []");
}

#[tokio::test]
async fn what_was_subscribed_to() {
    let mut fake = Process::start(Transport::Unix, &[]);
    let mut plain = fake.member(1).await;
    let builder = fake.builder(1).events().unwrap();
    let mut events = builder.system_going_down().compaction().subscribe().await.unwrap();
    fake.tell(&["event n1 compaction", "event n1 system-going-down", "event n1 is-none"]);
    assert!(matches!(events.next().await, Some(Ok(Event::Compaction(_)))));
    assert!(matches!(events.next().await, Some(Ok(Event::SystemGoingDown(_)))));
    let last = events.next().await;
    assert!(matches!(last, Some(Ok(Event::Ha { event: HaEvent::IsNone, .. }))), "{last:?}");
    assert_eq!(plain.next().await, HaEvent::IsNone, "it asked for no other");
}

#[test]
fn each_is_answered_by_one_line() {
    let mut fake = Process::start(Transport::Unix, &[]);
    assert!(fake.ask("help").starts_with("ok status lose crash"));
    for (command, answer) in [
        ("dance n1", "error unknown command dance; help lists them"),
        ("lose n4", "error there is no node n4"),
        ("restart n1", "error n1 runs"),
        ("crash n1", "ok"),
        ("crash n1", "error n1 has crashed"),
        ("write n1 key value", "error n1 has crashed"),
        ("status n1", "ok n1 crashed"),
        ("read n2", "ok {}"),
        ("read n2 key", "error there is no key"),
        ("phase n2 7", "error a start phase is 0, 1 or 2"),
        ("sync-delay n2 18446744073709551615", "ok"),
        ("restart n1", "ok"),
        ("status", "ok n1 none phase 2 []; n2 none phase 2 []; n3 none phase 2 []"),
    ] {
        assert_eq!(fake.ask(command), answer, "{command}");
    }
}

#[test]
fn command_lines_that_make_no_sense() {
    let dir = tempfile::tempdir().unwrap();
    let empty = dir.path().join("empty");
    std::fs::write(&empty, "").unwrap();
    let empty = empty.to_str().unwrap();
    for (arguments, code, named) in [
        (&["--node", "n1=127.0.0.1"][..], 2, "neither an address with a port"),
        (&["--node", "n1"], 2, "NAME=ADDR:PORT"),
        (&["--node", "a b=127.0.0.1:0"], 2, "a name must be one word"),
        (&["--node", "n1=127.0.0.1:0", "--listen", "127.0.0.1:0"], 2, "cannot be used with"),
        (&["--node", "n=127.0.0.1:0", "--node", "n=127.0.0.1:0"], 1, "two nodes are named n"),
        (&["--listen", "127.0.0.1:0", "--access-file", empty], 1, "secret is empty"),
        (&["--listen", "127.0.0.1:0", "--access-file", "/dev/zero"], 1, "limit of 1048576 bytes"),
    ] {
        let mut command = Command::new(quorate_tests::program("fake-confd"));
        let output = command.args(arguments).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {text}");
        assert!(text.contains(named), "{text}");
    }
}
