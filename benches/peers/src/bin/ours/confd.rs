use std::time::Duration;

use confd_ha::role::{Goal, Holder, Report};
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

/// N connections, with or without the check of who listens.
pub(crate) async fn connect(endpoint: &str, is_checked: bool, n: u64) -> Outcome<Value> {
    let builder = builder(endpoint).token("token").trust_any_listener(!is_checked);
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        builder.clone().connect().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// Opens the daemon as a primary and closes it N times, with the fewest commands that do so.
pub(crate) async fn roles(endpoint: &str, n: u64) -> Outcome<Value> {
    let builder = builder(endpoint).token("token");
    let client = builder.clone().connect().await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.be_primary("n1").await?;
        builder.set_read_only(false).await?;
        builder.set_read_only(true).await?;
        client.be_none().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// Like [`roles`], with a holder, which confirms each step.
pub(crate) async fn holder(endpoint: &str, n: u64) -> Outcome<Value> {
    let mut holder = Holder::spawn(builder(endpoint).token("token"), "n1");
    holder.wait_for(Report::is_at_goal).await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        for goal in [Goal::Primary, Goal::Closed] {
            holder.set_goal(goal);
            holder.wait_for(Report::is_at_goal).await?;
        }
    }
    meter.stop();
    holder.close().await?;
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
