//! `safe` depends on the values of an edit, and on what could be checked.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use quorate_fixtures::live::available;
use quorate_tests::live::{has_corosync, skip_unless};
use quorate_tests::process::{json_lines, stderr, stdout};
use serde_json::Value;

use super::pair::{Edits, Pair, SECOND_LINK, THIRD_NODE, with_own_hosts};
use super::verdicts::{ENCRYPTED, assert_verdict};
use crate::doctor::Report;

/// corosync's own timers: a token timeout of 3000 ms, and all others derived from it.
const STOCK: Edits<'_> = "totem.token=; totem.token_coefficient=; \
    totem.interface.0.knet_ping_interval=; totem.interface.0.knet_ping_timeout=; \
    totem.interface.0.knet_pong_count=";

const LINK_2: Edits<'_> = "nodelist.node.0.ring2_addr=fd97::1; nodelist.node.1.ring2_addr=fd97::2";

/// Longer than the timeouts below, so a link that goes down or a token that is lost shows by then.
const OBSERVATION: Duration = Duration::from_millis(2500);

/// Starts only node 1, which is enough for a verdict.
fn lone_node(edits: Edits<'_>) -> Pair {
    let pair = Pair::new(edits);
    pair.node(1).start();
    pair.node(1).wait_until("it answers", || pair.members(1).is_array());
    pair
}

/// Judges each edit on its own. `PING` stands for the start of the keys of link 0's pings.
#[track_caller]
fn assert_verdicts(pair: &mut Pair, cases: &[(Edits<'_>, &str, &str)]) {
    for (edits, verdict, words) in cases {
        let report = pair.dry_run_of(1, &edits.replace("PING", "totem.interface.0.knet_ping"));
        println!("{edits}");
        assert_verdict(&report, verdict, words);
        assert!(!report.to_string().contains("all of them need"), "{report}");
    }
}

#[test]
fn timers_are_safe_only_in_order_and_in_small_steps() {
    skip_unless!(has_corosync());
    let cases = [
        ("totem.token=0", "safe", ""),
        ("totem.token=5000", "safe", ""),
        ("totem.token=2000", "safe", ""),
        ("totem.token=5004", "unknown", "of 1251 ms meets a knet_ping_timeout of 1500 ms"),
        ("totem.token=1998", "unknown", "of 750 ms meets a knet_ping_timeout of 999 ms"),
        ("totem.token=30000", "unknown", "from 3000 to 30000 ms"),
        ("totem.token=200", "unknown", "falls to 200 ms"),
        ("totem.token=5999; PING_interval=750; PING_timeout=1500", "safe", ""),
        ("totem.token=6000; PING_interval=750; PING_timeout=1500", "unknown", "a factor of 2"),
        ("totem.token=1501; PING_interval=750; PING_timeout=1500", "safe", ""),
        ("totem.token=1500; PING_interval=750; PING_timeout=1500", "unknown", "a factor of 2"),
        ("totem.token=5000; PING_timeout=1000", "unknown", "twice knet_ping_interval (2500 ms)"),
        ("totem.token=5000; totem.consensus=3600", "unknown", "exceeds consensus (3600 ms)"),
        ("totem.consensus=7199", "safe", ""),
        ("totem.consensus=7200", "unknown", "consensus changes from 3600 to 7200 ms"),
        ("totem.consensus=100", "unknown", "exceeds consensus (100 ms)"),
        ("PING_interval=1; PING_timeout=1000", "safe", ""),
        ("PING_interval=1; PING_timeout=2", "unknown", "falls to 2 ms"),
        ("PING_interval=2000; PING_timeout=500", "unknown", "exceeds knet_ping_timeout (500 ms)"),
        ("PING_interval=1400; PING_timeout=2800", "unknown", "can take the link down"),
        ("PING_timeout=2999", "safe", ""),
        ("PING_timeout=4000000000", "unknown", "exceeds the token timeout"),
    ];
    assert_verdicts(&mut lone_node(STOCK), &cases);

    let cases = [
        ("totem.token_coefficient=0", "safe", ""),
        ("totem.token_coefficient=30000", "unknown", "from 3650 to 33000 ms"),
        ("totem.token=5000; totem.token_coefficient=2500", "unknown", "from 3650 to 7500 ms"),
    ];
    assert_verdicts(&mut lone_node(&format!("{STOCK}; {THIRD_NODE}")), &cases);
}

#[track_caller]
fn assert_asks(pair: &Pair, words: &str, reason: &str) {
    let output = pair.output(1, &format!("{words} --timeout 1min"));
    assert!(
        output.status.code() == Some(2) && stderr(&output).contains(reason),
        "{words}: {output:?}"
    );
}

fn token_in_use(pair: &Pair) -> String {
    stdout(&pair.run(1, "quorate cmap get -q runtime.config.totem.token")).trim().into()
}

#[test]
fn reload_asks_unless_its_edits_are_known_to_be_harmless() {
    skip_unless!(has_corosync());
    let mut pair = Pair::start(STOCK);
    for (key, value, reason) in [
        ("totem.token", "30000", "whether the ring holds"),
        ("totem.window_size", "100000", "works with totem.window_size"),
        ("totem.unheard_of", "1", "does not know such settings"),
        ("totem.cluster_uuid", "1\nbroken", "corosync refuses this"),
        ("quorum.wait_for_all", "1", "a reload does not apply"),
    ] {
        pair.edit(1, &format!("{key}={value}"));
        assert_asks(&pair, "quorate reload", reason);
        pair.edit(1, &format!("{key}="));
    }
    assert!(!pair.output(1, "quorate cmap get config.reload_in_progress").status.success());
    for edits in ["logging.syslog_priority=error", THIRD_NODE, "totem.token=3500"] {
        pair.edit_both(edits);
        assert_eq!(stderr(&pair.run(1, "quorate reload --timeout 1min")), "", "{edits}");
    }
    assert_eq!(token_in_use(&pair), "4150");
}

#[test]
fn write_to_cmap_asks_unless_it_is_known_to_be_harmless() {
    const RING: &str = "whether the ring holds";
    const UNLISTED: &str = "not known to be harmless";
    skip_unless!(has_corosync());
    let pair = Pair::start(&format!("{STOCK}; totem.token=3000"));
    for write in [
        "set app.key u8 1",
        "set totems u8 1",
        "set logging.debug str off",
        "set uidgid.uid.7 u8 1",
        "set totem.token 3000",
        "delete --prefix app",
    ] {
        assert_eq!(stderr(&pair.run(1, &format!("quorate cmap {write} --timeout 1min"))), "");
    }
    for (write, reason) in [
        ("set totem.token u32 5", RING),
        ("set totem.token u32 30000", RING),
        ("inc totem.token 27000", RING),
        ("set totem.consensus u32 100", RING),
        ("set totem.consensus str 4000", UNLISTED),
        ("set totem.window_size u32 1", UNLISTED),
        ("set quorum.device.net.host str other", UNLISTED),
        ("set runtime.force_gather str now", UNLISTED),
        ("set resources.watchdog_timeout u32 2", UNLISTED),
        ("dec uidgid.uid.7", UNLISTED),
        ("delete uidgid.uid.7", UNLISTED),
        ("delete --prefix t", UNLISTED),
    ] {
        assert_asks(&pair, &format!("quorate cmap {write}"), reason);
    }
    // The other node keeps its value through all these steps.
    let steps = r"printf 'totem.token u32 %s\n' 4000 5000 7000 | quorate cmap load -";
    assert_asks(&pair, steps, "from 3000 to 7000 ms");
    assert_eq!(token_in_use(&pair), "3000");

    pair.run(1, "quorate cmap set totem.token 4000 --timeout 1min");
    assert_eq!(token_in_use(&pair), "4000");
    pair.run(1, "quorate cmap delete totem.token --timeout 1min");
    assert_eq!(token_in_use(&pair), "3000");
}

#[test]
fn timers_that_an_edit_leaves_alone_count_too() {
    skip_unless!(has_corosync());
    for (setting, words) in [
        ("totem.hold=2000", "hold (2000 ms) exceeds token_retransmit"),
        ("totem.token_retransmits_before_loss_const=1", "4 times token_retransmit"),
        ("totem.join=2600", "join (2600 ms) exceeds"),
    ] {
        let cases = [("logging.debug=on", "safe", ""), ("totem.token=2500", "unknown", words)];
        assert_verdicts(&mut lone_node(&format!("{STOCK}; {setting}")), &cases);
    }

    // corosync 3.1.7 adapts the pings to a new token timeout only in the next reload.
    let mut pair = lone_node(STOCK);
    pair.edit(1, "totem.token=30000");
    assert!(pair.reload(1));
    let timeout = "quorate cmap get -q runtime.config.totem.interface.0.knet_ping_timeout";
    if stdout(&pair.run(1, timeout)).trim() == "1500" {
        assert_verdict(&pair.dry_run(1), "unknown", "from 1500 to 15000 ms");
        assert!(pair.reload(1));
    }
    assert_verdict(&pair.dry_run(1), "safe", "");
}

#[test]
fn ping_timeout_that_outlasts_the_token_is_reported_with_its_cure() {
    const SLOW: &str =
        "(10000 ms on link 0, 10000 ms on link 1) outlasts the token timeout (4000 ms)";
    skip_unless!(has_corosync());
    let mut pair = lone_node(&format!("{STOCK}; {SECOND_LINK}; totem.token=20000"));
    let follow_doctor = |pair: &Pair, report: &Report| {
        let output = pair.run(1, &report.command("links", "quorate reload"));
        assert!(!stderr(&output).contains("a second"), "{output:?}");
        assert!(!pair.doctor(1).says("links", "outlasts"));
    };
    assert!(!pair.doctor(1).says("links", "outlasts"));
    assert_asks(&pair, "quorate cmap set totem.token 4000", SLOW);

    pair.edit(1, "totem.token=4000");
    assert_verdict(&pair.dry_run(1), "unknown", "a second one is needed");
    assert_asks(&pair, "quorate reload", SLOW);
    let reload = pair.run(1, "quorate reload --yes --timeout 1min");
    let timeout = "quorate cmap get -q runtime.config.totem.interface.0.knet_ping_timeout";
    // corosync 3.2 needs no second reload.
    let is_stale = stdout(&pair.run(1, timeout)).trim() == "10000";
    assert_eq!(stderr(&reload).contains("a second reload is needed"), is_stale, "{reload:?}");
    let report = pair.doctor(1);
    assert_eq!(report.has_problem("links", SLOW), is_stale, "{report:?}");
    if is_stale {
        follow_doctor(&pair, &report);
    }

    pair.edit(1, "totem.interface.1.knet_ping_timeout=4001");
    let reload = pair.run(1, "quorate reload --yes --timeout 1min");
    assert!(!stderr(&reload).contains("a second"), "{reload:?}");
    let report = pair.doctor(1);
    assert!(report.has_problem("links", "remove `knet_ping_timeout`"), "{report:?}");
    pair.edit(1, "totem.interface.1.knet_ping_timeout=");
    follow_doctor(&pair, &report);
}

#[test]
fn slow_pings_on_the_only_link_are_a_note() {
    skip_unless!(has_corosync());
    let report = lone_node("totem.interface.0.knet_ping_timeout=801").doctor(1);
    assert!(
        report.says("links", "outlasts") && !report.problems().contains(&"links"),
        "{report:?}"
    );
}

#[test]
fn few_other_edits_are_safe() {
    skip_unless!(has_corosync());
    let with_link = |edits| format!("{SECOND_LINK}; totem.interface.1.{edits}");
    let cases = [
        ("logging.to_syslog=yes; logging.syslog_priority=error", "safe", ""),
        ("logging.to_syslog=maybe", "risky", "would not start"),
        ("logging.to_stderr=1", "risky", "would not start"),
        ("totem.cluster_uuid=0123", "safe", ""),
        ("totem.knet_mtu=9000", "unknown", "carries a knet_mtu of 9000"),
        ("totem.knet_mtu=1", "unknown", "works with totem.knet_mtu"),
        ("totem.window_size=100000", "unknown", "works with totem.window_size"),
        ("totem.hold=2900", "unknown", "works with totem.hold"),
        ("totem.rrp_problem_count_timeout=1", "unknown", "the effect of totem.rrp_problem"),
        (SECOND_LINK, "safe", ""),
        (&with_link("knet_transport=sctp"), "unknown", "works with totem.interface.1.knet_tr"),
        (&with_link("knet_ping_interval=5000"), "unknown", "on link 1, twice knet_ping_interval"),
    ];
    assert_verdicts(&mut lone_node(STOCK), &cases);

    let mut pair = lone_node(&format!("{STOCK}; {SECOND_LINK}; totem.knet_mtu=1400"));
    let removal = "nodelist.node.0.ring1_addr=; nodelist.node.1.ring1_addr=";
    let addition = "nodelist.node.0.ring2_addr=fd97::1; nodelist.node.1.ring2_addr=fd97::2";
    let cases = [(removal, "unknown", "without link 1"), (addition, "unknown", "knet_mtu of 1400")];
    assert_verdicts(&mut pair, &cases);
    pair.edit(1, removal);
    assert!(pair.doctor(1).has_problem("config", "check `quorate nodes` on every other node"));
}

#[test]
fn added_link_that_takes_traffic_at_once_is_unknown() {
    skip_unless!(has_corosync());
    let cases = [(SECOND_LINK, "unknown", "link 1 carries packets of full size")];
    for setting in ["totem.link_mode=active", "totem.interface.0.knet_link_priority=0"] {
        assert_verdicts(&mut lone_node(&format!("{STOCK}; {setting}")), &cases);
    }
    // Among links of one priority, the lowest number wins.
    let only_link_2 = format!("{STOCK}; totem.interface.0.knet_link_priority=0; {LINK_2}");
    assert_verdicts(&mut lone_node(&only_link_2), &cases);
}

#[test]
fn link_that_is_added_behind_a_broken_one_is_unknown() {
    skip_unless!(has_corosync());
    let pair = &mut Pair::start(&format!("{STOCK}; {LINK_2}"));
    pair.node(1).wait_until("link 2 is up", || pair.node(1).stderr().contains("link: 2 is up"));
    assert_verdicts(pair, &[(SECOND_LINK, "safe", "")]);
    pair.run(1, "ip route add blackhole 10.9.8.2");
    pair.node(1).wait_until("link 0 is down", || pair.node(1).stderr().contains("link: 0 is down"));
    pair.wait_until_joined();
    assert_verdicts(pair, &[(SECOND_LINK, "unknown", "link 1 carries packets of full size")]);
}

#[test]
fn removed_user_is_unknown() {
    skip_unless!(has_corosync());
    let mut pair = lone_node(&format!("{STOCK}; uidgid.uid=nobody"));
    let cases = [
        ("uidgid.gid=1234", "safe", ""),
        ("uidgid.uid=65534", "safe", ""),
        ("uidgid.uid=", "unknown", "needs `uidgid` for uid 65534"),
        ("uidgid.uid=daemon", "unknown", "needs `uidgid` for uid 65534"),
    ];
    assert_verdicts(&mut pair, &cases);
    pair.run(
        1,
        "mkdir $NODE/uidgid.d && printf 'uidgid {\nuid: nobody\n}\n' >$NODE/uidgid.d/moved",
    );
    assert_verdicts(&mut pair, &[("uidgid.uid=", "safe", "")]);
}

/// Runs with node 1, which holds an idle token, and with node 2.
#[test]
fn safe_edits_at_the_ends_of_their_ranges_keep_the_ring_on_one_node_alone() {
    skip_unless!(has_corosync());
    let pings = |interval, timeout| {
        format!(
            "totem.interface.0.knet_ping_interval={interval}; \
             totem.interface.0.knet_ping_timeout={timeout}"
        )
    };
    let mut pair = Pair::start(&format!("{STOCK}; totem.token=1999; {}", pings(250, 1000)));
    for (node, edits) in [
        (1, "totem.token=1000"),
        (2, "totem.token=1000"),
        (1, "totem.token=1999; totem.consensus=2398"),
        (2, "totem.token=1999"),
        (2, &format!("totem.token=1000; {}", pings(1, 501))),
        (1, &format!("totem.consensus=4795; {}", pings(750, 1999))),
        (2, &format!("logging.debug=trace; totem.cluster_uuid=1; {SECOND_LINK}")),
    ] {
        assert_harmless(&mut pair, node, edits);
    }
    pair.edit(1, "totem.token=8000; totem.consensus=");
    assert_verdict(&pair.dry_run(1), "unknown", "Check that every node gets this value");
    assert!(pair.reload(1));
    pair.node(2).wait_until("the ring breaks", || has_fault(&pair, 2));
    pair.edit(1, "totem.token=1999");
    assert!(pair.reload(1));
    pair.wait_until_joined();
    assert!(pair.doctor(2).says("history", "the members' timeouts differ"));
}

#[test]
fn derived_pings_at_the_ends_of_their_range_keep_the_link() {
    skip_unless!(has_corosync());
    let mut pair = Pair::start(&format!("{STOCK}; totem.token=2000"));
    // The pings follow the token timeout in the next reload.
    for (node, edits) in [(1, "totem.token=3000"), (1, ""), (1, "totem.token=2000"), (1, "")] {
        assert_harmless(&mut pair, node, edits);
    }
}

#[track_caller]
fn assert_harmless(pair: &mut Pair, node: usize, edits: Edits<'_>) {
    pair.edit(node, edits);
    assert_verdict(&pair.dry_run(node), "safe", "");
    pair.run(node, "quorate reload --timeout 1min");
    sleep(OBSERVATION);
    assert!(!has_fault(pair, 1) && !has_fault(pair, 2), "after {edits} on node {node}");
}

fn has_fault(pair: &Pair, node: usize) -> bool {
    let log = pair.node(node).stderr();
    log.contains("A processor failed") || log.contains("link: 0 is down")
}

#[test]
fn file_that_corosync_has_not_tested_is_unknown() {
    skip_unless!(available(&["corosync", "setpriv"]));
    let mut pair = lone_node(&format!("{STOCK}; uidgid.uid=65534"));
    pair.edit(1, "logging.to_logfile=yes; logging.logfile=/run/node/lost/log");
    assert_verdict(&pair.dry_run(1), "risky", "would not start");
    let line = "cp $(command -v quorate) $NODE && setpriv --reuid 65534 --regid 65534 --clear-groups \
        $NODE/quorate reload --dry-run --json --timeout 1min --config $NODE/corosync.conf";
    let report = json_lines(&pair.run(1, line)).remove(0);
    assert_verdict(&report, "unknown", "would start with this file: `corosync -t` needs root");
}

#[test]
fn new_mode_of_the_key_is_only_a_note() {
    skip_unless!(has_corosync());
    let pair = lone_node(ENCRYPTED);
    pair.run(1, "chmod 400 $NODE/authkey");
    let report = pair.doctor(1);
    assert!(report.says("config", "the key is not checked"), "{report:?}");
    assert!(!report.problems().contains(&"config"), "{report:?}");
    assert_verdict(&pair.dry_run(1), "unknown", "whether the key changes");
}

#[test]
fn proxmox_copies_only_a_file_with_a_new_version_and_no_key() {
    skip_unless!(available(&["corosync", "unshare"]));
    let mut pair = lone_node(&format!("{STOCK}; {ENCRYPTED}; totem.config_version=1"));
    let install = "mkdir -p $NODE/etc/pve && cp $NODE/corosync.conf $NODE/etc/pve";
    let run = |pair: &Pair, words: &str| {
        let mount = "mount -t overlay none -o lowerdir=$NODE/etc:/etc /etc";
        pair.output(
            1,
            &format!("unshare -m sh -c \"{mount} && quorate {words} --json --timeout 1min\""),
        )
    };
    let dry_run = |pair: &Pair| -> Value { json_lines(&run(pair, "reload --dry-run")).remove(0) };
    let doctor = |pair: &Pair| Report::of(&run(pair, "doctor"));
    pair.run(1, install);
    assert_verdict(&dry_run(&pair), "safe", "");
    assert!(!doctor(&pair).says("config", "/etc/pve"));

    pair.run(1, "sed -i 's/^totem {/&\\ntoken: 4000/' $NODE/etc/pve/corosync.conf");
    assert_verdict(&dry_run(&pair), "unknown", "only with a higher `config_version`");
    assert!(doctor(&pair).says("config", "/etc/pve/corosync.conf differs"));

    pair.edit(1, "totem.config_version=2; logging.debug=on");
    pair.run(1, install);
    let unknown = dry_run(&pair)["unknown"].to_string();
    assert!(unknown.contains("Proxmox VE copies") && !unknown.contains("all of them"), "{unknown}");

    fs::write(pair.directory(1).join("authkey"), [9; 256]).unwrap();
    let report = doctor(&pair);
    assert!(report.has_problem("config", "reload: copy the key to all nodes"), "{report:?}");
}

#[test]
fn advice_names_addresses_and_follows_the_order_of_the_report() {
    skip_unless!(has_corosync());
    with_own_hosts(|set_hosts| {
        set_hosts("10.9.8.2 a2\n");
        let mut pair = lone_node("nodelist.node.1.ring0_addr=a2");
        let report = pair.doctor(1);
        for words in ["(n2, a2, 10.9.8.2)", "-s 1472 10.9.8.2`", "`getent ahosts a2`"] {
            assert!(report.has_problem("nodes", words), "{report:?}");
        }

        pair.edit(1, "totem.hold=10");
        assert!(!pair.reload(1));
        let report = pair.doctor(1);
        assert!(report.text("config").contains("would not start"), "{report:?}");
        assert!(report.has_problem("config", "corosync.conf as described above"), "{report:?}");

        pair.edit(1, "totem.hold=");
        assert!(pair.reload(1));
        pair.edit(1, "nodelist.node.1.ring0_addr=10.9.8.7");
        let report = pair.doctor(1);
        assert!(report.has_problem("config", "second reload, start corosync on n2"), "{report:?}");
    });
}
