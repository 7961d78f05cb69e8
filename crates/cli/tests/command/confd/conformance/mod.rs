//! `confd conformance` against fakes that keep or break each assumption.

mod assumptions;
mod front;
mod remedies;
mod scratch;

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::process::Command;
use std::thread;
use std::time::Duration;

use quorate_codec::confd_ha::{ErrorCode, HaEventType, Order, OrderNumber, Refusal};
use quorate_fixtures::captures::Recording;
use quorate_fixtures::confd::{Quirk, Reaction, StartPhase};
use quorate_tests::process::{Running, json_lines, stderr};
use serde_json::{Value, json};

use self::scratch::{LONG_TICK, Pair, SHORT_TICK, Scratch, WAIT, concurrently, totals};

#[test]
fn the_fake_passes_and_checks_without_their_commands_are_skipped() {
    let pair = Pair::new(None, LONG_TICK);
    let output = pair.bare("--overwrite-databases").output().unwrap();
    let expected = json!({
        "ok": false, "decisive": "skipped", "passed": 20, "failed": 0, "inconclusive": 0, "skipped": 12
    });
    assert_eq!((json_lines(&output).pop(), output.status.code()), (Some(expected), Some(1)));
    let writes =
        "--only secondary-writes,replication,read-only,read-only-replication,read-only-roles";
    assert_eq!(totals(&mut pair.command(writes))["passed"], 5);
    pair.assert_clean();
    let nothing = pair.bare("--overwrite-databases --only silent-secondary").output().unwrap();
    assert_eq!(nothing.status.code(), Some(1));
}

#[test]
fn recording_covers_both_daemons_and_omits_the_token() {
    let pair = Pair::new(None, LONG_TICK);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
    let checks = "be-secondary,be-secondary-reconnect,wrong-token,new-controller,start-read-only";
    let words = format!("--only {checks} --record {}", file.path().display());
    assert_eq!(totals(&mut pair.command(&words))["passed"], 5);

    assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains(r#""daemon":1"#) && text.contains(r#""daemon":2"#));
    assert!(!text.contains("127.") && !text.contains(&hex::encode("private")));
    let decoded = Recording::load(&file).unwrap().decode().unwrap();
    for name in ["be-primary", "be-secondary", "ha_info", "status_reply", "frame"] {
        assert!(decoded.iter().any(|decoded| decoded.message().name == name), "{name}");
    }
}

#[test]
fn decisive_check_is_required_unless_excluded() {
    let pair = Pair::new(None, LONG_TICK);
    let only = |checks| pair.bare(&format!("--overwrite-databases --only {checks}"));
    assert_eq!(totals(&mut only("be-primary,replication"))["decisive"], "excluded");
    let output = only("be-primary,silent-secondary").output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(json_lines(&output).pop().unwrap()["passed"], 1);
}

#[test]
#[ignore = "slow"]
fn start_phase_checks_pass_and_detect_a_broken_restart() {
    let pair = Pair::new(None, LONG_TICK);
    assert_eq!(totals(&mut pair.command("--only start-roles,start-read-only"))["passed"], 2);
    pair.assert_clean();
    pair.assert_finds("start-roles --restart true", "inconclusive", "did not stop daemon 1");
    pair.assert_finds("start-roles --restart false", "inconclusive", "--restart failed");
    let has_started =
        || pair.daemons.iter().all(|daemon| daemon.fake.start_phase() == StartPhase::Two);
    assert!(has_started());

    let mut stuck = pair.bare(&format!("--overwrite-databases --wait {WAIT} --only start-roles"));
    stuck.env("PATH", "/usr/bin:/bin").args(["--restart", &pair.script("restart-to-phase0")]);
    let output = stuck.args(["--start-phase2", &pair.script("start-phase2")]).output().unwrap();
    let line = &json_lines(&output)[2];
    assert!(
        line["result"] == "failed" && line["detail"].to_string().contains("BADSTATE"),
        "{line}"
    );
    assert!(has_started(), "the cleanup completes the start");
    pair.assert_clean();
}

#[test]
#[ignore = "slow"]
fn silence_checks_pass_and_detect_quirks() {
    let passes = |check| {
        let pair = Pair::new(None, SHORT_TICK);
        assert_eq!(totals(&mut pair.command(&format!("--only {check}")))["passed"], 1);
        pair.assert_clean();
    };
    let fails = |quirk, check, detail| {
        Pair::new(Some(quirk), SHORT_TICK).assert_finds(check, "failed", detail);
    };
    thread::scope(|scope| {
        scope.spawn(|| passes("silent-primary"));
        scope.spawn(|| passes("silent-secondary"));
        scope.spawn(|| fails(Quirk::AsyncReplication, "silent-secondary", "the commit succeeded"));
        scope.spawn(|| fails(Quirk::StaysSecondary, "silent-primary", "not none"));
        scope.spawn(|| {
            let impatient =
                Pair { tick: Duration::from_secs(LONG_TICK), ..Pair::new(None, SHORT_TICK) };
            impatient.assert_finds("silent-secondary", "failed", "the commit succeeded");
        });
        let pair = Pair { tick: Duration::from_secs(2), ..Pair::new(None, LONG_TICK) };
        pair.assert_finds("silent-secondary --pause true --resume true", "inconclusive", "--pause");
    });
}

#[test]
#[ignore = "slow"]
fn without_ticks_a_commit_waits_for_secondary_dead() {
    let check = "silent-secondary";
    thread::scope(|scope| {
        scope.spawn(|| {
            let pair = Pair::new(Some(Quirk::AsyncReplication), 0);
            pair.assert_finds(check, "failed", "before secondary-dead");
        });
        scope.spawn(|| {
            let ticking = Pair { tick: Duration::ZERO, ..Pair::new(None, SHORT_TICK) };
            ticking.assert_finds(&format!("{check} --wait 120"), "failed", "before secondary-dead");
        });
        scope.spawn(|| {
            let pair = Pair::new(None, 0);
            pair.daemons[0].fake.react_always(OrderNumber::SecondaryDead, Some(without_effect()));
            pair.assert_finds(check, "failed", "did not release");
        });
        let pair = Pair::new(None, 0);
        let totals =
            totals(&mut pair.command(&format!("--wait {WAIT} --only {check},silent-primary")));
        assert_eq!([&totals["passed"], &totals["skipped"]], [1, 1]);
        pair.assert_clean();
    });
}

/// Confirms an order and does nothing.
fn without_effect() -> Reaction {
    Reaction::Send(b"\0\0\0\x06\x83d\0\x02ok".to_vec())
}

#[test]
#[ignore = "slow"]
fn every_quirk_fails_its_check() {
    let omits = Quirk::OmitsEvent;
    let cases = [
        (omits(HaEventType::IsPrimary), "be-primary", "IS_PRIMARY"),
        (omits(HaEventType::SecondaryArrived), "be-secondary", "ARRIVED"),
        (omits(HaEventType::SecondaryInitialized), "be-secondary", "INITIALIZED"),
        (omits(HaEventType::BeSecondaryResult), "be-secondary-result", "RESULT"),
        (omits(HaEventType::SecondaryInitialized), "be-secondary-result", "INITIALIZED"),
        (Quirk::EarlyJoinResult, "be-secondary-result", "before SECONDARY_INITIALIZED"),
        (Quirk::SkipsCopy, "be-secondary-result", "the data were missing"),
        (omits(HaEventType::IsNone), "be-none", "IS_NONE"),
        (omits(HaEventType::SecondaryDied), "be-none", "DIED"),
        (omits(HaEventType::NoPrimary), "primary-lost", "NOPRIMARY"),
        (Quirk::StaysSecondary, "primary-lost", "not none"),
        (Quirk::RepeatedOrderDisconnects, "repeated-order", "peers"),
        (Quirk::IgnoresToken, "wrong-token", "admitted"),
        (Quirk::KeepsController, "new-controller", "stays connected"),
        (Quirk::ControllerResetsRole, "new-controller", "not primary"),
        (Quirk::IgnoresSyncSubscribers, "sync-event", "before the acknowledgement"),
        (Quirk::WritableSecondary, "secondary-writes", "accepted a write"),
        (Quirk::SkipsCopy, "replication", "not copied"),
        (Quirk::IgnoresReadOnly, "read-only", "accepted a write"),
        (Quirk::IgnoresReadOnly, "start-read-only", "accepted a write in phase 2"),
        (omits(HaEventType::SecondaryInitialized), "start-roles", "INITIALIZED"),
        (Quirk::RoleChangeClearsReadOnly, "read-only-roles", "after losing"),
        (Quirk::ReadOnlyStopsReplication, "read-only-replication", "missing"),
    ];
    concurrently(cases, |(quirk, check, detail)| {
        Pair::new(Some(quirk), LONG_TICK).assert_finds(check, "failed", detail);
    });
}

#[test]
fn wrong_token_may_be_refused_with_any_code_if_the_right_one_is_admitted() {
    let pair = Pair::new(None, LONG_TICK);
    let secondary = &pair.daemons[1].fake;
    let refusal = || Reaction::Refuse(Refusal::new(ErrorCode::HaConnect));
    let detail_of_a_pass = || {
        let output = pair.command("--only wrong-token").output().unwrap();
        let line = json_lines(&output).remove(2);
        assert!(output.status.success() && line["result"] == "passed", "{line}");
        pair.assert_clean();
        line["detail"].clone()
    };
    assert_eq!(detail_of_a_pass(), Value::Null);

    secondary.react(OrderNumber::BeSecondary, refusal());
    assert!(detail_of_a_pass().to_string().contains("CONFD_ERR_HA_CONNECT"));

    secondary.react_always(OrderNumber::BeSecondary, Some(refusal()));
    pair.assert_finds("wrong-token", "failed", "the right token");
}

#[test]
#[ignore = "slow"]
fn join_result_is_compared_with_the_end_of_the_copy() {
    let detail =
        |command: &mut Command| json_lines(&command.output().unwrap())[2]["detail"].clone();
    let pair = Pair::new(None, LONG_TICK);
    let checked = detail(&mut pair.command("--only be-secondary-result")).to_string();
    assert!(checked.contains("after SECONDARY_INITIALIZED; the data were there"), "{checked}");
    let unchecked = detail(&mut pair.bare("--overwrite-databases --only be-secondary-result"));
    assert!(unchecked.to_string().contains("a copy is not checked"), "{unchecked}");

    let early = Pair::new(Some(Quirk::EarlyJoinResult), LONG_TICK);
    early.daemons[1].fake.set_sync_delay(Duration::from_secs(WAIT / 2));
    early.assert_finds("be-secondary-result", "failed", "INITIALIZED; the data were missing");
}

#[test]
#[ignore = "slow"]
fn requests_without_effect_fail_their_checks() {
    let cases = [
        (0, Some(OrderNumber::BePrimary), "be-primary", "not primary"),
        (1, Some(OrderNumber::BeSecondary), "be-secondary", "not secondary"),
        (1, Some(OrderNumber::BeRelay), "be-relay", "is secondary"),
        (0, Some(OrderNumber::SecondaryDead), "secondary-dead", "peers"),
        (0, Some(OrderNumber::BeSecondary), "switchover", "not secondary"),
        (0, None, "heartbeat", "no heartbeat"),
    ];
    concurrently(cases, |(index, order, check, detail)| {
        let pair = Pair::new(None, LONG_TICK);
        match order {
            Some(order) => pair.daemons[index].fake.react_always(order, Some(without_effect())),
            None => pair.daemons[index].fake.hang(),
        }
        pair.assert_finds(check, "failed", detail);
    });
}

#[test]
#[ignore = "slow"]
fn join_lost_with_its_socket_fails_only_the_reconnect_check() {
    let pair = Pair::new(None, LONG_TICK);
    let slow = Reaction::Delay(Duration::from_secs(1));
    pair.daemons[1].fake.react_always(OrderNumber::BeSecondary, Some(slow));
    assert_eq!(totals(&mut pair.command("--only be-secondary-result"))["passed"], 1);
    pair.assert_finds("be-secondary-reconnect", "failed", "not secondary");
}

#[test]
fn a_refusal_is_reported_without_the_text_of_the_daemon() {
    let pair = Pair::new(None, LONG_TICK);
    let refusal = Refusal { code: ErrorCode::HaBind, reason: Some("private".into()) };
    pair.daemons[0].fake.react_always(OrderNumber::BePrimary, Some(Reaction::Refuse(refusal)));
    let output = pair.command("--only be-primary,be-none").output().unwrap();
    let lines = json_lines(&output);
    assert_eq!([&lines[2]["result"], &lines[3]["result"]], ["failed", "inconclusive"]);
    assert!(!String::from_utf8_lossy(&output.stdout).contains("private"));
    pair.daemons[0].fake.set_start_phase(StartPhase::Zero);
    pair.assert_finds("read-only-request", "failed", "BADSTATE");
}

#[test]
fn broken_shell_command_makes_a_check_inconclusive() {
    let pair = Pair::new(None, LONG_TICK);
    pair.assert_finds("read-only-roles --write false", "inconclusive", "--write failed");
    pair.assert_finds("read-only --write /nonexistent", "inconclusive", "127");
    pair.assert_finds("replication --verify true", "inconclusive", "cannot have");
}

#[test]
fn run_needs_consent_and_two_daemons_without_a_role() {
    let pair = Pair::new(None, LONG_TICK);
    let [one, two] = &pair.daemons;
    let refuses = |mut command: Command, code, reason| {
        let output = command.output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout) + stderr(&output);
        assert!(output.status.code() == Some(code) && text.contains(reason), "{output:?}");
    };
    refuses(pair.bare(""), 2, "--overwrite-databases");
    assert_eq!(one.fake.connections(), 0);
    let ip = one.control.ip();
    let twice = format!("--peer-addr {} --ha-address {ip} --peer-ha-address {ip}", one.ipc());
    refuses(one.confd(&format!("conformance --overwrite-databases {twice}")), 2, "same daemon");
    for (daemon, reason) in [(two, "daemon 2 is primary"), (one, "daemon 1 is primary")] {
        assert!(daemon.confd("be-primary n").output().unwrap().status.success());
        refuses(pair.command(""), 1, reason);
        assert_eq!(daemon.fake.orders().iter().filter(|order| **order != Order::Status).count(), 1);
    }
}

#[test]
fn an_interrupted_run_resumes_and_resets_the_daemons() {
    let pair = Pair::new(None, LONG_TICK);
    let mut running = Running::start_with_stderr(&mut pair.command("--only silent-primary"));
    assert!(running.stderr_line().unwrap().contains("conformance takes the daemon's HA socket"));
    assert_eq!(running.stderr_line().as_deref(), Some("private"), "the output of --pause");
    running.terminate();
    assert_eq!(running.wait(), Some(1));
    pair.assert_clean();
}

#[test]
fn read_only_needs_no_token() {
    let daemon = Scratch::start(None, Duration::ZERO, None);
    for (words, expected) in [("read-only on", true), ("read-only off", false)] {
        let output = daemon.confd(words).env_clear().output().unwrap();
        assert_eq!(json_lines(&output), [json!({ "order": "read-only", "ok": true })]);
        assert_eq!(daemon.fake.is_read_only(), expected);
    }
}
