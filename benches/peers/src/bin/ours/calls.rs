use bytes::BytesMut;
use futures_util::{StreamExt, stream};
use quorate_codec::votequorum::Request;
use quorate_codec::votequorum::getinfo::GetInfo;
use serde_json::Value;
use tokio::task::JoinSet;
use votequorum::{Builder, Error};

use crate::Outcome;
use crate::meter::Meter;

/// How many calls are in flight at a time in [`pipeline`].
const IN_FLIGHT: u8 = 128;

/// How many calls the task of [`buffered`] keeps in flight.
const BUFFERED: usize = 32;

/// N calls, one after the other.
pub(crate) async fn rtt(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.local_info().await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.local_info().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// N calls from one task, two at a time.
pub(crate) async fn pairs(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.local_info().await?;
    let pairs = n / 2;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..pairs {
        tokio::try_join!(client.local_info(), client.local_info())?;
    }
    meter.stop();
    Ok(meter.line(2 * pairs))
}

/// N calls without the engine: puts a request into the ring, and busy-polls for the reply.
pub(crate) async fn bare(n: u64) -> Outcome<Value> {
    let mut connection = qbipc::ConnectOptions::new("votequorum").connect().await?;
    let (mut request, mut response) = (BytesMut::new(), BytesMut::new());
    Request::GetInfo(GetInfo { node: None }).encode(&mut request);
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        let mut transmit = connection.transmit();
        transmit.push(&request, &[])?;
        transmit.finish()?;
        while !connection.pop_response(&mut response)? {
            std::hint::spin_loop();
        }
    }
    meter.stop();
    Ok(meter.line(n))
}

/// N calls, [`IN_FLIGHT`] at a time on one connection.
pub(crate) async fn pipeline(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.local_info().await?;
    let each = n / u64::from(IN_FLIGHT);
    let mut meter = Meter::new();
    meter.start();
    let mut tasks = JoinSet::<Result<(), Error>>::new();
    for _ in 0..IN_FLIGHT {
        let client = client.clone();
        tasks.spawn(async move {
            for _ in 0..each {
                client.local_info().await?;
            }
            Ok(())
        });
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    meter.stop();
    Ok(meter.line(each * u64::from(IN_FLIGHT)))
}

/// N calls from one task, [`BUFFERED`] at a time.
pub(crate) async fn buffered(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.local_info().await?;
    let mut meter = Meter::new();
    meter.start();
    let mut replies = stream::iter(0..n).map(|_| client.local_info()).buffered(BUFFERED);
    while let Some(reply) = replies.next().await {
        reply?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// N connections, one after the other, opened and closed.
pub(crate) async fn connect(builder: &Builder, n: u64) -> Outcome<Value> {
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        builder.connect().await?.close().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}
