//! Makes the stub server queue events while the runtime under test stands still.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Barrier};
use std::thread;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::Outcome;
use crate::meter::Meter;

/// A thread with its own runtime and its own connection to the server.
pub(crate) struct Trigger {
    requests: Sender<usize>,
    queued: Receiver<Outcome<()>>,
    /// Counts finished calls of [`queue`](Self::queue). The other workers wait for it to change.
    round: Arc<AtomicUsize>,
}

impl Trigger {
    /// `connect` returns a function that asks for events, and returns when they are queued.
    pub(crate) fn start<F: FnMut(&Runtime) -> Outcome<()>>(
        connect: impl FnOnce(&Runtime) -> Outcome<F> + Send + 'static,
    ) -> Self {
        let ((requests, requested), (done, queued)) = (channel(), channel());
        let (tested, round) = (Handle::current(), Arc::<AtomicUsize>::default());
        let trigger = Self { requests, queued, round: Arc::clone(&round) };
        thread::spawn(move || {
            let serve = || {
                let runtime = Builder::new_current_thread().enable_all().build()?;
                let mut ask = connect(&runtime)?;
                for current in requested {
                    occupy_other_workers(&tested, &round, current);
                    ask(&runtime)?;
                    done.send(Ok(()))?;
                }
                Ok(())
            };
            let ended = serve();
            // The caller may have ended.
            let _ = done.send(ended);
        });
        trigger
    }

    /// Blocks this worker and all others until the events are queued, then starts the meter.
    pub(crate) fn queue(&self, meter: &mut Meter) -> Outcome<()> {
        self.requests.send(self.round.load(Ordering::Relaxed))?;
        let queued = self.queued.recv();
        meter.start();
        self.round.fetch_add(1, Ordering::Relaxed);
        queued?
    }
}

/// Returns once no worker is free to run the client's driver, which lasts until `round` changes.
fn occupy_other_workers(runtime: &Handle, round: &Arc<AtomicUsize>, current: usize) {
    let workers = runtime.metrics().num_workers();
    let all = Arc::new(Barrier::new(workers));
    for _ in 1..workers {
        let (all, round) = (Arc::clone(&all), Arc::clone(round));
        runtime.spawn(async move {
            all.wait();
            while round.load(Ordering::Relaxed) == current {
                thread::yield_now();
            }
        });
    }
    all.wait();
}
