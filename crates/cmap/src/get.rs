use futures_util::{StreamExt, stream};
use qbipc::engine::{Epoch, Hint};
use quorate_codec::cmap::get::{Get, Got};
use quorate_codec::cmap::{Key, Map, Reply, Request, Room, Value};
use quorate_codec::qb::CsError;

use crate::connection::Connection;
use crate::{Entry, Error};

/// The most reads in flight in [`get_all`]. It is below the connection's default request window, to
/// leave room for other callers.
const DEPTH: usize = 32;

/// The strategy for choosing the buffer size that a `GET` offers for the value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Rooms {
    /// Offers [`Room::SMALL`], and retries with [`Room::LARGE`] if the value does not fit. The
    /// daemon pads its reply to the offered size, so this keeps most replies short.
    Growing,
    /// Always offers [`Room::LARGE`], which fits every value. The statistics map needs this,
    /// because there the daemon does not check that the value fits.
    Large,
}

/// Reads the value of `key` on the connection of `epoch`, or on any connection if that is `None`.
pub(crate) async fn get(
    connection: &Connection,
    epoch: Option<Epoch>,
    key: Key,
    rooms: Rooms,
) -> Result<Value, Error> {
    let ask = async |key, room| {
        let get = Request::Get(Get { key, room });
        match epoch {
            Some(epoch) => connection.call_in(epoch, get).await,
            None => connection.call(get).await,
        }
    };
    if let Rooms::Growing = rooms {
        match ask(key.clone(), Room::SMALL).await {
            Err(error) if error.status() == Some(CsError::InvalidParam) => {}
            reply => return value_of(reply),
        }
    }
    value_of(ask(key, Room::LARGE).await)
}

/// Reads the values of `keys` with pipelined requests, and skips those that do not exist.
pub(crate) async fn get_all(
    connection: &Connection,
    epoch: Option<Epoch>,
    keys: Vec<Key>,
    rooms: Rooms,
) -> Result<Vec<Entry>, Error> {
    let mut entries = Vec::with_capacity(keys.len());
    let read = |key: Key| async move { (get(connection, epoch, key.clone(), rooms).await, key) };
    let mut values = stream::iter(keys).map(read).buffered(DEPTH);
    while let Some((value, key)) = values.next().await {
        match value {
            Ok(value) => entries.push(Entry { key, value }),
            Err(error) if error.status() == Some(CsError::NotExist) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(entries)
}

/// Names the key that could not be read from `map`, and the other map if the key belongs there.
pub(crate) fn explain(error: Error, key: &Key, map: Map) -> Error {
    let error = error.with_context(key);
    if error.status() != Some(CsError::NotExist) {
        return error;
    }
    let hint = match (map, key.as_str().starts_with("stats.")) {
        (Map::Icmap, true) => "keys under `stats.` are statistics; read them with `Stats`",
        (Map::Stats, false) => "only keys under `stats.` are statistics; read others with `Client`",
        _ => return error,
    };
    error.with_hint(Hint::new(hint))
}

fn value_of(reply: Result<Reply, Error>) -> Result<Value, Error> {
    match reply? {
        Reply::Get(Got::Value(value)) => Ok(value),
        _ => Err(Error::unexpected_reply("GET")),
    }
}
