//! `quorate exporter`: metrics of corosync for Prometheus.

mod clients;
mod config;
mod connections;
mod history;
mod http;
mod ipc;
mod links;
mod metrics;
mod page;
mod reading;
mod rings;
mod scrape;
mod silence;
mod textfile;
mod totem;
mod votes;

use std::future::pending;
use std::path::PathBuf;
use std::time::Duration;

use crate::cluster::Target;
use crate::embedded::Demo;
use crate::ending::interrupted;
use crate::failure::Failure;
use crate::{log, seconds};

use self::metrics::Metrics;

/// Serves corosync metrics to Prometheus.
///
/// They include the corosync metrics of ha_cluster_exporter. Values are read at scrape time; those that
/// cannot be read are omitted.
#[derive(Debug, clap::Args)]
#[group(id = "output", required = true, multiple = true, args = ["listen", "textfile"])]
pub(crate) struct Args {
    /// Serves /metrics at ADDRESS:PORT, or at :PORT of every address of this machine.
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<String>,
    /// Writes the metrics to a file, for the textfile collector of node_exporter. The file's name has to
    /// end in .prom. It is removed when the exporter ends.
    #[arg(long, value_name = "FILE", value_parser = textfile::parse)]
    textfile: Option<PathBuf>,
    /// How often the file is written.
    #[arg(long, value_name = "DURATION", value_parser = seconds::parse, default_value = "15")]
    interval: Duration,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    log::detach();
    let cluster = args.target.open()?;
    let listener = match &args.listen {
        Some(address) => Some(http::listen(address).await?),
        None => None,
    };
    let metrics = Metrics::start(&cluster).await;
    let serve = async {
        match listener {
            Some(listener) => http::serve(listener, metrics.clone(), json).await,
            None => pending().await,
        }
    };
    let write = async {
        match &args.textfile {
            Some(path) => textfile::write(path, args.interval, &metrics).await,
            None => pending().await,
        }
    };
    let interrupted = interrupted()?;
    tokio::select! {
        served = serve => served,
        written = write => written,
        played = cluster.demonstrate(Demo::Slow) => played,
        () = interrupted => Ok(()),
    }
}
