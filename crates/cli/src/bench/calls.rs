//! Calls and connections of votequorum.

use std::num::NonZeroU8;
use std::time::Duration;

use clap::value_parser;
use tokio::task::JoinSet;
use votequorum::{Builder, Client, Error};

use super::meter::Meter;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::output::print;
use crate::seconds;

/// N calls, one after the other.
#[derive(Debug, clap::Args)]
pub(crate) struct Rtt {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[command(flatten)]
    settings: Settings,
}

/// N calls, D at a time.
#[derive(Debug, clap::Args)]
pub(crate) struct Pipeline {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[arg(long, value_name = "D", default_value = "64")]
    in_flight: NonZeroU8,
    #[command(flatten)]
    settings: Settings,
}

/// N connections, one after the other, opened and closed.
#[derive(Debug, clap::Args)]
pub(crate) struct Connect {
    #[arg(value_parser = value_parser!(u64).range(1..))]
    n: u64,
    #[command(flatten)]
    settings: Settings,
}

/// What decides how fast a client is.
#[derive(Debug, clap::Args)]
pub(crate) struct Settings {
    /// The largest message to ask for, in bytes.
    #[arg(long, value_name = "B", value_parser = value_parser!(u32).range(12_328..=8_388_608))]
    max_msg_size: Option<u32>,
    /// How long a call may spin for its reply: microseconds, or a duration with a unit.
    #[arg(long, value_name = "US", value_parser = seconds::in_unit("us", Duration::from_secs(1)))]
    spin_us: Option<Duration>,
}

impl Settings {
    pub(crate) fn builder(&self, cluster: &Cluster) -> Builder {
        let mut builder = cluster.votequorum();
        if let Some(bytes) = self.max_msg_size {
            builder = builder.max_msg_size(bytes);
        }
        if let Some(time) = self.spin_us {
            builder = builder.spin(time);
        }
        builder
    }
}

impl Rtt {
    pub(crate) async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let client = open(&self.settings.builder(cluster)).await?;
        let meter = Meter::start();
        for _ in 0..self.n {
            client.local_info().await?;
        }
        print(meter.stop("rtt", self.n))
    }
}

impl Pipeline {
    pub(crate) async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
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

impl Connect {
    pub(crate) async fn run(&self, cluster: &Cluster) -> Result<(), Failure> {
        let builder = self.settings.builder(cluster);
        let meter = Meter::start();
        for _ in 0..self.n {
            builder.connect().await.map_err(Failure::or_embedded)?.close().await?;
        }
        print(meter.stop("connect", self.n))
    }
}

/// Connects, and makes the first call, which takes longer than the others.
async fn open(builder: &Builder) -> Result<Client, Failure> {
    let client = builder.connect().await.map_err(Failure::or_embedded)?;
    client.local_info().await?;
    Ok(client)
}
