//! Unmodified Pacemaker on every node of a fake corosync.

mod cib;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use quorate_fixtures::live::{available, skip};
use quorate_tests::process::Running;
use tempfile::TempDir;

use crate::fake_exec::corosync_conf;
use crate::support::quorate;

struct Cluster {
    nodes: Vec<Running>,
    _fake: Running,
    /// Holds the fake's sockets, and is `/dev/shm` for all, since a killed Pacemaker leaves files there.
    dir: TempDir,
}

/// What one node's Pacemaker reports.
#[derive(Debug, Default, Eq, PartialEq)]
struct View {
    coordinator: String,
    has_quorum: bool,
    online: Vec<String>,
}

impl Cluster {
    /// Starts `count` nodes, or skips the test.
    fn start(count: u32) -> Option<Self> {
        if !available(&["pacemakerd", "crm_mon", "nsenter"]) {
            return None;
        }
        let version = Command::new("pacemakerd").arg("--version").output().unwrap();
        if !String::from_utf8_lossy(&version.stdout).contains("Pacemaker 2.") {
            skip("Pacemaker 2 is not installed");
            return None;
        }
        let dir = tempfile::tempdir_in("/dev/shm").unwrap();
        fs::set_permissions(&dir, Permissions::from_mode(0o1777)).unwrap();
        fs::write(dir.path().join("corosync.conf"), corosync_conf(count)).unwrap();
        let fake = "corosync --config /dev/shm/corosync.conf";
        let fake = Running::serving(&mut fake_with_shm(dir.path(), fake));
        let start = |node| {
            let mut exec = fake_with_shm(dir.path(), &format!("exec --node host{node}"));
            exec.args(["--", "unshare", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child"]);
            exec.args(["sh", "-c", include_str!("node.sh"), "node.sh", &format!("host{node}")]);
            Running::start(exec.stdin(Stdio::piped()))
        };
        let mut cluster = Self { nodes: (1..=count).map(start).collect(), _fake: fake, dir };
        for node in &mut cluster.nodes {
            assert_eq!(node.line().as_deref(), Some("ready"));
        }
        Some(cluster)
    }

    /// Returns the directory in `/proc` of a process that is in the namespaces of `node`.
    fn process(&self, node: usize) -> String {
        format!("/proc/{}", self.nodes[node - 1].id())
    }

    fn step(&self, step: &str) {
        let mut command = quorate("fake step --socket-dir");
        assert!(command.arg(self.dir.path()).arg(step).status().unwrap().success());
    }

    fn view(&self, node: usize) -> View {
        let namespaces = format!("{}/ns", self.process(node));
        let output = Command::new("nsenter")
            .args([format!("--net={namespaces}/net"), format!("--mount={namespaces}/mnt")])
            .arg(format!("--pid={namespaces}/pid_for_children"))
            .args(["crm_mon", "--output-as=xml"])
            .output()
            .unwrap();
        let mut view = View::default();
        for line in String::from_utf8(output.stdout).unwrap().lines().map(str::trim) {
            let Some((_, name)) = line.split_once(" name=\"") else { continue };
            let name = name.split('"').next().unwrap().to_owned();
            if line.starts_with("<current_dc ") {
                (view.coordinator, view.has_quorum) = (name, line.contains("with_quorum=\"true\""));
            } else if line.starts_with("<node ") && line.contains(" online=\"true\"") {
                view.online.push(name);
            }
        }
        view.online.sort();
        view
    }

    /// Waits until the nodes of `side` see exactly each other, and agree on one of them as coordinator.
    fn wait_for(&self, side: &[usize], has_quorum: bool) {
        let names: Vec<_> = side.iter().map(|node| format!("host{node}")).collect();
        let deadline = Instant::now() + Duration::from_secs(240);
        loop {
            let views: Vec<_> = side.iter().map(|node| self.view(*node)).collect();
            let coordinator = views[0].coordinator.clone();
            let expected = View { coordinator, has_quorum, online: names.clone() };
            if names.contains(&expected.coordinator) && views.iter().all(|view| *view == expected) {
                return;
            }
            assert!(Instant::now() < deadline, "{views:?}\n{}", self.logs());
            sleep(Duration::from_millis(250));
        }
    }

    fn logs(&self) -> String {
        let log = |node| format!("{}/root/var/log/pacemaker/pacemaker.log", self.process(node));
        let mut tail = Command::new("tail");
        let output = tail.arg("-n100").args((1..=self.nodes.len()).map(log)).output().unwrap();
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Closes standard input, which ends the script and all its processes.
        for node in &mut self.nodes {
            node.wait();
        }
    }
}

/// Returns `quorate fake WORDS`, in a mount namespace where `dir` is `/dev/shm`.
fn fake_with_shm(dir: &Path, words: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", r#"mount --bind "$0" /dev/shm && exec "$@""#]).arg(dir);
    command.args([crate::QUORATE, "fake"]).args(words.split(' '));
    command.args(["--socket-dir", "/dev/shm"]);
    command
}

#[test]
fn three_nodes_elect_a_coordinator_and_agree_again_after_a_partition() {
    let Some(cluster) = Cluster::start(3) else { return };
    cluster.wait_for(&[1, 2, 3], true);

    cluster.step("partition 1 / 2,3");
    cluster.wait_for(&[1], false);
    cluster.wait_for(&[2, 3], true);

    cluster.step("merge");
    cluster.wait_for(&[1, 2, 3], true);
}
