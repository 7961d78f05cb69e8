//! Connections to the other services of a client's daemon.

use std::io;
use std::time::Duration;

use qbipc::{ConnectError, engine};
use quorate_codec::cmap::get::{Get, Got};
use quorate_codec::cmap::{Cmap, Key, Reply, Request, Room, Value};
use quorate_codec::qb::service::Service;
use quorate_support::timer::sleep;
use tokio::task::JoinSet;

use crate::{Client, CsError, Error};

/// How long an answer may take before its connection is presumed to be suspended.
pub(crate) const SUSPENDED: Duration = Duration::from_millis(250);

/// Returns a builder with the options of `client`. Beside a custom service name `NAME`, cmap is
/// `NAME-cmap`.
pub(crate) fn builder<S: Service>(client: &Client) -> engine::Builder<S> {
    let builder = engine::Client::<S>::builder().connect_options(client.inner.connect_options());
    builder.small().call_timeout(client.inner.timeout())
}

/// Reads a key of cmap, or returns `None` if it does not exist.
pub(crate) async fn get(
    cmap: &engine::Client<Cmap>,
    key: &str,
    room: Room,
) -> Result<Option<Value>, Error> {
    let key = Key::new(key).map_err(Error::invalid_input)?;
    match cmap.call(Request::Get(Get { key, room })).await {
        Ok(Reply::Get(Got::Value(value))) => Ok(Some(value)),
        Ok(_) => Err(Error::unexpected_reply("GET")),
        Err(error) if error.status() == Some(CsError::NotExist) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Like [`get`], over a new connection. That needs the client's runtime, and the caller may be polled
/// by another executor.
pub(crate) async fn fetch(client: &Client, key: &'static str) -> Result<Option<Value>, Error> {
    let cmap = builder(client);
    let read = async move { get(&cmap.connect().await?, key, Room::SMALL).await };
    let Some(runtime) = &client.runtime else { return Box::pin(read).await };
    let mut task = JoinSet::new();
    task.spawn_on(read, runtime);
    task.join_next().await.and_then(Result::ok).unwrap_or_else(|| Err(client.inner.close_error()))
}

/// Reads a setting of corosync.conf whose value was `previous`, and returns the value in use.
///
/// A reload that corosync refuses still deletes the keys that the file lacks, while the daemon keeps
/// their values.
pub(crate) async fn setting(
    cmap: &engine::Client<Cmap>,
    key: &str,
    previous: Option<&Value>,
) -> Result<Option<Value>, Error> {
    let value = get(cmap, key, Room::SMALL).await?;
    if value.is_some() || previous.is_none() {
        return Ok(value);
    }
    let status = get(cmap, "config.reload_status", Room::SMALL).await?;
    // 1 is `CS_OK`.
    let is_refused = status.is_some_and(|status| status != Value::I32(1));
    Ok(previous.filter(|_| is_refused).cloned())
}

/// Whether nothing listens on the service's socket, as opposed to any other failure to connect.
pub(crate) fn is_absent(error: &Error) -> bool {
    matches!(
        error.get_ref().and_then(|source| source.downcast_ref()),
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
