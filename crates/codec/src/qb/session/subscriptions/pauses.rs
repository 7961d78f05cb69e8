//! The readers that pause receiving. See [`grace`](super::grace).

use std::time::{Duration, Instant};

use super::Subscriptions;
use super::grace::Grace;
use crate::qb::service::Service;
use crate::qb::session::keys::ReaderId;

impl<S: Service> Subscriptions<S> {
    pub(in crate::qb::session) fn set_grace(&mut self, key: ReaderId, period: Duration) {
        let Some(reader) = self.readers.get_mut(key) else { return };
        if reader.grace.paused_until().is_none() {
            reader.grace = Grace::new(period);
        }
    }

    #[inline]
    pub(in crate::qb::session) fn is_paused(&self) -> bool {
        !self.pauses.is_empty()
    }

    pub(in crate::qb::session) fn end_pause(&mut self, key: ReaderId, now: Instant) {
        let Some(reader) = self.readers.get_mut(key) else { return };
        if let Some(until) = reader.grace.paused_until() {
            self.pauses.remove(&(until, key.slot()));
            reader.grace.resume(now);
        }
    }

    pub(in crate::qb::session) fn expire_pauses(&mut self, now: Instant) {
        while let Some(pause) = self.pauses.first_entry().filter(|pause| pause.key().0 <= now) {
            let key = pause.remove();
            self.end_pause(key, now);
        }
    }
}
