//! N events that `flood` sends as fast as it can, to a reader that only counts.

use serde_json::Value;

use crate::Outcome;
use crate::groups::{ENDED, GROUP};
use crate::meter::Meter;
use crate::notifications::take;

pub(crate) async fn votequorum(builder: &votequorum::Builder, n: u64) -> Outcome<Value> {
    let client = builder.connect().await?;
    let mut track = client.track(votequorum::TrackFlags::CHANGES_ONLY, 1).await?;
    let mut meter = Meter::new();
    meter.start();
    client.local_info().await?;
    let missed = take(&mut track, n).await?;
    Ok(finish(meter, n, missed))
}

pub(crate) async fn cpg(n: u64) -> Outcome<Value> {
    let (member, mut events) = corosync_cpg::Client::connect().await?.join(GROUP).await?;
    let (mut meter, mut came) = (Meter::new(), 0);
    meter.start();
    member.send("start").await?;
    while came < n {
        match events.next().await.ok_or(ENDED)? {
            Ok(corosync_cpg::Event::Message(_)) => came += 1,
            Ok(_) => {}
            Err(error) if error.kind() == corosync_cpg::ErrorKind::Overflowed => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(finish(meter, n, n - came))
}

/// After a lag the client reads the values again, which `flood` cannot answer: the rest counts as
/// missed.
pub(crate) async fn cmap(builder: &corosync_cmap::Builder, n: u64) -> Outcome<Value> {
    const KEY: &str = "bench.key";
    let client = builder.connect().await?;
    let mut changes = client.watch(KEY).await?;
    let (mut meter, mut came) = (Meter::new(), 0);
    meter.start();
    client.delete(KEY).await?;
    while came < n {
        let Some(Ok(corosync_cmap::Event::Changed(_))) = changes.next().await else { break };
        came += 1;
    }
    Ok(finish(meter, n, n - came))
}

pub(crate) fn finish(mut meter: Meter, n: u64, missed: u64) -> Value {
    meter.stop();
    let mut line = meter.line(n);
    line["missed"] = missed.into();
    line
}
