//! `fake-confd` with several nodes, and the commands on its standard input.
//!
//! The rules of failover are tested on the model, in `crates/fixtures/src/confd/model/tests`.

use std::process::{Command, Stdio};
use std::time::Duration;

use confd_ha::{
    Builder, CdbInitialized, Client, ErrorCode, Event, Events, HaEvent, HaState, Node, NodeId, Wait,
};
use quorate_tests::process::Running;
use tempfile::TempDir;
use tokio::time::timeout;

const COPIED: HaEvent = HaEvent::SecondaryInitialized(CdbInitialized::ByCopy);

#[derive(Clone, Copy, Debug)]
enum Transport {
    Tcp,
    Unix,
}

/// A process of `fake-confd` with the nodes n1, n2 and n3.
struct Cluster {
    process: Running,
    endpoints: [String; 3],
    transport: Transport,
    _dir: TempDir,
}

impl Cluster {
    fn start(transport: Transport, arguments: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let names = ["n1", "n2", "n3"];
        let mut command = Command::new(quorate_tests::program("fake-confd"));
        for name in names {
            let endpoint = match transport {
                Transport::Tcp => "127.0.0.1:0".to_owned(),
                Transport::Unix => dir.path().join(name).display().to_string(),
            };
            command.args(["--node", &format!("{name}={endpoint}")]);
        }
        let mut process = Running::start(command.args(arguments).stdin(Stdio::piped()));
        let endpoints = names.map(|name| {
            let line = process.line().expect("the fake prints each endpoint");
            line.strip_prefix(&format!("{name} listening on ")).unwrap().to_owned()
        });
        Self { process, endpoints, transport, _dir: dir }
    }

    /// Sends a command, and returns its reply.
    fn ask(&mut self, command: &str) -> String {
        self.process.write_line(command);
        self.process.line().expect("the fake replies")
    }

    /// Sends commands, and asserts that each succeeds.
    fn tell(&mut self, commands: &[&str]) {
        for command in commands {
            assert_eq!(self.ask(command), "ok", "{command}");
        }
    }

    fn builder(&self, number: usize) -> Builder {
        let endpoint = &self.endpoints[number - 1];
        let builder = Client::builder().token("token");
        match self.transport {
            Transport::Tcp => builder.tcp(endpoint.as_str()),
            Transport::Unix => builder.unix(endpoint),
        }
    }

    async fn member(&self, number: usize) -> Member {
        let client = self.builder(number).connect().await.unwrap();
        let events = client.events().subscribe().await.unwrap();
        Member { client, events }
    }
}

/// The HA socket and the event socket of one node.
struct Member {
    client: Client,
    events: Events,
}

impl Member {
    async fn next(&mut self) -> HaEvent {
        let event = timeout(Duration::from_secs(30), self.events.next()).await;
        match event.expect("an event arrives") {
            Some(Ok(Event::Ha { event, .. })) => event,
            other => panic!("not an HA event: {other:?}"),
        }
    }
}

fn id(number: usize) -> NodeId {
    format!("n{number}").into()
}

fn node(number: usize) -> Node {
    Node::new(id(number), "127.0.0.1")
}

#[tokio::test]
async fn secondary_takes_over_from_a_crashed_primary() {
    for transport in [Transport::Tcp, Transport::Unix] {
        let mut fake = Cluster::start(transport, &[]);
        let mut one = fake.member(1).await;
        let mut two = fake.member(2).await;
        let mut three = fake.member(3).await;
        fake.tell(&["write n1 key value"]);
        one.client.be_primary(id(1)).await.unwrap();
        assert_eq!(one.next().await, HaEvent::IsPrimary);
        for (number, member) in [(2, &mut two), (3, &mut three)] {
            member.client.be_secondary(id(number), node(1), Wait::ForSync).await.unwrap();
            assert_eq!(member.next().await, COPIED);
            assert_eq!(one.next().await, HaEvent::SecondaryArrived(node(number)));
        }
        let all =
            "n1 primary phase 2 [n2 n3]; n2 secondary phase 2 [n1]; n3 secondary phase 2 [n1]";
        assert_eq!(fake.ask("status"), format!("ok {all}"));
        fake.tell(&["crash n1"]);
        for member in [&mut two, &mut three] {
            let lost = HaEvent::NoPrimary { reason: ErrorCode::HaClosed };
            assert_eq!(member.next().await, lost);
            assert_eq!(member.client.status().await.unwrap().state, HaState::None);
        }
        two.client.be_primary(id(2)).await.unwrap();
        three.client.be_secondary(id(3), node(2), Wait::ForSync).await.unwrap();
        // Its database is already in sync.
        let initialized = HaEvent::SecondaryInitialized(CdbInitialized::WithoutCopy);
        assert_eq!(three.next().await, initialized);
        fake.tell(&["write n2 key of-the-second", "restart n1"]);
        let mut one = fake.member(1).await;
        assert_eq!(one.client.status().await.unwrap().state, HaState::None);
        assert_eq!(fake.ask("read n1"), r#"ok {"key":"value"}"#, "the database survives");
        one.client.be_secondary(id(1), node(2), Wait::ForSync).await.unwrap();
        assert_eq!(one.next().await, COPIED);
        assert_eq!(fake.ask("read n1 key"), "ok of-the-second");
    }
}

#[tokio::test]
async fn delayed_sync_locks_the_secondary_and_fails_with_its_primary() {
    let mut fake = Cluster::start(Transport::Tcp, &["--sync-delay-ms", "3600000"]);
    let mut one = fake.member(1).await;
    let mut two = fake.member(2).await;
    one.client.be_primary(id(1)).await.unwrap();
    two.client.be_secondary(id(2), node(1), Wait::No).await.unwrap();
    assert_eq!(one.next().await, HaEvent::IsPrimary);
    assert_eq!(one.next().await, HaEvent::SecondaryArrived(node(2)));
    assert_eq!(fake.ask("status n2"), "ok n2 none phase 2 []");
    assert_eq!(fake.ask("status n1"), "ok n1 primary phase 2 [n2]");
    assert_eq!(fake.ask("write n2 key value"), "error CONFD_ERR_LOCKED (10)");

    fake.tell(&["crash n1"]);
    let failed = HaEvent::BeSecondaryResult(Err(ErrorCode::HaClosed));
    assert_eq!(two.next().await, failed);
    fake.tell(&["sync-delay n2 0", "restart n1"]);
    let one = fake.member(1).await;
    one.client.be_primary(id(1)).await.unwrap();
    two.client.be_secondary(id(2), node(1), Wait::No).await.unwrap();
    assert!(matches!(two.next().await, HaEvent::SecondaryInitialized(_)));
    assert_eq!(two.next().await, HaEvent::BeSecondaryResult(Ok(())));
}

#[tokio::test]
async fn phase_command_enables_orders_and_then_writes() {
    let mut fake = Cluster::start(Transport::Unix, &["--phase0"]);
    let one = fake.member(1).await;
    let refused = one.client.be_primary(id(1)).await.unwrap_err();
    assert_eq!(refused.status(), Some(ErrorCode::BadState));
    assert_eq!(one.client.status().await.unwrap().state, HaState::None);
    fake.tell(&["phase n1 1"]);
    one.client.be_primary(id(1)).await.unwrap();
    assert_eq!(fake.ask("status n1"), "ok n1 primary phase 1 []");
    assert_eq!(fake.ask("write n1 key value"), "error CONFD_ERR_BADSTATE (17)");
    fake.tell(&["phase n1 2", "write n1 key value"]);

    // A restart returns to the phase of the command line.
    fake.tell(&["crash n1", "restart n1"]);
    assert_eq!(fake.ask("status n1"), "ok n1 none phase 0 []");
}

#[tokio::test]
async fn hung_node_answers_after_resume() {
    let mut fake = Cluster::start(Transport::Tcp, &[]);
    let one = fake.member(1).await;
    fake.tell(&["hang n1"]);
    let without_timeout = one.client.with_timeout(None);
    let mut order = std::pin::pin!(without_timeout.be_primary(id(1)));
    tokio::select! {
        biased;
        early = &mut order => panic!("{early:?}"),
        () = async { assert_eq!(fake.ask("status n1"), "ok n1 none phase 2 []") } => {}
    }
    fake.tell(&["resume n1"]);
    order.await.unwrap();
}

#[tokio::test]
async fn lose_makes_a_secondary_writable() {
    let mut fake = Cluster::start(Transport::Unix, &[]);
    let one = fake.member(1).await;
    let mut two = fake.member(2).await;
    one.client.be_primary(id(1)).await.unwrap();
    two.client.be_secondary(id(2), node(1), Wait::ForSync).await.unwrap();
    assert!(matches!(two.next().await, HaEvent::SecondaryInitialized(_)));
    assert_eq!(fake.ask("write n2 motd no"), "error CONFD_ERR_NOT_WRITABLE (4)");

    fake.tell(&["lose n2 no-tick"]);
    assert_eq!(two.next().await, HaEvent::NoPrimary { reason: ErrorCode::HaNoTick });
    fake.tell(&["write n2 motd two words"]);
    assert_eq!(fake.ask("read n2 motd"), "ok two words");
}

#[tokio::test]
async fn event_command_sends_any_event_in_any_state() {
    let mut fake = Cluster::start(Transport::Tcp, &[]);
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
    // The other nodes are unaffected.
    assert_eq!(fake.ask("status n2"), "ok n2 none phase 2 []");
}

#[tokio::test]
async fn injected_events_reach_only_their_subscribers() {
    let mut fake = Cluster::start(Transport::Unix, &[]);
    let mut plain = fake.member(1).await;
    let builder = fake.builder(1).events().unwrap();
    let mut events = builder.system_going_down().compaction().subscribe().await.unwrap();
    fake.tell(&["event n1 compaction", "event n1 system-going-down", "event n1 is-none"]);
    assert!(matches!(events.next().await, Some(Ok(Event::Compaction(_)))));
    assert!(matches!(events.next().await, Some(Ok(Event::SystemGoingDown(_)))));
    let last = events.next().await;
    assert!(matches!(last, Some(Ok(Event::Ha { event: HaEvent::IsNone, .. }))), "{last:?}");
    assert_eq!(plain.next().await, HaEvent::IsNone, "it subscribed to HA events only");
}

#[test]
fn each_command_gets_one_line_in_reply() {
    let mut fake = Cluster::start(Transport::Unix, &[]);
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
