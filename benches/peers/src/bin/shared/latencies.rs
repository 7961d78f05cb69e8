use rustix::time::{ClockId, clock_gettime};
use serde_json::Value;

/// How long the messages of `group pace` took to arrive, in nanoseconds.
pub(crate) struct Latencies(Vec<i64>);

impl Latencies {
    pub(crate) fn with_capacity(messages: usize) -> Self {
        Self(Vec::with_capacity(messages))
    }

    /// Records a message that has just arrived. It begins with the monotonic time of its sending.
    pub(crate) fn record(&mut self, payload: &[u8]) -> Result<(), &'static str> {
        let sent = i64::from_ne_bytes(*payload.first_chunk().ok_or("a message has no time")?);
        let now = clock_gettime(ClockId::Monotonic);
        self.0.push(now.tv_sec * 1_000_000_000 + now.tv_nsec - sent);
        Ok(())
    }

    /// Adds the percentiles to a meter's line.
    pub(crate) fn add_to(mut self, mut line: Value) -> Value {
        self.0.sort_unstable();
        for percent in [50, 99] {
            line[format!("p{percent}_ns")] =
                self.0.get(self.0.len() * percent / 100).copied().into();
        }
        line
    }
}
