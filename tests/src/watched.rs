//! Checks that a real corosync keeps serving its other clients. Latencies are printed but not asserted,
//! since the machine may be busy.
//!
//! corosync has one thread for its clients, and waits for one of them in two cases: over shared
//! memory for the byte that announces a request, forever; over sockets for a client that is gone
//! when it is first sent something, a second for each message. The first is seen by another client,
//! which is not answered; the second is in corosync's log.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use quorate_fixtures::live::{Corosync, wait_until};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};
use votequorum::Client;

/// Longer than an answer takes on the slowest machine.
const FOR_EVER: Duration = Duration::from_secs(60);

/// Returns an unrelated client, which has already had a reply.
pub async fn other_client() -> Client {
    let client = Client::builder().call_timeout(FOR_EVER).connect().await;
    let client = client.expect("nothing is wrong yet");
    is_served(&client).await;
    client
}

/// Fails if the daemon does not answer.
pub async fn is_served(client: &Client) {
    client.get_info(1).await.unwrap_or_else(|error| panic!("the daemon is blocked: {error}"));
}

/// Runs `act` while another client keeps calling the daemon from its own thread. Fails if a call is not
/// answered.
pub fn while_watched<T>(node: &Corosync, act: impl FnOnce() -> T) -> T {
    let over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let watcher = scope.spawn(|| node.namespace().run(|| watch(&over)));
        let end = EndWhenDropped(&over);
        let result = act();
        drop(end);
        let (answers, longest) =
            watcher.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        println!("{answers} answers to another client, each within {longest:.1?}");
        result
    })
}

/// Waits until corosync has dealt with the end of all its clients, and has removed their files.
pub fn wait_until_all_are_gone(node: &Corosync) {
    let prefix = format!("qb-{}-", node.pid().as_raw_nonzero());
    wait_until("what the daemon made for the dead is removed", || {
        let mut entries = std::fs::read_dir("/dev/shm").expect("it is mounted");
        !entries.any(|entry| {
            entry.is_ok_and(|entry| entry.file_name().to_string_lossy().starts_with(&prefix))
        })
    });
}

/// How often corosync has blocked for a second, trying to send something to a client that was gone.
pub fn seconds_lost(node: &Corosync) -> usize {
    node.stderr().matches("socket connect-on-send").count()
}

/// Checks that corosync never blocks that way.
///
/// A client that is gone leaves its connection open until corosync has answered, for a second at
/// most. Where corosync is not scheduled for so long, a second may be lost: the library logs that
/// it gave up.
pub struct Seconds<'a> {
    node: &'a Corosync,
    given_up: usize,
}

impl<'a> Seconds<'a> {
    pub fn of(node: &'a Corosync) -> Self {
        // Another test of this program may have set it.
        let _ = tracing::subscriber::set_global_default(GivenUp);
        Self { node, given_up: GIVEN_UP.load(Ordering::Relaxed) }
    }

    pub fn assert_none_lost(self) {
        wait_until_all_are_gone(self.node);
        let lost = seconds_lost(self.node);
        let given_up = GIVEN_UP.load(Ordering::Relaxed) - self.given_up;
        assert!(lost <= given_up, "{lost} seconds lost; {given_up} connections were given up");
    }
}

/// How often a connection was closed though corosync had not answered.
static GIVEN_UP: AtomicUsize = AtomicUsize::new(0);

/// Counts those connections from the library's log events.
struct GivenUp;

impl Subscriber for GivenUp {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && metadata.target() == "qbipc::engine::linger"
    }

    fn event(&self, _: &Event<'_>) {
        GIVEN_UP.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// Stops the watcher even if `act` panics.
struct EndWhenDropped<'a>(&'a AtomicBool);

impl Drop for EndWhenDropped<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns how many answers came, and how long the slowest took.
fn watch(over: &AtomicBool) -> (u32, Duration) {
    crate::runtime::block_on(async {
        let client = other_client().await;
        let mut answers = 0;
        let mut longest = Duration::ZERO;
        while !over.load(Ordering::Relaxed) {
            let asked = Instant::now();
            is_served(&client).await;
            longest = longest.max(asked.elapsed());
            answers += 1;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        (answers, longest)
    })
}
