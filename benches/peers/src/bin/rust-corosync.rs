//! The workloads with rust-corosync, as a tokio service uses it: a thread dispatches callbacks into a
//! channel, and a task on the multi-threaded runtime reads it.
//!
//! `rust-corosync rtt|flood|latency N` prints one line of JSON, with the same keys as the C programs.

#[path = "shared/latencies.rs"]
mod latencies;
#[path = "shared/meter.rs"]
mod meter;

use std::sync::OnceLock;
use std::time::Duration;

use rust_corosync::{CsError, DispatchFlags, NodeId, cpg, votequorum};
use serde_json::Value;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::latencies::Latencies;
use crate::meter::Meter;

type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const USAGE: &str = "usage: rust-corosync rtt|flood|latency N";

/// Callbacks are plain functions, so their channel has to be global.
static MESSAGES: OnceLock<UnboundedSender<Vec<u8>>> = OnceLock::new();

#[tokio::main]
async fn main() -> Outcome<()> {
    let mut arguments = std::env::args().skip(1);
    let (case, n) = arguments.next().zip(arguments.next()).ok_or(USAGE)?;
    let n: u64 = n.parse()?;
    let line = match case.as_str() {
        "rtt" => rtt(n)?,
        "flood" => tokio::spawn(flood(n)).await??,
        "latency" => tokio::spawn(latency(n)).await??,
        _ => return Err(USAGE.into()),
    };
    println!("{line}");
    Ok(())
}

/// N blocking calls, without the cost of `spawn_blocking`.
fn rtt(n: u64) -> Outcome<Value> {
    let handle = votequorum::initialize(&votequorum::Callbacks {
        quorum_notification_fn: None,
        nodelist_notification_fn: None,
        expectedvotes_notification_fn: None,
    })?;
    votequorum::get_info(&handle, NodeId::from(0))?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        votequorum::get_info(&handle, NodeId::from(0))?;
    }
    meter.stop();
    Ok(meter.line(n))
}

/// One task sends N messages of 64 bytes, and another receives them.
async fn flood(n: u64) -> Outcome<Value> {
    let (handle, mut messages) = join()?;
    let mut meter = Meter::new();
    meter.start();
    let sender = tokio::task::spawn_blocking(move || {
        for _ in 0..n {
            while let Err(error) = cpg::mcast_joined(&handle, cpg::Guarantee::TypeAgreed, &[0; 64])
            {
                if error != CsError::CsErrTryAgain {
                    return Err(error);
                }
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        Ok(())
    });
    for _ in 0..n {
        messages.recv().await.ok_or("the channel is closed")?;
    }
    meter.stop();
    sender.await??;
    Ok(meter.line(n))
}

/// Receives the N messages of `group pace`.
async fn latency(n: u64) -> Outcome<Value> {
    let mut latencies = Latencies::with_capacity(n as usize);
    let (_handle, mut messages) = join()?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        latencies.record(&messages.recv().await.ok_or("the channel is closed")?)?;
    }
    meter.stop();
    Ok(latencies.add_to(meter.line(n)))
}

/// Joins the group, and starts the dispatch thread, which runs until the process ends.
fn join() -> Outcome<(cpg::Handle, UnboundedReceiver<Vec<u8>>)> {
    let (sender, messages) = unbounded_channel();
    MESSAGES.set(sender).map_err(|_| "the group was joined before")?;
    let handle = cpg::initialize(
        &cpg::ModelData::ModelV1(cpg::Model1Data {
            flags: cpg::Model1Flags::None,
            deliver_fn: Some(|_, _, _, _, payload, _| {
                if let Some(messages) = MESSAGES.get() {
                    let _ = messages.send(payload.to_vec());
                }
            }),
            confchg_fn: None,
            totem_confchg_fn: None,
        }),
        0,
    )?;
    cpg::join(&handle, "bench")?;
    // Only the original handle disconnects when it is dropped.
    let clone = handle.clone();
    std::thread::spawn(move || cpg::dispatch(&handle, DispatchFlags::Blocking));
    Ok((clone, messages))
}
