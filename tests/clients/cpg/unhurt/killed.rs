//! Processes that are killed while they flood a group.

use std::io::{Read, Write};
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use corosync_cpg::{Address, Event, Reason};
use quorate_fixtures::live::{Corosync, QbIpcType};
use tokio::task::JoinSet;

use super::message::{message, number, patient};
use crate::cpg::support::{client, on_clusters};
use quorate_tests::random::Random;
use quorate_tests::thorough::repetitions;
use quorate_tests::watched::{seconds_lost, wait_until_all_are_gone, while_watched};

const SEED: u64 = 20_261_126;

/// How many processes thorough tests kill.
const KILLS: u32 = 200;

/// Marks a process of ours as the victim.
const VICTIM: &str = "QUORATE_CPG_VICTIM";

/// How many sends a victim has under way.
const IN_FLIGHT: usize = 32;

#[test]
fn processes_killed_in_a_flood() {
    println!("seed {SEED}");
    let kills = repetitions(KILLS);
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        let over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let bystander = scope.spawn(|| node.run(async || stand_by(&over).await));
            while_watched(node, || {
                let mut random = Random::new(SEED);
                for _ in 0..kills {
                    let mut victim = spawn_victim(node);
                    // Some die before or while they connect and join.
                    let steps = match random.below(4) {
                        0 => random.below(3),
                        _ => 3 + random.below(60),
                    };
                    kill_after(&mut victim, steps);
                }
            });
            over.store(true, Ordering::Relaxed);
            let (messages, deaths) = bystander.join().unwrap();
            println!("{kills} killed, {deaths} of them as members, {messages} messages");
            assert!(deaths > kills / 2 && messages > kills);
        });
        wait_until_all_are_gone(node);
        // One that was killed before its first answer costs a second over sockets.
        let most = match node.config().qb_ipc_type() {
            QbIpcType::Shm => 0,
            QbIpcType::Socket => kills as usize,
        };
        let lost = seconds_lost(node);
        println!("{lost} seconds lost");
        assert!(lost <= most);
    });
}

/// A member of the group that is flooded. It gets whole messages in order, and sees all victims go.
/// Returns how many messages came, and how many members went.
async fn stand_by(over: &AtomicBool) -> (u32, u32) {
    let client = client(1001, patient).await;
    let (member, mut events) = client.join("flood").await.unwrap();
    let us = member.address();
    let (mut messages, mut deaths) = (0, 0);
    let mut alone = true;
    let mut last: Option<(Address, u32)> = None;
    while !(alone && over.load(Ordering::Relaxed)) {
        let next = tokio::time::timeout(Duration::from_millis(10), events.next());
        let Ok(event) = next.await else { continue };
        match event.unwrap().unwrap() {
            Event::Message(message) => {
                let number = number(&message);
                if let Some((from, before)) = last {
                    assert!(from != message.from || before < number, "{before}, then {number}");
                }
                last = Some((message.from, number));
                messages += 1;
            }
            Event::Configuration(now) => {
                alone = *now.members == [us];
                for (_, reason) in &*now.left {
                    assert_eq!(*reason, Reason::ProcDown);
                    deaths += 1;
                }
            }
            _ => {}
        }
    }
    (messages, deaths)
}

fn spawn_victim(node: &Corosync) -> Child {
    let program = std::env::current_exe().expect("this program is a file");
    node.namespace()
        .command(program)
        .args(["--exact", "cpg::unhurt::killed::the_victim", "--nocapture", "--quiet"])
        .env(VICTIM, "1")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("this program can be run")
}

/// Waits until the victim has made `steps` steps; then it is killed.
fn kill_after(victim: &mut Child, steps: u32) {
    let mut progress = victim.stderr.take().expect("it is piped");
    let mut step = [0];
    for _ in 0..steps {
        progress.read_exact(&mut step).expect("it lives until it is killed");
        assert_eq!(step, [STEP], "the victim has something else to say");
    }
    victim.kill().expect("it lives until it is killed");
    victim.wait().expect("it can be waited for");
}

/// What a victim writes to standard error for each step it goes.
const STEP: u8 = b'.';

/// The process that is killed; without the variable it does nothing.
#[test]
fn the_victim() {
    if std::env::var_os(VICTIM).is_none() {
        return;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        step();
        let client = client(std::process::id(), patient).await;
        step();
        let (member, mut events) = client.join("flood").await.unwrap();
        step();
        tokio::spawn(async move { while events.next().await.is_some() {} });
        let mut random = Random::new(std::process::id().into());
        let mut sends = JoinSet::new();
        for number in 0.. {
            let (member, payload) = (member.clone(), message(number, &mut random));
            sends.spawn(async move { member.send(payload).await });
            if sends.len() >= IN_FLIGHT {
                sends.join_next().await;
            }
            if number % 16 == 0 {
                step();
            }
        }
    });
}

fn step() {
    std::io::stderr().write_all(&[STEP]).expect("the test reads this");
}
