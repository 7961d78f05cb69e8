use corosync_cmap::{Builder, Error};
use serde_json::Value;
use tokio::task::JoinSet;

use crate::Outcome;
use crate::meter::Meter;

const KEY: &str = "runtime.config.totem.token";

/// How many values are read at a time in [`pipeline`].
const IN_FLIGHT: u64 = 64;

/// N values, one after the other.
pub(crate) async fn get(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.get::<u32>(KEY).await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.get::<u32>(KEY).await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// N values, [`IN_FLIGHT`] at a time on one connection.
pub(crate) async fn pipeline(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    client.get::<u32>(KEY).await?;
    let each = n / IN_FLIGHT;
    let mut meter = Meter::new();
    meter.start();
    let mut tasks = JoinSet::<Result<(), Error>>::new();
    for _ in 0..IN_FLIGHT {
        let client = client.clone();
        tasks.spawn(async move {
            for _ in 0..each {
                client.get::<u32>(KEY).await?;
            }
            Ok(())
        });
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    meter.stop();
    Ok(meter.line(each * IN_FLIGHT))
}

/// Sets N keys that corosync does not use.
pub(crate) async fn fill(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    let mut meter = Meter::new();
    meter.start();
    for number in 0..n {
        client.set(format!("bench.other.{number}"), number).await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// The keys that start with `prefix`, and their values, N times.
pub(crate) async fn list(builder: &Builder, prefix: &str, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    let mut keys = 0;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        keys = client.entries(prefix).await?.len();
    }
    meter.stop();
    let mut line = meter.line(n);
    line["keys"] = keys.into();
    Ok(line)
}

/// The configured nodes and their state, N times.
pub(crate) async fn nodes(builder: &Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.configured_nodes().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}
