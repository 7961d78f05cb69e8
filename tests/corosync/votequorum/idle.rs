//! An idle connection does not wake its thread.

use std::time::Duration;

use quorate_tests::sleeper::Sleeper;
use tokio::sync::oneshot;
use votequorum::TrackFlags;

use crate::votequorum::support::{connect, on_every_daemon};

/// Longer than any interval at which a client could poll.
const IDLE_TIME: Duration = Duration::from_secs(1);

#[test]
fn an_idle_tracked_connection_takes_no_processor_time() {
    on_every_daemon(async |bed| {
        // Without deadlines no timer runs either.
        let client = connect(bed.votequorum(1).call_timeout(None)).await;
        let mut track = client.track(TrackFlags::CHANGES, 1).await.unwrap();
        while track.try_next().unwrap().is_some() {}
        let (slept, has_slept) = oneshot::channel();
        let this = Sleeper::this_thread();
        std::thread::spawn(move || {
            this.wait_until_asleep(IDLE_TIME, 0, "an idle connection");
            slept.send(()).unwrap();
        });
        // The runtime has only this thread, so that is the one to watch.
        has_slept.await.expect("the thread goes to sleep");
    });
}
