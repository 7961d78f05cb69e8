//! The fake with a corosync.conf, beside real daemons with the same file.

use std::fs;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_fixtures::live::{Config, Corosync, Namespace, Network, QbIpcType, available};
use quorate_tests::process::Running;
use quorate_tests::{program, root};

/// The paths that the real daemons need, appended to each sample.
const FILES: &str =
    "totem {\nkeyfile: /run/node/authkey\n}\nsystem {\nstate_dir: /run/node/state\n}\n";

/// Lines that depend on time, traffic or the host.
const VOLATILE: [&str; 5] = ["Date:", "Ring ID:", "runtime.services.", "resources.", ".join_count"];

/// A fake and a real cluster that were started from the same file.
struct Pair {
    _fake: Running,
    namespace: Namespace,
    directory: tempfile::TempDir,
    daemons: Vec<Corosync>,
    network: Network,
}

impl Pair {
    fn start(name: &str) -> Option<Self> {
        if !available(&["corosync", "corosync-cfgtool", "corosync-cmapctl", "corosync-quorumtool"])
        {
            return None;
        }
        let sample = root().join(format!("tests/programs/fakes/configurations/{name}.conf"));
        let text = fs::read_to_string(sample).unwrap() + FILES;
        let count = text.matches("ring0_addr").count();
        let network = Network::new(count);
        let start = |node| {
            let namespace = network.namespace(node);
            for address in [format!("10.9.9.{node}/24"), format!("fd00:9:8::{node}/64 nodad")] {
                let mut ip = namespace.command("ip");
                ip.args(["addr", "add", "dev", "eth0"]).args(address.split(' '));
                assert!(ip.stderr(Stdio::null()).status().unwrap().success(), "{address}");
            }
            let daemon = Corosync::new(&Config::single(QbIpcType::Shm), Arc::clone(namespace));
            let directory = std::env::temp_dir().join(namespace.name());
            fs::write(directory.join("corosync.conf"), &text).unwrap();
            fs::write(directory.join("authkey"), [7; 256]).unwrap();
            daemon.start();
            daemon
        };
        let daemons = (1..=count).map(start).collect();
        let directory = tempfile::tempdir().unwrap();
        let namespace = Namespace::new();
        let path = directory.path().join("corosync.conf");
        fs::write(&path, &text).unwrap();
        let mut fake = namespace.command(program("fake-corosync"));
        fake.arg("--config").arg(path).stdout(Stdio::null()).stderr(Stdio::null());
        Some(Self { _fake: Running::redirected(&mut fake), namespace, directory, daemons, network })
    }

    /// Returns the output of a shell command on node 1 of the fake, and of the real cluster.
    fn run(&self, command: &str) -> [Vec<String>; 2] {
        [&self.namespace, self.network.namespace(1)].map(|namespace| {
            let output = namespace.command("sh").args(["-c", command]).output().unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            let lines =
                text.lines().filter(|line| !VOLATILE.iter().any(|part| line.contains(part)));
            lines.map(Into::into).collect()
        })
    }

    /// Waits until both print the same, including a line with `expected`.
    fn assert_same_output(&self, command: &str, expected: &str) {
        let deadline = Instant::now() + Duration::from_secs(60);
        self.daemons[0].wait_until(command, || {
            let [fake, real] = self.run(command);
            let agree = fake == real && real.iter().any(|line| line.contains(expected));
            let only = |one: &[String], other: &[String]| -> Vec<String> {
                one.iter().filter(|line| !other.contains(line)).cloned().collect()
            };
            assert!(
                agree || Instant::now() + Duration::from_secs(5) < deadline,
                "{command}, with {expected:?}\nonly the fake: {:#?}\nonly corosync: {:#?}",
                only(&fake, &real),
                only(&real, &fake),
            );
            agree
        });
    }

    fn assert_same_state(&self, status: &str, key: &str) {
        self.assert_same_output("corosync-quorumtool -s", status);
        self.assert_same_output("corosync-cmapctl", key);
    }

    /// Edits all files, reloads, and asserts that both clusters accept that or that both refuse it.
    fn reload(&self, edits: &[(&str, &str)], is_accepted: bool) {
        let path = self.directory.path().join("corosync.conf");
        for (from, to) in edits {
            self.daemons.iter().for_each(|daemon| daemon.edit_config(from, to));
            fs::write(&path, fs::read_to_string(&path).unwrap().replace(from, to)).unwrap();
        }
        let [fake, real] = self.run("corosync-cfgtool -R 2>&1");
        assert_eq!(fake, real);
        assert_eq!(real.contains(&"Done".to_owned()), is_accepted, "{real:?}");
    }
}

#[test]
fn proxmox_file_and_its_reloads_match_corosync() {
    let Some(pair) = Pair::start("proxmox") else { return };
    pair.assert_same_state("Total votes:      4", "runtime.members.4.config_version (u64) = 7");
    let node = "node {\nname: pve-d\nnodeid: 3\nring0_addr: 10.9.8.4\n}\n}\n\nquorum {";
    let edits = [
        ("config_version: 7", "config_version: 8\ntoken: 6000"),
        ("homelab", "renamed"),
        ("  debug: off\n", ""),
        ("quorum_votes: 2", "quorum_votes: 3"),
        ("}\n\nquorum {", node),
    ];
    pair.reload(&edits, true);
    pair.assert_same_state("Expected votes:   6", "runtime.members.4.config_version (u64) = 8");
    pair.reload(&[("logging {", "}\nlogging {")], false);
    pair.assert_same_state("Expected votes:   6", "config.totemconfig_reload_in_progress (u8) = 1");
    pair.reload(&[("}\nlogging {", "logging {"), ("10.9.8.2", "10.9.8.7")], false);
    pair.assert_same_output("corosync-cmapctl config.", "config.reload_status (i32) = 7");
}

#[test]
fn pcs_file_matches_corosync() {
    let Some(pair) = Pair::start("pcs") else { return };
    pair.assert_same_state("WaitForAll LastManStanding AutoTieBreaker", "totem.token (u32) = 3650");
}

#[test]
fn two_node_file_matches_corosync() {
    let Some(pair) = Pair::start("two-nodes") else { return };
    pair.assert_same_state(
        "2Node Quorate WaitForAll",
        "runtime.config.totem.consensus (u32) = 7000",
    );
}

#[test]
fn file_with_a_device_matches_corosync() {
    let Some(pair) = Pair::start("device") else { return };
    pair.assert_same_state("Total votes:      2", "quorum.device.net.algorithm (str) = ffsplit");
}

#[test]
fn file_with_several_links_matches_corosync() {
    let Some(pair) = Pair::start("links") else { return };
    pair.assert_same_state("Total votes:      2", "r(1) ip(10.9.9.2) r(2) ip(fd00:9:8::2)");
    pair.assert_same_output("corosync-cfgtool -a 12", "10.9.9.2");
    // knet needs a while to find the MTU, and appends the interface to an IPv6 address.
    pair.assert_same_output(
        "corosync-cfgtool -n | sed 's/mtu.*//; s/%[0-9]*//g'",
        "(fd00:9:8::1->fd00:9:8::2) enabled connected",
    );
}
