//! Every key of a running daemon, and values of all types, as `corosync-cmapctl` prints them.

use std::collections::BTreeMap;
use std::io::Write;

use bytes::Bytes;
use quorate::cmap::{Client, Entry, Stats, Value};

use quorate_tests::live::{Node, on_live_nodes};

/// A line of `corosync-cmapctl`: `key (type) = value`.
fn line(entry: &Entry) -> (String, String) {
    let (name, value) = match &entry.value {
        Value::I8(number) => ("i8", number.to_string()),
        Value::U8(number) => ("u8", number.to_string()),
        Value::I16(number) => ("i16", number.to_string()),
        Value::U16(number) => ("u16", number.to_string()),
        Value::I32(number) => ("i32", number.to_string()),
        Value::U32(number) => ("u32", number.to_string()),
        Value::I64(number) => ("i64", number.to_string()),
        Value::U64(number) => ("u64", number.to_string()),
        Value::F32(number) => ("flt", format!("{number:.6}")),
        Value::F64(number) => ("dbl", format!("{number:.6}")),
        Value::String(text) => ("str", String::from_utf8_lossy(text).into_owned()),
        Value::Binary(bytes) => ("bin", bytes.iter().copied().map(byte).collect()),
        other => panic!("{other:?}"),
    };
    (entry.key.to_string(), format!("({name}) = {value}"))
}

/// A byte of a binary value; of those above 127 it prints more.
fn byte(byte: u8) -> String {
    match byte {
        b'\\' => "\\\\".to_owned(),
        b' '..=b'~' => char::from(byte).to_string(),
        _ => format!("\\x{byte:02X}"),
    }
}

/// What `corosync-cmapctl` prints, by key.
fn of_cmapctl(node: &Node, arguments: &[&str]) -> BTreeMap<String, String> {
    let text = node.tool("corosync-cmapctl", arguments);
    let lines = text.lines().filter_map(|line| line.split_once(' '));
    lines.map(|(key, rest)| (key.to_owned(), rest.to_owned())).collect()
}

#[test]
fn every_key_of_a_daemon() {
    on_live_nodes(|node| {
        let ours = node.run(async || {
            let client = Client::connect().await.unwrap();
            for (key, value) in [
                ("test.i8", Value::I8(-8)),
                ("test.u8", Value::U8(8)),
                ("test.i16", Value::I16(-1616)),
                ("test.u16", Value::U16(1616)),
                ("test.i32", Value::I32(-323_232)),
                ("test.u32", Value::U32(323_232)),
                ("test.i64", Value::I64(-(1 << 40))),
                ("test.u64", Value::U64(1 << 63)),
                ("test.flt", Value::F32(1.5)),
                ("test.dbl", Value::F64(-2.25)),
                ("test.str", "text with spaces".into()),
                ("test.bin", Bytes::from_iter(0..=127).into()),
            ] {
                client.set(key, value).await.unwrap();
            }
            client.entries("").await.unwrap()
        });
        let ours: BTreeMap<_, _> = ours.iter().map(line).collect();
        let theirs = of_cmapctl(node, &["-b"]);
        assert!(theirs.len() > 50 && theirs.contains_key("test.dbl"), "{theirs:?}");
        assert_eq!(ours, theirs);
    });
}

#[test]
fn what_cmapctl_sets_is_read() {
    on_live_nodes(|node| {
        let bytes: Vec<u8> = (0..=255).collect();
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(&bytes).unwrap();
        let path = file.path().to_str().unwrap();
        node.tool("corosync-cmapctl", &["-s", "test.by-tool.bin", "bin", path]);
        let read = node.run(async || {
            Client::connect().await.unwrap().get::<Value>("test.by-tool.bin").await.unwrap()
        });
        assert_eq!(read, Value::Binary(bytes.into()));
        for (kind, text) in [
            ("i8", "-5"),
            ("u8", "5"),
            ("i16", "-500"),
            ("u16", "500"),
            ("i32", "-70000"),
            ("u32", "70000"),
            ("i64", "-5000000000"),
            ("u64", "5000000000"),
            ("flt", "1.500000"),
            ("dbl", "2.500000"),
            ("str", "hello"),
        ] {
            let key = format!("test.by-tool.{kind}");
            node.tool("corosync-cmapctl", &["-s", "--", &key, kind, text]);
            let entries = node.run(async || {
                Client::connect().await.unwrap().entries(key.as_str()).await.unwrap()
            });
            assert_eq!(entries.len(), 1, "{key}");
            assert_eq!(line(&entries[0]), (key, format!("({kind}) = {text}")));
        }
    });
}

/// Counters move on between two looks, so only their keys and types are compared; clients come and go.
#[test]
fn every_key_of_the_statistics() {
    on_live_nodes(|node| {
        let ours = node.run(async || Stats::connect().await.unwrap().entries("").await.unwrap());
        let theirs = of_cmapctl(node, &["-m", "stats"]);
        let lasts = |key: &&String| {
            !key.starts_with("stats.ipcs.service") && !key.starts_with("stats.schedmiss")
        };
        let of_type = |(key, rest): (&String, &String)| {
            (key.clone(), rest.split(' ').next().unwrap().to_owned())
        };
        let lines: BTreeMap<_, _> = ours.iter().map(line).collect();
        let ours: Vec<_> = lines.iter().filter(|(key, _)| lasts(key)).map(of_type).collect();
        let theirs: Vec<_> = theirs.iter().filter(|(key, _)| lasts(key)).map(of_type).collect();
        assert!(theirs.len() > 20, "{theirs:?}");
        assert_eq!(ours, theirs);
        // Our own connection is among the clients.
        let own = lines.iter().filter(|(key, _)| key.starts_with("stats.ipcs.service0."));
        assert!(own.count() > 0);
    });
}
