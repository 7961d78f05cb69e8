//! The corosync that a command talks to, and a client of each of its services.

use std::future::pending;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use qbipc::engine::{Builder, Client};
use qbipc::{ConnectOptions, SocketNamespace};
use quorate_codec::qb::names::{is_corosync, sibling_name};
use quorate_codec::qb::service::Service;
use votequorum::{Monitor, MonitorBuilder};

use crate::util::embedded::{Demo, Embedded};
use crate::util::failure::Failure;
use crate::util::seconds;

/// Where corosync is, and how long it may take.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Target {
    /// Timeout for connecting and for each request. Defaults to 5s.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, global = true)]
    pub(crate) timeout: Option<Duration>,
    /// The name of votequorum's socket. With a custom NAME, the other services use NAME-cmap, NAME-cfg,
    /// NAME-cpg and NAME-quorum.
    #[arg(long, value_name = "NAME", default_value = "votequorum", global = true)]
    service: String,
    /// Looks for the sockets in this directory only.
    #[arg(long, value_name = "DIR", global = true)]
    socket_dir: Option<PathBuf>,
    /// Where corosync's shared memory is mounted. Defaults to /dev/shm.
    #[arg(long, value_name = "DIR", global = true)]
    shm_root: Option<PathBuf>,
    /// The user that corosync runs as; can be given several times. Defaults to 0, and with --socket-dir
    /// or --service to our own user too.
    #[arg(long = "server-uid", value_name = "UID", global = true)]
    server_uids: Vec<u32>,
    /// Uses a fake cluster of three nodes inside this program.
    #[arg(long, global = true)]
    embedded: bool,
}

/// A cluster, and how to connect to its services.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    /// How long each answer may take.
    pub(crate) timeout: Duration,
    options: ConnectOptions,
    may_be_fake: bool,
    has_other_sockets: bool,
    shm_root: Option<PathBuf>,
    pub(crate) embedded: Option<Arc<Embedded>>,
}

impl Target {
    /// The cluster. Only `--embedded` starts a fake one.
    pub(crate) fn open(&self) -> Result<Cluster, Failure> {
        self.open_with(false)
    }

    /// Like [`open`](Self::open), but an embedded cluster has a quorum device configured.
    pub(crate) fn open_for_device(&self) -> Result<Cluster, Failure> {
        self.open_with(true)
    }

    fn open_with(&self, has_device: bool) -> Result<Cluster, Failure> {
        let embedded = self.embedded.then(|| Embedded::start(has_device)).transpose()?;
        let service = embedded.as_ref().map_or(&*self.service, Embedded::service);
        let may_be_fake = !is_corosync(service) || self.socket_dir.is_some();
        let has_other_sockets = !is_corosync(service)
            || self
                .socket_dir
                .iter()
                .any(|directory| directory.join(control_socket(service)).exists());
        let timeout = self.timeout.unwrap_or(Duration::from_secs(5));
        let mut options = ConnectOptions::new(service).timeout(timeout);
        if let Some(directory) = &self.socket_dir {
            options = options.namespace(SocketNamespace::Directory(directory.clone()));
        }
        if let Some(root) = &self.shm_root {
            options = options.shm_root(root);
        }
        if !self.server_uids.is_empty() {
            options = options.server_uids(self.server_uids.iter().copied());
        } else if may_be_fake {
            options = options.server_uids([0, rustix::process::geteuid().as_raw()]);
        }
        let shm_root = self.shm_root.clone();
        let embedded = embedded.map(Arc::new);
        Ok(Cluster { timeout, options, may_be_fake, has_other_sockets, shm_root, embedded })
    }
}

impl Cluster {
    /// Whether it can only be a corosync: a fake has another name, or another place.
    pub(crate) fn is_corosync(&self) -> bool {
        !self.may_be_fake
    }

    /// Whether its sockets cannot be corosync's: they have another name, or a fake's beside them.
    pub(crate) fn has_other_sockets(&self) -> bool {
        self.has_other_sockets
    }

    /// Where corosync's shared memory is mounted.
    pub(crate) fn shm_root(&self) -> &Path {
        self.shm_root.as_deref().unwrap_or_else(|| Path::new("/dev/shm"))
    }

    /// Runs a demonstration on the embedded cluster. Never returns for any other cluster.
    pub(crate) async fn demonstrate(&self, demo: Demo) -> Result<(), Failure> {
        match &self.embedded {
            Some(embedded) => embedded.play(demo).await,
            None => pending().await,
        }
    }

    pub(crate) fn votequorum(&self) -> votequorum::Builder {
        self.configure(votequorum::Client::builder().small())
    }

    /// Every subcommand takes its verdict from here. corosync 2 gets one too, with a warning.
    pub(crate) fn monitor(&self) -> MonitorBuilder {
        let builder = Monitor::builder().connect_options(self.options.clone());
        builder.call_timeout(self.timeout).allow_unknown_age(true)
    }

    pub(crate) fn quorum(&self) -> corosync_quorum::Builder {
        self.configure(corosync_quorum::Client::builder())
    }

    pub(crate) fn cmap(&self) -> corosync_cmap::Builder {
        self.configure(corosync_cmap::Client::builder().small())
    }

    /// The statistics, which are a map of their own.
    pub(crate) fn stats(&self) -> corosync_cmap::StatsBuilder {
        self.configure(corosync_cmap::Stats::builder())
    }

    pub(crate) fn cfg(&self) -> corosync_cfg::Builder {
        self.configure(corosync_cfg::Client::builder())
    }

    pub(crate) fn cpg(&self) -> corosync_cpg::Builder {
        corosync_cpg::Client::builder()
            .connect_options(self.options.clone())
            .call_timeout(self.timeout)
    }

    /// Applies the connection options to a builder.
    pub(crate) fn configure<S: Service, T: From<Client<S>>>(
        &self,
        builder: Builder<S, T>,
    ) -> Builder<S, T> {
        builder.connect_options(self.options.clone()).call_timeout(self.timeout)
    }
}

/// Returns the file name of the control socket of the fake that has this `--service`.
pub(crate) fn control_socket(service: &str) -> String {
    sibling_name(service, "ctl")
}
