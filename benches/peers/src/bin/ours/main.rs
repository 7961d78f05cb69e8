//! The workloads with our clients, at their default settings: `ours RUNTIME CASE ARGUMENT..`.
//!
//! Prints one line of JSON, with the same keys as the C programs.

mod calls;
mod confd;
mod groups;
#[path = "../shared/latencies.rs"]
mod latencies;
mod maps;
mod memory;
#[path = "../shared/meter.rs"]
mod meter;
mod notifications;
mod recorded;
mod sustained;
mod tracked;
mod trigger;
mod views;

use std::time::Duration;

use serde_json::Value;
use tokio::runtime::Builder;

use crate::groups::Load;

/// Any error ends the program.
pub(crate) type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const USAGE: &str = "usage: ours multi|multi-main|current|current-main CASE
cases: rtt|rtt-parking|rtt-bare|pairs|pipeline|buffered|connect|connect-1m|stream|latency N
       sustained|group-sustained|map-sustained N [SIZE]
       recorded-rtt|recorded-nodelist|strict-rtt|timed-rtt N
       map-get|map-pipeline|map-fill|map-list|map-nodelist|map-nodes N
       drain|tracked|group-drain N ROUNDS
       group-echo|group-send N SIZE
       group-flood N SIZE MEMBERS TOTAL TASKS
       view-flood|view-state N SIZE MEMBERS TOTAL
       changes
       confd-status|confd-events|confd-heartbeats N ADDRESS|PATH
       confd-connect|confd-connect-any|confd-roles|confd-holder N ADDRESS|PATH";

fn main() -> Outcome<()> {
    let mut arguments = std::env::args().skip(1);
    let (flavour, case) = arguments.next().zip(arguments.next()).ok_or(USAGE)?;
    let workload = run(case, arguments.collect());
    let mut builder = match flavour.as_str() {
        "multi" | "multi-main" => Builder::new_multi_thread(),
        "current" | "current-main" => Builder::new_current_thread(),
        _ => return Err(USAGE.into()),
    };
    let runtime = builder.enable_all().build()?;
    // The body of `#[tokio::main]` is not a task: it runs on a thread that is no worker.
    let line = match flavour.ends_with("-main") {
        true => runtime.block_on(workload)?,
        false => runtime.block_on(runtime.spawn(workload))??,
    };
    println!("{line}");
    Ok(())
}

async fn run(case: String, arguments: Vec<String>) -> Outcome<Value> {
    match (case.as_str(), &arguments[..]) {
        ("confd-status", [n, endpoint]) => return confd::status(endpoint, n.parse()?).await,
        ("confd-connect", [n, endpoint]) => {
            return confd::connect(endpoint, true, n.parse()?).await;
        }
        ("confd-connect-any", [n, endpoint]) => {
            return confd::connect(endpoint, false, n.parse()?).await;
        }
        ("confd-roles", [n, endpoint]) => return confd::roles(endpoint, n.parse()?).await,
        ("confd-holder", [n, endpoint]) => return confd::holder(endpoint, n.parse()?).await,
        ("confd-events", [n, endpoint]) => return confd::events(endpoint, None, n.parse()?).await,
        ("confd-heartbeats", [n, endpoint]) => {
            return confd::events(endpoint, Some(confd::HEARTBEAT), n.parse()?).await;
        }
        _ => {}
    }
    let numbers = arguments.iter().map(|text| text.parse()).collect::<Result<Vec<u64>, _>>()?;
    let (votes, map) = (votequorum::Client::builder(), corosync_cmap::Client::builder());
    match (case.as_str(), &numbers[..]) {
        ("rtt", &[n, ..]) => calls::rtt(&votes, n).await,
        ("rtt-parking", &[n, ..]) => calls::rtt(&votes.spin(Duration::ZERO), n).await,
        ("rtt-bare", &[n]) => calls::bare(n).await,
        ("pairs", &[n]) => calls::pairs(&votes, n).await,
        ("pipeline", &[n, ..]) => calls::pipeline(&votes, n).await,
        ("buffered", &[n]) => calls::buffered(&votes, n).await,
        ("connect", &[n]) => calls::connect(&votes, n).await,
        ("connect-1m", &[n]) => calls::connect(&votes.max_msg_size(1 << 20), n).await,
        ("drain", &[n, rounds]) => notifications::drain(n, rounds).await,
        ("stream", &[n]) => notifications::stream(&votes, n).await,
        ("sustained", &[n]) => sustained::votequorum(&votes, n).await,
        ("sustained", &[n, size]) => {
            sustained::votequorum(&votes.max_msg_size(size.try_into()?), n).await
        }
        ("group-sustained", &[n, ..]) => sustained::cpg(n).await,
        ("map-sustained", &[n]) => sustained::cmap(&map, n).await,
        ("map-sustained", &[n, size]) => {
            sustained::cmap(&map.max_msg_size(size.try_into()?), n).await
        }
        ("recorded-rtt", &[n]) => recorded::rtt(n).await,
        ("recorded-nodelist", &[n]) => recorded::nodelist(n).await,
        ("strict-rtt", &[n]) => recorded::strict_replay(n).await,
        ("timed-rtt", &[n]) => recorded::timed_replay(n).await,
        ("map-nodes", &[n]) => maps::nodes(&map, n).await,
        ("changes", []) => notifications::changes(&votes).await,
        ("tracked", &[n, rounds]) => tracked::tracked(&votes, n, rounds).await,
        ("map-get", &[n]) => maps::get(&map, n).await,
        ("map-pipeline", &[n]) => maps::pipeline(&map, n).await,
        ("map-fill", &[n]) => maps::fill(&map, n).await,
        ("map-list", &[n]) => maps::list(&map, "", n).await,
        ("map-nodelist", &[n]) => maps::list(&map, "nodelist.", n).await,
        ("latency", &[n]) => groups::latency(n).await,
        ("group-echo", &[n, size]) => groups::echo(n, size as usize).await,
        ("group-send", &[n, size]) => groups::send_only(n, size as usize).await,
        ("group-drain", &[n, rounds]) => groups::drain(n, rounds).await,
        ("group-flood", &[n, size, members, total, tasks]) => {
            groups::flood(Load::new(n, size, members, total), tasks).await
        }
        ("view-flood", &[n, size, members, total]) => {
            views::flood(Load::new(n, size, members, total)).await
        }
        ("view-state", &[n, size, members, total]) => {
            views::state(Load::new(n, size, members, total)).await
        }
        _ => Err(USAGE.into()),
    }
}
