//! Checks the first snapshot of each connection in the background, for `Watch::now`.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use qbipc::engine::Begin;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::source::Checked;
use crate::decided::Decided;
use crate::{Client, Error, TrackFlags};

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A task that the clones of a watch share. It is started once a quorum device has been seen.
#[derive(Clone, Debug, Default)]
pub(super) struct Checker {
    latest: Latest,
    task: Arc<OnceLock<JoinSet<()>>>,
}

#[derive(Clone, Debug, Default)]
struct Latest(Arc<Mutex<Option<Checked>>>);

impl Latest {
    fn lock(&self) -> MutexGuard<'_, Option<Checked>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Checker {
    /// Starts the task unless it runs. `checked` is a result that it need not fetch again.
    pub(super) fn start(&self, client: &Client, checked: Option<&Checked>) {
        self.task.get_or_init(|| {
            *self.latest.lock() = checked.cloned();
            let mut task = JoinSet::new();
            if let Some(runtime) = &client.runtime {
                task.spawn_on(run(client.clone(), self.latest.clone()), runtime);
            }
            task
        });
    }

    pub(super) fn is_started(&self) -> bool {
        self.task.get().is_some()
    }

    pub(super) fn latest(&self) -> Option<Checked> {
        self.latest.lock().clone()
    }
}

async fn run(client: Client, latest: Latest) {
    let patient = client.inner.with_timeout(None);
    let mut reader = loop {
        match patient.subscribe_with(TrackFlags::CHANGES, Begin::Snapshot, 64).await {
            Ok(reader) => break reader,
            Err(error) if error.is_closed() => return,
            Err(_) => sleep(RETRY_DELAY).await,
        }
    };
    loop {
        let checked = latest.lock().as_ref().map(|(epoch, _)| *epoch);
        match client.inner.epoch() {
            Some(epoch) if Some(epoch) != checked => {
                match Box::pin(Decided::fetch(&client, true)).await {
                    Ok(decided) => *latest.lock() = Some((epoch, decided)),
                    Err(_) => sleep(RETRY_DELAY).await,
                }
            }
            _ if matches!(reader.next().await, Some(Ok(_))) => {}
            _ => return,
        }
    }
}

/// Checks once, on the client's runtime: the caller may be polled by another executor.
pub(super) async fn check(client: Client) -> Result<Option<Decided>, Error> {
    let Some(runtime) = &client.runtime else {
        return Box::pin(Decided::fetch(&client, true)).await;
    };
    let (mut task, asker) = (JoinSet::new(), client.clone());
    task.spawn_on(async move { Box::pin(Decided::fetch(&asker, true)).await }, runtime);
    task.join_next().await.and_then(Result::ok).unwrap_or_else(|| Err(client.inner.close_error()))
}
