//! The workloads. `client`, `group` and `map` are the C programs.
//!
//! # What saves time
//!
//! - **Sustained events** are received in batches, on a timer, so the daemon wakes nobody. Over
//!   shared memory, a batch takes about as many system calls as a lone event.
//! - **Busy-polling** for a reply saves one of the two wake-ups of a round trip. It needs a free
//!   core for the daemon. When fewer than two polls in three succeed, only one call in 64
//!   busy-polls.
//! - **Pipelined calls** share wake-ups, and over shared memory also system calls.
//! - **Short messages** share one notification while the daemon is behind. On `current_thread` each
//!   send makes its own system call, because the runtime may not run again. **Views** also pack
//!   queued messages into frames of 4 KiB.
//! - **Connecting** over shared memory maps less, because the rings are a quarter of C's.
//!
//! # What costs time
//!
//! - **A call that does not busy-poll.** C sleeps on the response ring's semaphore, which a task
//!   cannot do. The task is woken later, through epoll, when the daemon reads the request's
//!   notification byte.
//! - **Long messages, and any messages over sockets,** on the multi-threaded runtime. A long
//!   datagram's buffer is zeroed first. Events wake a second worker, which competes with the daemon
//!   for a core and with the sender for the client's lock. cmap listings contend for the same lock.
//! - **Each connection** has a driver task, a session and queues on the heap.
//! - **`quorate status` and `quorate nodes`** show the votes and the links, which take two of
//!   corosync's tools, and so make more connections than either. Over sockets, C connects as fast.
//! - **Instructions** pay for validation, deadlines, locks, queues and tasks.
//! - **A ConfD command** waits in `epoll_wait` and wakes a task, where a blocking call waits in
//!   `read`.
//!
//! Over sockets every message is a datagram. `sendmmsg` and `recvmmsg` are not used, because most
//! of the kernel's work is per datagram. A sender yields after every 256 KiB or 32 messages so that
//! events are read: corosync waits 50 ms before retrying a full event ring.
//!
//! A stream of messages loses its time to preemption by the daemon, as `docs/library/performance.md`
//! describes. None of these changes closes the gap for long messages: a window of twice the size, no
//! batches, no yield after a batch, and receiving on a timer while the member sends.
//!
//! The third system call over sockets is a receive that finds the socket empty. The driver needs it
//! because its wake-ups are edge-triggered. The daemon counts an event only after sending it, so
//! its counter cannot prove that none is left. Skipping the receive anyway does not close the gap.

use std::thread::available_parallelism;

use crate::Outcome;
use crate::bench::Bench;
use crate::contender::Contender;
use crate::host::{Background, Host};
use crate::row::{COMMAND, CPU, MEMORY, Metric, TIME, median};

const NODES: usize = 3;

/// One call after another in C. Several rows compare quorate with this same loop.
pub(crate) const C_LOOP: &str = "client rtt 10000";

const NODE_LISTING: [&str; 2] = ["map nodelist 500", "map-nodelist 500"];

const SUSTAINED: [(&str, Placement); 3] = [
    ("Sustained events on an idle machine", Placement::Idle),
    ("Sustained events on one core", Placement::OneCore),
    ("Sustained events beside a busy process", Placement::BesideBusy),
];
const EVERY_MILLISECOND: &str = "One message every millisecond";
const CALLS: [&str; 2] =
    ["Calls and messages over shared memory", "Calls and messages over sockets"];
const CONFD: &str = "ConfD";

/// The transports, as corosync and as the tables name them.
const TRANSPORT_NAMES: [(&str, &str); 2] = [("shm", "shared memory"), ("socket", "sockets")];

const CROWDED_LISTING: &str = "cmap by prefix beside 10,000 other keys";

/// The section of `corosync.conf` that turns off real-time scheduling.
const NO_REAL_TIME: &str = "system {\n  sched_rr: no\n}";

/// The runs in one round of a stream of messages. Beside a real-time daemon, single runs differ by a
/// factor of two and more.
const STREAM_RUNS: usize = 10;
const ORDINARY_STREAM_RUNS: usize = 3;

/// What a server and its client have to share.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Placement {
    Idle,
    OneCore,
    BesideBusy,
}

/// The time from sending a message to receiving it.
const MEDIAN: Metric =
    Metric { label: ", median delay", of: |sample| sample.get("p50_ns") / 1e3, ..TIME };
const P99: Metric =
    Metric { label: ", 99th percentile", of: |sample| sample.get("p99_ns") / 1e3, ..CPU };

pub(crate) fn all(
    bench: &mut Bench<'_>,
    connections: u32,
    max_msg_size: Option<u32>,
) -> Outcome<()> {
    for (heading, placement) in SUSTAINED {
        bench.section(heading);
        for transport in TRANSPORT_NAMES {
            sustained(bench, transport, placement, max_msg_size)?;
        }
    }
    bench.section(EVERY_MILLISECOND);
    for (transport, title) in TRANSPORT_NAMES {
        every_millisecond(bench, &Host::corosync(transport, 1)?, title)?;
    }
    for ((transport, transport_name), heading) in TRANSPORT_NAMES.into_iter().zip(CALLS) {
        bench.section(heading);
        let corosync = Host::corosync(transport, 1)?;
        calls(bench, &corosync)?;
        crowded_listing(bench, transport)?;
        nodes_beside_a_flood(bench, transport)?;
        notifications(bench, &corosync)?;
        messages(bench, &corosync, transport)?;
        delivery(bench, &corosync, 0)?;
        many_connections(bench, &corosync, transport_name, connections)?;
    }
    bench.section(COMMAND);
    for transport in TRANSPORT_NAMES {
        commands(bench, transport)?;
    }
    bench.section("Recording and replay");
    for transport in TRANSPORT_NAMES {
        recording(bench, transport)?;
    }
    bench.section(CONFD);
    confd_events(bench)?;
    confd_commands(bench)?;
    bench.section("Three nodes");
    let cluster = Host::corosync("shm", NODES)?;
    members(bench, &cluster)?;
    delivery(bench, &cluster, 1)?;
    state_exchange(bench, &cluster)?;
    drop(cluster);
    bench.section("Other conditions");
    placement(bench)?;
    bench.section(MEMORY);
    confd_memory(bench)
}

/// Subcommands of `quorate` against the closest of corosync's tools.
fn commands(bench: &mut Bench<'_>, (transport, transport_name): (&str, &str)) -> Outcome<()> {
    let cluster = Host::corosync(transport, NODES)?;
    for (subcommand, tool) in [
        ("status", "corosync-quorumtool -s"),
        ("nodes", "corosync-cfgtool -n"),
        ("cmap list", "corosync-cmapctl"),
        ("cmap list nodelist.", "corosync-cmapctl nodelist."),
    ] {
        let lines = [format!("repeat 100 {tool}"), format!("repeat 100 quorate {subcommand}")];
        let pair = |_: &str| lines.clone().map(Contender::new);
        let title = format!("`{subcommand}` over {transport_name}");
        bench.compare(&cluster, &title, pair, &[TIME, CPU])?;
    }
    Ok(())
}

/// Calls through a recorder, and against its capture, compared with our own direct calls.
fn recording(bench: &mut Bench<'_>, (transport, transport_name): (&str, &str)) -> Outcome<()> {
    let real_time = Host::corosync(transport, 1)?;
    let ordinary = Host::corosync_with(transport, 1, NO_REAL_TIME)?;
    for (host, priority) in [(&real_time, ""), (&ordinary, ", no real-time priority")] {
        for (title, direct, case) in [
            ("a recorded call", "rtt 2000", "recorded-rtt 2000"),
            ("a recorded listing", "map-nodelist 100", "recorded-nodelist 100"),
            ("a call in a strict replay", "rtt 2000", "strict-rtt 2000"),
            ("a call in a timed replay", "rtt 2000", "timed-rtt 2000"),
        ] {
            let title = format!("{title} over {transport_name}{priority}");
            bench.against_ourselves(host, &title, [direct, case])?;
        }
    }
    Ok(())
}

/// Starts a server that sends HA events as fast as they are read. Also returns its TCP address and
/// the path of its Unix socket.
fn confd_flood(bench: &Bench<'_>) -> Outcome<(Host, String, String)> {
    let (server, endpoints) = Host::server(&bench.programs().path("server"), &["confd-flood"])?;
    let (tcp, unix) = endpoints.trim().split_once(' ').ok_or("the server lacks an endpoint")?;
    Ok((server, tcp.into(), unix.into()))
}

fn confd_events(bench: &mut Bench<'_>) -> Outcome<()> {
    const N: u32 = 1_000_000;
    let (server, tcp, unix) = confd_flood(bench)?;
    for (transport, endpoint) in [("TCP", tcp), ("a Unix socket", unix)] {
        for (baseline, theirs, ours) in
            [("unbuffered", "events", "confd-events"), ("buffered", "buffered", "confd-heartbeats")]
        {
            let title = format!("events over {transport} vs {baseline} reads");
            let theirs = format!("blocking-confd {theirs} {N} {endpoint}");
            let ours = format!("{ours} {N} {endpoint}");
            bench.versus(&server, &title, [&theirs, &ours], &[TIME, CPU])?;
        }
    }
    Ok(())
}

fn confd_memory(bench: &mut Bench<'_>) -> Outcome<()> {
    const N: u32 = 1_000_000;
    const PEAK: Metric = Metric {
        label: ", peak memory",
        unit: "KiB",
        of: |sample| sample.get("peak_kib"),
        shows_load: false,
    };
    let (server, tcp, _) = confd_flood(bench)?;
    let pair = |runtime: &str| {
        [N, 10 * N].map(|n| Contender::new(format!("ours {runtime} confd-events {n} {tcp}")))
    };
    bench.compare(&server, "10 million ConfD events vs 1 million", pair, &[PEAK]).map(drop)
}

fn confd_commands(bench: &mut Bench<'_>) -> Outcome<()> {
    const N: u32 = 10_000;
    let (server, address) = Host::server(&bench.programs().path("server"), &["confd"])?;
    let theirs = format!("blocking-confd status {N} {address}");
    let ours = format!("confd-status {N} {address}");
    bench.versus(&server, "status over TCP", [&theirs, &ours], &[TIME, CPU])?;
    for (title, cases) in [
        ("connect vs without the listener's check", ["confd-connect-any", "confd-connect"]),
        ("a `Holder` opens and closes vs bare commands", ["confd-roles", "confd-holder"]),
    ] {
        let [theirs, ours] = cases.map(|case| format!("{case} 300 {address}"));
        bench.against_ourselves(&server, title, [&theirs, &ours])?;
    }
    Ok(())
}

/// Messages from a C sender, so far apart that the receiver goes to sleep after each.
///
/// The sender sets the elapsed time, so the time that counts is the delay.
fn every_millisecond(bench: &mut Bench<'_>, host: &Host, title: &str) -> Outcome<()> {
    const N: u32 = 1000;
    const INTERVAL_NS: u32 = 1_000_000;
    let metrics = [MEDIAN, CPU];
    let paced = |receiver: &str| {
        let sender = format!("group pace {N} {INTERVAL_NS}");
        Contender::new(format!("{receiver} latency {N}")).and(0, sender)
    };
    let against_c = |runtime: &str| [paced("group"), paced(&format!("ours {runtime}"))];
    bench.compare(host, title, against_c, &metrics)?;
    let against_async_fd =
        |runtime: &str| ["async-fd", "ours"].map(|program| paced(&format!("{program} {runtime}")));
    bench.compare(host, &format!("{title} vs `AsyncFd`"), against_async_fd, &metrics).map(drop)
}

fn calls(bench: &mut Bench<'_>, host: &Host) -> Outcome<()> {
    bench.versus(host, "one call, busy-polling", [C_LOOP, "rtt 10000"], &[TIME, CPU])?;
    bench.versus(
        host,
        "one call, not busy-polling",
        [C_LOOP, "rtt-parking 10000"],
        &[TIME, CPU],
    )?;
    let in_main = |runtime: &str| [C_LOOP.into(), format!("ours {runtime}-main rtt 10000")];
    let in_main = |runtime: &str| in_main(runtime).map(Contender::new);
    bench.compare(host, "one call, in `main`", in_main, &[TIME])?;
    bench.versus(host, "one call, no engine", [C_LOOP, "rtt-bare 10000"], &[TIME])?;
    let binding = ["rust-corosync rtt 10000", "rtt 10000"];
    bench.versus(host, "one call vs rust-corosync", binding, &[TIME])?;
    bench.versus(host, "two joined calls", [C_LOOP, "pairs 10000"], &[TIME, CPU])?;
    bench.versus(host, "128 calls in flight", [C_LOOP, "pipeline 100000"], &[TIME, CPU])?;
    let title = "32 calls in flight from one task";
    bench.versus(host, title, [C_LOOP, "buffered 100000"], &[TIME, CPU])?;
    bench.versus(host, "cmap get", ["map get 20000", "map-get 20000"], &[TIME])?;
    bench.versus(
        host,
        "cmap get, 64 in flight",
        ["map get 20000", "map-pipeline 100000"],
        &[TIME],
    )?;
    bench.versus(host, "all of cmap", ["map list 25", "map-list 100"], &[TIME, CPU])?;
    bench.versus(host, "cmap by prefix", NODE_LISTING, &[TIME, CPU])?;
    bench.versus(host, "connect and close", ["client connect 100", "connect 200"], &[TIME, CPU])?;
    let large = ["client connect 100", "connect-1m 100"];
    bench.versus(host, "connect and close, C's buffer size", large, &[TIME])
}

/// A listing in a map that other programs have filled.
fn crowded_listing(bench: &mut Bench<'_>, transport: &str) -> Outcome<()> {
    if !bench.wants(CROWDED_LISTING) {
        return Ok(());
    }
    let host = Host::corosync(transport, 1)?;
    Contender::new("ours current map-fill 10000").run(bench.programs(), &host)?;
    bench.versus(&host, CROWDED_LISTING, NODE_LISTING, &[TIME, CPU])
}

/// The nodes and their state, while a C program keeps corosync busy with cpg messages.
fn nodes_beside_a_flood(bench: &mut Bench<'_>, transport: &str) -> Outcome<()> {
    const TITLE: &str = "the node list beside a cpg flood";
    if !bench.wants(TITLE) {
        return Ok(());
    }
    let cluster = Host::corosync(transport, NODES)?;
    let mut flood = cluster.command(bench.programs().path("group"));
    flood.args(["flood", "1000000000", "1024", "1", "1000000000"]);
    let _flood = Background::start(flood)?;
    bench.versus(&cluster, TITLE, ["map nodes 20", "map-nodes 20"], &[TIME, CPU])
}

/// Events from a libqb server that sends as fast as it can.
fn sustained(
    bench: &mut Bench<'_>,
    (transport, transport_name): (&str, &str),
    placement: Placement,
    max_msg_size: Option<u32>,
) -> Outcome<()> {
    const N: &str = "300000";
    for (service, c, ours) in [
        ("votequorum", "client", "sustained"),
        ("cpg", "group", "group-sustained"),
        ("cmap", "map", "map-sustained"),
    ] {
        let title = format!("{service} over {transport_name}");
        if !bench.wants(&title) {
            continue;
        }
        let flood = bench.programs().path("flood");
        let (server, _) = Host::server(&flood, &[service, transport, N])?;
        let processor = (placement == Placement::OneCore).then_some("0");
        processor.map(|processor| server.run_on(processor)).transpose()?;
        let _busy = (placement == Placement::BesideBusy).then(|| keep_busy(&server)).transpose()?;
        let size = max_msg_size.map(|bytes| bytes.to_string()).unwrap_or_default();
        let pair = |runtime: &str| {
            [format!("{c} sustained {N}"), format!("ours {runtime} {ours} {N} {size}")]
                .map(|line| Contender::new(line).on(processor))
        };
        bench.compare(&server, &title, pair, &[TIME, CPU])?;
    }
    Ok(())
}

/// Starts a process that keeps the second processor busy, or the only one.
fn keep_busy(host: &Host) -> Outcome<Background> {
    let processor = if available_parallelism()?.get() > 1 { "1" } else { "0" };
    let mut busy = host.command("taskset");
    busy.args(["--cpu-list", processor, "sh", "-c", "while [ -d /proc/$PPID ]; do :; done"]);
    Background::start(busy)
}

fn notifications(bench: &mut Bench<'_>, host: &Host) -> Outcome<()> {
    let title = "a stream of notifications";
    if bench.wants(title) {
        let mut changes = host.command(bench.programs().path("ours"));
        changes.args(["current", "changes"]);
        let _changes = Background::start(changes)?;
        bench.versus(host, title, ["client stream 20000", "stream 20000"], &[TIME, CPU])?;
    }
    Ok(())
}

/// One member sends as fast as it can, and receives its own messages.
fn messages(bench: &mut Bench<'_>, host: &Host, transport: &str) -> Outcome<()> {
    let ordinary = Host::corosync_with(transport, 1, NO_REAL_TIME)?;
    for (size, bytes, n) in
        [("64 B", 64, 64_000), ("1 KiB", 1024, 64_000), ("64 KiB", 65_536, 3200)]
    {
        let load = format!("{n} {bytes} 1 {n}");
        let (c, ours) = (format!("group flood {load}"), format!("group-flood {load} 1"));
        let pair =
            |runtime: &str| [c.clone(), format!("ours {runtime} {ours}")].map(Contender::new);
        let title = format!("{size} messages");
        bench.compare_means(host, &title, pair, &[TIME, CPU], STREAM_RUNS)?;
        let title = format!("{size} messages, no real-time priority");
        bench.compare_means(&ordinary, &title, pair, &[TIME, CPU], ORDINARY_STREAM_RUNS)?;
        if bytes == 64 {
            let title = format!("{size} messages, 64 tasks");
            bench.versus(host, &title, [&c, &format!("group-flood {load} 64")], &[TIME, CPU])?;
            let title = format!("{size} messages vs rust-corosync");
            bench.versus(
                host,
                &title,
                [&format!("rust-corosync flood {n}"), &ours],
                &[TIME, CPU],
            )?;
        }
        if bytes != 1024 {
            let title = format!("{size} messages, views vs plain cpg");
            bench.against_ourselves(host, &title, [&ours, &format!("view-flood {load}")])?;
        }
    }
    bench.versus(
        host,
        "own message back",
        ["group echo 3000 64", "group-echo 3000 64"],
        &[TIME, CPU],
    )
}

/// From a C sender on `node` into a task on the first node, at half the rate that the other
/// receiver sustains.
fn delivery(bench: &mut Bench<'_>, host: &Host, node: usize) -> Outcome<()> {
    const N: u32 = 40_000;
    let paced = |receiver: &str, interval_ns: f64| {
        let sender = format!("group pace {N} {interval_ns:.0}");
        Contender::new(format!("{receiver} latency {N}")).and(node, sender)
    };
    for (title, program) in [("delivery", "group"), ("delivery vs rust-corosync", "rust-corosync")]
    {
        if !bench.wants(title) {
            continue;
        }
        let peak = (0..3).map(|_| paced(program, 0.0).run(bench.programs(), host));
        let peak = peak.collect::<Outcome<Vec<_>>>()?;
        let interval_ns = 2e3 * median(peak.iter().map(TIME.of));
        let pair = |runtime: &str| {
            [program, &format!("ours {runtime}")].map(|receiver| paced(receiver, interval_ns))
        };
        bench.compare(host, title, pair, &[MEDIAN, P99])?;
    }
    Ok(())
}

fn many_connections(
    bench: &mut Bench<'_>,
    host: &Host,
    transport_name: &str,
    n: u32,
) -> Outcome<()> {
    const fn each(label: &'static str, of: fn(&crate::contender::Sample) -> f64) -> Metric {
        Metric { label, unit: "KiB", of, shows_load: false }
    }
    let metrics = [
        Metric { label: ", one change to all, elapsed", shows_load: false, ..TIME },
        Metric { label: ", one change to all, CPU", ..CPU },
        each(", heap of each", |s| s.get("rss_anon_kib") / s.get("connections")),
        each(", shared memory touched", |s| s.get("rss_shmem_kib") / s.get("connections")),
        each(", shared memory allocated", |s| s.get("daemon_kib") / s.get("connections")),
    ];
    let case = format!("tracked {n} 20");
    let title = format!("{n} connections over {transport_name}");
    bench.versus(host, &title, [&format!("client {case}"), &case], &metrics)
}

/// Every member is a process that sends its share, and receives all messages.
fn members(bench: &mut Bench<'_>, cluster: &Host) -> Outcome<()> {
    for (per_node, total) in [(1, 48_000), (8, 9600)] {
        let members = NODES * per_node;
        let load = format!("{} 64 {members} {total}", total / members);
        let everywhere = |line: String| {
            (0..members).fold(Contender::default(), |all, at| all.and(at % NODES, &line))
        };
        let plain = |runtime: &str| everywhere(format!("ours {runtime} group-flood {load} 1"));
        let title = format!("64 B messages, {per_node} per node");
        let pair = |runtime: &str| [everywhere(format!("group flood {load}")), plain(runtime)];
        bench.compare(cluster, &title, pair, &[TIME, CPU])?;
        let pair = |runtime: &str| {
            [plain(runtime), everywhere(format!("ours {runtime} view-flood {load}"))]
        };
        bench.compare(cluster, &format!("{title}, views vs plain cpg"), pair, &[TIME])?;
    }
    Ok(())
}

/// One of three members has a state. C sends as many bytes in messages of 64 KiB.
fn state_exchange(bench: &mut Bench<'_>, cluster: &Host) -> Outcome<()> {
    const CHUNK: usize = 65_536;
    let per_mb = Metric {
        label: ", per MB",
        unit: "ms",
        of: |sample| sample.get("ns") / sample.get("ops") / CHUNK as f64,
        ..TIME
    };
    let mut exchange = |megabytes: usize| {
        let chunks = (megabytes * 1_000_000).div_ceil(CHUNK);
        let first_sends = |program: String| {
            (0..NODES).fold(Contender::default(), |all, node| {
                let send = if node == 0 { chunks } else { 0 };
                all.and(node, format!("{program} {send} {CHUNK} {NODES} {chunks}"))
            })
        };
        let pair = |runtime: &str| {
            ["group flood".into(), format!("ours {runtime} view-state")].map(first_sends)
        };
        let title = format!("state exchange of {megabytes} MB");
        bench.compare(cluster, &title, pair, std::slice::from_ref(&per_mb))
    };
    if let (Some(small), Some(large)) = (exchange(10)?, exchange(100)?) {
        bench.scaling("state exchange, 100 MB vs 10 MB", [small, large], &per_mb);
    }
    Ok(())
}

/// Calls whose time depends on which processors the client and the daemon get.
fn placement(bench: &mut Bench<'_>) -> Outcome<()> {
    const C: &str = "client rtt 20000";
    if available_parallelism()?.get() < 2 {
        eprintln!("SKIPPED: pinning needs two processors");
        return Ok(());
    }
    let host = Host::corosync("shm", 1)?;
    host.run_on("0")?;
    for (processor, title) in
        [("0", "one call, pinned to the daemon's core"), ("1", "one call, pinned to another core")]
    {
        let pair = |runtime: &str| {
            [C.into(), format!("ours {runtime} rtt-parking 20000")]
                .map(|line| Contender::new(line).on(Some(processor)))
        };
        bench.compare(&host, title, pair, &[TIME])?;
    }
    let host = Host::corosync("shm", 1)?;
    let _busy = keep_busy(&host)?;
    bench.versus(&host, "one call, one core busy", [C, "rtt 20000"], &[TIME])
}
