//! No fault of corosync makes its client spin.

use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::Fault;
use tokio::sync::oneshot;
use votequorum::{Builder, Reconnect, TrackFlags};

use crate::leaks::{Holdings, alone};
use crate::votequorum::{Daemon, faults};
use quorate_tests::sleeper::Sleeper;

/// How long a client has to sleep. The pauses between attempts to reconnect grow beyond that.
const IDLE_TIME: Duration = Duration::from_millis(200);

/// How often it may wake meanwhile: over shared memory, a client polls for a late reply every 64 ms.
const MAX_WAKEUPS: u64 = 10;

/// Each client has a track and an unanswered call, and runs with and without reconnection.
#[test]
fn no_fault_makes_a_client_spin() {
    let _alone = alone();
    let runtime = quorate_tests::runtime::multi_thread(2);
    let nowhere = tempfile::tempdir().unwrap();
    let before = Holdings::now(nowhere.path());
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        // The cases run concurrently. Each client has its own thread, whose wake-ups are counted.
        std::thread::scope(|scope| {
            for (fault, _) in faults(connection_type) {
                for reconnect in [None, Some(Reconnect::new())] {
                    let fault = fault.clone();
                    let handle = runtime.handle();
                    scope.spawn(move || {
                        let daemon = {
                            let _inside = handle.enter();
                            Daemon::start(connection_type)
                        };
                        let case = format!("{fault:?} over {connection_type:?}, {reconnect:?}");
                        let options = match reconnect {
                            Some(policy) => daemon.options().reconnect(policy),
                            None => daemon.options(),
                        };
                        assert_goes_idle(&daemon, options.call_timeout(None), fault, &case);
                    });
                }
            }
        });
    }
    runtime.block_on(before.wait_until_back(nowhere.path(), "at rest"));
}

fn assert_goes_idle(daemon: &Daemon, options: Builder, fault: Fault, case: &str) {
    let runtime = quorate_tests::runtime::current_thread();
    runtime.block_on(async {
        let client = options.connect().await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES, 1).await.unwrap();
        let reading = tokio::spawn(async move { while track.next().await.is_some() {} });
        daemon.fake.inject_newest(fault);
        let calling = tokio::spawn(async move { client.get_info(1).await });
        let (rested, has_rested) = oneshot::channel();
        let this = Sleeper::this_thread();
        let case = case.to_owned();
        std::thread::spawn(move || {
            // The first period may end before the fault takes effect.
            for _ in 0..3 {
                this.wait_until_asleep(IDLE_TIME, MAX_WAKEUPS, &case);
            }
            rested.send(()).expect("the client waits for this");
        });
        // The runtime has only this thread, so that is the one to watch.
        has_rested.await.expect("it comes to rest");
        reading.abort();
        calling.abort();
    });
}
