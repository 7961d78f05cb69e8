//! Bursts through a raw connection and through `capture record`, which must never stall a real corosync.

use std::cell::Cell;
use std::time::Duration;

use bytes::BytesMut;
use corosync_cpg::{Client, Event, Events, Member};
use qbipc::ConnectOptions;
use quorate_codec::cpg::{GroupName, Join, JoinFlags, Mcast, Request};
use quorate_codec::qb::header::{REQUEST_LEN, RequestHeader};
use quorate_fixtures::live::{Config, QbIpcType, Signal};
use quorate_tests::live::{Node, has_corosync, over_both_transports, time_shared};
use quorate_tests::process::Running;
use tokio::time::{sleep, timeout};

use super::capture_record::{capture, kill_and_clean_up, names, new_file, start, stop};

/// Many more requests than a socket has room for, if each is announced by a write of its own.
const BURST: u32 = 3000;

/// Anything that takes longer is stalled for good.
const STALLED: Duration = Duration::from_secs(60);

/// How long a process is stopped, as on a host that is too busy to schedule it.
const PAUSE: Duration = Duration::from_millis(600);

const DIRECT: &str = "cpg";
const RECORDED: &str = "recorded-cpg";

fn start_node(transport: QbIpcType) -> Node {
    Node::start(&time_shared(Config::single(transport)))
}

async fn connect(service: &str) -> Client {
    // The members of a group need different process ids.
    let pid = if service == DIRECT { 2 } else { 3 };
    let builder = Client::builder().service(service).pid(pid).connect_timeout(STALLED);
    builder.call_timeout(STALLED).keep_alive(None).event_capacity(1 << 20).connect().await.unwrap()
}

async fn join(service: &str) -> (Member, Events) {
    connect(service).await.join("burst").await.unwrap()
}

async fn send(member: &Member, numbers: impl IntoIterator<Item = u32>) {
    for number in numbers {
        member.send(number.to_string()).await.unwrap();
    }
}

async fn next(events: &mut Events) -> Event {
    timeout(STALLED, events.next()).await.expect("corosync is not stalled").unwrap().unwrap()
}

/// Asserts that the next messages are the numbers below `count`.
async fn expect(events: &mut Events, count: u32) {
    let mut expected = 0;
    while expected < count {
        if let Event::Message(message) = next(events).await {
            assert_eq!(message.payload, expected.to_string());
            expected += 1;
        }
    }
}

/// corosync reads at least one request of each other client for each of these calls.
async fn assert_serves(client: &Client, calls: u32) {
    for _ in 0..calls {
        client.local_node().await.expect("corosync is not stalled");
    }
}

async fn pause(signal: impl Fn(Signal)) {
    signal(Signal::STOP);
    sleep(PAUSE).await;
    signal(Signal::CONT);
}

#[test]
fn an_unattended_raw_connection_does_not_stall_corosync() {
    if !has_corosync() {
        return;
    }
    let node = start_node(QbIpcType::Shm);
    node.run(async || {
        let other = connect(DIRECT).await;
        let mut raw = ConnectOptions::new("quorum").max_msg_size(1 << 20).connect().await.unwrap();
        let get_quorate = RequestHeader { id: 0 }.to_bytes(REQUEST_LEN);
        node.signal(Signal::STOP);
        for _ in 0..BURST {
            raw.transmit().push(&get_quorate, &[]).unwrap();
        }
        node.signal(Signal::CONT);
        assert_serves(&other, BURST).await;

        let mut response = BytesMut::new();
        for _ in 0..BURST {
            timeout(STALLED, raw.recv_response(&mut response)).await.unwrap().unwrap();
        }
    });
}

/// Runs a case beside `capture record --all`, and returns the names of the recorded messages.
fn record(transport: QbIpcType, case: impl AsyncFn(&Node, &Running) + Sync) -> Vec<String> {
    let node = start_node(transport);
    let (_directory, file) = new_file();
    let (recorder, _) = node.namespace().run(|| start(capture("record", &file, "--all")));
    node.run(async || case(&node, &recorder).await);
    stop(recorder, Signal::INT);
    names(&file)
}

fn count(names: &[String], wanted: &str) -> u32 {
    names.iter().filter(|name| *name == wanted).count().try_into().unwrap()
}

#[test]
fn a_burst_of_requests_reaches_a_corosync_that_was_not_scheduled() {
    over_both_transports(|transport| {
        let names = record(transport, async |node, _| {
            let (_observer, mut observed) = join(DIRECT).await;
            let (sender, mut own) = join(RECORDED).await;
            tokio::join!(
                biased;
                pause(|signal| node.signal(signal)),
                send(&sender, 0..BURST),
                expect(&mut observed, BURST),
                expect(&mut own, BURST),
            );
        });
        assert_eq!(count(&names, "MCAST"), BURST);
    });
}

#[test]
fn a_burst_of_events_reaches_the_program_after_the_recorder_was_paused() {
    over_both_transports(|transport| {
        let names = record(transport, async |_, recorder| {
            let (_receiver, mut received) = join(RECORDED).await;
            let (sender, mut own) = join(DIRECT).await;
            recorder.signal(Signal::STOP);
            tokio::join!(send(&sender, 0..BURST), expect(&mut own, BURST));
            recorder.signal(Signal::CONT);
            expect(&mut received, BURST).await;
        });
        assert_eq!(count(&names, "DELIVER_CALLBACK"), BURST);
    });
}

#[test]
fn corosync_serves_others_whenever_the_recorder_is_paused() {
    over_both_transports(|transport| {
        record(transport, async |_, recorder| {
            let other = connect(DIRECT).await;
            let (sender, mut own) = join(RECORDED).await;
            let received = Cell::new(0);
            let pauses = async {
                // Each pause comes in the middle of the burst, a little later than the last.
                for progress in (0..BURST).step_by(200) {
                    while received.get() <= progress {
                        sleep(Duration::from_millis(1)).await;
                    }
                    recorder.signal(Signal::STOP);
                    assert_serves(&other, 100).await;
                    recorder.signal(Signal::CONT);
                }
            };
            let receive = async {
                while received.get() < BURST {
                    if let Event::Message(message) = next(&mut own).await {
                        assert_eq!(message.payload, received.get().to_string());
                        received.set(received.get() + 1);
                    }
                }
            };
            tokio::join!(send(&sender, 0..BURST), receive, pauses);
        });
    });
}

#[test]
fn a_recorder_that_is_killed_in_a_burst_leaves_the_group_and_a_file_that_opens() {
    over_both_transports(|transport| {
        let node = start_node(transport);
        let (_directory, file) = new_file();
        let (mut recorder, _) = node.namespace().run(|| start(capture("record", &file, "--all")));
        node.run(async || {
            let (_observer, mut observed) = join(DIRECT).await;
            let (sender, _own) = join(RECORDED).await;
            let flood = async {
                for number in 0_u32.. {
                    if sender.send(number.to_string()).await.is_err() {
                        break;
                    }
                }
            };
            let kill = async {
                expect(&mut observed, 500).await;
                kill_and_clean_up(&mut recorder);
                loop {
                    match next(&mut observed).await {
                        Event::Configuration(change) if change.members.len() == 1 => break,
                        _ => {}
                    }
                }
            };
            tokio::join!(flood, kill);
            assert_serves(&connect(DIRECT).await, 100).await;
        });
        names(&file);
    });
}

#[test]
fn requests_that_the_proxy_accepted_outlive_the_program() {
    over_both_transports(|transport| {
        record(transport, async |node, _| {
            let (_observer, mut observed) = join(DIRECT).await;
            let mut raw = ConnectOptions::new(RECORDED).connect().await.unwrap();
            let mut request = BytesMut::new();
            let group = GroupName::new("burst").unwrap();
            let join = Join { group, pid: 1, flags: JoinFlags::empty() };
            Request::Join(join).encode(&mut request);
            raw.transmit().push(&request, &[]).unwrap();
            raw.recv_response(&mut BytesMut::new()).await.unwrap();

            node.signal(Signal::STOP);
            let mut sent = 0;
            while sent < 200 {
                let message = Mcast::new(sent.to_string().into()).unwrap();
                request.clear();
                Request::Mcast(message).encode(&mut request);
                if raw.transmit().push(&request, &[]).is_err() {
                    break;
                }
                sent += 1;
            }
            assert!(sent >= 10, "{sent} requests fit");
            drop(raw);
            node.signal(Signal::CONT);
            expect(&mut observed, sent).await;
        });
    });
}
