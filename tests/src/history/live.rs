//! The hosts of a history as network namespaces, with real daemons.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use quorate_fixtures::live::{Config, QbIpcType, Signal};
use rustix::process::{WaitId, WaitIdOptions, waitid};

use super::HOSTS;
use super::conf::address;
use crate::live::{Cluster, Node};
use crate::process::Running;
use crate::testbed::Testbed;

/// A MAC address that no host has.
const BLACK_HOLE: &str = "02:00:00:00:00:ff";

pub(super) struct Hosts {
    pub(super) bed: Testbed,
    /// The hosts whose daemons were started, and have not been reaped.
    started: BTreeSet<u32>,
}

impl Hosts {
    /// Creates all hosts. Each daemon will read the file at `path(host)`.
    pub(super) fn new(path: impl Fn(u32) -> PathBuf) -> Self {
        let cluster = Cluster::new(HOSTS.len(), &Config::single(QbIpcType::Shm));
        let hosts = Self { bed: cluster.into(), started: BTreeSet::new() };
        for host in HOSTS {
            let directory = std::env::temp_dir().join(hosts.daemon(host).namespace().name());
            let file = directory.join("corosync.conf");
            std::fs::remove_file(&file).expect("the daemon has a file");
            std::os::unix::fs::symlink(path(host), file).expect("its directory is writable");
        }
        hosts.configure(|host| vec![format!("link set eth0 address {}", mac(host))]);
        hosts.partition(&[HOSTS.to_vec()]);
        hosts
    }

    pub(super) fn daemon(&self, host: u32) -> &Node {
        self.bed.cluster().node(host as usize)
    }

    pub(super) fn start(&mut self, host: u32) {
        if !self.is_running(host) {
            self.bed.start(host);
            self.started.insert(host);
        }
    }

    /// Sends a signal if the daemon runs. If that ends the daemon, this waits for its exit.
    pub(super) fn signal(&mut self, host: u32, signal: Signal) {
        if !self.is_running(host) {
            return;
        }
        self.bed.signal(host, signal);
        if !matches!(signal, Signal::STOP | Signal::CONT) {
            self.started.remove(&host);
        }
    }

    /// Returns whether the daemon's process exists, and reaps it if it has exited by itself.
    pub(super) fn is_running(&mut self, host: u32) -> bool {
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let has_exited =
            || matches!(waitid(WaitId::Pid(self.daemon(host).pid()), peek), Ok(Some(_)));
        if self.started.contains(&host) && has_exited() {
            self.daemon(host).wait();
            self.started.remove(&host);
        }
        self.started.contains(&host)
    }

    /// Points each host's ARP entries for the other sides at an address that nobody has.
    ///
    /// With static entries, a healed link does not wait for the next ARP request.
    pub(super) fn partition(&self, sides: &[Vec<u32>]) {
        self.configure(|host| {
            let side = sides.iter().find(|side| side.contains(&host)).expect("it is on a side");
            let entry = |peer: u32| {
                let mac = if side.contains(&peer) { mac(peer) } else { BLACK_HOLE.to_owned() };
                format!("neigh replace {} lladdr {mac} dev eth0 nud permanent", address(peer))
            };
            HOSTS.into_iter().filter(|peer| *peer != host).map(entry).collect()
        });
    }

    /// Runs a batch of `ip` commands on every host. All batches are sent once every `ip` has been
    /// spawned, so that they take effect at nearly the same time.
    fn configure(&self, batch: impl Fn(u32) -> Vec<String>) {
        let mut processes = HOSTS.map(|host| {
            let mut ip = Command::new("ip");
            ip.args(["-n", self.daemon(host).namespace().name(), "-batch", "-"]);
            (host, Running::redirected(ip.stdin(Stdio::piped())))
        });
        for (host, ip) in &mut processes {
            ip.write_line(&batch(*host).join("\n"));
            ip.close_stdin();
        }
        for (host, mut ip) in processes {
            assert_eq!(ip.wait(), Some(0), "{:?}", batch(host));
        }
    }
}

fn mac(host: u32) -> String {
    format!("02:00:00:00:00:{host:02x}")
}
