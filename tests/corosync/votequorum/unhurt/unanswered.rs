//! Clients that exit before the daemon first sends them anything.
//!
//! Over sockets it connects to a client to answer it, and tries for a second to reach one that is
//! gone.

use quorate_tests::live::{Node, on_live_nodes};
use quorate_tests::watched::{Seconds, is_served, other_client};
use rustix::process::Signal;
use tokio::task::{JoinSet, yield_now};
use votequorum::{Client, TrackFlags};

use crate::votequorum::support::connect;

#[test]
fn a_client_dropped_before_its_first_reply_does_not_block_the_daemon() {
    on_live_nodes(|node| {
        let seconds = Seconds::of(node.corosync());
        node.with_options(async |options| {
            for _ in 0..10 {
                let client = connect(options.clone()).await;
                let other = other_client().await;
                let stopped = Stopped::new(node);
                let mut calls = start_calls(&client).await;
                calls.abort_all();
                while calls.join_next().await.is_some() {}
                drop(client);
                yield_until_idle().await;
                stopped.resume(&other).await;
            }
        });
        seconds.assert_none_lost();
    });
}

#[test]
fn a_client_dropped_before_its_first_event_does_not_block_the_daemon() {
    on_live_nodes(|node| {
        let seconds = Seconds::of(node.corosync());
        node.with_options(async |options| {
            for _ in 0..10 {
                let client = connect(options.clone()).await;
                let track = client.track(TrackFlags::CHANGES_ONLY, 1).await.unwrap();
                let other = other_client().await;
                let stopped = Stopped::new(node);
                let change = other.clone();
                let change = tokio::spawn(async move { change.set_expected(1).await });
                yield_now().await;
                drop((client, track));
                yield_until_idle().await;
                stopped.resume(&other).await;
                change.await.unwrap().unwrap();
            }
        });
        seconds.assert_none_lost();
    });
}

#[test]
fn a_runtime_dropped_before_the_first_reply_does_not_block_the_daemon() {
    on_live_nodes(|node| {
        let seconds = Seconds::of(node.corosync());
        node.with_options(async |_| {
            for _ in 0..10 {
                let other = other_client().await;
                let stopped = std::thread::scope(|scope| {
                    let thread = scope.spawn(|| {
                        node.with_options(async |options| {
                            let client = connect(options).await;
                            let stopped = Stopped::new(node);
                            start_calls(&client).await.detach_all();
                            stopped
                        })
                    });
                    thread.join().unwrap()
                });
                stopped.resume(&other).await;
            }
        });
        seconds.assert_none_lost();
    });
}

/// Starts enough calls to fill the window.
async fn start_calls(client: &Client) -> JoinSet<()> {
    let mut calls = JoinSet::new();
    for _ in 0..64 {
        let client = client.clone();
        calls.spawn(async move { drop(client.get_info(1).await) });
    }
    yield_until_idle().await;
    calls
}

/// Yields until the few other tasks of this runtime are idle.
async fn yield_until_idle() {
    for _ in 0..100 {
        yield_now().await;
    }
}

/// A daemon under SIGSTOP, which continues when this is dropped.
struct Stopped<'a>(&'a Node);

impl<'a> Stopped<'a> {
    fn new(node: &'a Node) -> Self {
        node.signal(Signal::STOP);
        Self(node)
    }

    /// Lets the daemon continue, and checks that it answers another client.
    async fn resume(self, other: &Client) {
        drop(self);
        is_served(other).await;
    }
}

impl Drop for Stopped<'_> {
    fn drop(&mut self) {
        self.0.signal(Signal::CONT);
    }
}
