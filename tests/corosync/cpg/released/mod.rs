//! Clients of a released commit, with today's clients and fixtures.

use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use corosync_cpg::view::{Event, Group};
use corosync_cpg::{Address, Bytes, GroupName, NodeId};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_tests::host::has_commit;
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, stdout};
use tokio::time::timeout;

use crate::cpg::views::{settle, step};

const DIR: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/released-cpg");

/// Returns the newest of these releases, or all with `QUORATE_ALL_RELEASES`, since each takes a build.
pub(crate) fn selected<'a>(releases: &'a [&'a str]) -> &'a [&'a str] {
    let runs_all = std::env::var_os("QUORATE_ALL_RELEASES").is_some();
    if runs_all { releases } else { &releases[releases.len() - 1..] }
}

/// Builds a program of this directory against a released commit, and returns its path. This is slow.
pub(crate) fn build(commit: &str, program: &str) -> String {
    static BUILDING: Mutex<()> = Mutex::new(());
    let _building = BUILDING.lock().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/corosync/cpg/released/build");
    assert!(Command::new(script).args([DIR, commit, program]).status().unwrap().success());
    format!("{DIR}/target/debug/{program}-{commit}")
}

fn start_old_member(path: &str, fake: &FakeCorosync, node: u32, state_len: usize) -> Running {
    let mut command = Command::new(path);
    command.args(
        [ServiceName::Cpg, ServiceName::Quorum].map(|service| fake.node(node).name_of(service)),
    );
    Running::redirected(command.args([fake.uid().to_string(), state_len.to_string()]))
}

/// Forms a view with the old member, and exchanges messages both ways.
async fn talk(group: &mut Group) {
    settle(group, 2).await;
    group.send(vec![2; 100_000]).unwrap();
    let mut confirmed = false;
    let mut answered = false;
    while !(confirmed && answered) {
        match step(group, &Bytes::new()).await {
            Event::Confirmed { .. } => confirmed = true,
            Event::Message(message) => answered |= message.payload == "got it",
            // Removing a ghost takes two changes of the group.
            Event::States(view, _) if view.members.len() == 2 => {
                group.send(vec![2; 100_000]).unwrap();
            }
            _ => {}
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn old_and_new_members_work_in_one_group() {
    skip_unless!(has_commit("232b1cbe"));
    let path = build("232b1cbe", "member");
    let fake = quorate_tests::fake::start(Config::new([1, 2, 3]), ConnectionType::Shm);
    let scenario = async {
        let builder = Group::builder().connect_options(fake.node(2).connect_options());
        let mut group = builder.max_payload(200_000).join("g").await.unwrap();
        let mut old = start_old_member(&path, &fake, 1, 150_000);
        talk(&mut group).await;

        // Only the old member's daemon lists it.
        let ghost = Address::new(NodeId::new(2), 99);
        fake.add_cpg_member(&GroupName::new("g").unwrap(), ghost).unwrap();
        talk(&mut group).await;

        // It ignores the limit, and must not end the others.
        let greedy = start_old_member(&path, &fake, 3, 300_000);
        let named = [Address::new(NodeId::new(3), greedy.id())];
        while !matches!(step(&mut group, &Bytes::new()).await, Event::Stalled(by) if by == named) {}
        drop(greedy);
        talk(&mut group).await;
        assert!(old.is_running());
    };
    timeout(Duration::from_secs(60), Box::pin(scenario)).await.unwrap();
}

/// 0.1.4 knows no anonymous rings, and 0.1.5 looks for them in its own copy of `qbipc`.
#[test]
#[ignore = "slow"]
fn a_released_client_connects_to_a_fake_and_a_playback_in_its_process() {
    let releases = [
        "79e64332", "2d6c2629", "fb165888", "cbe8efd8", "6dfc9a0e", "8706abbb", "1a910f1a",
        "2d4b888f", "105efbb9", "69676503", "4e6b4275",
    ];
    for commit in selected(&releases) {
        skip_unless!(has_commit(commit));
        let path = build(commit, "fixtures");
        let lock = std::fs::read_to_string(format!("{DIR}/fixtures-{commit}/Cargo.lock")).unwrap();
        assert_eq!(lock.matches("name = \"qbipc\"").count(), 2, "{commit}");
        let output = Command::new(path).output().unwrap();
        assert!(output.status.success(), "{commit}: {output:?}");
        assert_eq!(stdout(&output), "fake: 3 votes\nplayback: not quorate\n", "{commit}");
    }
}
