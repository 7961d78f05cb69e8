//! libcpg driven from tokio's `AsyncFd`, through rust-corosync: `async-fd multi|current latency N`.
//!
//! This is the cheapest way to use the C library in a task. It has no thread of its own and no
//! channel, and each message is handled in the callback. Prints one line of JSON, with the same keys
//! as the C programs.

#[path = "shared/latencies.rs"]
mod latencies;
#[path = "shared/meter.rs"]
mod meter;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use rust_corosync::{DispatchFlags, cpg};
use serde_json::Value;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::runtime::Builder;

use crate::latencies::Latencies;
use crate::meter::Meter;

type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const USAGE: &str = "usage: async-fd multi|current latency N";

// Callbacks are plain functions, so their state has to be global.
static LATENCIES: Mutex<Option<Latencies>> = Mutex::new(None);
static RECEIVED: AtomicU64 = AtomicU64::new(0);

fn main() -> Outcome<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (mut builder, n) = match arguments[..] {
        ["multi", "latency", n] => (Builder::new_multi_thread(), n),
        ["current", "latency", n] => (Builder::new_current_thread(), n),
        _ => return Err(USAGE.into()),
    };
    let runtime = builder.enable_all().build()?;
    let line = runtime.block_on(runtime.spawn(latency(n.parse()?)))??;
    println!("{line}");
    Ok(())
}

/// Receives the N messages of `group pace`.
async fn latency(n: u64) -> Outcome<Value> {
    *LATENCIES.lock().unwrap() = Some(Latencies::with_capacity(n as usize));
    let handle = join()?;
    #[expect(deprecated, reason = "its successor is unsafe; the handle outlives the registration")]
    let fd = AsyncFd::with_interest(cpg::fd_get(&handle)?, Interest::READABLE)?;
    let mut meter = Meter::new();
    meter.start();
    while RECEIVED.load(Ordering::Relaxed) < n {
        let mut ready = fd.readable().await?;
        cpg::dispatch(&handle, DispatchFlags::All)?;
        ready.clear_ready();
    }
    meter.stop();
    let latencies = LATENCIES.lock().unwrap().take().ok_or("the latencies are gone")?;
    Ok(latencies.add_to(meter.line(n)))
}

fn join() -> Outcome<cpg::Handle> {
    let model = cpg::ModelData::ModelV1(cpg::Model1Data {
        flags: cpg::Model1Flags::None,
        deliver_fn: Some(|_, _, _, _, payload, _| deliver(payload)),
        confchg_fn: None,
        totem_confchg_fn: None,
    });
    let handle = cpg::initialize(&model, 0)?;
    cpg::join(&handle, "bench")?;
    Ok(handle)
}

fn deliver(payload: &[u8]) {
    if let Some(latencies) = LATENCIES.lock().unwrap().as_mut() {
        latencies.record(payload).expect("`group pace` is the only sender");
        RECEIVED.fetch_add(1, Ordering::Relaxed);
    }
}
