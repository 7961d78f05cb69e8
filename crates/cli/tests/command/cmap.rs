//! `quorate cmap watch`, and the comparison with `corosync-cmapctl`. `transcripts/cmap.txt` has the rest.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::Signal;
use quorate_tests::fake::{self, Fake};
use quorate_tests::live::Node;
use quorate_tests::process::Running;
use quorate_tests::testbed::Testbed;
use serde_json::json;

use crate::support::{Subcommand, on_fake_testbeds, on_live_testbeds};

#[test]
fn watch_shows_old_and_new_values_on_the_fake() {
    on_fake_testbeds(|bed| check_watch(&Subcommand::new(bed, 1, "cmap")));
}

#[test]
fn list_matches_cmapctl_and_watch_shows_changes_on_corosync() {
    on_live_testbeds(|bed| {
        let node = bed.cluster().node(1);
        let cmap = Subcommand::new(bed, 1, "cmap");
        set_values_of_every_type(&cmap);
        check_list_against_cmapctl(node, &cmap);
        check_statistics_against_cmapctl(node, &cmap);
        check_watch(&cmap);
    });
}

fn check_watch(cmap: &Subcommand<'_>) {
    let changes = [
        &["set", "test.watched", "u8", "1"][..],
        &["inc", "test.watched"],
        &["delete", "test.watched"],
    ];
    let as_text = [
        "create> test.watched (u8) = 1",
        "modify> test.watched (u8) = 2, was 1",
        "delete> test.watched (u8) = 2",
    ];
    let change = |event, old: Option<u8>, new: Option<u8>| {
        let [old, new] =
            [old, new].map(|value| value.map(|value| json!({ "type": "u8", "value": value })));
        json!({ "event": event, "key": "test.watched", "old": old, "new": new })
    };
    let as_json = [
        change("create", None, Some(1)),
        change("modify", Some(1), Some(2)),
        change("delete", Some(2), None),
    ]
    .map(|change| change.to_string());
    for (arguments, lines) in [
        (&["test.watched"][..], as_text.map(str::to_owned)),
        (&["test.wat", "--prefix", "--json"], as_json),
    ] {
        let mut watch = start_watch(cmap, arguments);
        for (change, line) in changes.iter().zip(lines) {
            cmap.text(change);
            assert_eq!(watch.line(), Some(line));
        }
    }
}

/// Starts `cmap watch`, and changes a key until the output shows that it has subscribed.
fn start_watch(cmap: &Subcommand<'_>, arguments: &[&str]) -> Running {
    let mut watch = Running::start(&mut cmap.command(&[&["watch"], arguments].concat()));
    cmap.text(&["set", "test.watched", "u8", "0"]);
    std::thread::scope(|scope| {
        let shown = scope.spawn(|| watch.line());
        while !shown.is_finished() {
            cmap.text(&["inc", "test.watched"]);
        }
    });
    cmap.text(&["delete", "test.watched"]);
    while !watch.line().expect("watch reports the deletion").contains("delete") {}
    watch
}

#[test]
fn watch_with_reconnect_survives_a_restart() {
    let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2, 3]))));
    let cmap = Subcommand::new(&bed, 1, "cmap");
    cmap.text(&["set", "test.lost", "u8", "1"]);
    let mut watch = start_watch(&cmap, &["--json", "--reconnect", "--prefix", "test."]);

    bed.signal(1, Signal::TERM);
    let lost = watch.wait_for("the loss", |_| true);
    assert_eq!(lost, json!({ "event": "lost", "reason": "disconnected" }));

    bed.start(1);
    let restored = watch.wait_for("the new connection", |_| true);
    assert_eq!(restored, json!({ "event": "restored", "keys": [] }));
    cmap.text(&["set", "test.new", "u8", "1"]);
    let created = watch.wait_for("a change", |_| true);
    assert_eq!([&created["event"], &created["key"]], ["create", "test.new"]);
}

fn set_values_of_every_type(cmap: &Subcommand<'_>) {
    for (kind, value) in [
        ("dbl", "0.0078125"),
        ("flt", "0.1"),
        ("i8", "-8"),
        ("i16", "-1616"),
        ("i32", "-323232"),
        ("i64", "-9223372036854775808"),
        ("u8", "255"),
        ("u16", "1616"),
        ("u32", "323232"),
        ("u64", "18446744073709551615"),
        ("str", "a\tb\nc\u{1}é"),
    ] {
        cmap.text(&["set", &format!("test.type.{kind}"), kind, value]);
    }
    cmap.run_with_input(&["set", "test.type.bin", "bin", "-"], b"a\\b\0\x7f\x80\xff~\n");

    let edge_cases = [("dbl", "-nan"), ("flt", "-inf"), ("dbl", "1e300"), ("bin", "/dev/null")];
    for (kind, value) in edge_cases {
        cmap.text(&["set", &format!("test.type.{value}"), kind, "--", value]);
    }
    let not_utf8 = OsStr::from_bytes(b"\x7f\xff\x1b[1m\\ ");
    let mut set = cmap.command(&["set", "test.type.odd", "str"]);
    assert!(set.arg(not_utf8).status().unwrap().success());
}

/// Compares every key of the daemon, byte for byte.
fn check_list_against_cmapctl(node: &Node, cmap: &Subcommand<'_>) {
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
        node.corosync().wait_until("no key changes during the comparison", || {
            let before = theirs();
            let ours = cmap.bytes(ours);
            let after = theirs();
            let text = String::from_utf8_lossy;
            assert!(before != after || ours == before, "{}\n{}", text(&ours), text(&before));
            before == after
        });
    }
}

/// Compares only the counters that did not change during the comparison.
fn check_statistics_against_cmapctl(node: &Node, cmap: &Subcommand<'_>) {
    let lines = |text: String| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    let theirs = || lines(node.tool("corosync-cmapctl", &["-m", "stats"]));
    node.corosync().wait_until("both print the same", || {
        let before = theirs();
        let ours = lines(cmap.text(&["list", "--stats"]));
        let after = theirs();
        let unchanged = &before & &after;
        unchanged.len() > 40 && unchanged.is_subset(&ours)
    });
    let cleared = "stats.srp.operational_entered";
    assert_eq!(cmap.json(&["get", "--stats", cleared])["value"], 1);
    cmap.text(&["clear", "totem"]);
    assert_eq!(cmap.json(&["get", "--stats", cleared])["value"], 0);
    // corosync polls its statistics for changes, so this event takes a moment.
    let watch = ["watch", "--stats", "stats.srp.orf_token_rx", "--count", "1"];
    let change = cmap.json(&watch);
    assert_eq!(change["event"], "modify");
    assert!(change["new"]["value"].as_u64() > change["old"]["value"].as_u64(), "{change}");
}
