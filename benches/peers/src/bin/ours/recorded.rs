//! Calls through a recorder, and against its capture. Both serve on a thread of their own.

use std::thread::{self, JoinHandle};

use qbipc::ConnectOptions;
use quorate_fixtures::captures::Recording;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::{CorosyncReplay, Playback};
use serde_json::Value;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::{Outcome, calls, maps};

const SERVICE: &str = "recorded";

pub(crate) async fn rtt(n: u64) -> Outcome<Value> {
    let server = Server::start()?;
    let _proxy = proxy(&server).await?;
    calls_to(SERVICE, n).await
}

pub(crate) async fn nodelist(n: u64) -> Outcome<Value> {
    let server = Server::start()?;
    let _proxy = proxy(&server).await?;
    maps::list(&corosync_cmap::Client::builder().service(SERVICE), "nodelist.", n).await
}

pub(crate) async fn strict_replay(n: u64) -> Outcome<Value> {
    const REPLAYED: &str = "replayed";
    let Recording::Corosync(capture) = record(n).await? else {
        return Err("the recording is not of corosync".into());
    };
    let server = Server::start()?;
    let replay =
        server.handle.spawn(async { CorosyncReplay::publish(capture, REPLAYED) }).await??;
    let played = server.handle.spawn(replay.play());
    let line = calls_to(REPLAYED, n).await?;
    played.await??;
    Ok(line)
}

/// On the real clock, so at the pace of the recording.
pub(crate) async fn timed_replay(n: u64) -> Outcome<Value> {
    let recording = record(n).await?;
    let server = Server::start()?;
    let playback = server.handle.spawn(async { Playback::start(recording) }).await??;
    calls_to(playback.service(), n).await
}

async fn record(n: u64) -> Outcome<Recording> {
    let server = Server::start()?;
    let proxy = proxy(&server).await?;
    calls_to(SERVICE, n).await?;
    Ok(proxy.finish())
}

async fn calls_to(service: &str, n: u64) -> Outcome<Value> {
    calls::rtt(&votequorum::Client::builder().service(service), n).await
}

async fn proxy(server: &Server) -> Outcome<Proxy> {
    let start = async {
        let mut proxy = Proxy::new();
        proxy.corosync(ConnectOptions::default(), SERVICE).await?;
        Ok(proxy)
    };
    server.handle.spawn(start).await?
}

/// A runtime on another thread. Dropping it ends its tasks, which remove their files from `/dev/shm`.
struct Server {
    handle: Handle,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Server {
    fn start() -> Outcome<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let thread = thread::spawn(move || _ = runtime.block_on(stopped));
        Ok(Self { handle, running: Some((stop, thread)) })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}
