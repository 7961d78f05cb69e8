//! A client built from the released commit, in one process with today's fixtures.

use quorate_fixtures::captures::{Recording, programs};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::replay::Playback;
use votequorum::{Client, Monitor, Verdict};

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let fake = FakeCorosync::start([1, 2, 3])?;
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let info = builder.connect().await?.local_info().await?;
    println!("fake: {} votes", info.total_votes);

    let playback = Playback::start(Recording::load(programs().join("incident.json"))?)?;
    let builder = Monitor::builder().service(playback.service()).server_uids([playback.uid()]);
    let mut monitor = builder.connect().await?;
    let lost = monitor.wait_for(|verdict| matches!(verdict, Verdict::No(_)));
    let verdict = playback.verify(lost).await?.ok_or("the quorum was never lost")??;
    println!("playback: {verdict}");
    Ok(())
}
