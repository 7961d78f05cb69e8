use quorate_fixtures::captures::Message;

/// What is in a message's frame, if it is sent in one.
pub(crate) fn content(message: &Message) -> Option<&[u8]> {
    match message.name.as_str() {
        "access_challenge" | "access_response" | "access_verdict" | "close" | "handshake_reply"
        | "handshake_request" | "ignored" | "incomplete" | "unavailable" => None,
        _ => message.bytes.get(4..),
    }
}
