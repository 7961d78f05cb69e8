//! A node of the lab, and what can be done to it.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{fmt, fs};

use crate::cluster::wait_until;
use crate::lab;

pub(crate) const CONFIGURATION: &str = "/opt/confd/etc/confd/confd.conf";

/// A node, by its number. `rig/node` does the work.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Node(pub(crate) u8);

impl fmt::Display for Node {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "n{}", self.0)
    }
}

impl Node {
    pub(crate) fn power_on(self) {
        self.order("on");
    }

    pub(crate) fn power_off(self) {
        self.order("off");
    }

    /// Cuts its network cable.
    pub(crate) fn cut(self) {
        self.order("cut");
    }

    pub(crate) fn mend(self) {
        self.order("mend");
    }

    /// Stops all of its processes, as when a virtual machine is paused.
    pub(crate) fn freeze(self) {
        self.order("freeze");
    }

    /// Kills a daemon, by the name of its program.
    pub(crate) fn kill(self, program: &str) {
        let script = format!("kill -KILL $(pidof {program})");
        self.run(&["sh", "-c", &script]).unwrap_or_else(|| panic!("{program} runs on {self}"));
    }

    /// Runs a program inside and returns what it prints, or `None` if it fails.
    pub(crate) fn run(self, command: &[&str]) -> Option<String> {
        let mut node = Command::new("node");
        let output =
            node.args([&self.to_string(), "run"]).args(command).stderr(Stdio::null()).output();
        let output = output.expect("the lab's programs are in PATH");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Runs a script inside, every command of which has to succeed, and returns what it prints.
    pub(crate) fn sh(self, script: &str) -> String {
        let command = [&self.to_string(), "run", "timeout", "180", "bash", "-ec", script];
        let output = Command::new("node").args(command).output().expect("it is in PATH");
        assert!(output.status.success(), "{self}: {script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    pub(crate) fn address(self) -> String {
        format!("192.0.2.{}", self.0)
    }

    /// Applies an nftables rule to what arrives from another node, until this one reboots.
    pub(crate) fn filter(self, from: Self, rule: &str) {
        self.sh(&format!(
            "nft 'add table ip lab
                add chain ip lab input {{ type filter hook input priority -200; }}
                add rule ip lab input ip saddr {} {rule}'",
            from.address()
        ));
    }

    pub(crate) fn signal_supervisor(self, signal: &str) {
        self.sh(&format!("kill -{signal} $(supervisor-pid)"));
    }

    /// Stops Pacemaker in order, and leaves corosync running.
    pub(crate) fn stop_pacemaker(self) {
        self.sh("touch /run/pacemaker-stopped; kill $(pidof pacemakerd)");
        wait_until("Pacemaker has stopped", || self.run(&["pidof", "pacemakerd"]).is_none());
    }

    /// How often `text` occurs in Pacemaker's detail log, to which the agent writes too.
    pub(crate) fn count_in_log(self, text: &str) -> usize {
        self.sh("cat /var/log/pacemaker/pacemaker.log").matches(text).count()
    }

    /// Whether a northbound client can read the database.
    pub(crate) fn is_readable(self) -> bool {
        let read = "exec 3<>/dev/tcp/127.0.0.1/2022; echo dump >&3; grep -q txid <&3";
        self.run(&["timeout", "5", "bash", "-ec", read]).is_some()
    }

    /// Empties a directory of its disk.
    pub(crate) fn erase(self, directory: &str) {
        let directory = self.dir().join("disk").join(directory);
        lab::run("find", &[&directory.to_string_lossy(), "-mindepth", "1", "-delete"]);
    }

    /// Erases the database, the agent's state and the CIB.
    pub(crate) fn reinstall(self) {
        for directory in ["var/lib/confd", "var/lib/quorate-ocf", "var/lib/pacemaker/cib"] {
            self.erase(directory);
        }
    }

    /// Makes a start phase take that long, from ConfD's next start.
    pub(crate) fn delay_start(self, phase: u8, seconds: u64) {
        let delay = format!("<phase{phase}>PT{seconds}S</phase{phase}>");
        self.sh(&format!(
            r#"sed -i -e '/<start/d' -e '$i <start xmlns="urn:quorate:fake-confd">{delay}</start>' {CONFIGURATION}"#
        ));
    }

    /// What the lab keeps about it.
    pub(crate) fn dir(self) -> PathBuf {
        lab::dir().join(self.to_string())
    }

    /// Its root directory as its processes see it, while it has power.
    pub(crate) fn root(self) -> Option<PathBuf> {
        let first_process = fs::read_to_string(self.dir().join("power")).ok()?;
        let root = PathBuf::from(format!("/proc/{}/root", first_process.trim()));
        root.exists().then_some(root)
    }

    fn order(self, order: &str) {
        lab::run("node", &[&self.to_string(), order]);
    }
}
