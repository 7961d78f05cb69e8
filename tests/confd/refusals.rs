//! Refusals of orders, with every error code, with and without a reason.

use confd_ha::{Client, Error, ErrorCode, ErrorKind, Wait};
use quorate_codec::confd_ha::{OrderNumber, Refusal};
use quorate_fixtures::confd::{FakeConfd, Reaction};
use quorate_tests::loopback::confd_at;

use crate::common::{Daemon, node0};

async fn give(client: &Client, order: OrderNumber) -> Result<(), Error> {
    match order {
        OrderNumber::BePrimary => client.be_primary("n").await,
        OrderNumber::BeSecondary => client.be_secondary("n", node0(), Wait::ForSync).await,
        OrderNumber::BeNone => client.be_none().await,
        OrderNumber::SecondaryDead => client.secondary_dead("x").await,
        OrderNumber::BeRelay => client.be_relay().await,
        _ => client.status().await.map(drop),
    }
}

#[tokio::test]
async fn every_error_code_is_reported_for_every_order() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let unknown = [-1, 0, 74, i32::MAX, i32::MIN].map(ErrorCode::from);
    for &order in OrderNumber::KNOWN {
        for &code in ErrorCode::KNOWN.iter().chain(&unknown) {
            for reason in [None, Some("in words")] {
                let refusal = Refusal { code, reason: reason.map(str::to_owned) };
                daemon.react(order, Reaction::Refuse(refusal));
                let error = give(&client, order).await.unwrap_err();
                assert_eq!((error.kind(), error.status()), (ErrorKind::Refused, Some(code)));
                assert_eq!(error.reason(), reason);
                let text = error.to_string();
                assert!(text.contains(order.name().unwrap()) && text.contains(&code.to_string()));
                assert_eq!(text.contains("in words"), reason.is_some(), "{text}");
                assert!(!error.is_closed() && !error.is_timeout());
            }
        }
    }
    // No refusal has closed the connection.
    assert_eq!(daemon.connections(), 1);
}

#[tokio::test]
async fn start_phase_0_allows_status_only() {
    let daemon = Daemon::start(FakeConfd::builder().phase0()).await;
    let client = daemon.client().await;
    for &order in OrderNumber::KNOWN {
        let result = give(&client, order).await;
        if order == OrderNumber::Status {
            result.unwrap();
        } else {
            let error = result.unwrap_err();
            assert_eq!(error.status(), Some(ErrorCode::BadState));
            assert!(
                error.is_retryable() && error.to_string().contains("still starting"),
                "{error}"
            );
            assert!(!error.may_have_executed(), "{error}");
        }
    }
}

#[tokio::test]
async fn reason_is_truncated_and_escaped_only_in_the_error_text() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let reason = format!("line\nbreak {}", "x".repeat(5000));
    let refusal = Refusal { code: ErrorCode::Internal, reason: Some(reason.clone()) };
    daemon.react(OrderNumber::BeNone, Reaction::Refuse(refusal));
    let error = client.be_none().await.unwrap_err();
    assert_eq!(error.reason(), Some(&*reason));
    let text = error.to_string();
    assert!(text.contains("line\\nbreak") && text.len() < 400, "{text}");
}

#[tokio::test]
async fn hints_name_the_likely_cause_in_the_words_of_the_product() {
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
    let address = fake.tcp_addr().unwrap().to_string();
    let either = confd_at(&address).token("t");
    let nso = confd_at(&address).nso().token("t");
    let cases = [
        (&either, ErrorCode::BadState, "ha/enabled in confd.conf or ncs.conf"),
        (&either, ErrorCode::HaBadConfig, "tickTimeout in confd.conf, ha/tick-timeout in ncs.conf"),
        (&either, ErrorCode::HaBadName, "a duplicate node id"),
        (&either, ErrorCode::HaBadName, "on ConfD, the primary has another id"),
        (&either, ErrorCode::HaBadName, "this node's old connection"),
        (&either, ErrorCode::HaConnect, "on NSO the primary's node id"),
        (&nso, ErrorCode::HaBadName, "a duplicate node id"),
        (&nso, ErrorCode::HaBadName, "this node's old connection"),
        (&nso, ErrorCode::HaConnect, "the primary's node id"),
        (&nso, ErrorCode::BadState, "/ncs-config/ha/enabled"),
        (&nso, ErrorCode::HaBadConfig, "/ncs-config/ha/tick-timeout"),
    ];
    for (builder, code, cause) in cases {
        let client = builder.clone().connect().await.unwrap();
        fake.react_always(OrderNumber::BeSecondary, Some(Reaction::Refuse(Refusal::new(code))));
        let replied = client.be_secondary("n", node0(), Wait::ForSync).await;
        let notified = client.be_secondary_joined("n", node0()).await;
        for result in [replied, notified] {
            let hint = result.unwrap_err().hint().unwrap().text();
            assert!(hint.contains(cause), "{hint}");
            assert!(!(cause.starts_with("/ncs-config") && hint.contains("confd")), "{hint}");
        }
    }
}

#[tokio::test]
async fn only_a_relay_refuses_secondary_dead() {
    let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    client.secondary_dead("node2").await.unwrap();
    client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
    client.secondary_dead("node2").await.unwrap();
    client.be_relay().await.unwrap();
    let error = client.secondary_dead("node2").await.unwrap_err();
    assert_eq!(error.status(), Some(ErrorCode::BadState));
}
