//! The checks of what the client assumes about stops, evictions and changes of role.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use quorate_codec::confd_ha::{
    ErrorCode, HaEventType, HaState, Order, OrderNumber, Refusal, Status,
};
use quorate_fixtures::confd::{FakeConfd, Quirk, Reaction, StartPhase};
use quorate_fixtures::live::wait_until;
use quorate_tests::process::{Running, json_lines, stderr};
use quorate_tests::runtime;
use serde_json::Value;

use super::front::{Admission, Habits, Socket};
use super::scratch::{LONG_TICK, Pair, SHORT_TICK, Scratch, WAIT, concurrently, totals};

const CHECKS: [&str; 8] = [
    "eviction",
    "restart-reconnect",
    "restart-lost",
    "join-status",
    "join-events",
    "repeated-join",
    "promotion",
    "status-order",
];

/// Long enough for a check to tell a copy's stages apart on a busy machine.
const LONG_COPY: Duration = Duration::from_secs(5);

/// Long enough for a status inside the copy on a busy machine.
const OBSERVABLE_COPY: Duration = Duration::from_secs(2);

/// Runs the checks, and returns their lines in that order. The daemons must be reset afterwards.
fn run(pair: &Pair, checks: &[&str]) -> Vec<Value> {
    let words = format!("--timeout {WAIT} --wait {WAIT} --only {}", checks.join(","));
    let output = pair.command(&words).output().unwrap();
    let mut lines = json_lines(&output);
    lines.retain(|line| line["check"].is_string());
    assert_eq!(lines.len(), checks.len(), "{}", stderr(&output));
    lines.sort_by_key(|line| checks.iter().position(|check| line["check"] == *check));
    let count = |result: &str| lines.iter().filter(|line| line["result"] == result).count();
    let is_ok = count("passed") > 0 && count("passed") + count("skipped") == lines.len();
    assert_eq!(output.status.success(), is_ok);
    assert_is_reset(pair);
    lines
}

fn assert_is_reset(pair: &Pair) {
    pair.assert_clean();
    assert_eq!(pair.daemons[0].fake.start_phase(), StartPhase::Two);
}

/// Asserts that `check` fails with this detail, and that `others` pass after it.
fn assert_fails_before(pair: &Pair, check: &str, detail: &str, others: &[&str]) -> String {
    let lines = run(pair, &[&[check], others].concat());
    let found = lines[0]["detail"].to_string();
    assert!(lines[0]["result"] == "failed" && found.contains(detail), "{}", lines[0]);
    for line in &lines[1..] {
        assert_eq!(line["result"], "passed", "after {check}: {line}");
    }
    found
}

/// Asserts that `check` is the only one of these checks that fails.
fn assert_only_failure(pair: &Pair, check: &str, detail: &str) -> String {
    pair.daemons[1].fake.set_sync_delay(OBSERVABLE_COPY);
    let others: Vec<_> = CHECKS.into_iter().filter(|other| *other != check).collect();
    assert_fails_before(pair, check, detail, &others)
}

/// Returns the seconds that a detail gives after these words.
fn seconds_after(detail: &str, words: &str) -> f64 {
    let (_, rest) = detail.split_once(words).expect(detail);
    rest.split_whitespace().next().unwrap().parse().expect(detail)
}

#[test]
#[ignore = "slow"]
fn each_quirk_fails_only_its_check() {
    let shows = Quirk::StatusDuringJoin;
    let cases = [
        (
            Quirk::EvictionClosesEvents,
            "eviction",
            "its event sockets too, so the evicted client took",
        ),
        (shows(HaState::Primary), "join-status", "was held, the status said primary"),
        (shows(HaState::Secondary), "join-status", "was held, the status said secondary"),
        (Quirk::SecondaryDuringCopy, "join-status", "before the copy ended"),
        (Quirk::JoinDelaysStatus, "join-status", "was held, the status got no answer"),
        (Quirk::RepeatedJoinIsSilent, "repeated-join", "got no BESECONDARY_RESULT"),
        (Quirk::JoinReportsLeaving, "join-events", "NOPRIMARY when a secondary joined"),
        (Quirk::PromotionLosesPrimary, "promotion", "NOPRIMARY when it had sent IS_PRIMARY"),
    ];
    concurrently(cases, |(quirk, check, detail)| {
        assert_only_failure(&Pair::restarting(Some(quirk), Habits::default()), check, detail);
    });
}

#[test]
#[ignore = "slow"]
fn each_slow_stop_or_start_fails_its_check() {
    let late_listener = Habits::closing_late(Socket::Listener);
    thread::scope(|scope| {
        scope.spawn(|| {
            let pair = Pair::restarting(None, Habits::closing_late(Socket::Events));
            let detail = assert_only_failure(&pair, "restart-reconnect", "outlasted the HA socket");
            let event_socket = seconds_after(&detail, "an event socket closed at");
            assert!(event_socket > seconds_after(&detail, "the listener at"), "{detail}");
        });
        scope.spawn(|| {
            let pair = Pair::restarting(None, late_listener);
            let detail = assert_only_failure(&pair, "restart-lost", "still took connections");
            let event_socket = seconds_after(&detail, "an event socket closed at");
            assert!(event_socket < seconds_after(&detail, "the listener at"), "{detail}");
        });
        let drops_ha = Admission::CloseHaAfterHandshake;
        let detail = "accepted an HA socket and then closed it";
        scope.spawn(move || {
            let pair = Pair::restarting(None, Habits::starting(drops_ha));
            assert_only_failure(&pair, "restart-reconnect", detail);
        });
        let pair = Pair::restarting(None, Habits { stopping: drops_ha, ..late_listener });
        assert_fails_before(&pair, "restart-reconnect", detail, &["be-secondary"]);
    });
}

#[test]
#[ignore = "slow"]
fn daemon_that_is_merely_different_passes() {
    let cases = [
        // The longest backoff is 5 s by default.
        Habits { down: Duration::from_secs(7), ..Habits::default() },
        Habits::closing_late(Socket::Ha),
        Habits::starting(Admission::Close),
        Habits::starting(Admission::Hold),
        Habits::starting(Admission::Ignore),
    ];
    concurrently(cases, |habits| {
        let pair = Pair::restarting(None, habits);
        pair.daemons[1].fake.set_sync_delay(OBSERVABLE_COPY);
        let lines = run(&pair, &CHECKS);
        assert!(lines.iter().all(|line| line["result"] == "passed"), "{habits:?}: {lines:#?}");
        if habits.closes[2].1 == Socket::Ha {
            let detail = lines[1]["detail"].to_string();
            assert!(seconds_after(&detail, "an event socket closed at") < 0.0, "{detail}");
        }
    });
}

/// Calls `during` with `true` when daemon 2 begins a long copy, and with `false` when that ends.
fn during_copy(pair: &Pair, during: impl Fn(&FakeConfd, bool) + Send + 'static) {
    let [one, two] = pair.daemons.each_ref().map(|daemon| Arc::clone(&daemon.fake));
    two.set_sync_delay(LONG_COPY);
    thread::spawn(move || {
        runtime::block_on(one.wait_for_status(|status| !status.nodes.is_empty()));
        during(&two, true);
        let ended = async {
            let secondary = two.wait_for_status(|status| status.state == HaState::Secondary);
            tokio::select! {
                () = secondary => {}
                () = one.wait_for_status(|status| status.nodes.is_empty()) => {}
            }
        };
        runtime::block_on(ended);
        during(&two, false);
    });
}

#[test]
#[ignore = "slow"]
fn status_is_checked_during_the_copy_too() {
    let cases = [
        (Some(HaState::Primary), "during the copy, the status said primary"),
        (Some(HaState::Secondary), "before the copy ended"),
        (None, "for the copy to end"),
    ];
    concurrently(cases, |(shown, detail)| {
        let pair = Pair::restarting(None, Habits::default());
        during_copy(&pair, move |fake, is_copying| match shown {
            Some(role) => fake.report(is_copying.then(|| Status::new(role, Vec::new()))),
            None => fake.hold_orders(is_copying),
        });
        assert_fails_before(&pair, "join-status", detail, &["be-primary"]);
    });
    let pair = Pair::restarting(None, Habits::default());
    pair.daemons[1].fake.set_sync_delay(LONG_COPY);
    let line = run(&pair, &["join-status"]).remove(0);
    let is_checked = line["detail"].to_string().contains("answers during a copy");
    assert!(line["result"] == "passed" && is_checked, "{line}");
}

#[test]
#[ignore = "slow"]
fn copy_without_an_answer_inside_it_is_skipped_like_any_other_check() {
    let short = Duration::from_millis(5);
    let cases = [(None, short), (Some(Quirk::SecondaryDuringCopy), Duration::ZERO)];
    concurrently(cases, |(quirk, copy)| {
        let pair = Pair::restarting(quirk, Habits::default());
        pair.daemons[1].fake.set_sync_delay(copy);
        let mut command = pair.bare("--overwrite-databases --only join-status,be-primary");
        for name in ["write", "pause", "resume"] {
            command.args([format!("--{name}"), pair.script(name)]);
        }
        let totals = totals(command.env("PATH", "/usr/bin:/bin"));
        assert_eq!([&totals["passed"], &totals["skipped"]], [1, 1]);
    });

    // Each status takes longer than the copy, but too short a time to fail.
    let pair = Pair::restarting(None, Habits::default());
    let fake = &pair.daemons[1].fake;
    fake.set_sync_delay(Duration::from_millis(250));
    fake.react_always(OrderNumber::Status, Some(Reaction::Delay(Duration::from_millis(400))));
    pair.assert_finds("join-status", "skipped", "repeat the check with a large database");
}

#[test]
#[ignore = "slow"]
fn nothing_is_paused_after_a_restart() {
    concurrently(["", "--only start-roles,silent-primary,restart-lost,join-status"], |only| {
        let tick = Duration::from_secs(SHORT_TICK);
        let daemons = [(); 2].map(|()| Scratch::start(None, tick, Some(Habits::default())));
        let pair = Pair { daemons, tick };
        let directory = tempfile::tempdir().unwrap();
        // Like a pid file that a restart does not rewrite.
        let restarted = directory.path().join("restarted").display().to_string();
        let mut command = pair.bare(&format!("--overwrite-databases {only}"));
        command.env("PATH", "/usr/bin:/bin");
        for name in ["write", "verify", "pause", "resume", "restart", "start-phase2"] {
            let before = match name {
                "restart" => format!("touch {restarted}"),
                "pause" | "resume" => format!("test ! -e {restarted}"),
                _ => "true".into(),
            };
            command.args([format!("--{name}"), format!("{before} && {}", pair.script(name))]);
        }
        // Only a short copy can skip a check.
        assert!(totals(&mut command)["skipped"].as_u64() <= Some(1));
    });
}

#[test]
#[ignore = "slow"]
fn short_wait_does_not_count_the_time_that_the_client_takes() {
    thread::scope(|scope| {
        scope.spawn(|| {
            let pair = Pair::new(None, LONG_TICK);
            let mut command = pair.command("--wait 1 --only eviction,new-controller");
            assert_eq!(totals(&mut command)["passed"], 2);
        });
        // The daemon never answers one attempt, which lasts longer than ten times --wait.
        let pair = Pair::restarting(None, Habits::starting(Admission::Ignore));
        let mut command = pair.command("--wait 1.5 --timeout 25 --only restart-reconnect");
        assert_eq!(totals(&mut command)["passed"], 1);
    });
}

#[test]
#[ignore = "slow"]
fn stop_that_looks_like_an_eviction_is_inconclusive_behind_the_recorder() {
    let pair = Pair::restarting(None, Habits::closing_late(Socket::Listener));
    let file = tempfile::NamedTempFile::new().unwrap();
    let words = format!("restart-lost --record {}", file.path().display());
    pair.assert_finds(&words, "inconclusive", "repeat the check without --record");
}

#[test]
#[ignore = "slow"]
fn late_or_missing_reports_fail_their_checks() {
    let next = &["be-secondary"];
    thread::scope(|scope| {
        scope.spawn(|| {
            let omits = Quirk::OmitsEvent(HaEventType::IsPrimary);
            let pair = Pair::restarting(Some(omits), Habits::default());
            assert_fails_before(&pair, "promotion", "daemon 2 sent no HA_INFO_IS_PRIMARY", next);
        });
        let pair = Pair::restarting(None, Habits::default());
        let fake = &pair.daemons[0].fake;
        fake.report(Some(Status::new(HaState::None, Vec::new())));
        scope.spawn({
            let fake = Arc::clone(fake);
            move || {
                // Only the first status after the promotion lags.
                wait_until("a status follows be-primary", || {
                    fake.orders()
                        .iter()
                        .skip_while(|order| !matches!(order, Order::BePrimary(_)))
                        .count()
                        > 2
                });
                fake.report(None);
            }
        });
        assert_fails_before(&pair, "status-order", "to be-primary, the status said none", next);
    });
}

#[test]
#[ignore = "slow"]
fn join_of_a_primary_is_checked_even_if_a_secondary_cannot_change_its_id() {
    let cases = [
        (None, "skipped", "unknown for a secondary"),
        (Some(Quirk::JoinReportsLeaving), "failed", "IS_NONE when a primary joined"),
    ];
    concurrently(cases, |(quirk, result, detail)| {
        let pair = Pair::restarting(quirk, Habits::default());
        let refusal = Reaction::Refuse(Refusal::new(ErrorCode::BadState));
        for reaction in [Reaction::Delay(Duration::ZERO), refusal] {
            pair.daemons[1].fake.react(OrderNumber::BeSecondary, reaction);
        }
        let line = run(&pair, &["join-events"]).remove(0);
        assert!(line["result"] == result && line["detail"].to_string().contains(detail), "{line}");
    });
}

#[test]
#[ignore = "slow"]
fn broken_shell_commands_make_the_checks_inconclusive() {
    let cases = [
        ("restart-lost --restart true", "did not stop daemon 1"),
        ("restart-reconnect --restart false", "--restart failed"),
        ("join-status --pause true --resume true", "check --pause"),
    ];
    concurrently(cases, |(words, detail)| {
        let pair = Pair::restarting(None, Habits::default());
        pair.assert_finds(words, "inconclusive", detail);
        assert_is_reset(&pair);
    });
    let pair = Pair::restarting(None, Habits::default());
    let refusal = Reaction::Refuse(Refusal::new(ErrorCode::HaConnect));
    pair.daemons[1].fake.react(OrderNumber::BeSecondary, refusal);
    pair.assert_finds("join-status", "inconclusive", "the join failed");
}

#[test]
#[ignore = "slow"]
fn interrupted_checks_reset_the_daemons() {
    // Each shell command prints a line. The second one of join-status is --pause.
    let cases =
        [("restart-reconnect", 1), ("restart-lost", 1), ("start-read-only", 2), ("join-status", 2)];
    concurrently(cases, |(check, commands)| {
        let pair = Pair::restarting(None, Habits::default());
        let restart = format!("{} && sleep 3 && {}", pair.script("stop"), pair.script("start"));
        let mut command = pair.bare(&format!("--overwrite-databases --only {check}"));
        command.env("PATH", "/usr/bin:/bin").args(["--restart", &restart]);
        for name in ["write", "pause", "resume", "start-phase2"] {
            command.args([format!("--{name}"), pair.script(name)]);
        }
        let mut running = Running::start_with_stderr(&mut command);
        assert!(running.stderr_line().unwrap().contains("takes the daemon's HA socket"));
        for _ in 0..commands {
            assert_eq!(running.stderr_line().as_deref(), Some("private"));
        }
        running.terminate();
        if check != "join-status" {
            let mut lines = std::iter::from_fn(|| running.stderr_line());
            assert!(lines.any(|line| line.contains("waiting for --restart")), "{check}");
        }
        assert_eq!(running.wait(), Some(1));
        assert_is_reset(&pair);
    });
}
