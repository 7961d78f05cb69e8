//! `quorate bench`: measures the clients against corosync or a fake.

use std::num::NonZeroU8;
use std::time::Duration;

use bytes::Bytes;
use clap::value_parser;
use corosync_cpg::{Events, Member};
use quorate_codec::qb::CsError;
use rustix::time::{ClockId, clock_gettime};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use votequorum::{Builder, Client, Error, Event, TrackFlags};

use crate::util::cluster::{Cluster, Target};
use crate::util::consent::harmless;
use crate::util::failure::{Exit, Failure};
use crate::util::output::print;
use crate::util::{log, seconds};

/// Measures calls, connections, notifications and messages; prints a line of JSON for each.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Uses the multi-threaded runtime.
    #[arg(long, global = true)]
    pub(crate) multi_thread: bool,
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Rtt(Rtt),
    Pipeline(Pipeline),
    Connect(Connect),
    Drain(Drain),
    Cpg(Cpg),
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    match &args.command {
        Command::Rtt(args) => args.run(&cluster).await,
        Command::Pipeline(args) => args.run(&cluster).await,
        Command::Connect(args) => args.run(&cluster).await,
        Command::Drain(args) => args.run(&cluster).await,
        Command::Cpg(args) => args.run(&cluster).await,
    }
}

/// N calls, one after the other.
#[derive(Debug, clap::Args)]
struct Rtt {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[command(flatten)]
    settings: Settings,
}

impl Rtt {
    async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let client = open(&self.settings.builder(cluster)).await?;
        let meter = Meter::start();
        for _ in 0..self.n {
            client.local_info().await?;
        }
        print(meter.stop("rtt", self.n))
    }
}

/// N calls, D at a time.
#[derive(Debug, clap::Args)]
struct Pipeline {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[arg(long, value_name = "D", default_value = "64")]
    in_flight: NonZeroU8,
    #[command(flatten)]
    settings: Settings,
}

impl Pipeline {
    async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let client = open(&self.settings.builder(cluster).window(self.in_flight)).await?;
        let in_flight = u64::from(self.in_flight.get());
        let meter = Meter::start();
        let mut tasks = JoinSet::<Result<(), Error>>::new();
        for worker in 0..in_flight {
            let client = client.clone();
            let share = self.n / in_flight + u64::from(worker < self.n % in_flight);
            tasks.spawn(async move {
                for _ in 0..share {
                    client.local_info().await?;
                }
                Ok(())
            });
        }
        while let Some(worker) = tasks.join_next().await {
            worker.expect("no worker panics or is cancelled")?;
        }
        print(meter.stop("pipeline", self.n))
    }
}

/// N connections, one after the other, opened and closed.
#[derive(Debug, clap::Args)]
struct Connect {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[command(flatten)]
    settings: Settings,
}

impl Connect {
    async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let builder = self.settings.builder(cluster);
        let meter = Meter::start();
        for _ in 0..self.n {
            builder.connect().await.map_err(Failure::or_embedded)?.close().await?;
        }
        print(meter.stop("connect", self.n))
    }
}

/// What decides how fast a client is.
#[derive(Debug, clap::Args)]
struct Settings {
    /// The largest message to ask for, in bytes.
    #[arg(long, value_name = "B", value_parser = value_parser!(u32).range(12_328..=8_388_608))]
    max_msg_size: Option<u32>,
    /// How long a call may spin for its reply: microseconds, or a duration with a unit.
    #[arg(long, value_name = "US", value_parser = seconds::in_unit("us", Duration::from_secs(1)))]
    spin_us: Option<Duration>,
}

impl Settings {
    fn builder(&self, cluster: &Cluster) -> Builder {
        let mut builder = cluster.configure(Builder::new());
        if let Some(bytes) = self.max_msg_size {
            builder = builder.max_msg_size(bytes);
        }
        if let Some(time) = self.spin_us {
            builder = builder.spin(time);
        }
        builder
    }
}

/// Connects, and makes the first call, which takes longer than the others.
async fn open(builder: &Builder) -> Result<Client, Failure> {
    let client = builder.connect().await.map_err(Failure::or_embedded)?;
    client.local_info().await?;
    Ok(client)
}

/// Tracks, waits, then takes N notifications.
///
/// Only a fake sends them: use --embedded, or `quorate fake corosync` with a script that has
/// `fault flood`.
#[derive(Debug, clap::Args)]
struct Drain {
    #[arg(value_parser = value_parser!(u32).range(1..))]
    n: u32,
    /// How long to wait first: milliseconds, or a duration with a unit; an hour at most.
    #[arg(long, value_name = "MS", default_value = "0", value_parser = seconds::in_unit("ms", Duration::from_secs(3600)))]
    delay_ms: Duration,
    #[command(flatten)]
    settings: Settings,
}

impl Drain {
    async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        if cluster.is_corosync() {
            return Err(Failure::new(
                Exit::Usage,
                CsError::NotSupported,
                "corosync sends no flood of notifications, only a fake does: use --embedded, or \
             --service or --socket-dir for `quorate fake corosync`",
            ));
        }
        let client =
            self.settings.builder(cluster).connect().await.map_err(Failure::or_embedded)?;
        let mut track = client.track(TrackFlags::CURRENT | TrackFlags::CHANGES, 0).await?;
        match &cluster.embedded {
            Some(embedded) => embedded.flood(self.n),
            None => {
                log::warn(format_args!("waiting for {} notifications from `fault flood`", self.n));
            }
        }
        sleep(self.delay_ms).await;
        let meter = Meter::start();
        let mut taken = 0;
        let mut missed = 0;
        while taken + missed < u64::from(self.n) {
            match track.next().await {
                Some(Ok(Event::Lagged { missed: more })) => missed += more,
                Some(Ok(_)) => taken += 1,
                Some(Err(error)) => return Err(error.into()),
                None => break,
            }
        }
        let mut measured = meter.stop("drain", taken + missed);
        measured["missed"] = missed.into();
        print(measured)
    }
}

/// N messages to a group whose only member is this program: how many come back per second, and how
/// long one takes.
///
/// corosync sends them to all nodes of the cluster. Other programs that use it have to wait meanwhile.
#[derive(Debug, clap::Args)]
pub(crate) struct Cpg {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    /// How long the messages are, up to 16 MiB. Several lengths, with commas between them, are measured
    /// one after the other.
    #[arg(long, value_name = "BYTES", default_value = "64", value_delimiter = ',')]
    #[arg(value_parser = value_parser!(u32).range(..=16 << 20))]
    size: Vec<u32>,
}

/// The most messages that are sent one at a time to measure latency.
const MAX_ECHOES: u64 = 1000;

impl Cpg {
    async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let client = cluster.cpg().connect().await.map_err(Failure::or_embedded)?;
        let group = format!("bench-{}", std::process::id());
        let (member, mut events) = harmless::join_own_group(&client, &group).await?;
        for &size in &self.size {
            let message = Bytes::from(vec![0; size.try_into().unwrap_or(usize::MAX)]);
            let mut echoes = echoes(&member, &mut events, &message, self.n.min(MAX_ECHOES)).await?;
            let mut measured = flood(&member, &mut events, &message, self.n).await?;
            echoes.sort_unstable();
            measured["size"] = size.into();
            measured["echo_us"] = microseconds(echoes[echoes.len() / 2]);
            measured["echo_us_p99"] = microseconds(echoes[echoes.len() * 99 / 100]);
            print(measured)?;
        }
        Ok(member.leave_unconfirmed().await?)
    }
}

/// Sends each message when the one before it has come back. Returns how long each took.
async fn echoes(
    member: &Member,
    events: &mut Events,
    message: &Bytes,
    n: u64,
) -> Result<Vec<Duration>, Error> {
    let mut echoes = Vec::new();
    for _ in 0..n {
        let sent = Instant::now();
        member.send(message.clone()).await?;
        receive(member, events, 1).await?;
        echoes.push(sent.elapsed());
    }
    Ok(echoes)
}

/// Sends messages as fast as corosync takes them, until all have come back.
async fn flood(
    member: &Member,
    events: &mut Events,
    message: &Bytes,
    n: u64,
) -> Result<Value, Error> {
    let meter = Meter::start();
    let sending = async {
        for _ in 0..n {
            member.send(message.clone()).await?;
        }
        Ok(meter.wall())
    };
    let (sent_in, ()) = tokio::try_join!(sending, receive(member, events, n))?;
    let mut measured = meter.stop("cpg", n);
    measured["sent_per_s"] = (n as f64 / sent_in).into();
    Ok(measured)
}

/// Waits for messages. The only member is this one, so they are its own.
async fn receive(member: &Member, events: &mut Events, mut n: u64) -> Result<(), Error> {
    while n > 0 {
        let Some(event) = events.next().await else { return Err(member.closed().await) };
        if let corosync_cpg::Event::Message(_) = event? {
            n -= 1;
        }
    }
    Ok(())
}

fn microseconds(time: Duration) -> Value {
    (time.as_secs_f64() * 1e6).into()
}

/// Measures wall-clock and processor time.
struct Meter {
    wall: Instant,
    cpu: Duration,
}

impl Meter {
    fn start() -> Self {
        Self { wall: Instant::now(), cpu: cpu_time() }
    }

    /// Returns the seconds since the start.
    fn wall(&self) -> f64 {
        self.wall.elapsed().as_secs_f64()
    }

    fn stop(self, load: &str, ops: u64) -> Value {
        let wall = self.wall();
        let cpu = cpu_time().saturating_sub(self.cpu).as_secs_f64();
        let ops_f64 = ops as f64;
        json!({
            "load": load,
            "ops": ops,
            "ops_per_s": ops_f64 / wall,
            "us_per_op": wall * 1e6 / ops_f64,
            "cpu_us_per_op": cpu * 1e6 / ops_f64,
        })
    }
}

/// The processor time of this process, all threads, user and system.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::try_from(time).unwrap_or_default()
}
