//! Members that send and write down what they are told: with this library, and with libcpg.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdin, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use corosync_cpg::{Address, Member, NodeId};
use quorate_fixtures::live::{Corosync, Namespace};
use tokio::time::{MissedTickBehavior, interval};

use super::record::Record;
use crate::cpg::support::{client, program};
use quorate_tests::thorough::is_thorough;

/// The least that each member sends: with fewer than 50, none would be sent in parts.
pub(super) fn least_messages() -> u32 {
    if is_thorough() { 1000 } else { 60 }
}

/// From one message to the next, as the program in C has it.
const EVERY: Duration = Duration::from_millis(4);

/// The process id of the members that are this process.
const OWN_PID: u32 = 1;

/// A member of the group on a node.
#[derive(Debug)]
pub(super) struct Recorder {
    pub(super) address: Address,
    pub(super) record: Record,
    /// When to end: the last message is sent then.
    ending: Arc<AtomicBool>,
    pub(super) kind: Kind,
}

#[derive(Debug)]
pub(super) enum Kind {
    Rust { over: Arc<AtomicBool>, thread: Option<JoinHandle<()>> },
    C { process: Child, stdin: Option<ChildStdin>, reader: Option<JoinHandle<()>> },
}

impl Recorder {
    /// A member in this process.
    pub(super) fn rust(group: &'static str, id: u32, node: &Corosync) -> Self {
        let (record, ending, over) = (Record::default(), Arc::default(), Arc::default());
        let address = Address::new(NodeId::new(id), OWN_PID);
        let thread = {
            let namespace = Arc::clone(node.namespace());
            let (record, ending, over) = (record.clone(), Arc::clone(&ending), Arc::clone(&over));
            std::thread::spawn(move || {
                in_namespace(&namespace, take_part(group, record, ending, over));
            })
        };
        Self { address, record, ending, kind: Kind::Rust { over, thread: Some(thread) } }
    }

    /// A process that uses libcpg; `None` if it cannot be built here, which it says.
    pub(super) fn c(group: &str, id: u32, node: &Corosync) -> Option<Self> {
        let program = program("recorder")?;
        let mut command = node.namespace().command(program);
        command
            .args([group, &least_messages().to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut process = command.spawn().expect("it can be run");
        let (stdin, record) = (process.stdin.take(), Record::default());
        let address = Address::new(NodeId::new(id), process.id());
        let mut stdout = BufReader::new(process.stdout.take().expect("it is piped"));
        let written = record.clone();
        let reader = std::thread::spawn(move || {
            let mut line = Vec::new();
            // A process that is killed can leave half a line.
            while stdout.read_until(b'\n', &mut line).expect("it can be read") > 0
                && line.pop() == Some(b'\n')
            {
                written.line(std::str::from_utf8(&line).expect("it is text"));
                line.clear();
            }
        });
        let kind = Kind::C { process, stdin, reader: Some(reader) };
        Some(Self { address, record, ending: Arc::default(), kind })
    }

    pub(super) fn is_c(&self) -> bool {
        matches!(self.kind, Kind::C { .. })
    }

    /// Has it send its last message, once it has sent enough.
    pub(super) fn finish(&mut self) {
        self.ending.store(true, Ordering::Relaxed);
        if let Kind::C { stdin, .. } = &mut self.kind {
            drop(stdin.take());
        }
    }

    /// Ends it without leaving the group, and waits until all that it was told is written down.
    pub(super) fn kill(&mut self) {
        self.end();
        match &mut self.kind {
            Kind::Rust { thread, .. } => {
                thread.take().map(JoinHandle::join).transpose().expect("it does not panic");
            }
            Kind::C { process, reader, .. } => {
                process.wait().expect("it can be waited for");
                reader.take().map(JoinHandle::join).transpose().expect("it wrote what it should");
            }
        }
    }

    fn end(&mut self) {
        match &mut self.kind {
            Kind::Rust { over, .. } => over.store(true, Ordering::Relaxed),
            Kind::C { process, .. } => drop(process.kill()),
        }
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.end();
        if let Kind::C { process, .. } = &mut self.kind {
            let _ = process.wait();
        }
    }
}

fn in_namespace(namespace: &Namespace, future: impl Future<Output = ()> + Send) {
    namespace.run(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime can be built").block_on(future);
    });
}

/// Joins, sends, and writes down what it is told, until it is over.
async fn take_part(group: &str, record: Record, ending: Arc<AtomicBool>, over: Arc<AtomicBool>) {
    let adapt = |builder: corosync_cpg::Builder| {
        // That would be told at another time than to the other member of this node.
        let builder = builder.initial_ring(false);
        builder.event_capacity(100_000).call_timeout(Duration::from_secs(120))
    };
    let client = client(OWN_PID, adapt).await;
    let (member, mut events) = client.join(group).await.unwrap();
    let sender = tokio::spawn(send_all(member.clone(), ending));
    let mut look = interval(EVERY);
    while !over.load(Ordering::Relaxed) {
        tokio::select! {
            event = events.next() => match event {
                Some(Ok(event)) => record.event(&event),
                // Its daemon has ended.
                Some(Err(error)) => assert!(error.is_closed(), "{error}"),
                None => break,
            },
            _ = look.tick() => {}
        }
    }
    sender.abort();
}

/// Sends messages of many lengths. The first words are their number and whether it is the last.
async fn send_all(member: Member, ending: Arc<AtomicBool>) {
    let least = least_messages();
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for number in 0_u32.. {
        ticks.tick().await;
        let is_last = number + 1 >= least && ending.load(Ordering::Relaxed);
        let mut bytes = [number.to_ne_bytes(), u32::from(is_last).to_ne_bytes()].concat();
        bytes.resize(length(number), 0);
        match member.send(bytes).await {
            Ok(()) if is_last => return,
            Ok(()) => {}
            Err(error) => return assert!(error.is_closed(), "{error}"),
        }
    }
}

/// How long a message is, as the program in C has it: one of many is sent in parts.
pub(super) fn length(number: u32) -> usize {
    if number % 200 == 49 { 8 + 1_100_000 } else { 8 + number as usize * 7 % 2048 }
}
