//! `--reconnect`: a command that outlives its corosync.

use qbipc::engine::{Builder, Client, Error, LossReason};
use quorate_codec::Reconnect;
use quorate_codec::qb::service::Service;

use crate::util::failure::Failure;
use crate::util::{explain, log};

/// Connects. With `reconnect` it waits for a corosync that does not run yet, and the client connects again
/// when its connection is lost.
pub(crate) async fn connect<S: Service, T: From<Client<S>>>(
    builder: Builder<S, T>,
    reconnect: bool,
) -> Result<T, Failure> {
    if !reconnect {
        return builder.connect().await.map_err(Failure::or_embedded);
    }
    match builder.clone().reconnect(Reconnect::new()).connect().await {
        Err(error) if error.is_retryable() => {
            log::warn(format_args!("{}; waiting for it", explain::about_corosync(&error)));
        }
        connected => return connected.map_err(Failure::or_embedded),
    }
    let patient = builder.reconnect(Reconnect::new().including_first());
    patient.connect().await.map_err(Failure::or_embedded)
}

/// Calls until there is an answer: with `reconnect` a call is repeated whose connection was lost.
pub(crate) async fn call<T>(
    reconnect: bool,
    call: impl AsyncFn() -> Result<T, Error>,
) -> Result<T, Failure> {
    loop {
        match call().await {
            Err(error) if reconnect && error.is_retryable() => {
                log::warn(format_args!("{}; waiting for it", explain::about_corosync(&error)));
            }
            answer => return Ok(answer?),
        }
    }
}

/// Why a connection was lost, in a word.
pub(crate) fn word(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Disconnected => "disconnected",
        LossReason::Protocol => "protocol",
        _ => "other",
    }
}
