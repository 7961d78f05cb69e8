//! Calls through a recorder, and against its capture. Both serve on a thread of their own.

use std::future::pending;
use std::thread;

use qbipc::ConnectOptions;
use quorate_fixtures::captures::Recording;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::{CorosyncReplay, Playback};
use serde_json::Value;
use tokio::runtime::{Builder, Handle};

use crate::{Outcome, calls, maps};

const SERVICE: &str = "recorded";

pub(crate) async fn rtt(n: u64) -> Outcome<Value> {
    let _proxy = proxy().await?;
    calls_to(SERVICE, n).await
}

pub(crate) async fn nodelist(n: u64) -> Outcome<Value> {
    let _proxy = proxy().await?;
    maps::list(&corosync_cmap::Client::builder().service(SERVICE), "nodelist.", n).await
}

pub(crate) async fn strict_replay(n: u64) -> Outcome<Value> {
    const REPLAYED: &str = "replayed";
    let Recording::Corosync(capture) = record(n).await? else {
        return Err("the recording is not of corosync".into());
    };
    let server = other_thread()?;
    let replay = server.spawn(async { CorosyncReplay::publish(capture, REPLAYED) }).await??;
    let played = server.spawn(replay.play());
    let line = calls_to(REPLAYED, n).await?;
    played.await??;
    Ok(line)
}

/// On the real clock, so at the pace of the recording.
pub(crate) async fn timed_replay(n: u64) -> Outcome<Value> {
    let recording = record(n).await?;
    let playback = other_thread()?.spawn(async { Playback::start(recording) }).await??;
    calls_to(playback.service(), n).await
}

async fn record(n: u64) -> Outcome<Recording> {
    let proxy = proxy().await?;
    calls_to(SERVICE, n).await?;
    Ok(proxy.finish())
}

async fn calls_to(service: &str, n: u64) -> Outcome<Value> {
    calls::rtt(&votequorum::Client::builder().service(service), n).await
}

async fn proxy() -> Outcome<Proxy> {
    let start = async {
        let mut proxy = Proxy::new();
        proxy.corosync(ConnectOptions::default(), SERVICE).await?;
        Ok(proxy)
    };
    other_thread()?.spawn(start).await?
}

/// Starts a runtime that runs until the process ends.
fn other_thread() -> Outcome<Handle> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();
    thread::spawn(move || runtime.block_on(pending::<()>()));
    Ok(handle)
}
