use std::fs;

use super::*;

/// How many threads look after connections that linger.
fn threads() -> usize {
    let names = fs::read_dir("/proc/self/task").unwrap();
    let names = names.filter_map(|task| fs::read_to_string(task.unwrap().path().join("comm")).ok());
    names.filter(|name| name.starts_with("qbipc-linger")).count()
}

/// A client that is gone, and whose one call was not answered.
async fn gone() -> Wire {
    let wire = Wire::idle_sockets();
    let client = connect::<Tracked>(&wire).await;
    assert!(poll_once(std::pin::pin!(get(&client, 1))).is_pending());
    assert_eq!(wire.with(|state| state.requests.len()), 1);
    drop(client);
    wire
}

/// Over sockets a daemon that answers to one that is gone blocks.
#[tokio::test(start_paused = true)]
async fn connections_linger_until_they_are_answered_and_one_thread_looks_after_them() {
    let mut wires = Vec::new();
    for _ in 0..50 {
        wires.push(gone().await);
        wait_until(|| threads() == 1);
    }
    for wire in &wires {
        wire.serve();
    }
    wait_until(|| wires.iter().all(Wire::has_parted));
    // The daemon is there, and removes its files.
    assert!(wires.iter().all(|wire| wire.with(|state| state.removals) == 0));
    // A daemon that is stopped is not waited for any longer than a second.
    let stopped = gone().await;
    // One that is gone is not waited for at all.
    let daemon_gone = gone().await;
    daemon_gone.end();
    wait_until(|| daemon_gone.has_parted() && stopped.has_parted());
    wait_until(|| threads() == 0);

    let wire = Wire::idle_sockets();
    let client = connect::<Tracked>(&wire).await;
    assert!(poll_once(std::pin::pin!(get(&client, 1))).is_pending());
    wire.end();
    settle().await;
    assert!(client.is_closed() && wire.has_parted());
    assert_eq!(wire.with(|state| state.removals), 1);
}

/// Whatever keeps a connection open belongs to no runtime.
#[test]
fn connections_linger_though_their_runtime_has_ended() {
    let outlive_it = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (lingers, open, _client) = runtime.block_on(async {
            let (lingers, open) = (gone().await, Wire::idle_sockets());
            let client = connect::<Tracked>(&open).await;
            assert!(poll_once(std::pin::pin!(get(&client, 1))).is_pending());
            (lingers, open, client)
        });
        drop(runtime);
        let outlive_it = !lingers.has_parted() && !open.has_parted();
        for wire in [lingers, open] {
            wire.serve();
            wait_until(|| wire.has_parted());
        }
        outlive_it
    };
    // Where this thread does not run for a second, they are closed by then.
    assert!((0..20).any(|_| outlive_it()));
}

/// A daemon drops what it has not read when a connection is closed.
#[tokio::test(start_paused = true)]
async fn connection_stays_open_until_one_way_requests_are_read() {
    for wire in [Wire::idle(), Wire::idle_sockets()] {
        let client = connect::<Tracked>(&wire).await;
        client.send(say(1, false)).await.unwrap();
        wire.set_room(Some(0));
        drop(client);
        assert_eq!(wire.with(|state| state.requests.len()), 1);
        assert!(!wire.has_parted());
        // The request that is answered once that was read waits for room.
        wire.set_room(None);
        wait_until(|| wire.with(|state| state.requests.len() == 2));
        assert!(!wire.has_parted());
        wire.serve();
        wait_until(|| wire.has_parted());

        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        client.send(say(1, false)).await.unwrap();
        assert!(poll_once(std::pin::pin!(get(&client, 1))).is_pending());
        wire.serve();
        settle().await;
        drop(client);
        assert!(wire.has_parted(), "the daemon has answered what came after it");

        // A daemon that is stopped is not waited for any longer than a second.
        let wire = Wire::idle();
        let client = connect::<Tracked>(&wire).await;
        client.send(say(1, false)).await.unwrap();
        drop(client);
        wait_until(|| wire.has_parted());
    }
}
