//! Deprecated names. Each deprecation note names the replacement.

use std::time::Duration;

use crate::events::{EventsBuilder, SubscriptionForm};
use crate::{Builder, Client, Error, ErrorCode, ErrorKind, HaState};

#[expect(non_upper_case_globals, reason = "these stand in for variants")]
impl ErrorKind {
    #[doc(hidden)]
    #[deprecated(note = "use `Unavailable`")]
    pub const Connect: Self = Self::Unavailable;
    #[doc(hidden)]
    #[deprecated(note = "use `InvalidInput`")]
    pub const Config: Self = Self::InvalidInput;
    #[doc(hidden)]
    #[deprecated(note = "use `InvalidInput`")]
    pub const AccessFile: Self = Self::InvalidInput;
}

impl Builder {
    #[doc(hidden)]
    #[deprecated(note = "use `connect_timeout`")]
    pub fn connect_deadline(self, timeout: Duration) -> Self {
        self.connect_timeout(timeout)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `call_timeout`")]
    pub fn order_deadline(self, timeout: impl Into<Option<Duration>>) -> Self {
        self.call_timeout(timeout)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `sync_timeout`")]
    pub fn sync_deadline(self, timeout: impl Into<Option<Duration>>) -> Self {
        self.sync_timeout(timeout)
    }
}

impl EventsBuilder {
    #[doc(hidden)]
    #[deprecated(note = "use `Builder::subscription_form`")]
    pub fn form(self, form: SubscriptionForm) -> Self {
        self.with_form(form)
    }
}

impl Client {
    #[doc(hidden)]
    #[deprecated(note = "use `with_timeout`")]
    pub fn with_deadline(&self, timeout: impl Into<Option<Duration>>) -> Self {
        self.with_timeout(timeout)
    }

    /// Waits for the end of start phase 0. No status shows it, so this probes with `be_none`.
    #[doc(hidden)]
    #[deprecated(
        note = "can abort a database copy; retry the intended command on `BadState` instead"
    )]
    pub async fn wait_started(&self, interval: Duration) -> Result<(), Error> {
        loop {
            let started = match self.status().await {
                Ok(status) if status.state != HaState::None => Ok(()),
                Ok(_) => self.be_none().await,
                Err(error) => Err(error),
            };
            match started.as_ref().map_err(Error::status) {
                Err(Some(ErrorCode::BadState | ErrorCode::Unavailable)) => {
                    quorate_support::timer::sleep(interval).await;
                }
                _ => return started,
            }
        }
    }
}
