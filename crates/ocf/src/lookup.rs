//! Looks users up by name, in a directory that may be slow or stall.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::command;
use crate::error::Error;

/// As long as it takes to give up on a silent NSO, by default.
const SUPERVISOR_LIMIT: Duration = Duration::from_secs(60);

/// The lookups of one process.
#[derive(Clone, Debug)]
pub(crate) enum Lookups {
    /// The supervisor outlives outages and changes of the directory, so it asks again each time.
    Supervisor,
    /// An action keeps a quarter of its remaining time for its work. It does not ask again after an
    /// answer or a timeout. Another failure may be a brief outage.
    Action { deadline: Instant, answers: Arc<Mutex<BTreeMap<String, Option<u32>>>> },
}

impl Lookups {
    pub(crate) fn of_action(deadline: Instant) -> Self {
        Self::Action { deadline, answers: Arc::default() }
    }

    /// Returns `None` if there is no such user, or if the lookup fails or times out.
    pub(crate) async fn uid(&self, user: &str) -> Option<u32> {
        let Self::Action { deadline, answers } = self else {
            return uid(user, SUPERVISOR_LIMIT).await.ok();
        };
        let mut answers = answers.lock().await;
        if let Some(answer) = answers.get(user) {
            return *answer;
        }
        let remaining = deadline.duration_since(Instant::now());
        let answer = match uid(user, remaining * 3 / 4).await {
            Ok(uid) => Some(uid),
            Err(Error::Timeout { .. }) => None,
            Err(_) => return None,
        };
        answers.insert(user.to_owned(), answer);
        answer
    }
}

/// Resolves a name. A number needs no lookup.
///
/// The lookup's process is killed if it exceeds `limit`, or if the future is dropped.
pub(crate) async fn uid(user: &str, limit: Duration) -> Result<u32, Error> {
    if let Ok(uid) = user.parse() {
        return Ok(uid);
    }
    let printed = run(&["id", "-u", "--", user], limit).await?;
    printed.parse().map_err(|_| Error::NoUser(user.to_owned()))
}

/// Returns the user's line in the format of passwd(5).
pub(crate) async fn passwd_entry(user: &str, limit: Duration) -> Result<String, Error> {
    run(&["getent", "passwd", user], limit).await
}

/// Runs a lookup, and repeats it once if it fails. Both attempts share `limit`.
async fn run(words: &[&str], limit: Duration) -> Result<String, Error> {
    let started = Instant::now();
    match command::run(command::new(words), limit).await {
        Err(Error::Exit { .. }) => {
            command::run(command::new(words), limit.saturating_sub(started.elapsed())).await
        }
        result => result,
    }
}
