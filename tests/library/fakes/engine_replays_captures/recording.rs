//! A recorded connection.

use std::time::Duration;

use serde_json::Value;

/// What was recorded of one client, which may have opened a second connection.
#[derive(Debug)]
pub(crate) struct Recording {
    pub(crate) file: String,
    pub(crate) messages: Vec<Message>,
}

#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) number: usize,
    /// Since the client connected.
    pub(crate) at: Duration,
    pub(crate) connection: Connection,
    pub(crate) kind: Kind,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Connection {
    First,
    Second,
}

#[derive(Debug)]
pub(crate) enum Kind {
    Request(Vec<u8>),
    Response(Vec<u8>),
    Event(Vec<u8>),
    Lost,
}

impl Recording {
    pub(crate) fn load(file: &str) -> Self {
        let folder = quorate_tests::root().join("crates/fixtures/captures/corosync");
        let text = std::fs::read_to_string(folder.join(file)).unwrap();
        let json: Value = serde_json::from_str(&text).unwrap();
        let messages = json["messages"].as_array().unwrap();
        Self { file: file.to_owned(), messages: messages.iter().filter_map(message).collect() }
    }
}

/// A message, unless it belongs to the handshake or is the byte that announces an event.
fn message(json: &Value) -> Option<Message> {
    let label = json["label"].as_str().unwrap();
    let bytes = hex(json["hex"].as_str().unwrap());
    let kind = match json["channel"].as_str().unwrap() {
        "request" => Kind::Request(bytes),
        "response" => Kind::Response(bytes),
        "event" => Kind::Event(bytes),
        "setup" if label.starts_with("connection lost") => Kind::Lost,
        "setup" => return None,
        channel => panic!("channel {channel}"),
    };
    // Only the label says so.
    let second = label.starts_with("register B");
    Some(Message {
        number: json["n"].as_u64().unwrap().try_into().unwrap(),
        at: Duration::from_secs_f64(json["t"].as_f64().unwrap()),
        connection: if second { Connection::Second } else { Connection::First },
        kind,
    })
}

fn hex(text: &str) -> Vec<u8> {
    let digits: Vec<_> = text.chars().map(|digit| digit.to_digit(16).unwrap()).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}
