//! How TCP connections end, and what the client concludes from it. Each case is a list of steps on
//! a clock that only the steps advance.

use std::io;
use std::sync::mpsc;
use std::time::Duration;

use bytes::BytesMut;
use confd_ha::{Client, Error, ErrorKind, HaEvent, Reconnect, Wait};
use futures::FutureExt;
use quorate_codec::confd_ha::Notification;
use quorate_fixtures::live::wait_until;
use quorate_tests::loopback::confd_at;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{JoinHandle, spawn_blocking, yield_now};
use tokio::time::{advance, timeout};

use self::Step::{
    Answer, Block, Cancel, Close, CloseAndReset, CloseMidFrame, Command, EndLiveness, Event, Join,
    JoinResult, OneWay, Pass, Query, RenewLiveness, Reset,
};
use crate::common::script::{OK, Peer, STATUS_NONE, Script};
use crate::common::{LONG, node0};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A call of `status` begins. As with the next three, the daemon reads its order.
    Query,
    /// A call of `be_none` begins.
    Command,
    /// A call of `be_secondary_joined` begins.
    Join,
    /// A join is sent with `Wait::No`.
    OneWay,
    /// The newest call is cancelled.
    Cancel,
    /// The newest call gets this reply.
    Answer(&'static [u8]),
    /// The oldest call, which is a join, gets its result. Only after an acknowledged command does
    /// that need no status.
    JoinResult,
    /// The daemon closes the HA socket.
    Close,
    CloseMidFrame,
    /// An order arrives after the close, which the daemon's host answers with a reset.
    CloseAndReset,
    Reset,
    /// The liveness connection carries an event.
    Event,
    EndLiveness,
    /// After a second, the client opens another liveness connection.
    RenewLiveness,
    /// So many seconds pass.
    Pass(u32),
    /// They pass while the client's thread is blocked.
    Block(u32),
}

struct World {
    script: Script,
    client: Client,
    ha: Option<Peer>,
    liveness: Option<Peer>,
    /// The event sockets of the joins.
    joins: Vec<Peer>,
    calls: Vec<JoinHandle<Result<(), Error>>>,
    /// Keeps a blocking task running. tokio would otherwise advance the clock during a delivery.
    _clock: mpsc::Sender<()>,
}

impl World {
    async fn after(reconnects: bool, steps: &[Step]) -> Self {
        println!("{steps:?}");
        let mut world = timeout(HOUR, Self::connect(reconnects)).await.expect("it connects");
        for step in steps {
            timeout(HOUR, world.take(*step)).await.expect("the step ends");
        }
        world
    }

    async fn connect(reconnects: bool) -> Self {
        let (clock, held) = mpsc::channel();
        // If a step hangs, the clock runs on to its timeout.
        spawn_blocking(move || held.recv_timeout(2 * LONG));
        let script = Script::start().await;
        let mut builder = confd_at(script.address()).token("t");
        if reconnects {
            builder = builder.reconnect(Reconnect::new().first_pause(HOUR).longest_pause(HOUR));
        }
        let (client, mut ha) = tokio::join!(builder.connect(), script.accept());
        ha.frame().await;
        let liveness = if reconnects { Some(accept_subscriber(&script).await) } else { None };
        Self {
            script,
            client: client.unwrap().with_timeout(None),
            ha: Some(ha),
            liveness,
            joins: Vec::new(),
            calls: Vec::new(),
            _clock: clock,
        }
    }

    async fn take(&mut self, step: Step) {
        match step {
            Query | Command | Join => self.begin(step).await,
            OneWay => {
                self.client.be_secondary("node1", node0(), Wait::No).await.unwrap();
                self.ha().frame().await;
            }
            Cancel => {
                let call = self.calls.pop().unwrap();
                call.abort();
                call.await.unwrap_err();
            }
            Answer(reply) => {
                self.ha().send(reply).await;
                self.calls.pop().unwrap().await.unwrap().unwrap();
            }
            JoinResult => {
                emit(&mut self.joins[0], HaEvent::BeSecondaryResult(Ok(()))).await;
                self.calls.remove(0).await.unwrap().unwrap();
            }
            Close => close(self.ha.take().unwrap()),
            CloseMidFrame => {
                self.ha().stream.write_all(b"\0\0").await.unwrap();
                close(self.ha.take().unwrap());
            }
            CloseAndReset => {
                self.ha().stream.shutdown().await.unwrap();
                reset(self.ha.take().unwrap());
            }
            Reset => reset(self.ha.take().unwrap()),
            Event => emit(self.liveness.as_mut().unwrap(), HaEvent::IsNone).await,
            EndLiveness => {
                close(self.liveness.take().unwrap());
                run_client().await;
            }
            RenewLiveness => {
                pass(1).await;
                self.liveness = Some(accept_subscriber(&self.script).await);
            }
            Pass(seconds) => pass(seconds).await,
            Block(seconds) => advance(seconds * SECOND).await,
        }
    }

    async fn begin(&mut self, call: Step) {
        let client = self.client.clone();
        self.calls.push(tokio::spawn(async move {
            match call {
                Query => client.status().await.map(drop),
                Join => client.be_secondary_joined("node1", node0()).await,
                _ => client.be_none().await,
            }
        }));
        if matches!(call, Join) {
            self.joins.push(accept_subscriber(&self.script).await);
        }
        self.ha().frame().await;
    }

    fn ha(&mut self) -> &mut Peer {
        self.ha.as_mut().unwrap()
    }
}

async fn accept_subscriber(script: &Script) -> Peer {
    let mut peer = script.accept().await;
    peer.frame().await;
    peer.send(OK).await;
    run_client().await;
    peer
}

async fn emit(peer: &mut Peer, event: HaEvent) {
    let mut frame = BytesMut::new();
    Notification::HaInfo(event).encode(&mut frame);
    peer.stream.write_all(&frame).await.unwrap();
}

fn close(peer: Peer) {
    const ESTABLISHED: &str = "01";
    drop_and_wait(peer, |state| state != Some(ESTABLISHED));
}

fn reset(peer: Peer) {
    rustix::net::sockopt::set_socket_linger(&peer.stream, Some(Duration::ZERO)).unwrap();
    drop_and_wait(peer, |state| state.is_none());
}

/// Blocks until the kernel has told the client's socket, so the client does not run meanwhile.
fn drop_and_wait(peer: Peer, has_arrived: impl Fn(Option<&str>) -> bool) {
    let client = format!(":{:04X}", peer.stream.peer_addr().unwrap().port());
    let daemon = format!(":{:04X}", peer.stream.local_addr().unwrap().port());
    drop(peer);
    wait_until("the end arrives", || {
        let table = std::fs::read_to_string("/proc/thread-self/net/tcp").unwrap();
        let mut rows = table.lines().map(|line| Vec::from_iter(line.split_whitespace()));
        let row = rows.find(|row| row[1].ends_with(&client) && row[2].ends_with(&daemon));
        has_arrived(row.map(|row| row[3]))
    });
}

/// Lets the client handle what has arrived.
async fn run_client() {
    for _ in 0..10 {
        yield_now().await;
    }
}

async fn pass(seconds: u32) {
    run_client().await;
    for _ in 0..seconds {
        advance(SECOND).await;
        run_client().await;
    }
}

async fn assert_reason(expected: ErrorKind, cases: &[&[Step]]) {
    for steps in cases {
        let world = World::after(true, steps).await;
        pass(5).await;
        let reason = world.client.lost().now_or_never().expect("the cause is known");
        assert_eq!(reason.kind(), expected, "{reason}");
    }
}

/// A host that has restarted resets each connection at that connection's next packet.
#[tokio::test(start_paused = true)]
async fn daemon_is_lost_if_both_connections_end_together() {
    let cases: &[&[Step]] = &[
        &[Close, EndLiveness],
        &[EndLiveness, Close],
        &[Event, EndLiveness, RenewLiveness, EndLiveness, Close],
        &[Reset, Pass(2), EndLiveness],
        &[EndLiveness, RenewLiveness, Reset],
        &[EndLiveness, RenewLiveness, Reset, Block(60)],
        // TCP retransmits the order with a backoff, and sends no probe.
        &[OneWay, EndLiveness, RenewLiveness, Pass(25), Reset],
    ];
    assert_reason(ErrorKind::Lost, cases).await;
}

/// A client that took one of these for a lost daemon would take the socket back.
#[tokio::test(start_paused = true)]
async fn client_is_evicted_if_the_ha_socket_ends_by_itself() {
    let cases: &[&[Step]] = &[
        &[Close],
        &[Reset],
        &[Close, Event],
        &[Close, Pass(2), EndLiveness],
        &[Reset, Pass(4), EndLiveness],
        &[EndLiveness, RenewLiveness, Close],
        &[EndLiveness, RenewLiveness, Pass(3), Reset],
        &[EndLiveness, RenewLiveness, Command, Answer(OK), Reset],
        &[Command, Answer(OK), EndLiveness, RenewLiveness, Pass(3), Reset],
        &[OneWay, EndLiveness, RenewLiveness, Pass(30), Reset],
    ];
    assert_reason(ErrorKind::Evicted, cases).await;
}

#[tokio::test(start_paused = true)]
async fn join_fails_if_the_daemon_may_not_have_read_it() {
    let cases: [(_, &[Step], _); 6] = [
        (true, &[Join, Reset], ErrorKind::Evicted),
        (true, &[Join, Join, Reset], ErrorKind::Evicted),
        (true, &[Join, CloseAndReset], ErrorKind::Evicted),
        (true, &[Join, EndLiveness, Close], ErrorKind::Lost),
        (true, &[Join, Query, CloseMidFrame], ErrorKind::Lost),
        (false, &[Join, Query, CloseMidFrame], ErrorKind::Closed),
    ];
    for (reconnects, steps, kind) in cases {
        let world = World::after(reconnects, steps).await;
        pass(5).await;
        let calls = steps.iter().filter(|step| matches!(step, Join | Query));
        for (step, call) in calls.zip(world.calls) {
            let error = call.now_or_never().expect("the call has ended").unwrap().unwrap_err();
            assert_eq!(error.kind(), kind, "{error}");
            assert_eq!(error.is_closed(), kind != ErrorKind::Lost, "{error}");
            assert_eq!(error.may_have_executed(), matches!(step, Join), "{error}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn join_that_the_daemon_has_read_outlasts_an_eviction() {
    for steps in [&[Join, Close][..], &[Join, Query, Answer(STATUS_NONE), Reset]] {
        let mut world = World::after(true, steps).await;
        pass(5).await;
        assert_eq!(world.client.lost().await.kind(), ErrorKind::Evicted);
        world.take(JoinResult).await;
    }
}

/// After an orderly close, the kernel goes on retransmitting, so an abandoned command could still run.
#[tokio::test(start_paused = true)]
async fn dropped_client_resets_its_connection_only_to_withdraw_a_command() {
    let cases: [(&[Step], _); 10] = [
        (&[Command, Cancel], true),
        (&[Join, Cancel], true),
        (&[Join, Cancel, Query, Cancel], true),
        (&[Command, Answer(OK), Join, Command, JoinResult, Cancel], true),
        (&[], false),
        (&[Query, Cancel], false),
        (&[Command, Answer(OK)], false),
        (&[Command, Answer(OK), Join, JoinResult], false),
        (&[OneWay], false),
        (&[Join, Cancel, OneWay], false),
    ];
    for (steps, is_reset) in cases {
        let world = World::after(false, steps).await;
        drop(world.client);
        let end = world.ha.unwrap().stream.read_u8().await.unwrap_err();
        assert_eq!(end.kind() == io::ErrorKind::ConnectionReset, is_reset, "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn reconnect_replaces_the_socket_only_to_withdraw_a_join() {
    let cases: [(&[Step], _); 5] = [
        (&[Join, Cancel], true),
        (&[Join], false),
        (&[Command, Answer(OK), Join, JoinResult], false),
        (&[Join, Cancel, OneWay], false),
        (&[Join, Cancel, Query, Answer(STATUS_NONE)], false),
    ];
    for (steps, expected) in cases {
        let world = World::after(false, steps).await;
        let is_replaced = tokio::select! {
            kept = world.client.reconnect() => kept.map(|()| false).unwrap(),
            _ = world.script.listener.accept() => true,
        };
        assert_eq!(is_replaced, expected);
    }
}
