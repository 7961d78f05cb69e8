//! Opens a new subscription for a watch whose client has reconnected.
//!
//! An event socket that has outlived an HA socket may lead to a host that has lost power, or still
//! carry the events of another controller. A task of the client's runtime opens its replacement, so
//! that the handshake advances while the watch is not polled.
//!
//! `Client::reconnect` waits for that task. A primary's watch of its secondaries starts the task
//! itself, when it is polled, because a join that an early subscription announces late looks like a
//! second copy.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use quorate_support::timer::timeout;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};

use super::{EventsBuilder, Open};
use crate::Error;
use crate::stamp::Stamp;

/// The resubscribers of one client's watches.
#[derive(Debug)]
pub(crate) struct Resubscribers {
    runtime: Handle,
    all: Mutex<Vec<Weak<Resubscriber>>>,
}

impl Resubscribers {
    /// Creates an empty set, whose tasks run on the current runtime.
    pub(crate) fn new() -> Self {
        Self { runtime: Handle::current(), all: Mutex::default() }
    }

    /// Replaces each subscription from before `time`, and waits up to `limit` for those attempts to end.
    pub(crate) async fn renew_older_than(&self, time: Stamp, limit: Duration) {
        let all: Vec<_> = lock(&self.all).iter().filter_map(Weak::upgrade).collect();
        let attempts: Vec<_> = all
            .into_iter()
            .filter_map(|resubscriber| {
                resubscriber.renew_if_older_than(time);
                lock(&resubscriber.state).running.clone()
            })
            .collect();
        let all_ended = async {
            for mut running in attempts {
                let _ended = running.changed().await;
            }
        };
        let limited = {
            // The caller's runtime may have no timers.
            let _entered = self.runtime.enter();
            timeout(limit, all_ended)
        };
        // The attempts go on, and a watch is unknown until its own has succeeded.
        let _elapsed = limited.await;
    }

    pub(super) fn add(&self, settings: Arc<EventsBuilder>, subscribed: Stamp) -> Arc<Resubscriber> {
        let state = State { newest: subscribed, ..State::default() };
        let runtime = self.runtime.clone();
        let resubscriber = Arc::new(Resubscriber { settings, runtime, state: Mutex::new(state) });
        let mut all = lock(&self.all);
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&resubscriber));
        resubscriber
    }
}

/// Opens the replacement for one stream's socket, and holds it until the stream takes it.
#[derive(Debug)]
pub(super) struct Resubscriber {
    settings: Arc<EventsBuilder>,
    runtime: Handle,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// When the stream's newest subscription, or the attempt at it, began.
    newest: Stamp,
    replacement: Option<Replacement>,
    /// Closes when the last attempt has ended, even if the stream has taken it.
    running: Option<watch::Receiver<()>>,
    /// The task that polls the stream.
    stream: Option<Waker>,
}

impl Resubscriber {
    /// Starts an attempt, unless the stream has subscribed or tried to since `time`. Returns whether
    /// there is a replacement to take.
    pub(super) fn renew_if_older_than(&self, time: Stamp) -> bool {
        let mut state = lock(&self.state);
        if state.newest >= time {
            return state.replacement.is_some();
        }
        state.newest = Stamp::now();
        let settings = Arc::clone(&self.settings);
        let (sender, running) = watch::channel(());
        let mut task = JoinSet::new();
        let attempt = async move {
            let _running = sender;
            Open::subscribe(settings).await
        };
        task.spawn_on(attempt, &self.runtime);
        state.replacement = Some(Replacement(task));
        state.running = Some(running);
        let stream = state.stream.take();
        drop(state);
        if let Some(stream) = stream {
            stream.wake();
        }
        true
    }

    /// Records a subscription that the stream has opened. It may be older than a replacement that the
    /// stream has discarded.
    pub(super) fn subscribed(&self, time: Stamp) {
        let mut state = lock(&self.state);
        if state.replacement.is_none() {
            state.newest = time;
        }
    }

    /// Returns whether there is a replacement to take, and registers `waker` for the next.
    pub(super) fn has_replacement(&self, waker: &Waker) -> bool {
        let mut state = lock(&self.state);
        state.stream.get_or_insert_with(|| waker.clone()).clone_from(waker);
        state.replacement.is_some()
    }

    pub(super) fn take(&self) -> Option<Replacement> {
        lock(&self.state).replacement.take()
    }
}

/// An attempt to subscribe, which may have ended. Dropping it closes its socket.
#[derive(Debug)]
pub(super) struct Replacement(JoinSet<Result<Open, Error>>);

impl Replacement {
    pub(super) fn poll_outcome(&mut self, cx: &mut Context<'_>) -> Poll<Result<Open, Error>> {
        self.0.poll_join_next(cx).map(|joined| joined.map_or_else(runtime_gone, outcome))
    }

    /// Returns the outcome if the attempt has ended, without the runtime.
    pub(super) fn try_outcome(&mut self) -> Option<Result<Open, Error>> {
        self.0.try_join_next().map(outcome)
    }
}

fn outcome(joined: Result<Result<Open, Error>, JoinError>) -> Result<Open, Error> {
    joined.unwrap_or_else(|_cancelled| runtime_gone())
}

fn runtime_gone() -> Result<Open, Error> {
    Err(Error::runtime_gone())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Client;

    #[tokio::test]
    async fn dropped_watches_do_not_accumulate() {
        let settings = Arc::new(Client::builder().events().unwrap());
        let resubscribers = Resubscribers::new();
        for _ in 0..10 {
            resubscribers.add(Arc::clone(&settings), Stamp::now());
        }
        assert_eq!(lock(&resubscribers.all).len(), 1);
    }
}
