//! The released controllers: their files, their reports, and clusters that mix them with today's.
//!
//! `tests/build.rs` extracts them from git.

#[cfg(has_history)]
mod v0_1_1 {
    include!(concat!(env!("OUT_DIR"), "/030d3ec5.rs"));
    pub(super) use self::reports as record;
}

mod v0_1_2 {
    use super::Error;

    include!(concat!(env!("OUT_DIR"), "/674811b3.rs"));
}

use std::collections::BTreeSet;
use std::fs;
use std::future::pending;
use std::panic::catch_unwind;
use std::path::Path;

use futures::future::BoxFuture;
use quorate_fixtures::live::skip;
use quorate_tests::live::skip_unless;
use tokio::sync::watch;

use self::Release::{V0_1_1, V0_1_2};
// The tests that use these are skipped, but have to compile.
#[cfg(not(has_history))]
use self::{controller_0_1_2 as controller_0_1_1, v0_1_2 as v0_1_1};
use super::Error;
use super::cluster::{Cluster, SECOND, with_paused_clock};
use super::example::{Settings, State};
use super::record::{Record, RecordFile, Term};
use super::reports::{Facts, Report};
use super::trials::Trial;

const RECORD: &str =
    r#"{"promised":{"number":8,"primary":3},"synced":{"number":7,"primary":2},"copying":true}"#;

#[derive(Clone, Copy, Debug)]
pub(super) enum Release {
    V0_1_1,
    V0_1_2,
}

/// A controller, and a function that reads its state.
type Released = (BoxFuture<'static, Result<(), Error>>, Box<dyn Fn() -> State>);

impl Release {
    /// Returns this release's controller with today's settings.
    pub(super) fn controller(self, settings: Settings, directory: &Path) -> Released {
        match self {
            V0_1_1 => controller_0_1_1(settings, directory),
            V0_1_2 => controller_0_1_2(settings, directory),
        }
    }
}

/// Returns whether the released controllers are available, and prints `SKIPPED` if not.
pub(super) fn has_history() -> bool {
    if !cfg!(has_history) {
        skip("it needs git's history; fetch that, and run `cargo clean -p quorate-tests`");
    }
    cfg!(has_history)
}

#[cfg(has_history)]
fn controller_0_1_1(settings: Settings, directory: &Path) -> Released {
    use v0_1_1::controller;

    let Settings { nodes, first, accept_term, corosync, confd, .. } = settings;
    let record = v0_1_1::record::RecordFile::in_directory(directory);
    let settings = controller::Settings { nodes, first, accept_term, record, corosync, confd };
    let (sender, state) = watch::channel(controller::State::Blocked("starting".to_owned()));
    let read_state = move || match state.borrow().clone() {
        controller::State::Primary => State::Primary,
        controller::State::Secondary { primary } => State::Secondary { primary },
        controller::State::Copying { primary } => State::Copying { primary },
        controller::State::Blocked(reason) => State::Blocked(reason),
    };
    (Box::pin(async { controller::run(settings, sender).await.map(drop) }), Box::new(read_state))
}

fn controller_0_1_2(settings: Settings, directory: &Path) -> Released {
    use v0_1_2::controller;

    let Settings { nodes, first, accept_term, corosync, confd, .. } = settings;
    let record = v0_1_2::record::RecordFile::in_directory(directory);
    let settings = controller::Settings { nodes, first, accept_term, record, corosync, confd };
    let (sender, state) = watch::channel(controller::State::Blocked("starting".to_owned()));
    let read_state = move || match state.borrow().clone() {
        controller::State::Primary => State::Primary,
        controller::State::Secondary { primary } => State::Secondary { primary },
        controller::State::Copying { primary } => State::Copying { primary },
        controller::State::Blocked(reason) => State::Blocked(reason),
        controller::State::Unknown(reason) => State::Unknown(reason),
    };
    (Box::pin(controller::run(settings, sender, pending())), Box::new(read_state))
}

fn record() -> Record {
    let promised = Term { number: 8, primary: 3 };
    let synced = Term { number: 7, primary: 2 };
    Record { promised, synced, copying: true, has_data: false }
}

#[test]
fn a_released_record_opens_whole_and_can_be_read_back() {
    skip_unless!(has_history());
    let directory = tempfile::tempdir().unwrap();
    let old = v0_1_1::record::RecordFile::in_directory(directory.path());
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
        if has_history() {
            let sent = serde_json::to_vec(&report).unwrap();
            let received: v0_1_1::reports::Report = serde_json::from_slice(&sent).unwrap();
            assert_eq!(serde_json::to_string(&received).unwrap(), json);
        }
    }
}

#[test]
fn a_record_of_0_1_2_opens_whole_and_is_written_back_unchanged() {
    let json = RECORD.replace("true}", r#"true,"has_data":true}"#);
    let directory = tempfile::tempdir().unwrap();
    let file = RecordFile::in_directory(directory.path());
    fs::write(file.path(), &json).unwrap();
    assert_eq!(file.load().unwrap(), Record { has_data: true, ..record() });
    file.update(|_| {}).unwrap();
    assert_eq!(fs::read_to_string(file.path()).unwrap(), json);

    if has_history() {
        v0_1_2::record::RecordFile::in_directory(directory.path()).update(|_| {}).unwrap();
        assert_eq!(fs::read_to_string(file.path()).unwrap(), json);
    }
}

#[test]
fn reports_are_the_same_as_in_0_1_2() {
    skip_unless!(has_history());
    let facts = Facts {
        record: Record { has_data: true, ..record() },
        is_primary: true,
        following: true,
        uninterrupted: true,
        outlasted: [5].into(),
        cannot_join: true,
        secondaries: [4].into(),
    };
    for report in [Report::Running(facts), Report::Closed, Report::Unknown, Report::Hung] {
        let sent = serde_json::to_string(&report).unwrap();
        let received: v0_1_2::reports::Report = serde_json::from_str(&sent).unwrap();
        let returned = serde_json::to_string(&received).unwrap();
        assert_eq!(returned, sent);
        assert_eq!(serde_json::from_str::<Report>(&returned).unwrap(), report);
    }
}

#[test]
#[ignore = "slow"]
fn a_rolling_upgrade_from_0_1_1_and_its_reversal_fail_over_at_every_stage() {
    skip_unless!(has_history());
    upgrade_and_downgrade(V0_1_1);
}

#[test]
#[ignore = "slow"]
fn a_rolling_upgrade_from_0_1_2_and_its_reversal_fail_over_at_every_stage() {
    skip_unless!(has_history());
    upgrade_and_downgrade(V0_1_2);
}

fn upgrade_and_downgrade(release: Release) {
    with_paused_clock(async {
        let mut cluster = Cluster::in_sync("nodes 1 2 3", &[1, 2, 3].map(|id| (id, release))).await;
        for id in [3, 1, 2, 3, 1, 2] {
            let primary = cluster.primary().unwrap();
            if cluster.released.remove(&id).is_none() {
                cluster.released.insert(id, release);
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
#[ignore = "slow"]
fn three_versions_share_a_cluster_and_each_takes_over() {
    skip_unless!(has_history());
    with_paused_clock(async {
        let mut cluster = Cluster::in_sync("nodes 1 2 3", &[(1, V0_1_1), (2, V0_1_2)]).await;
        for (primary, successor) in [(1, 2), (2, 3), (3, 1)] {
            // The third node falls behind, so that it cannot take over.
            let third = 6 - primary - successor;
            cluster.cut_link(primary, third);
            cluster.pass(2 * SECOND).await;
            cluster.power_off(primary).await;
            cluster.pass(5 * SECOND).await;
            cluster.repair().await;
            cluster.power_on(primary).await;
            assert_eq!(cluster.settle_complete().await, successor);
        }
    });
}

#[test]
fn a_hung_secondary_is_not_promoted_once_its_primary_is_upgraded() {
    skip_unless!(has_history());
    with_paused_clock(async {
        let released = [(2, V0_1_2), (3, V0_1_2)];
        Trial::HungSecondary.run(&mut Cluster::in_sync("nodes 1 2 3", &released).await).await;
    });
}

#[test]
fn a_released_controller_does_not_replace_a_primary_that_reports_a_hang() {
    skip_unless!(has_history());
    with_paused_clock(async {
        let mut cluster = Cluster::in_sync("nodes 1 2 3", &[(2, V0_1_1), (3, V0_1_1)]).await;
        cluster.set_hung(1, true);
        cluster.pass(15 * SECOND).await;
        assert_eq!(cluster.settle().await, None);
    });
}

/// Shows that the trials can fail.
#[test]
#[ignore = "slow"]
fn a_released_controller_fails_each_trial() {
    skip_unless!(has_history());
    for (release, trial, symptom) in [
        (V0_1_1, Trial::UnreachablePrimary, "two nodes take writes"),
        (V0_1_1, Trial::LateRing, "no secondary takes over"),
        (V0_1_1, Trial::CutPrimary, "no secondary takes over"),
        (V0_1_1, Trial::OutlastedSecondaries, "lacks writes that most nodes had"),
        (V0_1_1, Trial::Status, "a query has interrupted the writes"),
        (V0_1_2, Trial::HungSecondary, "lacks writes that most nodes had"),
    ] {
        let outcome = catch_unwind(|| {
            with_paused_clock(async {
                let released = [1, 2, 3].map(|id| (id, release));
                trial.run(&mut Cluster::in_sync("nodes 1 2 3", &released).await).await;
            });
        });
        let message = outcome.unwrap_err().downcast::<String>().unwrap();
        assert!(message.contains(symptom), "{trial:?}: {message}");
    }
}
