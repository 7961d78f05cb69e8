//! Every faulty reaction of a daemon to every order.

use std::assert_matches;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use confd_ha::ErrorKind::{Closed, Evicted, Protocol, Refused, Timeout};
use confd_ha::{Client, Error, ErrorCode, ErrorKind, Node, Wait};
use quorate_codec::confd_ha::{HaEvent, OrderNumber, Refusal};
use quorate_fixtures::confd::{FakeConfd, Reaction};
use quorate_tests::loopback::confd_at;

use self::Outcome::{Answered, Ends, EndsAfterwards, Fails};
use super::{Daemon, LONG, SHORT, Transport, expect, over_each_transport, patiently, run};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Order {
    Status,
    BePrimary,
    BeSecondary,
    /// With `Wait::No`. It has no reply, so only the next order can notice a fault.
    BeSecondaryNoWait,
    /// With `Wait::No`, and the result is read from the event socket.
    BeSecondaryJoined,
    BeNone,
    BeRelay,
    SecondaryDead,
}

const ORDERS: [Order; 8] = [
    Order::Status,
    Order::BePrimary,
    Order::BeSecondary,
    Order::BeSecondaryNoWait,
    Order::BeSecondaryJoined,
    Order::BeNone,
    Order::BeRelay,
    Order::SecondaryDead,
];

/// The expected result of an order that has a reply, and of the orders after it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Outcome {
    /// The order succeeds or is refused, and the connection stays usable.
    Answered,
    /// The order fails with this kind, and the connection stays usable.
    Fails(ErrorKind),
    /// The order fails with the first kind, and every later order with the second.
    Ends(ErrorKind, ErrorKind),
    /// The order is answered, and a later one fails on a surplus reply.
    EndsAfterwards,
}

/// A reaction, its outcome, and texts that the result of [`describe`] has to contain.
type Row = (Reaction, Outcome, &'static [&'static str]);

fn reactions_to_any_order() -> Vec<Row> {
    vec![
        (Reaction::Refuse(Refusal::new(ErrorCode::Internal)), Fails(Refused), &["refused"]),
        (Reaction::Delay(SHORT), Answered, &[]),
        (Reaction::AnswerAnyway, Answered, &[]),
        (Reaction::Repeat(1000), EndsAfterwards, &[]),
        (Reaction::Silent, Ends(Timeout, Timeout), &["timeout"]),
        (Reaction::Delay(LONG), Ends(Timeout, Timeout), &["timeout"]),
        (Reaction::HalfFrame, Ends(Timeout, Timeout), &["timeout"]),
        // The daemon still accepts connections, so the close looks like an eviction.
        (Reaction::Close, Ends(Evicted, Evicted), &["another controller"]),
        (Reaction::CloseMidFrame, Ends(Closed, Closed), &["inside a frame"]),
        (Reaction::Garbage, Fails(Protocol), &["malformed answer", "found 222"]),
        (
            Reaction::HugeLength,
            Ends(Protocol, Closed),
            &["frame: length at offset 0: found 4294967295"],
        ),
        (Reaction::DeepNesting, Fails(Protocol), &["at most 16 levels of nesting"]),
        (send(b"\0\0\0\0"), Fails(Protocol), &["1 bytes needed, 0 left"]),
        (Reaction::WrongShape, Fails(Protocol), &["unexpected answer"]),
    ]
}

/// Reactions whose error names the order, or a field of its reply.
fn reactions_to(order: Order) -> Vec<Row> {
    const NOT_A_TERM: &str = "malformed answer to status: status reply";
    match order {
        Order::Status => vec![
            (
                Reaction::Garbage,
                Fails(Protocol),
                &[NOT_A_TERM, "answer to status: status reply at offset 0: found 222"],
            ),
            (Reaction::DeepNesting, Fails(Protocol), &[NOT_A_TERM]),
            (send(b"\0\0\0\0"), Fails(Protocol), &[NOT_A_TERM]),
            (
                send(b"\0\0\0\x08\x83h\x02a\x01a\x05j"),
                Fails(Protocol),
                &["malformed answer to status: nodes at offset 5"],
            ),
            (
                send(b"\0\0\0\x0f\x83h\x02d\0\x05errorw\x02no"),
                Fails(Protocol),
                &["malformed answer to status: error code at offset 11"],
            ),
            (
                send(b"\0\0\0\x1b\x83h\x02a\x03l\0\0\0\x01h\x02h\x03a\x01a\x02a\x03m\0\0\0\x01aj"),
                Fails(Protocol),
                &["malformed answer to status: node id at offset 12"],
            ),
            (Reaction::WrongShape, Fails(Protocol), &["unexpected answer to status: ok"]),
        ],
        Order::BeNone => vec![
            (Reaction::WrongShape, Fails(Protocol), &["unexpected answer to be-none: {1,[]}"]),
            // `ok` is the only atom that means success.
            (send(b"\0\0\0\x09\x83d\0\x05error"), Fails(Protocol), &["be-none"]),
        ],
        _ => Vec::new(),
    }
}

fn send(bytes: &[u8]) -> Reaction {
    Reaction::Send(bytes.to_vec())
}

#[test]
fn every_reaction_has_its_outcome() {
    over_each_transport(|transport| run(cases(transport), check));
}

#[test]
fn unsolicited_ok_fails_one_of_the_next_two_orders() {
    run(vec![()], async |(), _root| {
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").peer(primary()).start().await.unwrap();
        fake.react(OrderNumber::BeSecondary, Reaction::AnswerAnyway);
        let builder = confd_at(fake.tcp_addr().unwrap().to_string()).token("token");
        let client = builder.connect_timeout(LONG).connect().await.unwrap().with_timeout(LONG);
        Order::BeSecondaryNoWait.send(&client).await.unwrap();

        // The reply may still be in flight when the first status is answered.
        let result = match client.status().await {
            Ok(_) => client.status().await,
            failed => failed,
        };
        expect(result, Protocol, "unsolicited ok");
        fake.stop().await;
    });
}

type Case = (Transport, Order, Row);

fn cases(transport: Transport) -> Vec<Case> {
    let mut cases = Vec::new();
    for order in ORDERS {
        let rows = reactions_to_any_order().into_iter().chain(reactions_to(order));
        cases.extend(rows.map(|row| (transport, order, row)));
    }
    cases
}

async fn check((transport, order, row): Case, root: PathBuf) {
    let (reaction, outcome, _) = &row;
    let case = &format!("{reaction:?} to {order:?} over {transport:?}");
    let daemon = Daemon::start(transport, &root).await;
    let subscriber = daemon.subscriber().await;
    let client = daemon.builder().connect().await.unwrap();
    let client = client.with_timeout(match outcome {
        Ends(Timeout, _) => SHORT,
        _ => LONG,
    });
    daemon.fake.react(order.number(), reaction.clone());
    match order {
        Order::BeSecondaryNoWait => {
            patiently(order.send(&client), case).await.unwrap();
            daemon.fake.wait_for_orders(1).await;
            check_next_order(&client, reaction, case).await;
        }
        Order::BeSecondaryJoined => check_join(&daemon, &client, reaction, case).await,
        _ => check_outcome(&daemon, &client, order, &row, case).await,
    }
    // The daemon has to accept a new controller after any outcome.
    drop(client);
    daemon.controller().await;
    daemon.end(None, Some(subscriber), case).await;
}

/// Sends an order that has a reply, and compares the result with its row.
async fn check_outcome(daemon: &Daemon, client: &Client, order: Order, row: &Row, case: &str) {
    let (_, outcome, texts) = *row;
    let result = patiently(order.send(client), case).await;
    let description = result.as_ref().err().map(Error::to_string).unwrap_or_default();
    for text in texts {
        assert!(description.contains(text), "{case}: no {text:?} in {description:?}");
    }

    let next_order = async || patiently(client.status(), case).await.map(drop);
    match outcome {
        Answered => {
            assert!(is_answered(&result), "{case}: {result:?}");
            next_order().await.unwrap_or_else(|error| panic!("{case}: then {error}"));
        }
        Fails(kind) => {
            assert!(!expect(result, kind, case).is_closed(), "{case}");
            next_order().await.unwrap_or_else(|error| panic!("{case}: then {error}"));
            // The client's and the subscriber's.
            assert_eq!(daemon.fake.connections(), 2, "{case}: the client reconnected");
        }
        Ends(kind, later_kind) => {
            let error = expect(result, kind, case);
            // After a short timeout, the daemon may not have read the order yet.
            patiently(daemon.fake.wait_for_orders(1), case).await;
            // The order may have been executed, which is harmless only for a read.
            let is_slow_read = matches!(order, Order::Status) && kind == Timeout;
            assert_eq!(error.is_retryable(), is_slow_read, "{case}: {error}");
            for _ in 0..2 {
                // A timeout leaves the connection open, and later orders unsent.
                let error = expect(next_order().await, later_kind, case);
                assert_eq!(error.is_closed(), later_kind != Timeout, "{case}: {error}");
                assert_eq!(error.is_retryable(), later_kind == Timeout, "{case}: {error}");
            }
        }
        EndsAfterwards => {
            assert!(is_answered(&result), "{case}: {result:?}");
            // A surplus reply that arrives late enough passes for that of the next order. If it has
            // the wrong shape, only that order fails.
            let mut result = next_order().await;
            while !result.as_ref().is_err_and(Error::is_closed) {
                if !is_answered(&result) {
                    expect(result, Protocol, case);
                }
                result = next_order().await;
            }
            expect(result, Protocol, case);
            expect(next_order().await, Closed, case);
        }
    }
}

/// Checks the order that follows one without a reply.
async fn check_next_order(client: &Client, reaction: &Reaction, case: &str) {
    let mut result = patiently(client.status(), case).await.map(drop);
    if matches!(reaction, Reaction::Refuse(_) | Reaction::Repeat(_) | Reaction::Delay(SHORT)) {
        return result.unwrap_or_else(|error| panic!("{case}: {error}"));
    }
    // A stray frame can pass for the reply to this order. The real reply then exposes it.
    while is_answered(&result) {
        tokio::time::sleep(Duration::from_millis(1)).await;
        result = patiently(client.status(), case).await.map(drop);
    }
    let kinds: &[ErrorKind] = match reaction {
        Reaction::Silent | Reaction::Delay(_) => &[Timeout],
        Reaction::Close => &[Evicted],
        // The kind depends on whether the partial frame arrives before the order is sent.
        Reaction::HalfFrame | Reaction::CloseMidFrame => &[Protocol, Timeout, Closed, Evicted],
        _ => &[Protocol],
    };
    let error = result.expect_err(case);
    assert!(kinds.contains(&error.kind()), "{case}: {error}");
}

/// Checks an order whose result is an event.
async fn check_join(daemon: &Daemon, client: &Client, reaction: &Reaction, case: &str) {
    // A short timeout would expire during the subscription, before the order is sent.
    let client = client.with_timeout(LONG);
    // No earlier join can report after this, so the event needs no status.
    client.be_none().await.unwrap();
    let mut join = pin!(patiently(Order::BeSecondaryJoined.send(&client), case));
    match reaction {
        // The event arrives, and reports that there is no such primary.
        Reaction::Refuse(_) | Reaction::Delay(SHORT) | Reaction::Repeat(_) => {
            expect(join.await, Refused, case);
        }
        // That event races with the unsolicited reply, on another socket.
        Reaction::AnswerAnyway => {
            let error = join.await.expect_err(case);
            assert_matches!(error.kind(), Refused | Protocol, "{case}: {error}");
        }
        // Neither silence nor an eviction proves that no event will follow.
        Reaction::Silent | Reaction::Delay(_) | Reaction::Close => {
            let fault = async {
                daemon.fake.wait_for_orders(2).await;
                if *reaction == Reaction::Close {
                    assert_eq!(client.lost().await.kind(), Evicted, "{case}");
                }
                tokio::time::sleep(SHORT).await;
            };
            tokio::select! {
                result = &mut join => panic!("{case}: {result:?} without an event"),
                () = fault => daemon.fake.emit(HaEvent::BeSecondaryResult(Ok(()))),
            }
            join.await.unwrap_or_else(|error| panic!("{case}: {error}"));
        }
        // The order has no reply, so any byte closes the HA socket.
        _ => {
            let error = expect(join.await, Protocol, case);
            assert!(error.is_closed() && error.may_have_executed(), "{case}: {error}");
        }
    }
    assert_eq!(daemon.fake.orders().len(), 2, "{case}: the daemon must receive the join once");
}

/// Returns `true` for a success or a refusal.
fn is_answered(result: &Result<(), Error>) -> bool {
    result.as_ref().err().is_none_or(|error| error.kind() == Refused)
}

fn primary() -> Node {
    Node::new("node0", "127.0.0.1")
}

impl Order {
    fn number(self) -> OrderNumber {
        match self {
            Self::Status => OrderNumber::Status,
            Self::BePrimary => OrderNumber::BePrimary,
            Self::BeSecondary | Self::BeSecondaryNoWait | Self::BeSecondaryJoined => {
                OrderNumber::BeSecondary
            }
            Self::BeNone => OrderNumber::BeNone,
            Self::BeRelay => OrderNumber::BeRelay,
            Self::SecondaryDead => OrderNumber::SecondaryDead,
        }
    }

    async fn send(self, client: &Client) -> Result<(), Error> {
        match self {
            Self::Status => client.status().await.map(drop),
            Self::BePrimary => client.be_primary("node1").await,
            Self::BeSecondary => client.be_secondary("node1", primary(), Wait::ForSync).await,
            Self::BeSecondaryNoWait => client.be_secondary("node1", primary(), Wait::No).await,
            Self::BeSecondaryJoined => client.be_secondary_joined("node1", primary()).await,
            Self::BeNone => client.be_none().await,
            Self::BeRelay => client.be_relay().await,
            Self::SecondaryDead => client.secondary_dead("node2").await,
        }
    }
}
