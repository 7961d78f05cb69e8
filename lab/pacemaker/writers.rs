//! A client on every node that writes all the time, and reads the ledger there.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use crate::application::Client;
use crate::history::{Answer, Write};
use crate::lab;
use crate::ledger::Ledger;
use crate::node::Node;

/// Between two writes of one client.
const PACE: Duration = Duration::from_millis(10);

/// The clients; they stop when this is dropped.
pub(crate) struct Writers {
    journal: Arc<Journal>,
    threads: Vec<JoinHandle<()>>,
}

struct Journal {
    begun: Instant,
    writes: Mutex<Vec<Write>>,
    ledgers: Mutex<Vec<(Node, Ledger)>>,
    is_closed: AtomicBool,
    /// Shared by clients while they write.
    gate: RwLock<()>,
}

impl Writers {
    pub(crate) fn start(clients: impl IntoIterator<Item = (Node, Box<dyn Client>)>) -> Self {
        let journal = Arc::new(Journal {
            begun: Instant::now(),
            writes: Mutex::default(),
            ledgers: Mutex::default(),
            is_closed: AtomicBool::new(false),
            gate: RwLock::default(),
        });
        let start = |(node, client)| {
            let journal = Arc::clone(&journal);
            thread::spawn(move || journal.fill(node, client))
        };
        let threads = clients.into_iter().map(start).collect();
        Self { journal, threads }
    }

    /// The time on the clock of their writes.
    pub(crate) fn now(&self) -> Duration {
        self.journal.begun.elapsed()
    }

    /// The last write that a primary accepted, and how many secondaries have it.
    pub(crate) fn last_accepted(&self) -> Option<(Write, usize)> {
        let writes = lock(&self.journal.writes);
        writes.iter().rev().find_map(|write| match write.answer {
            Answer::Primary { secondaries } => Some((write.clone(), secondaries)),
            _ => None,
        })
    }

    /// Runs `work` while no client writes.
    pub(crate) fn paused<T>(&self, work: impl FnOnce() -> T) -> T {
        let _closed = self.journal.gate.write();
        work()
    }

    /// Stops them, and returns all writes, and all ledgers.
    pub(crate) fn finish(mut self) -> (Vec<Write>, Vec<(Node, Ledger)>) {
        self.journal.is_closed.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            thread.join().expect("a writer does not panic");
        }
        let Journal { writes, ledgers, .. } = &*self.journal;
        (lock(writes).clone(), std::mem::take(&mut *lock(ledgers)))
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.journal.is_closed.store(true, Ordering::Relaxed);
        let _ = std::fs::write(lab::dir().join("clients"), self.journal.timeline());
    }
}

impl Journal {
    /// A line for each change of a node's answer, with the time of day in UTC.
    fn timeline(&self) -> String {
        let begun = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default() - self.begun.elapsed();
        let (writes, mut last) = (lock(&self.writes), BTreeMap::new());
        let changes = writes
            .iter()
            .filter(|write| last.insert(write.node, write.answer) != Some(write.answer));
        let line = |write: &Write| {
            let time = begun + write.answered;
            let (seconds, milliseconds) = (time.as_secs(), time.subsec_millis());
            let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
            format!(
                "{hour:02}:{minute:02}:{second:02}.{milliseconds:03} {} {:?}\n",
                write.value, write.answer
            )
        };
        changes.map(line).collect()
    }

    fn fill(&self, node: Node, mut client: Box<dyn Client>) {
        let mut ledger = None;
        while !self.is_closed.load(Ordering::Relaxed) {
            let seen = Ledger::seen_by(node);
            if seen != ledger {
                lock(&self.ledgers).extend(seen.clone().map(|seen| (node, seen)));
                ledger = seen;
            }

            let value = format!("{node}-{}", WRITES.fetch_add(1, Ordering::Relaxed));
            let gate = self.gate.read();
            let sent = self.begun.elapsed();
            let answer = client.write(&value);
            drop(gate);
            let late = client.late_answers();
            let mut writes = lock(&self.writes);
            for (value, answer) in late.into_iter().filter(|(_, late)| *late != Answer::Refused) {
                let sent =
                    writes.iter().rfind(|write| write.value == value).expect("it was sent").sent;
                writes.push(Write { node, value, sent, answered: self.begun.elapsed(), answer });
            }
            writes.push(Write { node, value, sent, answered: self.begun.elapsed(), answer });
            drop(writes);
            thread::sleep(PACE);
        }
    }
}

/// No value is written twice, so that each is found again.
static WRITES: AtomicU64 = AtomicU64::new(0);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
