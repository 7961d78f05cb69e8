//! What a service pays for its monitors, as part of `dispatch`. Their tasks run on another thread.

use std::hint::black_box;
use std::thread;
use std::time::{Duration, Instant};

use confd_ha::HaState;
use criterion::Criterion;
use quorate_codec::qb::auth::ConnectionType;
use tokio::runtime::{Builder, Runtime};
use tokio::task::yield_now;
use votequorum::Verdict;

use crate::Group;
use crate::support::{Daemon, Socket};

pub(crate) fn bench(criterion: &mut Criterion) {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("cannot build a runtime");
    let mut group = criterion.benchmark_group("monitor");

    let corosync = Daemon::corosync(ConnectionType::Shm);
    let mut quorum = runtime.block_on(corosync.monitor().connect()).expect("cannot connect");
    runtime.block_on(quorum.wait_for(Verdict::is_quorate)).expect("the monitor has failed");
    now(&mut group, "votequorum", || quorum.now().is_quorate());
    wake_ups(&mut group, &runtime, &quorum);

    let confd = Daemon::confd(Socket::Tcp);
    let role = runtime.block_on(monitor_primary(confd.client())).expect("cannot promote");
    now(&mut group, "confd", || {
        role.now().known().is_some_and(|view| view.role == HaState::Primary)
    });
}

async fn monitor_primary(confd: confd_ha::Builder) -> Result<confd_ha::Monitor, confd_ha::Error> {
    let client = confd.connect().await?;
    client.be_primary("node1").await?;
    Ok(confd_ha::Monitor::spawn(client.watch().await?))
}

/// The time of one check, while one thread or two check without a pause.
fn now(group: &mut Group<'_>, monitor: &str, is_healthy: impl Fn() -> bool + Sync) {
    for (name, threads) in [("one thread", 1), ("two threads", 2)] {
        group.bench_function(format!("{monitor}/now/{name}"), |bencher| {
            bencher.iter_custom(|checks| {
                let start = Instant::now();
                thread::scope(|scope| {
                    for _ in 0..threads {
                        scope.spawn(|| (0..checks).for_each(|_| assert!(black_box(is_healthy()))));
                    }
                });
                start.elapsed()
            });
        });
    }
}

/// The time of one wake-up of a service, alone and inside the guide's `while_quorate`.
fn wake_ups(group: &mut Group<'_>, runtime: &Runtime, quorum: &votequorum::Monitor) {
    group.bench_function("votequorum/wake-up/alone", |bencher| {
        bencher.iter_custom(|count| in_task(runtime, serve(count)));
    });
    group.bench_function("votequorum/wake-up/while_quorate", |bencher| {
        bencher.iter_custom(|count| in_task(runtime, while_quorate(quorum.clone(), count)));
    });
}

async fn serve(wake_ups: u64) {
    for _ in 0..wake_ups {
        yield_now().await;
    }
}

async fn while_quorate(mut quorum: votequorum::Monitor, wake_ups: u64) {
    tokio::select! {
        biased;
        lost = quorum.wait_for(|now| !now.is_quorate()) => panic!("no quorum: {lost:?}"),
        () = serve(wake_ups) => {}
    }
}

fn in_task(runtime: &Runtime, service: impl Future<Output = ()> + Send + 'static) -> Duration {
    let start = Instant::now();
    runtime.block_on(runtime.spawn(service)).expect("the service panicked");
    start.elapsed()
}
