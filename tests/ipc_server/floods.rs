//! The engine loses and strands nothing as floods of events begin and end.

use std::thread;
use std::time::Duration;

use qbipc::ConnectOptions;
use qbipc::engine::{Begin, Client, Item, Reader};
use qbipc::server::ServerConnection;
use quorate_codec::qb::CsError;
use quorate_codec::qb::auth::ConnectionType;
use quorate_models::qb::session::service::{Event, Made, Request, Topic, What, id};
use quorate_models::qb::session::variant::Plain;
use quorate_models::qb::session::wire::{self, RESPONSE};
use quorate_tests::runtime::{current_thread, multi_thread};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::support::{BOTH, listen};

/// The lengths of the floods. After each the daemon is silent, so no later event hides a lost wake-up.
const FLOODS: [u64; 10] = [3000, 1, 31, 32, 64, 65, 500, 2, 20_000, 3];

const PATIENCE: Duration = Duration::from_secs(60);

type Service = Made<Plain>;

/// A server on a thread of its own. It sends the numbers from 0, and closes once this is dropped.
struct Daemon {
    floods: mpsc::UnboundedSender<u64>,
    options: ConnectOptions,
}

impl Daemon {
    fn start(connection_type: ConnectionType) -> Self {
        let (floods, lengths) = mpsc::unbounded_channel();
        let (ready, options) = oneshot::channel();
        thread::spawn(move || {
            current_thread().block_on(async {
                let (mut listener, options) = listen(connection_type);
                ready.send(options).unwrap();
                serve(listener.accept().await.unwrap().accept().await.unwrap(), lengths).await;
            });
        });
        Self { floods, options: options.blocking_recv().unwrap() }
    }

    /// The queue has room for every flood, so that a busy machine causes no lag.
    async fn subscribe(&self) -> (Client<Service>, Follower) {
        let builder = Client::builder().connect_options(self.options.clone());
        let builder = builder.call_timeout(PATIENCE).event_capacity(1 << 20);
        let client: Client<Service> = builder.connect().await.unwrap();
        let reader = client.subscribe(Topic::Follow, Begin::Now).await.unwrap();
        (client, Follower { reader, next: 0 })
    }

    fn flood(&self, events: u64) {
        self.floods.send(events).unwrap();
    }
}

async fn serve(mut client: ServerConnection, mut floods: mpsc::UnboundedReceiver<u64>) {
    let mut request = Vec::new();
    let mut numbers = 0..0;
    loop {
        let is_flushed = client.queued_events() == 0;
        tokio::select! {
            biased;
            received = client.recv(&mut request) => {
                let Ok(()) = received else { return };
                let (id, numbers) = wire::decode_request(&request).unwrap();
                client.respond(&wire::response(id, CsError::Ok, numbers, RESPONSE)).unwrap();
            }
            () = tokio::task::yield_now(), if !numbers.is_empty() || !is_flushed => {
                for number in numbers.by_ref().take(if is_flushed { 64 } else { 0 }) {
                    let event = wire::response(id::ADDED + 1, CsError::Ok, [0, number], RESPONSE);
                    client.send_event(&event).unwrap();
                }
            }
            length = floods.recv(), if numbers.is_empty() && is_flushed => match length {
                Some(length) => numbers.end += length,
                None => return,
            },
        }
    }
}

/// Checks that the numbers arrive in order.
struct Follower {
    reader: Reader<Service>,
    next: u64,
}

impl Follower {
    fn check(&mut self, item: &Item<Event>) {
        let Item::Event(Event { what: What::Added { to, .. }, .. }) = item else {
            panic!("{item:?} for {}", self.next);
        };
        assert_eq!(*to, self.next);
        self.next += 1;
    }

    async fn read(&mut self, events: u64) {
        for _ in 0..events {
            let item = timeout(PATIENCE, self.reader.next()).await.expect("an event in time");
            self.check(&item.unwrap().unwrap());
        }
    }
}

#[test]
fn every_event_arrives_on_the_clients_runtime_and_on_another() {
    for connection_type in BOTH {
        for (home, other) in [
            (current_thread(), None),
            (multi_thread(2), None),
            (multi_thread(1), Some(current_thread())),
        ] {
            let daemon = Daemon::start(connection_type);
            let (_client, mut follower) = home.block_on(daemon.subscribe());
            for length in FLOODS {
                daemon.flood(length);
                other.as_ref().unwrap_or(&home).block_on(follower.read(length));
            }
        }
    }
}

#[test]
fn event_descriptor_announces_every_flood_whether_or_not_the_runtime_runs() {
    for connection_type in BOTH {
        for runtime in [current_thread(), multi_thread(1)] {
            let daemon = Daemon::start(connection_type);
            let (client, mut follower) = runtime.block_on(daemon.subscribe());
            let descriptor = client.event_fd().unwrap();
            // A `current_thread` runtime stops in the middle of this one.
            daemon.flood(20_000);
            runtime.block_on(follower.read(10_000));
            let mut sent = 20_000;
            for length in FLOODS {
                daemon.flood(length);
                sent += length;
                loop {
                    let items = follower.reader.try_take_all().unwrap();
                    items.iter().for_each(|item| follower.check(item));
                    if follower.next == sent {
                        break;
                    }
                    let mut descriptors = [PollFd::new(&descriptor, PollFlags::IN)];
                    let patience = Timespec::try_from(PATIENCE).unwrap();
                    assert_eq!(poll(&mut descriptors, Some(&patience)), Ok(1));
                }
            }
        }
    }
}

#[test]
fn calls_are_answered_in_a_flood() {
    for connection_type in BOTH {
        let daemon = Daemon::start(connection_type);
        multi_thread(2).block_on(async {
            let (client, mut follower) = daemon.subscribe().await;
            daemon.flood(50_000);
            for number in 0..10 {
                follower.read(5000).await;
                assert_eq!(client.call(Request::Get(number)).await.unwrap().number, number);
            }
        });
    }
}

#[test]
fn close_in_a_flood_follows_its_last_event() {
    for connection_type in BOTH {
        for runtime in [current_thread(), multi_thread(2)] {
            let daemon = Daemon::start(connection_type);
            runtime.block_on(async {
                let (_client, mut follower) = daemon.subscribe().await;
                daemon.flood(20_000);
                drop(daemon);
                follower.read(20_000).await;
                let end = timeout(PATIENCE, follower.reader.next()).await.unwrap();
                assert!(end.unwrap().unwrap_err().is_closed());
            });
        }
    }
}
