//! The controller of version 0.1.1: its files, its reports, and clusters that mix it with today's.
//!
//! `controller.rs` and `reports.rs` are that release's files, unchanged.

mod controller;
mod reports;

use std::collections::BTreeSet;
use std::fs;
use std::panic::catch_unwind;
use std::path::PathBuf;

use quorate_tests::thorough::runs_slow_test;
use tokio::sync::watch;

use super::Error;
use super::cluster::{Cluster, SECOND, with_paused_clock};
use super::example::{Settings, State};
use super::record::{Record, RecordFile, Term};
use super::reports::{Facts, Report};
use super::trials::Trial;

const RECORD: &str =
    r#"{"promised":{"number":8,"primary":3},"synced":{"number":7,"primary":2},"copying":true}"#;

/// Returns the released controller with today's settings, and a function that reads its state.
pub(super) fn controller(
    settings: Settings,
    directory: PathBuf,
) -> (impl Future<Output = Result<(), Error>>, impl Fn() -> State) {
    let Settings { nodes, first, accept_term, corosync, confd, .. } = settings;
    let record = reports::RecordFile::in_directory(directory);
    let settings = controller::Settings { nodes, first, accept_term, record, corosync, confd };
    let (sender, state) = watch::channel(controller::State::Blocked("starting".to_owned()));
    let read_state = move || match state.borrow().clone() {
        controller::State::Primary => State::Primary,
        controller::State::Secondary { primary } => State::Secondary { primary },
        controller::State::Copying { primary } => State::Copying { primary },
        controller::State::Blocked(reason) => State::Blocked(reason),
    };
    (async { controller::run(settings, sender).await.map(drop) }, read_state)
}

fn record() -> Record {
    let promised = Term { number: 8, primary: 3 };
    let synced = Term { number: 7, primary: 2 };
    Record { promised, synced, copying: true, has_data: false }
}

#[test]
fn a_released_record_opens_whole_and_can_be_read_back() {
    let directory = tempfile::tempdir().unwrap();
    let old = reports::RecordFile::in_directory(directory.path());
    let new = RecordFile::in_directory(directory.path());
    let written = serde_json::from_str(RECORD).unwrap();
    old.update(|record| *record = written).unwrap();
    assert_eq!(fs::read_to_string(new.path()).unwrap(), RECORD);
    assert_eq!(new.check_database().unwrap(), record());

    new.update(|record| record.has_data = true).unwrap();
    assert_eq!(old.load().unwrap(), written);
}

#[test]
fn a_released_record_opens_after_an_editor_has_saved_it() {
    let directory = tempfile::tempdir().unwrap();
    let file = RecordFile::in_directory(directory.path());
    fs::write(file.path(), format!("\u{feff}{}\r\n", RECORD.replace(',', ",\r\n  "))).unwrap();
    assert_eq!(file.load().unwrap(), record());
}

#[test]
fn reports_are_understood_in_both_directions() {
    let running = format!(
        r#"{{"Running":{{"record":{RECORD},"is_primary":false,"following":true,"uninterrupted":true,"secondaries":[4]}}}}"#
    );
    let facts = Facts {
        record: record(),
        is_primary: false,
        following: true,
        uninterrupted: true,
        outlasted: BTreeSet::new(),
        cannot_join: false,
        secondaries: [4].into(),
    };
    for (json, report) in [
        (running.as_str(), Report::Running(facts)),
        (r#""Closed""#, Report::Closed),
        (r#""Unknown""#, Report::Unknown),
    ] {
        assert_eq!(serde_json::from_str::<Report>(json).unwrap(), report);
        let sent = serde_json::to_vec(&report).unwrap();
        let received: reports::Report = serde_json::from_slice(&sent).unwrap();
        assert_eq!(serde_json::to_string(&received).unwrap(), json);
    }
}

#[test]
fn a_rolling_upgrade_and_its_reversal_fail_over_at_every_stage() {
    if !runs_slow_test() {
        return;
    }
    with_paused_clock(async {
        let mut cluster = Cluster::in_sync("nodes 1 2 3", &[1, 2, 3]).await;
        for id in [3, 1, 2, 3, 1, 2] {
            let primary = cluster.primary().unwrap();
            if !cluster.released.remove(&id) {
                cluster.released.insert(id);
            }
            cluster.kill_controller(id).await;
            cluster.start_controller(id);
            assert_eq!(cluster.settle_complete().await, primary);

            cluster.power_off(primary).await;
            let successor = cluster.settle().await.expect("the majority has a primary");
            cluster.power_on(primary).await;
            assert_eq!(cluster.settle_complete().await, successor);
        }
    });
}

#[test]
fn a_released_controller_does_not_replace_a_primary_that_reports_a_hang() {
    with_paused_clock(async {
        let mut cluster = Cluster::in_sync("nodes 1 2 3", &[2, 3]).await;
        cluster.set_hung(1, true);
        cluster.pass(15 * SECOND).await;
        assert_eq!(cluster.settle().await, None);
    });
}

/// Shows that the trials can fail.
#[test]
fn the_released_controller_fails_every_trial() {
    if !runs_slow_test() {
        return;
    }
    for (trial, symptom) in [
        (Trial::UnreachablePrimary, "two nodes take writes"),
        (Trial::LateRing, "no secondary takes over"),
        (Trial::CutPrimary, "no secondary takes over"),
        (Trial::OutlastedSecondaries, "lacks writes that most nodes had"),
        (Trial::Status, "a query has interrupted the writes"),
    ] {
        let outcome = catch_unwind(|| {
            with_paused_clock(async {
                trial.run(&mut Cluster::in_sync("nodes 1 2 3", &[1, 2, 3]).await).await;
            });
        });
        let message = outcome.unwrap_err().downcast::<String>().unwrap();
        assert!(message.contains(symptom), "{trial:?}: {message}");
    }
}
