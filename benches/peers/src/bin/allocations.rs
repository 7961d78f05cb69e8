//! How many heap allocations our client makes: `allocations get_info|drain|send|receive
//! N`.
//!
//! Prints one line of JSON. `drain` takes N notifications that are queued before, `receive` N messages:
//! all that the client's thread does between asking for the first and having the last.

use std::time::Duration;

use allocation_counter::measure;
use bytes::Bytes;
use serde_json::json;
use tokio::runtime::Runtime;
use votequorum::{Builder, Client, Event, Track, TrackFlags};

type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// What is done before anything is counted: buffers grow to their size and stay.
const WARM_UP: u32 = 500;

fn main() -> Outcome<()> {
    let mut arguments = std::env::args().skip(1);
    let (case, n) = (arguments.next(), arguments.next());
    let n: u32 = n.and_then(|n| n.parse().ok()).ok_or(USAGE)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let case = case.as_deref();
    if let Some(case @ ("send" | "receive")) = case {
        return messages(&runtime, case, n);
    }
    let client = runtime.block_on(builder().connect())?;
    let mut outcome = Ok(());
    // What a long run takes beyond a short one: not what the runtime takes to start.
    let counted = match case {
        Some("get_info") => {
            runtime.block_on(get_infos(&client, WARM_UP))?;
            let mut count =
                |n| measure(|| outcome = runtime.block_on(get_infos(&client, n))).count_total;
            count(2 * n) - count(n)
        }
        Some("drain") => {
            let mut track = runtime.block_on(client.track(TrackFlags::CHANGES, 1))?;
            runtime.block_on(first_state(&mut track))?;
            for _ in 0..3 {
                queue(2 * n)?;
                runtime.block_on(take(&mut track, 2 * n))?;
            }
            let mut count = |n| {
                queue(n).map(|()| {
                    measure(|| outcome = runtime.block_on(take(&mut track, n))).count_total
                })
            };
            count(2 * n)? - count(n)?
        }
        _ => return Err(USAGE.into()),
    };
    outcome?;
    println!("{}", json!({ "ops": n, "allocations": counted }));
    Ok(())
}

const USAGE: &str = "usage: allocations get_info|drain|send|receive N";

/// Messages to a group and of a group.
fn messages(runtime: &Runtime, case: &str, n: u32) -> Outcome<()> {
    // The stub server drops what is sent, so a window would stay full.
    let builder = corosync_cpg::Client::builder().send_window(usize::MAX);
    let joined = async { builder.connect().await?.join("bench").await };
    let (member, mut events) = runtime.block_on(joined)?;
    let payload = Bytes::from_static(&[0; 64]);
    let mut outcome: Outcome<()> = Ok(());
    let mut count = |n: u32| {
        if case == "send" {
            let send = async {
                for _ in 0..n {
                    member.send(payload.clone()).await?;
                }
                Ok(())
            };
            return Ok(measure(|| outcome = runtime.block_on(send)).count_total);
        }
        queue_messages(n)?;
        let receive = async {
            let mut came = 0;
            while came < n {
                let event = events.next().await.ok_or("the membership has ended")??;
                came += u32::from(matches!(event, corosync_cpg::Event::Message(_)));
            }
            Ok(())
        };
        Outcome::Ok(measure(|| outcome = runtime.block_on(receive)).count_total)
    };
    for _ in 0..3 {
        count(2 * n)?;
    }
    let counted = count(2 * n)? - count(n)?;
    outcome?;
    println!("{}", json!({ "ops": n, "allocations": counted }));
    Ok(())
}

/// Has our server queue messages, on a thread of its own.
fn queue_messages(n: u32) -> Outcome<()> {
    let ask = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let client = runtime.block_on(corosync_cpg::Client::connect())?;
        Outcome::Ok(runtime.block_on(client.membership(n.to_string())).map(drop)?)
    };
    std::thread::spawn(ask).join().map_err(|_| "the thread panicked")?
}

/// No call of one of these has a deadline to pass while it is being counted.
fn builder() -> Builder {
    Client::builder().call_timeout(Duration::from_secs(60))
}

async fn get_infos(client: &Client, n: u32) -> Outcome<()> {
    for _ in 0..n {
        client.local_info().await?;
    }
    Ok(())
}

/// Has our server queue notifications, on a thread of its own.
fn queue(n: u32) -> Outcome<()> {
    let trigger = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        Outcome::Ok(runtime.block_on(async { builder().connect().await?.set_expected(n).await })?)
    };
    std::thread::spawn(trigger).join().map_err(|_| "the trigger panicked")?
}

/// Takes the membership and the quorum that every track begins with.
async fn first_state(track: &mut Track) -> Outcome<()> {
    match track.next().await.ok_or("the track has ended")?? {
        Event::Nodelist(_) => take(track, 1).await,
        other => Err(format!("{other:?} in place of the membership").into()),
    }
}

async fn take(track: &mut Track, n: u32) -> Outcome<()> {
    for _ in 0..n {
        match track.next().await.ok_or("the track has ended")?? {
            Event::Quorum(_) => {}
            other => return Err(format!("{other:?} in place of a notification").into()),
        }
    }
    Ok(())
}
