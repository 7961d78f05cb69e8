//! The hosts of a history as network namespaces, with real daemons.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;

use quorate_fixtures::live::{Config, Corosync, Network, QbIpcType, Signal};
use rustix::process::{WaitId, WaitIdOptions, waitid};
use tokio::runtime::{self, Handle, Runtime};

use super::HOSTS;
use super::conf::address;

/// A MAC address that no host has.
const BLACK_HOLE: &str = "02:00:00:00:00:ff";

pub(super) struct Hosts {
    hosts: BTreeMap<u32, Host>,
    /// Dropped after the daemons.
    _network: Network,
}

struct Host {
    daemon: Corosync,
    /// Whether the daemon was started, and has not been reaped.
    is_started: bool,
    /// Its worker is in the host's namespace. `None` only while the host is dropped.
    runtime: Option<Runtime>,
}

impl Hosts {
    /// Creates all hosts. Each daemon will read the file at `path(host)`.
    pub(super) fn new(path: impl Fn(u32) -> PathBuf) -> Self {
        let network = Network::new(HOSTS.len());
        let host = |id: u32| {
            let namespace = Arc::clone(network.namespace(id as usize));
            let daemon = Corosync::new(&Config::single(QbIpcType::Shm), Arc::clone(&namespace));
            let file = std::env::temp_dir().join(namespace.name()).join("corosync.conf");
            std::fs::remove_file(&file).expect("the daemon has a file");
            std::os::unix::fs::symlink(path(id), file).expect("its directory is writable");
            let runtime = runtime::Builder::new_multi_thread()
                .worker_threads(1)
                .on_thread_start(move || namespace.enter())
                .enable_all()
                .build();
            let runtime = Some(runtime.expect("a runtime can be built"));
            (id, Host { daemon, is_started: false, runtime })
        };
        let hosts = Self { hosts: HOSTS.into_iter().map(host).collect(), _network: network };
        hosts.configure(|host| format!("link set eth0 address {}\n", mac(host)));
        hosts.partition(&[HOSTS.to_vec()]);
        hosts
    }

    pub(super) fn runtime(&self, host: u32) -> &Handle {
        self.hosts[&host].runtime.as_ref().expect("the host exists").handle()
    }

    pub(super) fn daemon(&self, host: u32) -> &Corosync {
        &self.hosts[&host].daemon
    }

    pub(super) fn start(&mut self, id: u32) {
        if !self.is_running(id) {
            let host = self.host(id);
            host.daemon.start();
            host.is_started = true;
        }
    }

    pub(super) fn signal(&mut self, host: u32, signal: Signal) {
        if self.is_running(host) {
            self.daemon(host).signal(signal);
        }
    }

    /// Sends a signal, and waits for the daemon to exit.
    pub(super) fn end(&mut self, id: u32, signal: Signal) {
        if self.is_running(id) {
            let host = self.host(id);
            host.daemon.end(signal);
            host.is_started = false;
        }
    }

    /// Returns whether the daemon's process exists, and reaps it if it has exited by itself.
    pub(super) fn is_running(&mut self, id: u32) -> bool {
        let host = self.host(id);
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        if host.is_started && matches!(waitid(WaitId::Pid(host.daemon.pid()), peek), Ok(Some(_))) {
            host.daemon.wait();
            host.is_started = false;
        }
        host.is_started
    }

    /// Points each host's ARP entries for the other sides at an address that nobody has.
    ///
    /// With static entries, a healed link does not wait for the next ARP request.
    pub(super) fn partition(&self, sides: &[Vec<u32>]) {
        self.configure(|host| {
            let side = sides.iter().find(|side| side.contains(&host)).expect("it is on a side");
            let entry = |peer: u32| {
                let mac = if side.contains(&peer) { mac(peer) } else { BLACK_HOLE.to_owned() };
                format!("neigh replace {} lladdr {mac} dev eth0 nud permanent\n", address(peer))
            };
            HOSTS.into_iter().filter(|peer| *peer != host).map(entry).collect()
        });
    }

    /// Runs a batch of `ip` commands on every host. All batches are sent once every `ip` has been
    /// spawned, so that they take effect at nearly the same time.
    fn configure(&self, batch: impl Fn(u32) -> String) {
        let spawn = |host: u32| {
            let mut ip = Command::new("ip");
            ip.args(["-n", self.daemon(host).namespace().name(), "-batch", "-"]);
            (host, ip.stdin(Stdio::piped()).spawn().expect("iproute2 is installed"))
        };
        let mut children = HOSTS.map(spawn);
        for (host, child) in &mut children {
            let mut stdin = child.stdin.take().expect("it is piped");
            stdin.write_all(batch(*host).as_bytes()).expect("ip reads its commands");
        }
        for (host, mut child) in children {
            assert!(child.wait().expect("ip runs").success(), "{}", batch(host));
        }
    }

    fn host(&mut self, id: u32) -> &mut Host {
        self.hosts.get_mut(&id).expect("the host exists")
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // Dropping a runtime blocks, which is not allowed in the test's own.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

fn mac(host: u32) -> String {
    format!("02:00:00:00:00:{host:02x}")
}
