use std::time::Duration;

use confd_ha::{Builder, Client, Event, Events, HaEvent};
use serde_json::Value;

use crate::Outcome;
use crate::memory::Memory;
use crate::meter::Meter;

/// N status commands, one after the other.
pub(crate) async fn status(endpoint: &str, n: u64) -> Outcome<Value> {
    let client = builder(endpoint).token("token").connect().await?;
    client.status().await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.status().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// The interval at which `Client::watch` asks for heartbeats.
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(10);

/// N events of `server confd-flood`.
pub(crate) async fn events(endpoint: &str, heartbeat: Option<Duration>, n: u64) -> Outcome<Value> {
    let mut subscription = builder(endpoint).events()?;
    if let Some(interval) = heartbeat {
        subscription = subscription.heartbeat(interval);
    }
    let mut events = subscription.subscribe().await?;
    next_event(&mut events).await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        next_event(&mut events).await?;
    }
    meter.stop();
    let mut line = meter.line(n);
    line["peak_kib"] = Memory::now()?.peak.into();
    Ok(line)
}

async fn next_event(events: &mut Events) -> Outcome<()> {
    match events.next().await {
        Some(Ok(Event::Ha { event: HaEvent::SecondaryArrived(_), .. })) => Ok(()),
        other => Err(format!("unexpected event: {other:?}").into()),
    }
}

fn builder(endpoint: &str) -> Builder {
    let builder = Client::builder();
    if endpoint.starts_with('/') { builder.unix(endpoint) } else { builder.tcp(endpoint) }
}
