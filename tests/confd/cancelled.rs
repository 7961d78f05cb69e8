//! Whenever a command is cancelled, the client's watches come to know the role again.

use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};

use confd_ha::{Client, HaState, Monitor, Node, Wait};
use quorate_fixtures::confd::FakeConfd;
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::common::{Daemon, LONG, node0};

type Call = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Cancels a call when it is woken.
///
/// The client's task wakes a watch right after it has passed a command to the socket. So this cancels
/// the call within one poll of that task, as another thread can.
struct Canceller(Mutex<Option<Call>>);

impl Wake for Canceller {
    fn wake(self: Arc<Self>) {
        let call = self.0.lock().unwrap().take();
        drop(call);
    }
}

impl Canceller {
    /// Polls the call once. Returns `false` if it was cancelled.
    fn poll_call(&self) -> bool {
        let mut call = self.0.lock().unwrap();
        let Some(call) = call.as_mut() else { return false };
        assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        true
    }
}

/// Runs `call` until its command is sent.
async fn cancel_when_sent(client: &Client, call: Call) {
    let mut watch = client.watch().await.unwrap();
    let canceller = Arc::new(Canceller(Mutex::new(Some(call))));
    let waker = Waker::from(Arc::clone(&canceller));
    let changed = pin!(watch.changed()).poll(&mut Context::from_waker(&waker));
    assert!(changed.is_pending());
    while canceller.poll_call() {
        yield_now().await;
    }
}

fn call(client: &Client, command: &'static str, primary: Node) -> Call {
    let client = client.clone();
    Box::pin(async move {
        let outcome = match command {
            "be_secondary_joined" => client.be_secondary_joined("node1", primary).await,
            "be_secondary without waiting" => client.be_secondary("node1", primary, Wait::No).await,
            "be_secondary" => client.be_secondary("node1", primary, Wait::ForSync).await,
            "be_primary" => client.be_primary("node1").await,
            _ => client.be_relay().await,
        };
        panic!("{command} was not cancelled: {outcome:?}");
    })
}

#[tokio::test]
async fn monitor_knows_the_role_after_a_cancelled_command() {
    let absent = || Node::new("absent", "192.0.2.1");
    let mut cases = vec![
        ("be_primary", node0(), HaState::Primary),
        ("be_relay, which is refused", node0(), HaState::None),
    ];
    for join in ["be_secondary_joined", "be_secondary without waiting", "be_secondary"] {
        cases.extend([(join, node0(), HaState::Secondary), (join, absent(), HaState::None)]);
    }
    for (command, primary, role) in cases {
        let daemon = Daemon::start(FakeConfd::builder().peer(node0())).await;
        let client = daemon.client().await;
        let mut monitor = Monitor::spawn(client.watch().await.unwrap());
        cancel_when_sent(&client, call(&client, command, primary)).await;
        // The daemon answers this after the cancelled command.
        client.status().await.unwrap();
        assert_knows(&mut monitor, role, command).await;
        if role == HaState::Secondary {
            daemon.lose_primary(confd_ha::ErrorCode::HaClosed);
            assert_knows(&mut monitor, HaState::None, command).await;
        }
    }
}

async fn assert_knows(monitor: &mut Monitor, role: HaState, command: &str) {
    let known = timeout(
        LONG,
        monitor.wait_for(|state| state.known().is_some_and(|view| view.role == role)),
    )
    .await;
    assert!(known.is_ok(), "{}, not {role:?}, after {command}", monitor.now());
}
