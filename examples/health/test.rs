//! The endpoint on fakes and a paused clock, with the faults of the guide's table.
//!
//! The row for another node's fault has no case: the fake does not model a membership that forms late.

use std::pin::Pin;
use std::sync::Arc;

use confd_ha::{ErrorCode, HaEvent, HaState, Wait};
use quorate_fixtures::confd::{self, Cluster, FakeConfd, Greeting};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, Direction, ServiceName};
use tempfile::TempDir;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::*;

const AT_ONCE: Duration = Duration::from_millis(100);

const EVICTION: Duration = Duration::from_secs(3);

/// Longer than any fault takes to be noticed.
const SETTLED: Duration = Duration::from_secs(20);

/// The daemons of three nodes.
struct Daemons {
    corosync: FakeCorosync,
    replication: Cluster,
    sockets: TempDir,
}

impl Daemons {
    fn new() -> Self {
        let config = Config::new([1, 2, 3]).realistic_timing();
        let corosync = FakeCorosync::builder(config).services(ServiceName::ALL).unique_name();
        Self {
            corosync: corosync.start().unwrap(),
            replication: Cluster::new(),
            sockets: tempfile::tempdir().unwrap(),
        }
    }

    fn fake_confd(&self, id: u32) -> confd::Builder {
        let fake = FakeConfd::builder().unix(self.sockets.path().join(id.to_string()));
        fake.cluster(&self.replication).ha_address(peer(id).address)
    }

    async fn start_confd(&self, id: u32) -> FakeConfd {
        self.fake_confd(id).start().await.unwrap()
    }

    fn confd(&self, id: u32) -> confd_ha::Builder {
        Client::builder().unix(self.sockets.path().join(id.to_string())).token("secret")
    }

    /// Makes node `id` a read-only secondary, as an operator would.
    async fn join(&self, id: u32, primary: u32) -> Result<(), confd_ha::Error> {
        self.confd(id).set_read_only(true).await?;
        let operator = self.confd(id).connect().await?;
        operator.be_secondary(peer(id).id, peer(primary), Wait::ForSync).await
    }

    async fn endpoint(&self, id: u32) -> Endpoint {
        let options = self.corosync.node(id).connect_options();
        let quorum = votequorum::Monitor::builder().connect_options(options).start().await;
        let (primary, state) = watch::channel(None);
        let node = Node { name: format!("n{id}"), quorum, confd: self.confd(id), primary };
        let signal = Arc::new(Notify::new());
        let received = Arc::clone(&signal);
        let run = Box::pin(node.run(async move || received.notified().await));
        Endpoint { run, state, signal }
    }

    async fn promoted_endpoint(&self, id: u32) -> Endpoint {
        let mut endpoint = self.endpoint(id).await;
        assert_eq!(endpoint.status_after(SETTLED).await, 503);
        assert_eq!(endpoint.promote().await, 200);
        endpoint
    }
}

fn peer(id: u32) -> confd_ha::Node {
    confd_ha::Node::new(format!("n{id}"), format!("10.0.0.{id}").as_str())
}

/// One node's program. It runs only during these calls, and is paused in between.
struct Endpoint {
    run: Pin<Box<dyn Future<Output = !>>>,
    state: watch::Receiver<Option<Primary>>,
    signal: Arc<Notify>,
}

impl Endpoint {
    async fn status(&self) -> StatusCode {
        health(State(self.state.clone())).await
    }

    async fn status_after(&mut self, delay: Duration) -> StatusCode {
        let Err(_elapsed) = timeout(delay, &mut self.run).await;
        self.status().await
    }

    async fn promote(&mut self) -> StatusCode {
        self.signal.notify_one();
        self.status_after(SETTLED).await
    }
}

type Step = fn(&FakeCorosync);

/// The faults of node 1's corosync, each with its repair and the time that it takes to notice it.
const FAULTS: [(&str, Step, Step, Duration); 4] = [
    ("crash", |fake| fake.crash(1).unwrap(), |fake| fake.join(1).unwrap(), AT_ONCE),
    ("hang", |fake| fake.pause(1).unwrap(), |fake| fake.resume(1).unwrap(), Duration::from_secs(4)),
    ("partition", isolate, FakeCorosync::merge, Duration::from_millis(8500)),
    ("firewall", block_input, FakeCorosync::merge, SETTLED),
];

fn isolate(fake: &FakeCorosync) {
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
}

fn block_input(fake: &FakeCorosync) {
    fake.firewall(1, Direction::Incoming).unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_the_successor_answers_200_after_a_failover() {
    for (name, fault, repair, delay) in FAULTS {
        let daemons = Daemons::new();
        let former_confd = daemons.start_confd(1).await;
        let successor_confd = daemons.start_confd(2).await;
        let mut successor = daemons.endpoint(2).await;
        let mut former = daemons.promoted_endpoint(1).await;
        daemons.join(2, 1).await.unwrap();
        assert_eq!(successor_confd.write("key", "old"), Err(ErrorCode::NotWritable));

        fault(&daemons.corosync);
        assert_eq!(former.status_after(delay).await, 503, "{delay:?} after a {name}");
        assert_eq!(former.status_after(SETTLED).await, 503, "during a {name}");
        let statuses = tokio::join!(former.status_after(SETTLED), successor.promote());
        assert_eq!([statuses.0, statuses.1], [503, 200], "during a {name}");
        successor_confd.write("key", "new").unwrap();

        repair(&daemons.corosync);
        let statuses = tokio::join!(former.status_after(SETTLED), successor.status_after(SETTLED));
        assert_eq!([statuses.0, statuses.1], [503, 200], "after a {name}");
        assert_eq!(former_confd.write("key", "stale"), Err(ErrorCode::NotWritable));

        daemons.join(1, 2).await.unwrap();
        let statuses = tokio::join!(former.status_after(SETTLED), successor.status_after(SETTLED));
        assert_eq!([statuses.0, statuses.1], [503, 200], "after a {name} and a join");
        assert_eq!(former_confd.data(), successor_confd.data());
    }
}

/// The monitors' tasks go on, as if they ran first after the pause. Neither shows a fault then.
#[tokio::test(start_paused = true)]
async fn former_primary_answers_503_after_a_pause_that_hid_the_failover() {
    let daemons = Daemons::new();
    let _confds = [daemons.start_confd(1).await, daemons.start_confd(2).await];
    let mut former = daemons.promoted_endpoint(1).await;

    isolate(&daemons.corosync);
    sleep(SETTLED).await;
    let mut successor = daemons.promoted_endpoint(2).await;
    daemons.corosync.merge();
    assert_eq!(successor.status_after(SETTLED).await, 200);

    assert_eq!(former.status().await, 503);
    assert_eq!(former.status_after(SETTLED).await, 503);
}

#[tokio::test(start_paused = true)]
async fn restarted_program_answers_503_and_leaves_the_role_alone() {
    let daemons = Daemons::new();
    let confd = daemons.start_confd(1).await;
    daemons.confd(1).connect().await.unwrap().be_primary("n1").await.unwrap();
    assert_eq!(daemons.endpoint(1).await.status_after(SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::Primary);

    let _primary_confd = daemons.start_confd(2).await;
    let _primary = daemons.promoted_endpoint(2).await;
    daemons.join(1, 2).await.unwrap();
    assert_eq!(daemons.endpoint(1).await.status_after(SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::Secondary);
}

#[tokio::test(start_paused = true)]
async fn primary_answers_200_through_faults_of_others_and_a_short_pause() {
    let daemons = Daemons::new();
    let _confd = daemons.start_confd(1).await;
    let secondary = daemons.start_confd(2).await;
    let mut endpoint = daemons.promoted_endpoint(1).await;

    daemons.join(2, 1).await.unwrap();
    assert_eq!(endpoint.status_after(SETTLED).await, 200);
    secondary.stop().await;
    daemons.corosync.crash(2).unwrap();
    assert_eq!(endpoint.status_after(SETTLED).await, 200);
    daemons.corosync.join(2).unwrap();
    assert_eq!(endpoint.status_after(SETTLED).await, 200);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(endpoint.status_after(SETTLED).await, 200);
}

#[tokio::test(start_paused = true)]
async fn promotion_right_after_an_eviction_takes_effect() {
    let daemons = Daemons::new();
    let _confd = daemons.start_confd(1).await;
    let mut endpoint = daemons.promoted_endpoint(1).await;

    let _operator = daemons.confd(1).connect().await.unwrap();
    assert_eq!(endpoint.status_after(EVICTION).await, 503);
    assert_eq!(endpoint.promote().await, 200);
}

/// The next promotion would otherwise evict it, and the log would blame another controller.
#[tokio::test(start_paused = true)]
async fn working_ha_socket_is_closed_with_the_503() {
    let demote: fn(&FakeConfd) = |confd| confd.emit(HaEvent::IsNone);
    for (name, fault) in [("demotion", demote), ("no heartbeats", FakeConfd::hang)] {
        let daemons = Daemons::new();
        let confd = daemons.start_confd(1).await;
        let mut endpoint = daemons.promoted_endpoint(1).await;

        fault(&confd);
        let unhealthy = async { while endpoint.status_after(AT_ONCE).await == 200 {} };
        timeout(SETTLED, unhealthy).await.expect(name);
        // The handler can see the fault before the program has run.
        assert_eq!(endpoint.status_after(AT_ONCE).await, 503, "{name}");
        timeout(AT_ONCE, confd.wait_for_ha_socket(false)).await.expect(name);
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_promotion_during_a_stall_of_confd_causes_no_503() {
    for seconds in [4, 12] {
        let daemons = Daemons::new();
        let confd = daemons.start_confd(1).await;
        let mut endpoint = daemons.promoted_endpoint(1).await;

        confd.hold_orders(true);
        endpoint.signal.notify_one();
        let stall = Duration::from_secs(seconds);
        assert_eq!(endpoint.status_after(stall).await, 200, "during a stall of {stall:?}");
        confd.hold_orders(false);
        assert_eq!(endpoint.status_after(SETTLED).await, 200, "after a stall of {stall:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn promotion_that_was_queued_before_a_fault_is_not_made_after_it() {
    let daemons = Daemons::new();
    let confd = daemons.start_confd(1).await;
    let mut endpoint = daemons.promoted_endpoint(1).await;
    confd.hold_orders(true);
    for _ in 0..2 {
        endpoint.signal.notify_one();
        assert_eq!(endpoint.status_after(AT_ONCE).await, 200);
    }

    sleep(MAX_PAUSE).await;
    assert_eq!(endpoint.status_after(AT_ONCE).await, 503);
    confd.hold_orders(false);
    assert_eq!(endpoint.status_after(SETTLED).await, 503);
    assert_eq!(endpoint.promote().await, 200);
}

#[tokio::test(start_paused = true)]
async fn promotion_without_quorum_is_refused_and_not_made_later() {
    for (name, fault, repair, _) in FAULTS {
        let daemons = Daemons::new();
        let confd = daemons.start_confd(1).await;
        let mut endpoint = daemons.endpoint(1).await;
        fault(&daemons.corosync);
        endpoint.status_after(SETTLED).await;
        assert_eq!(endpoint.promote().await, 503, "during a {name}");

        repair(&daemons.corosync);
        assert_eq!(endpoint.status_after(SETTLED).await, 503, "after a {name}");
        assert_eq!(confd.connections(), 0, "{name}");
        assert_eq!(endpoint.promote().await, 200, "after a {name}");
    }
}

#[tokio::test(start_paused = true)]
async fn program_can_start_before_both_daemons() {
    let daemons = Daemons::new();
    daemons.corosync.crash(1).unwrap();
    let mut endpoint = daemons.endpoint(1).await;
    assert_eq!(endpoint.status_after(AT_ONCE).await, 503);
    daemons.corosync.join(1).unwrap();
    endpoint.status_after(SETTLED).await;
    assert_eq!(endpoint.promote().await, 503);

    let confd = daemons.fake_confd(1).phase0().start().await.unwrap();
    for greeting in [Greeting::Silent, Greeting::Unavailable] {
        confd.greet(greeting);
        assert_eq!(endpoint.promote().await, 503);
    }
    confd.greet(Greeting::Accept);
    confd.leave_phase0();
    assert_eq!(endpoint.status_after(SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::None, "a failed promotion is not made later");

    confd.set_start_phase(confd::StartPhase::Zero);
    assert_eq!(endpoint.promote().await, 503);
    confd.leave_phase0();
    assert_eq!(
        endpoint.status_after(SETTLED).await,
        200,
        "a promotion waits for this run to start"
    );
}

#[tokio::test(start_paused = true)]
async fn answers_503_from_each_fault_of_confd_until_a_promotion() {
    let daemons = Daemons::new();
    let confd = daemons.start_confd(1).await;
    let mut endpoint = daemons.promoted_endpoint(1).await;

    confd.hang();
    assert_eq!(endpoint.status_after(Duration::from_secs(15)).await, 503);
    confd.recover();
    assert_eq!(endpoint.status_after(SETTLED).await, 503);
    assert_eq!(endpoint.promote().await, 200);

    let _operator = daemons.confd(1).connect().await.unwrap();
    assert_eq!(endpoint.status_after(EVICTION).await, 503);
    assert_eq!(endpoint.status_after(SETTLED).await, 503);
    assert_eq!(endpoint.promote().await, 200);

    confd.stop().await;
    assert_eq!(endpoint.status_after(AT_ONCE).await, 503);
    let confd = daemons.start_confd(1).await;
    assert_eq!(endpoint.status_after(SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::None);
    assert_eq!(endpoint.promote().await, 200);
}
