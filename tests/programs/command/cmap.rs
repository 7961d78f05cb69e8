//! `quorate cmap`, against fakes and against a real corosync next to `corosync-cmapctl`.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use serde_json::json;

use crate::command::process::{Running, quorate, service};
use crate::command::target::Target;
use quorate_tests::live::{Node, on_live_nodes};

#[test]
fn on_a_fake() {
    Target::on_fakes("cmap", |cmap| {
        values_of_all_types(cmap);
        changes(cmap);
        refusals(cmap);
        a_file(cmap);
        watching(cmap);
    });
}

#[test]
fn on_a_real_corosync() {
    on_live_nodes(|node| {
        let cmap = &Target::real(node, "cmap");
        values_of_all_types(cmap);
        lists_are_those_of_cmapctl(node, cmap);
        statistics_are_those_of_cmapctl(node, cmap);
        changes(cmap);
        refusals(cmap);
        a_file(cmap);
        watching(cmap);
    });
}

/// Sets a value of each type, and leaves them there.
fn values_of_all_types(cmap: &Target<'_>) {
    let values = [
        ("dbl", "0.0078125", "0.007812", json!(0.007_812_5)),
        ("flt", "0.1", "0.100000", json!(0.1)),
        ("i16", "-1616", "-1616", json!(-1616)),
        ("i32", "-323232", "-323232", json!(-323_232)),
        ("i64", "-9223372036854775808", "-9223372036854775808", json!(i64::MIN)),
        ("i8", "-8", "-8", json!(-8)),
        ("str", "a\tb\nc\u{1}é", "a\tb\nc\u{1}é", json!("a\tb\nc\u{1}é")),
        ("u16", "1616", "1616", json!(1616)),
        ("u32", "323232", "323232", json!(323_232)),
        ("u64", "18446744073709551615", "18446744073709551615", json!(u64::MAX)),
        ("u8", "255", "255", json!(255)),
    ];
    let (mut lines, mut entries) = (String::new(), Vec::new());
    for (name, given, printed, value) in values {
        let key = format!("test.type.{name}");
        cmap.text(&["set", &key, name, given]);
        lines += &format!("{key} ({name}) = {printed}\n");
        entries.push(json!({ "key": key, "type": name, "value": value }));
    }
    assert_eq!(cmap.text(&["list", "test.type."]), lines);
    assert_eq!(cmap.json(&["list", "test.type."]), json!({ "keys": entries }));
    assert_eq!(cmap.json(&["get", "test.type.dbl"]), entries[0]);
    assert_eq!(cmap.text(&["get", "--quiet", "test.type.i8", "test.type.u8"]), "-8\n255\n");
    let bytes = b"a\\b\0\x7f\x80\xff~\n";
    cmap.fed(&["set", "test.type.bin", "bin", "-"], bytes);
    assert_eq!(cmap.text(&["get", "test.type.bin"]), "test.type.bin (bin)\n");
    assert_eq!(cmap.bytes(&["get", "-q", "test.type.bin"]), bytes);
    let entry = json!({ "key": "test.type.bin", "type": "bin", "base64": "YVxiAH+A/34K" });
    assert_eq!(cmap.json(&["get", "test.type.bin"]), entry);
}

fn changes(cmap: &Target<'_>) {
    cmap.text(&["set", "test.number", "u8", "254"]);
    // It keeps its type.
    cmap.text(&["set", "test.number", "250"]);
    for (change, value) in [
        (&["inc", "test.number"][..], 251),
        (&["inc", "test.number", "6"], 1),
        (&["dec", "test.number", "3"], 254),
        (&["dec", "test.number"], 253),
    ] {
        assert_eq!(cmap.json(change), json!({ "ok": true }));
        let entry = json!({ "key": "test.number", "type": "u8", "value": value });
        assert_eq!(cmap.json(&["get", "test.number"]), entry, "{change:?}");
    }
    cmap.text(&["set", "test.number.2", "i8", "-1"]);
    cmap.text(&["set", "test.number.2", "-2"]);
    cmap.text(&["set", "test.text", "str", "--", "-2"]);
    let all = "test.number (u8) = 253\ntest.number.2 (i8) = -2\ntest.text (str) = -2\n";
    assert_eq!(cmap.text(&["list", "test.number", "test.nothing", "test.text"]), all);
    cmap.text(&["delete", "test.text"]);
    cmap.text(&["delete", "--prefix", "test.num"]);
    cmap.refuses(&["list", "test.num", "test.te"], 1, "CS_ERR_NOT_EXIST", "test.num or test.te");
}

fn refusals(cmap: &Target<'_>) {
    cmap.text(&["set", "test.string", "str", "text"]);
    cmap.text(&["set", "test.small", "u8", "1"]);
    for (arguments, status, name, words) in [
        (&["get", "test.none"][..], 1, "CS_ERR_NOT_EXIST", "test.none: there is no such key"),
        (&["inc", "test.none"], 1, "CS_ERR_NOT_EXIST", "test.none"),
        (&["delete", "test.none"], 1, "CS_ERR_NOT_EXIST", "no key test.none"),
        (&["delete", "--prefix", "test.none"], 1, "CS_ERR_NOT_EXIST", "begins with test.none"),
        (&["set", "test.none", "1"], 1, "CS_ERR_NOT_EXIST", "name its type"),
        (&["set", "nodelist.node.0.name", "x"], 1, "CS_ERR_ACCESS", "keeps this key for itself"),
        (&["delete", "nodelist.node.0.name"], 1, "CS_ERR_ACCESS", "nodelist.node.0.name"),
        (&["inc", "test.string"], 1, "CS_ERR_INVALID_PARAM", "test.string is of type str"),
        (&["set", "test.small", "u16", "1"], 1, "CS_ERR_INVALID_PARAM", "is of type u8, not u16"),
        (&["set", "test.small", "256"], 2, "CS_ERR_INVALID_PARAM", "\"256\" is not a valid u8"),
        (&["set", "test.small", "u8", "-1"], 2, "CS_ERR_INVALID_PARAM", "valid u8"),
        (&["delete", "--prefix", ""], 2, "CS_ERR_INVALID_PARAM", "all keys"),
        (&["set", "test.bin", "bin", "/none"], 1, "CS_ERR_LIBRARY", "\"/none\": No such file"),
    ] {
        cmap.refuses(arguments, status, name, words);
    }
    assert_eq!(cmap.text(&["get", "test.small"]), "test.small (u8) = 1\n");
}

fn a_file(cmap: &Target<'_>) {
    let file = b"\n # comment\ntest.file.a u8 5\n  test.file.b   str  two words \n\
        ^test.file.never\ntest.file.c i8 -1\n^test.file.a\n";
    cmap.fed(&["load", "-"], file);
    let all = "test.file.b (str) = two words\ntest.file.c (i8) = -1\n";
    assert_eq!(cmap.text(&["list", "test.file."]), all);
    // Nothing is done if a line is malformed.
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    std::fs::write(&file, "^^test.file.\ntest.file.d u8 256\n").unwrap();
    let load = ["load", file.to_str().unwrap()];
    cmap.refuses(&load, 2, "CS_ERR_INVALID_PARAM", "line 2: \"256\"");
    assert_eq!(cmap.text(&["list", "test.file."]), all);
    cmap.fed(&["load", "-"], b"^^test.file.");
    cmap.refuses(&["list", "test.file."], 1, "CS_ERR_NOT_EXIST", "test.file.");
}

/// Each change with its old and its new value.
fn watching(cmap: &Target<'_>) {
    let changes = [
        &["set", "test.watched", "u8", "1"][..],
        &["inc", "test.watched"],
        &["delete", "test.watched"],
    ];
    let for_people = [
        "create> test.watched (u8) = 1",
        "modify> test.watched (u8) = 2, was 1",
        "delete> test.watched (u8) = 2",
    ];
    let change = |event, old: Option<u8>, new: Option<u8>| {
        let [old, new] =
            [old, new].map(|value| value.map(|value| json!({ "type": "u8", "value": value })));
        json!({ "event": event, "key": "test.watched", "old": old, "new": new })
    };
    let for_programs = [
        change("create", None, Some(1)),
        change("modify", Some(1), Some(2)),
        change("delete", Some(2), None),
    ]
    .map(|change| change.to_string());
    for (arguments, lines) in [
        (&["test.watched"][..], for_people.map(str::to_owned)),
        (&["test.wat", "--prefix", "--json"], for_programs),
    ] {
        let mut watch = watch(cmap, arguments);
        for (change, line) in changes.iter().zip(lines) {
            cmap.text(change);
            assert_eq!(watch.line(), Some(line));
        }
    }
}

/// Starts `watch`, and returns when it tracks: changes before that are not shown.
fn watch(cmap: &Target<'_>, arguments: &[&str]) -> Running {
    let mut watch = Running::start(&mut cmap.command(&[&["watch"], arguments].concat()));
    cmap.text(&["set", "test.watched", "u8", "0"]);
    std::thread::scope(|scope| {
        let shown = scope.spawn(|| watch.line());
        while !shown.is_finished() {
            cmap.text(&["inc", "test.watched"]);
        }
    });
    cmap.text(&["delete", "test.watched"]);
    while !watch.line().expect("it shows the end of the key").contains("delete") {}
    watch
}

#[test]
fn a_watch_outlives_its_daemon() {
    let service = service("cmap-restart");
    let start = || Running::serving(quorate("fake corosync").args(["--service", &service]));
    let fake = start();
    let cmap = Target::fake(&service, "cmap");
    cmap.text(&["set", "test.lost", "u8", "1"]);
    let mut watch = watch(&cmap, &["--json", "--reconnect", "--prefix", "test."]);
    drop(fake);
    let lost = watch.wait_for("the loss", |_| true);
    assert_eq!(lost, json!({ "event": "lost", "reason": "disconnected" }));
    let _fake = start();
    let restored = watch.wait_for("the new connection", |_| true);
    assert_eq!(restored, json!({ "event": "restored", "keys": [] }));
    cmap.text(&["set", "test.new", "u8", "1"]);
    let created = watch.wait_for("a change", |_| true);
    assert_eq!((&created["event"], &created["key"]), (&json!("create"), &json!("test.new")));
}

#[test]
fn no_corosync_is_an_error() {
    let service = service("cmap-missing");
    let cmap = Target::fake(&service, "cmap");
    for arguments in [&["list"][..], &["get", "abc"], &["set", "abc", "u8", "1"], &["watch"]] {
        cmap.refuses(arguments, 3, "CS_ERR_LIBRARY", "corosync is not running");
    }
    let arguments = ["watch", "--reconnect", "--seconds", "0.2"];
    cmap.refuses(&arguments, 3, "CS_ERR_TIMEOUT", "before there was a connection");
}

/// Every key of the daemon and values of all types, byte for byte.
fn lists_are_those_of_cmapctl(node: &Node, cmap: &Target<'_>) {
    let set = ["set", "test.type.odd", "str"].map(OsStr::new);
    let odd = OsStr::from_bytes(b"\x7f\xff\x1b[1m\\ ");
    assert!(cmap.command(&[&set[..], &[odd]].concat()).status().unwrap().success());
    for (kind, value) in [("dbl", "-nan"), ("flt", "-inf"), ("dbl", "1e300"), ("bin", "/dev/null")]
    {
        cmap.text(&["set", &format!("test.type.{value}"), kind, "--", value]);
    }
    for (theirs, ours) in [
        (&[][..], &["list"][..]),
        (&["-b"], &["list", "--binary"]),
        (&["test.type.i", "test.type.u"], &["list", "test.type.i", "test.type.u"]),
        (
            &["-b", "-g", "test.type.bin", "test.type.dbl"],
            &["get", "-b", "test.type.bin", "test.type.dbl"],
        ),
    ] {
        let theirs = || {
            let mut cmapctl = node.corosync().namespace().command("corosync-cmapctl");
            cmapctl.args(theirs).output().unwrap().stdout
        };
        node.corosync().wait_until("nothing changes meanwhile", || {
            let (before, ours, after) = (theirs(), cmap.bytes(ours), theirs());
            let text = String::from_utf8_lossy;
            assert!(before != after || ours == before, "{}\n{}", text(&ours), text(&before));
            before == after
        });
    }
}

/// Counters move on between two looks, so only those are compared that did not.
fn statistics_are_those_of_cmapctl(node: &Node, cmap: &Target<'_>) {
    let lines = |text: String| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    let theirs = || lines(node.tool("corosync-cmapctl", &["-m", "stats"]));
    node.corosync().wait_until("both print the same", || {
        let (before, ours, after) = (theirs(), lines(cmap.text(&["list", "--stats"])), theirs());
        let lasting = &before & &after;
        lasting.len() > 40 && lasting.is_subset(&ours)
    });
    let cleared = "stats.srp.operational_entered";
    assert_eq!(cmap.json(&["get", "--stats", cleared])["value"], 1);
    cmap.text(&["clear", "totem"]);
    assert_eq!(cmap.json(&["get", "--stats", cleared])["value"], 0);
    // The daemon looks for changes now and then.
    let watch = ["watch", "--stats", "stats.srp.orf_token_rx", "--count", "1"];
    let change = cmap.json(&watch);
    assert_eq!(change["event"], "modify");
    assert!(change["new"]["value"].as_u64() > change["old"]["value"].as_u64(), "{change}");
}
