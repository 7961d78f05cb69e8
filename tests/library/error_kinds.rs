//! The table of error kinds in `docs/library/errors.md`, checked against errors of the clients.

use std::time::Duration;

use futures::TryStreamExt;
use quorate::confd_ha::{self, Reconnect};
use quorate::cpg;
use quorate_codec::confd_ha::{ErrorCode, OrderNumber, Refusal};
use quorate_fixtures::confd::{FakeConfd, Greeting, Reaction};
use quorate_fixtures::corosync::Fault;
use quorate_tests::testbed::THREE;
use tokio::time::sleep;

/// What a case knows about its request, and so decides the table's conditional cells.
#[derive(Clone, Copy, PartialEq)]
enum Request {
    Unsent,
    Sent,
    RefusedForNow,
}

/// Returns what the table says of `is_retryable` and `may_have_executed`.
fn documented(kind: &str, daemon: &str, request: Request) -> (bool, bool) {
    let page = include_str!("../../docs/library/errors.md");
    let starts = ["Both", daemon].map(|daemon| format!("| `{kind}` | {daemon} |"));
    let is_row = |line: &&str| starts.iter().any(|start| line.starts_with(start));
    let row = page.lines().find(is_row).expect(kind);
    let cells: Vec<_> = row.split('|').map(str::trim).collect();
    let holds = |cell| match cell {
        "Yes" => true,
        "No" => false,
        "If it was sent" => request != Request::Unsent,
        "Unless it was sent" => request == Request::Unsent,
        "If the code is temporary" => request == Request::RefusedForNow,
        _ => panic!("{row}"),
    };
    (holds(cells[4]), holds(cells[5]))
}

#[track_caller]
fn check_corosync(kind: &str, request: Request, error: &cpg::Error) {
    assert_eq!(format!("{:?}", error.kind()), kind, "{error}");
    let actual = (error.is_retryable(), error.may_have_executed());
    assert_eq!(actual, documented(kind, "corosync", request), "{error}");
}

#[track_caller]
fn check_confd(kind: &str, request: Request, error: &confd_ha::Error) {
    assert_eq!(format!("{:?}", error.kind()), kind, "{error}");
    let actual = (error.is_retryable(), error.may_have_executed());
    assert_eq!(actual, documented(kind, "ConfD", request), "{error}");
}

#[test]
fn corosync_errors_match_the_table() {
    use Request::{Sent, Unsent};

    THREE.on_fake(async |bed| {
        let untrusting = bed.cmap(1).server_uids([bed.fake().uid() + 1]);
        check_corosync("Untrusted", Unsent, &untrusting.connect().await.unwrap_err());

        let (member, events) = bed.join(1, "g", |builder| builder.event_capacity(4)).await.unwrap();
        while member.send("unread").await.is_ok() {
            sleep(Duration::from_secs(1)).await;
        }
        check_corosync("Overflowed", Unsent, &events.try_collect::<Vec<_>>().await.unwrap_err());

        let client = bed.votequorum(1).connect().await.unwrap();
        check_corosync("Refused", Sent, &client.get_info(9).await.unwrap_err());
        check_corosync("InvalidInput", Unsent, &client.qdevice_register("").await.unwrap_err());
        let extra_info = client.extra_info(votequorum::Corosync3);
        check_corosync("NotSupported", Sent, &extra_info.get(1).await.unwrap_err());

        let reconnecting = bed.votequorum(1).reconnect(Reconnect::new()).connect().await.unwrap();
        bed.fake().inject(Fault::CloseOnRequest);
        check_corosync("Closed", Sent, &client.local_info().await.unwrap_err());
        check_corosync("Closed", Unsent, &client.local_info().await.unwrap_err());
        check_corosync("Lost", Sent, &reconnecting.local_info().await.unwrap_err());
        reconnecting.local_info().await.unwrap();
        bed.fake().pause(1).unwrap();
        check_corosync("Timeout", Sent, &reconnecting.local_info().await.unwrap_err());

        bed.fake().crash(1).unwrap();
        sleep(Duration::from_secs(1)).await;
        check_corosync("Timeout", Unsent, &reconnecting.local_info().await.unwrap_err());
        check_corosync("Unavailable", Unsent, &bed.cmap(1).connect().await.unwrap_err());
    });
}

#[tokio::test]
async fn confd_errors_match_the_table() {
    use Request::{RefusedForNow, Sent, Unsent};

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let builder = || confd_ha::Client::builder().unix(&path).token("t");
    check_confd("Unavailable", Unsent, &builder().connect().await.unwrap_err());
    let without_token = confd_ha::Client::builder().unix(&path);
    check_confd("InvalidInput", Unsent, &without_token.connect().await.unwrap_err());

    let fake = FakeConfd::builder().unix(&path).start().await.unwrap();
    for (kind, request, reaction) in [
        ("Refused", RefusedForNow, Reaction::Refuse(Refusal::new(ErrorCode::BadState))),
        ("Refused", Sent, Reaction::Refuse(Refusal::new(ErrorCode::NoExists))),
        ("Protocol", Sent, Reaction::Garbage),
    ] {
        let client = builder().connect().await.unwrap();
        fake.react(OrderNumber::BeNone, reaction);
        check_confd(kind, request, &client.be_none().await.unwrap_err());
    }

    let client = builder().connect().await.unwrap();
    fake.react(OrderNumber::BeNone, Reaction::Silent);
    tokio::time::pause();
    check_confd("Timeout", Sent, &client.be_none().await.unwrap_err());
    check_confd("Timeout", Unsent, &client.be_none().await.unwrap_err());
    tokio::time::resume();
    let successor = builder().connect().await.unwrap();
    check_confd("Evicted", Unsent, &client.be_none().await.unwrap_err());

    for (kind, status) in [("BadVersion", 1), ("BadSizes", 2), ("Protocol", 3)] {
        fake.greet(Greeting::Send(vec![status, 0, 66, 7, 8, 2, 0, 60, 18]));
        check_confd(kind, Unsent, &builder().connect().await.unwrap_err());
    }
    fake.stop().await;
    successor.lost().await;
    check_confd("Closed", Unsent, &successor.be_none().await.unwrap_err());
}
