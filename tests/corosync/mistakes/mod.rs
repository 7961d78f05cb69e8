//! Ordinary mistakes and states. Each test finds the cause in the error's text, follows the advice,
//! and succeeds.

mod calls;
mod connecting;
mod members;
mod runtimes;

use std::time::Duration;

/// A deadline for a call that is meant to time out.
const SHORT: Duration = Duration::from_millis(300);
