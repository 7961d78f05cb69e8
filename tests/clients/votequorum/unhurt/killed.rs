//! Processes that are killed in the middle of everything.

use std::future::Future;
use std::io::{Read, Write};
use std::pin::Pin;
use std::process::{Child, ChildStderr, Stdio};
use std::task::{Context, Waker};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tokio::task::JoinSet;
use votequorum::{Builder, Client, NodeId, TrackFlags};

use crate::votequorum::support::Clients;
use crate::votequorum::support::{Node, QbIpcType, connect};
use quorate_tests::random::Random;
use quorate_tests::thorough::repetitions;
use quorate_tests::watched::{seconds_lost, wait_until_all_are_gone, while_watched};

const SEED: u64 = 20_261_123;

/// How many processes thorough tests kill.
const KILLS: u32 = 200;

/// Marks a process of ours as the victim.
const VICTIM: &str = "QUORATE_VICTIM";

/// How many calls a victim has under way.
const IN_FLIGHT: usize = 64;

/// After how many steps a victim is connected. It goes on when its standard input ends.
const CONNECTED: usize = 2;

/// How many calls it makes with every further step.
const CALLS_A_STEP: usize = 8;

type Call = Pin<Box<dyn Future<Output = ()> + Send>>;

pub(in super::super) fn processes_killed(node: &Node) {
    println!("seed {SEED}");
    let mut random = Random::new(SEED);
    let kills = repetitions(KILLS);
    while_watched(node.corosync(), || {
        for _ in 0..kills {
            let mut victim = spawn_victim(node, Stdio::null());
            // A third dies before or while it connects or starts to call.
            let steps = match random.below(3) {
                0 => random.below(4),
                _ => 4 + random.below(100),
            };
            let steps = usize::try_from(steps).expect("it is small");
            let pause = Duration::from_micros(random.below(200).into());
            let mut progress = victim.stderr.take().expect("it is piped");
            take_steps(&mut progress, steps);
            kill_after(&mut victim, pause);
        }
    });
    node.with_options(async |options| {
        let client = connect(options).await;
        assert_eq!(client.get_info(1).await.unwrap().node_id, NodeId::new(1));
    });
    wait_until_all_are_gone(node.corosync());
    assert!(seconds_lost(node.corosync()) <= most_seconds_lost(node, kills as usize));
}

/// The worst moment: the daemon is stopped, and there is as much for it to answer as may be.
pub(in super::super) fn killed_before_its_first_answer(node: &Node) {
    let mut victim = spawn_victim(node, Stdio::piped());
    let mut progress = victim.stderr.take().expect("it is piped");
    take_steps(&mut progress, CONNECTED);
    node.signal(Signal::STOP);
    drop(victim.stdin.take());
    take_steps(&mut progress, IN_FLIGHT / CALLS_A_STEP);
    kill_after(&mut victim, Duration::ZERO);
    node.signal(Signal::CONT);
    wait_until_all_are_gone(node.corosync());
    assert_eq!(seconds_lost(node.corosync()), most_seconds_lost(node, 1));
}

/// To answer the first request of a connection over sockets, the daemon connects to the client. If
/// that was killed, it tries for a second, which no client can help; but no more than one request
/// may be lost that way.
fn most_seconds_lost(node: &Node, kills: usize) -> usize {
    match node.config().qb_ipc_type() {
        QbIpcType::Shm => 0,
        QbIpcType::Socket => kills,
    }
}

fn spawn_victim(node: &Node, stdin: Stdio) -> Child {
    let program = std::env::current_exe().expect("this program is a file");
    node.namespace()
        .command(program.to_str().expect("the path is text"))
        .args(["--exact", "votequorum::unhurt::killed::the_victim", "--nocapture", "--quiet"])
        .env(VICTIM, "1")
        .stdin(stdin)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("this program can be run")
}

/// Waits until the victim has made `steps` more steps.
fn take_steps(progress: &mut ChildStderr, steps: usize) {
    let mut step = [0];
    for _ in 0..steps {
        progress.read_exact(&mut step).expect("it lives until it is killed");
        assert_eq!(step, [STEP], "the victim has something else to say");
    }
}

fn kill_after(victim: &mut Child, pause: Duration) {
    let start = Instant::now();
    while start.elapsed() < pause {
        std::hint::spin_loop();
    }
    kill_process(Pid::from_child(victim), Signal::KILL).expect("it lives until it is killed");
    victim.wait().expect("it can be waited for");
}

/// What a victim writes to standard error for each step it goes.
const STEP: u8 = b'.';

/// The process that is killed; run on its own, it is not killed.
#[test]
fn the_victim() {
    if std::env::var_os(VICTIM).is_none() {
        return;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        step();
        let client = connect(Builder::new()).await;
        step();
        std::io::stdin().read_to_end(&mut Vec::new()).expect("it can be read");
        let mut calls = JoinSet::new();
        for number in 1.. {
            let mut call = a_call(client.clone(), number);
            // It goes out when it is polled, if it may.
            if call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                calls.spawn(call);
            }
            if number % CALLS_A_STEP == 0 {
                step();
            }
            if calls.len() >= IN_FLIGHT {
                calls.join_next().await;
            }
        }
    });
}

fn a_call(client: Client, number: usize) -> Call {
    Box::pin(async move {
        match number % 16 {
            0 => drop(client.track(TrackFlags::CHANGES, 1).await),
            2 => drop(client.set_expected(1).await),
            // There is no such node.
            3 => drop(client.get_info(2).await),
            _ => drop(client.get_info(1).await),
        }
    })
}

fn step() {
    std::io::stderr().write_all(&[STEP]).expect("somebody reads this");
}
