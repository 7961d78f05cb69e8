//! Connections to the other services of a client's daemon.

use std::error::Error as _;
use std::io;
use std::time::Duration;

use qbipc::{ConnectError, engine};
use quorate_codec::qb::service::Service;
use quorate_codec::votequorum::sibling_name;
use tokio::time::sleep;

use crate::{Client, Error};

/// How long an answer may take before its connection is presumed to be suspended.
pub(crate) const SUSPENDED: Duration = Duration::from_millis(250);

/// Connects with the options of `client`. Beside a custom service name `NAME`, cmap is `NAME-cmap`.
pub(crate) async fn connect<S: Service>(client: &Client) -> Result<engine::Client<S>, Error> {
    let options = client.inner.connect_options();
    let name = sibling_name(options.service_name(), S::NAME);
    let builder = engine::Client::<S>::builder().connect_options(options).service(name);
    builder.call_timeout(client.inner.timeout()).connect().await
}

/// Whether nothing listens on the service's socket, as opposed to any other failure to connect.
pub(crate) fn is_absent(error: &Error) -> bool {
    matches!(
        error.source().and_then(|source| source.downcast_ref()),
        Some(ConnectError::Unavailable { source, .. }) if source.kind() != io::ErrorKind::WouldBlock
    )
}

/// Races `first` with a `second` attempt, which starts after `delay` and makes a new connection.
///
/// When a membership change starts, corosync suspends the existing connections of all services but
/// votequorum until the quorum is decided. It does serve connections made after that.
pub(crate) async fn race<T, F: Future<Output = T>>(
    first: impl Future<Output = T>,
    delay: Duration,
    second: impl FnOnce() -> F,
) -> T {
    let second = async {
        sleep(delay).await;
        Box::pin(second()).await
    };
    tokio::select! {
        biased;
        output = Box::pin(first) => output,
        output = second => output,
    }
}
