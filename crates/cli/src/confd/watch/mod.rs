//! `quorate confd watch`: HA events, as they come.

mod json;
mod text;

use std::time::Duration;

use confd_ha::{Builder, Error, ErrorKind, Event, Events};

use super::daemon::Daemon;
use super::failure;
use crate::ending::{Ending, Until};
use crate::failure::Failure;
use crate::output::{Timestamps, stream};

/// Shows HA events as they come. Needs no token, and does not disturb the controller.
///
/// A daemon reports only changes, so nothing is printed until its role or its secondaries change.
///
/// With --embedded it shows a fake daemon that goes through all roles: seven events.
#[derive(Debug, clap::Args)]
#[command(after_help = json::HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    until: Until,
    #[command(flatten)]
    timestamps: Timestamps,
    /// Blocks the daemon's HA until each event is printed.
    #[arg(long)]
    sync: bool,
    /// Asks newer daemons to report that they are about to stop.
    #[arg(long)]
    going_down: bool,
    /// Waits for a daemon that does not run yet, and connects again when it is restarted.
    #[arg(long)]
    reconnect: bool,
}

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    // Every line of JSON has the key `event`, the last one too.
    watch(daemon, args, json).await.map_err(|failure| failure.with("event", "error"))
}

async fn watch(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    let mut ending = Ending::after(args.until.seconds)?;
    let subscribe = async |builder| subscribe(builder, args).await;
    let Some(events) = ending.or(daemon.connect(args.reconnect, subscribe)).await else {
        let text = "ended before there was a connection";
        return Err(failure::of(ErrorKind::Timeout, None, text));
    };
    let events = events?;
    let shown = async {
        tokio::select! {
            shown = show(events, args, json) => shown,
            Err(error) = tell_a_story(&daemon) => Err(error.into()),
        }
    };
    ending.or(shown).await.unwrap_or(Ok(()))
}

async fn subscribe(builder: Builder, args: &Args) -> Result<Events, Error> {
    let mut plan = builder.events()?.heartbeat(Duration::from_secs(10));
    if args.sync {
        plan = plan.sync();
    }
    if args.going_down {
        plan = plan.system_going_down();
    }
    plan.subscribe().await
}

/// Prints events until there were `--count`, or the daemon goes away.
async fn show(mut events: Events, args: &Args, json: bool) -> Result<(), Failure> {
    let mut left = args.until.count;
    while left != Some(0) {
        let event = match events.next().await {
            None => break,
            // Only a missing one is worth a line.
            Some(Ok(Event::Heartbeat)) => continue,
            Some(Err(error)) if error.is_closed() => return Err(error.into()),
            Some(event) => event,
        };
        let line = if json { json::of(&event).to_string() } else { text::of(&event) };
        stream(args.timestamps.add(line, json)).await?;
        left = left.map(|left| left - 1);
        // Dropped here, the event acknowledges itself.
    }
    Ok(())
}

/// Makes events on a fake daemon.
async fn tell_a_story(daemon: &Daemon) -> Result<(), Error> {
    match &daemon.fake {
        Some(fake) => fake.play(daemon.builder.clone()).await,
        None => Ok(()),
    }
}
