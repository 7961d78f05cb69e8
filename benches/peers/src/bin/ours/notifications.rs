use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use votequorum::{Builder, Client, Error, Event, Track, TrackFlags};

use crate::Outcome;
use crate::meter::Meter;
use crate::trigger::Trigger;

/// How many changes of the expected votes are in flight at a time in [`changes`].
const CHANGES: usize = 64;

/// N notifications that are there already, `rounds` times.
pub(crate) async fn drain(n: u64, rounds: u64) -> Outcome<Value> {
    let mut track = Client::connect().await?.track(TrackFlags::CHANGES, 1).await?;
    let mut meter = Meter::new();
    let count = u32::try_from(n)?;
    let trigger = Trigger::start(move |runtime| {
        let client = runtime.block_on(Client::connect())?;
        Ok(move |runtime: &Runtime| Ok(runtime.block_on(client.set_expected(count))?))
    });
    for _ in 0..rounds {
        trigger.queue(&mut meter)?;
        let missed = take(&mut track, n).await?;
        meter.stop();
        if missed > 0 {
            return Err(format!("{missed} of {n} notifications were missed").into());
        }
    }
    Ok(meter.line(n * rounds))
}

/// N notifications of a daemon that [`changes`] keeps busy.
pub(crate) async fn stream(builder: &Builder, n: u64) -> Outcome<Value> {
    let mut track = builder.connect().await?.track(TrackFlags::CHANGES, 1).await?;
    take(&mut track, 1).await?;
    let mut meter = Meter::new();
    meter.start();
    let missed = take(&mut track, n).await?;
    Ok(crate::sustained::finish(meter, n, missed))
}

/// Changes the expected votes of the cluster, as often as the daemon takes it, until the process is
/// ended.
pub(crate) async fn changes(builder: &Builder) -> Outcome<Value> {
    let client = builder.connect().await?;
    let mut tasks = JoinSet::<Result<(), Error>>::new();
    for _ in 0..CHANGES {
        let client = client.clone();
        tasks.spawn(async move {
            loop {
                match client.set_expected(1).await {
                    // The cluster's queue of messages is full.
                    Err(error) if error.is_retryable() => tokio::task::yield_now().await,
                    changed => changed?,
                }
            }
        });
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Err("no task changes anything".into())
}

/// Waits until `n` notifications have come. Returns how many of them were dropped.
pub(crate) async fn take(track: &mut Track, n: u64) -> Outcome<u64> {
    let (mut came, mut missed) = (0, 0);
    while came < n {
        match track.next().await.ok_or("the track has ended")?? {
            Event::Lagged { missed: more } => {
                missed += more;
                came += more;
            }
            _ => came += 1,
        }
    }
    Ok(missed)
}
