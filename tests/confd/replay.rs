//! Replays the captures against our client, which has to send what the recorded clients sent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use confd_ha::{BadVersion, Builder, Client, Error, ErrorKind, Event, EventMask, Events};
use quorate_codec::confd_ha::{Notification, Order, Subscription, SyncAnswer};
use quorate_fixtures::captures::confd::{Capture, all};
use quorate_fixtures::captures::{Direction, Message};
use quorate_fixtures::replay::{ConfdReplay, Place};
use quorate_tests::loopback::confd_at;

/// An HA socket or an event socket.
#[derive(Default)]
struct Connection {
    client: Option<Client>,
    events: Option<Events>,
}

/// Why a capture cannot be replayed to its end.
enum Stop {
    /// The client does not make such a call.
    NoSuchCall,
    /// The client correctly closes the connection, or fails to open it.
    Closed(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Closed(error)
    }
}

/// Makes the calls that were recorded, in their order.
async fn act(capture: &Capture, address: &str) -> Result<(), Stop> {
    let mut connections: BTreeMap<u32, Connection> = BTreeMap::new();
    let messages: Vec<Message> =
        capture.decode().unwrap().iter().map(|decoded| decoded.message().clone()).collect();
    for (index, message) in messages.iter().enumerate() {
        let connection = connections.entry(message.connection).or_default();
        let frame = message.bytes.get(4..).unwrap_or_default();
        let frame = &Bytes::copy_from_slice(frame);
        if message.direction == Direction::ServerToClient {
            let is_event = ["ha_info", "heartbeat", "health_check", "notification"]
                .contains(&message.name.as_str());
            if let Some(events) = connection.events.as_mut().filter(|_| is_event) {
                check_event(&capture.scenario, frame, events).await?;
            }
            continue;
        }
        // This is the daemon's next message on the same connection.
        let next = messages[index..].iter().find(|next| {
            next.connection == message.connection && next.direction == Direction::ServerToClient
        });
        match message.name.as_str() {
            // The client connects at the token or the subscription. If neither follows, the
            // recorded handshake failed, and ours has to fail too.
            "handshake_request" | "access_response" => {
                let mut rest = messages[index..].iter();
                let goes_on = rest.any(|later| {
                    later.connection == message.connection
                        && matches!(later.name.as_str(), "token" | "subscription")
                });
                if !goes_on {
                    builder(capture, address).token("tok").connect().await?;
                    panic!("{}: admitted", capture.scenario);
                }
            }
            "token" => {
                let builder = builder(capture, address).token(frame);
                connection.client = Some(builder.connect().await?);
            }
            "subscription" => {
                let builder = builder(capture, address);
                let subscription = Subscription::decode(frame).unwrap();
                connection.events = Some(subscribe(builder, &subscription).await?);
            }
            // Dropping the event has acknowledged it.
            "ha_synced" => assert_eq!(SyncAnswer::decode(frame), Ok(SyncAnswer::HaSynced)),
            _ => {
                let order = Order::decode(frame).map_err(|_| Stop::NoSuchCall)?;
                let obeyed = give(connection.client.as_ref().unwrap(), &order, next).await;
                check(&capture.scenario, next, obeyed)?;
            }
        }
    }
    Ok(())
}

fn builder(capture: &Capture, address: &str) -> Builder {
    // The vendor's clients do not retry with another version.
    let builder = confd_at(address).bad_version(BadVersion::Fail);
    match &capture.secret_file {
        Some(file) => builder.access_secret(quorate_codec::confd_ha::access::secret_of_file(file)),
        None => builder,
    }
}

async fn subscribe(builder: Builder, subscription: &Subscription) -> Result<Events, Stop> {
    let mut plan = builder.events()?.also(subscription.mask);
    let interval = |ms: i32| Duration::from_millis(ms.try_into().unwrap());
    if subscription.mask.contains(EventMask::HEARTBEAT) {
        plan = plan.heartbeat(interval(subscription.heartbeat_ms));
    }
    if subscription.mask.contains(EventMask::HEALTH_CHECK) {
        plan = plan.health_check(interval(subscription.health_check_ms));
    }
    if subscription.mask.contains(EventMask::HA_INFO_SYNC) {
        plan = plan.sync();
    }
    let made = subscription.stream.is_none() && subscription.verbosity == Some(0);
    let answered = EventMask::COMMIT_DIFF | EventMask::AUDIT_SYNC | EventMask::AUDIT_NETWORK_SYNC;
    let mask = subscription.mask;
    if !made || !mask.contains(EventMask::HA_INFO) || mask.intersects(answered) {
        return Err(Stop::NoSuchCall);
    }
    Ok(plan.subscribe().await?)
}

async fn give(
    client: &Client,
    order: &Order,
    said: Option<&Message>,
) -> Result<&'static str, Error> {
    match order {
        Order::BePrimary(order) => client.be_primary(order.node.clone()).await?,
        Order::BeSecondary(order) => {
            let primary = order.primary.clone();
            client.be_secondary(order.node.clone(), primary, order.wait).await?;
        }
        Order::BeNone => client.be_none().await?,
        Order::Status => {
            let status = client.status().await?;
            let said = &said.unwrap().fields;
            assert_eq!(said["code"], status.state.code());
            let addresses: Vec<_> =
                status.nodes.iter().map(|node| node.address.to_string()).collect();
            let recorded = said["nodes"].as_array().unwrap().iter();
            assert_eq!(
                addresses,
                recorded.map(|node| node["addr"].as_str().unwrap()).collect::<Vec<_>>()
            );
            return Ok("status");
        }
        Order::SecondaryDead(order) => client.secondary_dead(order.node.clone()).await?,
        Order::BeRelay => client.be_relay().await?,
        other => panic!("{other:?}"),
    }
    Ok("ok")
}

/// Compares the client's next event with the recorded one.
async fn check_event(scenario: &str, frame: &Bytes, events: &mut Events) -> Result<(), Stop> {
    let event = events.next().await.unwrap()?;
    match (Notification::decode(frame).unwrap(), event) {
        (Notification::HaInfo(recorded), Event::Ha { event, .. }) => {
            assert_eq!(event, recorded, "{scenario}");
        }
        (Notification::Heartbeat, Event::Heartbeat)
        | (Notification::HealthCheck, Event::HealthCheck) => {}
        (Notification::Other(recorded), Event::Other(event))
        | (Notification::Compaction(recorded), Event::Compaction(event))
        | (Notification::SystemGoingDown(recorded), Event::SystemGoingDown(event)) => {
            assert_eq!(event, recorded, "{scenario}");
        }
        (recorded, event) => panic!("{scenario}: {event:?} for {recorded:?}"),
    }
    Ok(())
}

/// Compares what a call returned with what the daemon says in the recording.
fn check(
    scenario: &str,
    said: Option<&Message>,
    obeyed: Result<&'static str, Error>,
) -> Result<(), Stop> {
    let fields = said.map(|said| &said.fields);
    let result = fields.and_then(|fields| fields.get("result")?.as_str());
    match obeyed {
        Ok("ok") if result == Some("status") => {} // An order that is not waited for.
        Ok(returned) => {
            assert!(result.is_none_or(|said| said == returned), "{scenario}: {result:?}");
        }
        Err(error) if error.kind() == ErrorKind::Refused => {
            let code = fields.and_then(|fields| fields["code"].as_i64());
            assert_eq!(code, error.status().map(|code| code.code().into()), "{scenario}");
        }
        Err(error) if error.kind() == ErrorKind::Protocol && result == Some("unexpected") => {
            // The connection stays usable.
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

#[tokio::test]
async fn client_reproduces_the_confd_captures() {
    let mut played = 0;
    let mut not_made = BTreeSet::new();
    let mut closed = BTreeMap::new();
    for capture in all().unwrap() {
        let nowhere = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 0);
        let replay = ConfdReplay::listen(capture.clone(), nowhere).await.unwrap();
        let Place::Tcp(address) = replay.place() else { panic!("it listens over TCP") };
        let address = address.to_string();
        let playing = tokio::spawn(replay.play());
        match act(&capture, &address).await {
            Ok(()) => {
                playing
                    .await
                    .unwrap()
                    .unwrap_or_else(|error| panic!("{}: {error}", capture.scenario));
                played += 1;
            }
            Err(Stop::NoSuchCall) => {
                not_made.insert(capture.scenario.clone());
            }
            Err(Stop::Closed(error)) => {
                // Whether a daemon still listens when the connection ends is not in the recording.
                let kind = match error.kind() {
                    ErrorKind::Evicted => ErrorKind::Closed,
                    kind => kind,
                };
                closed.insert(capture.scenario.clone(), kind);
            }
        }
    }
    assert_eq!(played, 181);
    let not_of_a_client = [
        // Subscriptions with masks, streams and verbosities that are not HA's.
        "econfd_notif_verbosity",
        "notif_others",
        "notif_progress_verbosity",
        "notif_stream",
        "notif_subscribe_refused",
        // A malformed request.
        "nodeid_qname_long_atom",
    ];
    assert_eq!(not_made, BTreeSet::from(not_of_a_client.map(String::from)));
    let expected = [
        ("access_denied", ErrorKind::AccessDenied),
        ("access_server_wants_but_client_does_not", ErrorKind::Unavailable),
        ("access_then_bad_vsn", ErrorKind::BadVersion),
        ("access_wrong_challenge_code", ErrorKind::AccessDenied),
        ("beslave_nowait_reply_anyway_desync", ErrorKind::Protocol),
        ("beslave_wait_server_dies", ErrorKind::Closed),
        ("connect_bad_vsn", ErrorKind::BadVersion),
        ("connect_server_closes", ErrorKind::Unavailable),
        ("connect_single_byte_13", ErrorKind::Unavailable),
        ("econfd_bad_sizes", ErrorKind::BadSizes),
        ("econfd_bad_vsn", ErrorKind::BadVersion),
        ("notif_subscribe_error_2tuple", ErrorKind::Refused),
        ("notif_subscribe_other_atom", ErrorKind::Protocol),
        ("reject_deep_nesting", ErrorKind::Protocol),
        ("reject_length_ffffffff", ErrorKind::Protocol),
        ("reject_notif_ok_without_version_byte", ErrorKind::Protocol),
        ("reject_zero_length_frame", ErrorKind::Protocol),
    ];
    let closed: Vec<_> = closed.iter().map(|(name, kind)| (name.as_str(), *kind)).collect();
    assert_eq!(closed, expected);
}
