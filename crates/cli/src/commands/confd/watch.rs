//! `quorate confd watch`: prints HA events as they arrive.

use std::time::Duration;

use confd_ha::{Builder, CdbInitialized, Error, ErrorCode, ErrorKind, Event, Events, HaEvent};
use serde_json::{Value, json};

use super::daemon::Daemon;
use super::failure;
use super::order::{node_json, node_text};
use crate::util::ending::{Ending, Until};
use crate::util::failure::Failure;
use crate::util::output::{Timestamps, stream};

/// Shows HA events as they come. Needs no token, and does not disturb the controller.
///
/// A daemon reports only changes, so nothing is printed until its role or its secondaries change.
///
/// With --embedded it shows a fake daemon that goes through all roles: seven events.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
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

/// Documents the keys of [`event_json`]. Keys may be added, but not removed.
const HELP: &str = "\
With --json every line is an object. Its key `event` says what happened;
what other keys there are depends on it:
  is_primary, is_none    the node has that role now
  no_primary             code, name: the primary is lost, and why; the
                         node is none now
  secondary_arrived      node { id, addr }: it begins to synchronise
  secondary_initialized  by_copy: whether the database was replaced
  secondary_died         node { id, addr }
  be_secondary_result    ok, code, name: of be-secondary --no-wait
  missed                 silent_for_ms: no heartbeat came
  lost                   error: the connection was lost (--reconnect)
  restored               what happened since `lost` was not seen
  system_going_down      the daemon is about to stop (--going-down)
  malformed              error: this notification could not be read
  unknown, other         type or flag, term: an event without a name here
  error                  ok (false), code, name, kind, error: the last line";

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    // Every JSON line has the key `event`, including a final error.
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
    let printing = async {
        tokio::select! {
            printed = print_events(events, args, json) => printed,
            Err(error) = play_demo(&daemon) => Err(error.into()),
        }
    };
    ending.or(printing).await.unwrap_or(Ok(()))
}

async fn subscribe(builder: Builder, args: &Args) -> Result<Events, Error> {
    let mut subscription = builder.events()?.heartbeat(Duration::from_secs(10));
    if args.sync {
        subscription = subscription.sync();
    }
    if args.going_down {
        subscription = subscription.system_going_down();
    }
    subscription.subscribe().await
}

/// Prints events until `--count` is reached or the connection ends.
async fn print_events(mut events: Events, args: &Args, json: bool) -> Result<(), Failure> {
    let mut remaining = args.until.count;
    while remaining != Some(0) {
        let event = match events.next().await {
            None => break,
            // Only a missed heartbeat is printed.
            Some(Ok(Event::Heartbeat)) => continue,
            Some(Err(error)) if error.is_closed() => return Err(error.into()),
            Some(event) => event,
        };
        let line = if json { event_json(&event).to_string() } else { event_text(&event) };
        stream(args.timestamps.add(line, json)).await?;
        remaining = remaining.map(|remaining| remaining - 1);
        // Dropping the event acknowledges it.
    }
    Ok(())
}

/// Generates events on the fake daemon of `--embedded`, if there is one.
async fn play_demo(daemon: &Daemon) -> Result<(), Error> {
    match &daemon.fake {
        Some(fake) => fake.play(daemon.builder.clone()).await,
        None => Ok(()),
    }
}

/// Formats an event with node ids that are safe for a terminal, and hints that name options.
fn event_text(event: &Result<Event, Error>) -> String {
    match event {
        Ok(Event::Ha { event: HaEvent::SecondaryDied(node), .. }) => {
            format!("secondary {} died", node_text(node))
        }
        Ok(Event::Ha { event: HaEvent::SecondaryArrived(node), .. }) => {
            format!("secondary {} arrived", node_text(node))
        }
        Ok(Event::Lost { reason }) => format!("connection lost: {}", failure::text(reason)),
        Ok(event) => event.to_string(),
        Err(error) => failure::text(error),
    }
}

fn event_json(event: &Result<Event, Error>) -> Value {
    match event {
        Ok(Event::Ha { event, .. }) => ha_event_json(event),
        Ok(Event::HealthCheck) => json!({ "event": "health_check" }),
        Ok(Event::Missed { silent_for }) => {
            json!({ "event": "missed", "silent_for_ms": silent_for.as_millis() })
        }
        Ok(Event::Lost { reason }) => json!({ "event": "lost", "error": failure::text(reason) }),
        Ok(Event::Restored) => json!({ "event": "restored" }),
        Ok(Event::SystemGoingDown(_)) => json!({ "event": "system_going_down" }),
        Ok(Event::Other(other)) => {
            json!({ "event": "other", "flag": other.flag, "term": other.term.to_string() })
        }
        Ok(_) => json!({ "event": "unknown" }),
        Err(error) => json!({ "event": "malformed", "error": failure::text(error) }),
    }
}

fn ha_event_json(event: &HaEvent) -> Value {
    match event {
        HaEvent::NoPrimary { reason } => {
            json!({ "event": "no_primary", "code": reason.code(), "name": reason.name() })
        }
        HaEvent::SecondaryDied(node) => {
            json!({ "event": "secondary_died", "node": node_json(node) })
        }
        HaEvent::SecondaryArrived(node) => {
            json!({ "event": "secondary_arrived", "node": node_json(node) })
        }
        HaEvent::SecondaryInitialized(how) => {
            let by_copy = *how == CdbInitialized::ByCopy;
            json!({ "event": "secondary_initialized", "by_copy": by_copy })
        }
        HaEvent::IsPrimary => json!({ "event": "is_primary" }),
        HaEvent::IsNone => json!({ "event": "is_none" }),
        HaEvent::BeSecondaryResult(result) => {
            let error = result.err();
            let code = error.map_or(0, ErrorCode::code);
            let name = error.and_then(ErrorCode::name);
            json!({ "event": "be_secondary_result", "ok": result.is_ok(), "code": code, "name": name })
        }
        HaEvent::Unknown { kind, info } => {
            json!({ "event": "unknown", "type": kind, "term": info.to_string() })
        }
        _ => json!({ "event": "unknown" }),
    }
}

#[cfg(test)]
mod tests {
    use confd_ha::term::{Dialect, Term};
    use quorate_codec::confd_ha::Notification;

    use super::*;

    #[test]
    fn notification_without_a_name_shows_its_flag_and_term() {
        let frame = b"\x83h\x02n\x05\0\0\0\0\0\x01m\0\0\0\x03GET"[..].into();
        let Ok(Notification::Other(other)) = Notification::decode(&frame) else { panic!("known") };
        let expected = r#"notification with flag 4294967296: {4294967296,<<"GET">>}"#;
        assert_eq!(event_text(&Ok(Event::Other(other))), expected);
    }

    #[test]
    fn ha_event_without_a_name_shows_its_type_and_term() {
        let info = Term::Atom("data".into()).to_raw(Dialect::Erlang).unwrap();
        let event = Event::Ha { event: HaEvent::Unknown { kind: 8, info }, ack: None };
        assert_eq!(event_text(&Ok(event)), "HA event of unknown type 8: data");
    }
}
