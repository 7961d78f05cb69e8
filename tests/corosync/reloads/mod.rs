//! A cmap iterator that is open across reloads can crash corosync.
//!
//! Only `race` provokes the crash. The other tests check what is read, with which requests, and when.

mod nodes;
mod race;
mod reader;
mod replay;
mod watch;

use std::error::Error;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use corosync_cfg::Admin;
use corosync_cmap::{Builder, Client, ConnectOptions, Nodes, NodesState};
use corosync_cpg::view::StateMachine;
use quorate_fixtures::captures::Recording;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::record::Proxy;
use quorate_tests::fake::{self, Fake};
use quorate_tests::reload::entry;
use tempfile::NamedTempFile;

const SECOND: Duration = Duration::from_secs(1);

/// A fake cluster with a corosync.conf. It starts with three nodes.
struct Daemons {
    fake: Fake,
    file: NamedTempFile,
}

impl Daemons {
    fn start() -> Self {
        let file = NamedTempFile::new().unwrap();
        std::fs::write(&file, conf(3)).unwrap();
        let fake = fake::builder(Config::from_file(&file).unwrap()).start().unwrap().into();
        Self { fake, file }
    }

    fn cmap(&self) -> Builder {
        Client::builder().connect_options(self.fake.options(1, ServiceName::Cmap))
    }

    async fn reload(&self, text: String) -> Result<(), corosync_cfg::Error> {
        std::fs::write(&self.file, text).unwrap();
        let options = self.fake.options(1, ServiceName::Cfg);
        let builder = corosync_cfg::Client::builder().connect_options(options);
        Admin::connect(builder).await.unwrap().reload_config().await
    }

    /// Starts to record node 1. Returns the options that lead to the proxy.
    async fn record(&self) -> (Proxy, ConnectOptions) {
        // A name is not used twice, since another test's child process may still hold its socket.
        static RECORDINGS: AtomicUsize = AtomicUsize::new(0);
        let number = RECORDINGS.fetch_add(1, Ordering::Relaxed);
        let name = format!("{}-recorded-{number}", self.fake.service());
        let options = self.fake.options(1, ServiceName::Votequorum);
        let mut proxy = Proxy::new();
        proxy.corosync(options.clone(), &name).await.unwrap();
        (proxy, options.service(name))
    }
}

fn conf(nodes: u32) -> String {
    let entries: String = (1..=nodes).map(entry).collect();
    format!(
        "totem {{\nversion: 2\ncluster_name: test\n}}\nnodelist {{\n{entries}}}\n\
         quorum {{\nprovider: corosync_votequorum\n}}\n"
    )
}

/// Returns a file that corosync parses, and then refuses.
fn invalid_conf(nodes: u32) -> String {
    conf(nodes).replace("version: 2\n", "version: 2\njoin: 1\n")
}

/// Connects to the cmap service of a proxy or a playback.
async fn cmap_beside(options: ConnectOptions) -> Client {
    let service = ServiceName::Cmap.beside(options.service_name());
    Client::builder().connect_options(options.service(service)).connect().await.unwrap()
}

/// Returns the time of each request with this name.
fn requests(recording: &Recording, name: &str) -> Vec<Duration> {
    let messages = recording.decode().unwrap().into_iter().map(|message| message.to_json());
    messages
        .filter(|message| message["channel"] == "request" && message["name"] == name)
        .map(|request| Duration::from_secs_f64(request["t"].as_f64().unwrap()))
        .collect()
}

/// Returns the prefix of each listing.
fn listed_prefixes(recording: &Recording) -> Vec<String> {
    let messages = recording.decode().unwrap().into_iter().map(|message| message.to_json());
    messages
        .filter(|message| message["channel"] == "request" && message["name"] == "ITER_INIT")
        .map(|request| request["fields"]["prefix"].as_str().unwrap().to_owned())
        .collect()
}

fn count(state: &NodesState) -> Option<usize> {
    state.known().map(Nodes::len)
}

pub(crate) struct Stateless;

impl StateMachine for Stateless {
    type Output = ();

    fn apply(&mut self, _: &[u8]) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), Box<dyn Error + Send + Sync>> {
        Ok(())
    }
}
