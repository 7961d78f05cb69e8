//! Node ids and addresses as text, from which they can be read again.
//!
//! `ipv4:10.0.0.2`, `ipv6:::1` and `int:7` are ids of those types; `hex:6e6f` is a string of any bytes,
//! `text:int:7` one that looks like something else, and `term:6108` an Erlang term. Any other text is
//! itself.

use bytes::{Bytes, BytesMut};
use confd_ha::term::{Dialect, RawTerm, TermReader, TermWriter};
use confd_ha::{Address, NodeId};

use crate::util::bytes::{printable, unhex};

const TYPES: [&str; 6] = ["ipv4:", "ipv6:", "int:", "hex:", "text:", "term:"];

/// Reads an id.
///
/// # Errors
///
/// If what follows the type's name is not of that type.
pub(crate) fn parse_id(text: &str) -> Result<NodeId, String> {
    let Some((kind, value)) = split(text) else { return Ok(NodeId::from(text)) };
    let wrong = |what: &str| format!("{value:?} is not {what}");
    match kind {
        "ipv4:" => value.parse().map(NodeId::Ipv4).map_err(|_| wrong("an IPv4 address")),
        "ipv6:" => value.parse().map(NodeId::Ipv6).map_err(|_| wrong("an IPv6 address")),
        "int:" => value.parse().map(NodeId::Int32).map_err(|_| wrong("an integer of 32 bits")),
        "hex:" => unhex(value).map(NodeId::Buf).ok_or_else(|| wrong("hexadecimal")),
        "text:" => Ok(NodeId::from(value)),
        _ => {
            let term = unhex(value).and_then(|bytes| RawTerm::from_bytes(bytes).ok());
            let term = term.ok_or_else(|| wrong("an Erlang term in hexadecimal"))?;
            NodeId::read(&mut TermReader::bare("id", term.as_bytes()), 0)
                .map_err(|error| error.to_string())
        }
    }
}

/// Writes an id as [`parse_id`] reads it.
pub(crate) fn show_id(id: &NodeId) -> String {
    match id {
        NodeId::Buf(bytes) => show_bytes(bytes, split),
        NodeId::Ipv4(address) => format!("ipv4:{address}"),
        NodeId::Ipv6(address) => format!("ipv6:{address}"),
        NodeId::Int32(value) => format!("int:{value}"),
        other => {
            let mut term = BytesMut::new();
            other.write(&mut TermWriter::new(&mut term, Dialect::Erlang));
            format!("term:{}", hex::encode(&term))
        }
    }
}

/// Reads an address: an IP address, or text. `hex:` and `text:` are as with ids.
///
/// # Errors
///
/// If what follows `hex:` is not hexadecimal.
pub(crate) fn parse_address(text: &str) -> Result<Address, String> {
    match split(text) {
        Some(("hex:", value)) => {
            unhex(value).map(Address::Text).ok_or_else(|| format!("{value:?} is not hexadecimal"))
        }
        Some(("text:", value)) => Ok(Address::Text(Bytes::copy_from_slice(value.as_bytes()))),
        _ => Ok(Address::from(text)),
    }
}

/// Writes an address as [`parse_address`] reads it; an address of no known type as its term.
pub(crate) fn show_address(address: &Address) -> String {
    match address {
        Address::Text(bytes) => show_bytes(bytes, |text| match Address::from(text) {
            Address::Text(_) => split(text),
            _ => Some(("", text)),
        }),
        Address::Other(term) => format!("term:{}", hex::encode(term.as_bytes())),
        address => address.to_string(),
    }
}

/// Rewrites a printed id or address in hexadecimal if it is not safe for a terminal.
pub(crate) fn for_terminal(shown: String) -> String {
    if printable(&shown) == shown {
        return shown;
    }
    format!("hex:{}", hex::encode(shown.strip_prefix("text:").unwrap_or(&shown)))
}

/// Text as it is, unless it would be read as something else (`typed`) or is no text.
fn show_bytes<'a>(
    bytes: &'a [u8],
    typed: impl Fn(&'a str) -> Option<(&'a str, &'a str)>,
) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if typed(text).is_none() => text.to_owned(),
        Ok(text) => format!("text:{text}"),
        Err(_) => format!("hex:{}", hex::encode(bytes)),
    }
}

/// The type a text names, and what follows.
fn split(text: &str) -> Option<(&str, &str)> {
    let kind = TYPES.into_iter().find(|kind| text.starts_with(kind))?;
    text.split_at_checked(kind.len())
}

#[cfg(test)]
mod tests {
    use confd_ha::node_id::Double;

    use super::*;

    #[test]
    fn every_id_is_read_as_it_was_written() {
        let ids = [
            (NodeId::from("node1"), "node1"),
            (NodeId::from("10.0.0.2"), "10.0.0.2"),
            (NodeId::from("a:b"), "a:b"),
            (NodeId::from(""), ""),
            (NodeId::from("int:7"), "text:int:7"),
            (NodeId::from("text:"), "text:text:"),
            (NodeId::Buf(Bytes::from_static(b"\xff\0")), "hex:ff00"),
            (NodeId::Buf(Bytes::from_static(b"\xfe\0")), "hex:fe00"),
            (NodeId::Int32(-7), "int:-7"),
            (NodeId::Ipv4([10, 0, 0, 2].into()), "ipv4:10.0.0.2"),
            (NodeId::Ipv6(1.into()), "ipv6:::1"),
            (NodeId::Uint8(7), "term:6802610a6107"),
            (NodeId::Bool(true), "term:640004747275 65"),
        ];
        for (id, text) in ids {
            let text = text.replace(' ', "");
            assert_eq!(show_id(&id), text);
            assert_eq!(parse_id(&text), Ok(id));
        }
        let double = NodeId::Double(Double::new(1.5).unwrap());
        assert_eq!(parse_id(&show_id(&double)), Ok(double));
        for wrong in [
            "ipv4:x",
            "ipv4:::1",
            "int:",
            "int:2147483648",
            "hex:0",
            "hex:xy",
            "term:",
            "term:6a6a",
        ] {
            assert!(parse_id(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn every_address_is_read_as_it_was_written() {
        let text = |bytes: &'static [u8]| Address::Text(Bytes::from_static(bytes));
        for (address, shown) in [
            (Address::V4([10, 0, 0, 2].into()), "10.0.0.2"),
            (Address::V6(1.into()), "::1"),
            (text(b"somewhere"), "somewhere"),
            (text(b"10.0.0.2"), "text:10.0.0.2"),
            (text(b"hex:00"), "text:hex:00"),
            (text(b"\xff"), "hex:ff"),
        ] {
            assert_eq!(show_address(&address), shown);
            assert_eq!(parse_address(shown), Ok(address));
        }
        assert!(parse_address("hex:0").is_err());
    }
}
