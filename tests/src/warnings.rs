//! Collects the warnings that the libraries log.

use std::fmt::{Debug, Write};
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use std::time::Duration;

use tokio::sync::watch;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{DefaultGuard, set_default};
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

/// The warnings of the current thread, until this is dropped. Each is its message and its fields.
pub struct Warnings {
    lines: watch::Receiver<Vec<String>>,
    _default: DefaultGuard,
}

impl Warnings {
    pub fn collect() -> Self {
        Self::collect_levels(Level::WARN..=Level::WARN)
    }

    /// Collects what is logged at these levels, of which `ERROR` is the lowest, instead of warnings.
    pub fn collect_levels(levels: RangeInclusive<Level>) -> Self {
        // While there is only one subscriber, tracing lets the first thread that reaches a log
        // statement disable it for all threads.
        static SECOND: LazyLock<Dispatch> =
            LazyLock::new(|| Collector::new(Level::WARN..=Level::WARN).into());
        LazyLock::force(&SECOND);
        let collector = Collector::new(levels);
        Self { lines: collector.lines.subscribe(), _default: set_default(collector) }
    }

    /// Returns those that contain `text`.
    pub fn containing(&self, text: &str) -> Vec<String> {
        self.lines.borrow().iter().filter(|line| line.contains(text)).cloned().collect()
    }

    /// Waits until `count` warnings contain `text`.
    pub async fn wait_for(&self, count: usize, text: &str) {
        let mut lines = self.lines.clone();
        let logged = async {
            while self.containing(text).len() < count {
                lines.changed().await.expect("the collector is installed");
            }
        };
        let logged = tokio::time::timeout(Duration::from_secs(60), logged).await;
        assert!(logged.is_ok(), "not {count} of {text:?} in {:?}", self.containing(""));
    }
}

struct Collector {
    levels: RangeInclusive<Level>,
    lines: watch::Sender<Vec<String>>,
}

impl Collector {
    fn new(levels: RangeInclusive<Level>) -> Self {
        Self { levels, lines: watch::Sender::default() }
    }

    fn add(&self, record: impl FnOnce(&mut dyn Visit)) {
        let mut line = String::new();
        record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, "{field}={value:?} ").expect("a string grows");
        });
        self.lines.send_modify(|lines| lines.push(line));
    }
}

impl Subscriber for Collector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.levels.contains(metadata.level())
    }

    fn event(&self, event: &Event<'_>) {
        self.add(|visitor| event.record(visitor));
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.add(|visitor| span.record(visitor));
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}
