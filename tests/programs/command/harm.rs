//! The command warns before it can stop a cluster or split it, and `doctor` reports the latter.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, TieBreaker, WaitForAll};
use quorate_fixtures::live::{available, wait_until};

use crate::command::doctor::Report;
use crate::command::exporter_process::Exporter;
use crate::command::notify::Fake;
use crate::command::process::{complaint, quorate, service};

/// Runs the command on a terminal of 80 columns. Returns its exit status and what the terminal shows.
pub(crate) fn on_terminal(words: &str, typed: &str) -> (Option<i32>, String) {
    let line = format!("stty cols 80 rows 24; {} {words}", quorate_tests::program("quorate"));
    let mut script = Command::new("script");
    script.args(["-qec", &line, "/dev/null"]).env("TERM", "xterm").env("SHELL", "/bin/sh");
    script.env_remove("NO_COLOR").stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut script = script.spawn().unwrap();
    let mut keyboard = script.stdin.take().unwrap();
    keyboard.write_all(typed.as_bytes()).unwrap();
    let output = script.wait_with_output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap().replace('\r', ""))
}

#[test]
fn scripts_join_groups_of_cluster_software_with_a_warning() {
    let fake = Fake::start(&service("harm-script"));
    for (group, harm) in [
        (r"pve_dcdb_v1\x00", "/etc/pve"),
        (r"pve_kvstore_v1\x00", "Proxmox"),
        (r"crmd\x00", "Pacemaker"),
        (r"stonith-ng\x00", "fenced"),
        (r"dlm:ls:gfs\x00", "GFS2"),
        ("cibola", ""),
    ] {
        let output = fake.output(&format!("cpg send {group} hello --json"));
        assert_eq!(output.stdout, b"{\"ok\":true,\"sent\":1}\n", "{output:?}");
        let warning = complaint(&output);
        assert!(warning.contains(harm) && warning.is_empty() == harm.is_empty(), "{output:?}");
    }
    assert!(complaint(&fake.output("cpg listen dlm:controld --seconds 0")).contains("warning"));
    for words in ["cpg listen --help", "cpg send --help"] {
        let help = String::from_utf8(quorate(words).output().unwrap().stdout).unwrap();
        assert!(help.contains("/etc/pve"), "{help}");
    }
}

#[test]
fn a_terminal_is_asked_before_joining() {
    if !available(&["script"]) {
        return;
    }
    let service = service("harm-terminal");
    let _fake = Fake::start(&service);
    for (words, typed, status, asks) in [
        ("listen pve_dcdb_v1", "\n", 1, true),
        ("send pve_dcdb_v1 hello", "n\n", 1, true),
        ("send pve_dcdb_v1 hello", "y\n", 0, true),
        ("send pve_dcdb_v1 hello --yes", "", 0, false),
        ("send mine hello", "", 0, false),
    ] {
        let (exit, shown) = on_terminal(&format!("cpg {words} --service {service}"), typed);
        assert_eq!((exit, shown.contains("Really join")), (Some(status), asks), "{words}: {shown}");
    }
}

#[test]
fn a_minority_that_is_forced_to_be_quorate() {
    for (name, words) in [("expected", "votes set-expected 1"), ("votes", "votes set n1 3")] {
        let service = service(&format!("harm-{name}"));
        let fake = Fake::start(&service);
        assert_eq!(complaint(&fake.output("votes set-expected 3")), "");
        fake.cluster.partition(&[vec![1], vec![2, 3]]).unwrap();
        let forced = fake.output(words);
        assert!(
            forced.status.success() && complaint(&forced).contains("split brain"),
            "{forced:?}"
        );
        wait_until(words, || Report::of_fake(&service).has_problem("quorum", "may be quorate too"));
        assert_eq!(fake.output("doctor --nagios").status.code(), Some(2));
        if name == "expected" {
            assert!(Report::of_fake(&service).has_problem("expected_votes", "two partitions"));
            let metrics = Exporter::start(&format!("--service {service} --timeout 1min")).scrape();
            assert_eq!(metrics.value("quorate_quorum_too_low", &[]), Some(1.0));
        }
        fake.cluster.merge();
        wait_until("the nodes have joined", || Report::of_fake(&service).exit == Some(0));
    }
}

#[test]
fn expected_votes_in_the_configuration() {
    for (index, (config, is_problem)) in [
        (Config::new([1, 2]).expected_votes(1), true),
        (Config::new([1, 2]).expected_votes(1).two_node(), true),
        (Config::new(1..=4).expected_votes(3), true),
        // The quorum of 301 does not fit into 8 bits.
        (Config::new([1, 2]).node_votes(1, 300).node_votes(2, 300), true),
        (Config::new([1, 2]).node_votes(1, 254).node_votes(2, 255), false),
        (Config::new([1, 2]).expected_votes(2).two_node(), false),
        (Config::new(1..=3).expected_votes(2), false),
        (Config::new(1..=4).node_votes(1, 3), false),
    ]
    .into_iter()
    .enumerate()
    {
        let service = service(&format!("harm-configured-{index}"));
        let _fake = Fake::with(&service, config);
        let report = Report::of_fake(&service);
        report.assert(is_problem.into(), if is_problem { &["expected_votes"] } else { &[] });
        assert!(!is_problem || !report.with_verdict("note").contains(&"two_nodes"));
    }
}

#[test]
fn last_man_standing_is_named_and_not_undone() {
    for (wait, problems) in
        [(WaitForAll::Yes, &["nodes"; 3][..]), (WaitForAll::No, &["quorum", "expected_votes"])]
    {
        let service = service(&format!("harm-lms-{wait:?}"));
        let config = Config::new(1..=5).last_man_standing(Duration::from_millis(10));
        let fake = Fake::with(&service, config.wait_for_all(wait));
        for left in [4, 3, 2] {
            fake.cluster.crash(left + 1).unwrap();
            let expected = format!("Expected votes:   {left}");
            wait_until(&expected, || fake.text("status").contains(&expected));
        }
        let report = Report::of_fake(&service);
        assert!(report.problems().starts_with(problems), "{:?}", report.problems());
        let text = report.text("expected_votes");
        assert!(text.contains("`last_man_standing`") && !text.contains("set-expected"), "{text}");
        (3..=5).for_each(|node| fake.cluster.join(node).unwrap());
        wait_until("the nodes have joined", || Report::of_fake(&service).exit == Some(0));
    }
}

#[test]
fn a_tie_breaker_decides() {
    let service = service("harm-tie");
    let fake = Fake::with(&service, Config::new(1..=4).auto_tie_breaker(TieBreaker::Lowest));
    fake.cluster.partition(&[vec![1, 2], vec![3, 4]]).unwrap();
    let report = Report::of_fake(&service);
    report.assert(1, &["nodes", "nodes"]);
    assert!(report.text("quorum").contains("suffices by `auto_tie_breaker`"));
    let nagios = String::from_utf8(fake.output("doctor --nagios").stdout).unwrap();
    assert!(nagios.contains(" votes=2;;2:;0;4\n"), "{nagios}");
}
