//! The built example of 0.1.2 in one cluster with today's, on real corosync.

use std::fs::{self, Permissions};
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use confd_ha::HaState;
use quorate_fixtures::confd::{self, FakeConfd};
use quorate_fixtures::live::{QbIpcType, wait_until};
use quorate_tests::host::has_commit;
use quorate_tests::live::{Cluster, Node, has_corosync, skip_unless};
use quorate_tests::process::Running;
use quorate_tests::runtime;
use tempfile::TempDir;

use crate::record::{Record, RecordFile};

const RELEASE: &str = "674811b3";
const CURRENT: &str = env!("CARGO_BIN_EXE_controller");
const OPTIONS: &str =
    "--node 1=10.0.0.1 --node 2=10.0.0.2 --node 3=10.0.0.3 --first 1 --token-file token --db-dir .";

#[test]
#[ignore = "slow"]
fn a_rolling_upgrade_from_0_1_2_and_its_reversal_fail_over_at_every_stage() {
    skip_unless!(has_corosync() && has_commit(RELEASE));
    let released = build_release();
    let corosync = Cluster::start(3, QbIpcType::Shm);
    let replication = confd::Cluster::new();
    let runtime = runtime::multi_thread(1);
    let mut hosts = [1, 2, 3].map(|id| runtime.block_on(Host::new(id, &corosync, &replication)));
    for host in &mut hosts {
        host.restart_controller(&released);
    }
    let mut writes = Vec::new();
    let mut primary = write_in_sync(&hosts, &mut writes);

    for program in [CURRENT, &released] {
        for index in [2, 0, 1] {
            hosts[index].restart_controller(program);
            assert_eq!(write_in_sync(&hosts, &mut writes), primary);

            corosync.network().cut(primary.into());
            let majority = hosts.iter().filter(|host| host.id != primary);
            let successor = write_in_sync(majority, &mut writes);
            corosync.network().heal(primary.into());
            primary = write_in_sync(&hosts, &mut writes);
            assert_eq!(primary, successor);
        }
    }
}

/// Builds the released example, and returns its path.
fn build_release() -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/controller/released/build");
    let directory = concat!(env!("CARGO_TARGET_TMPDIR"), "/released-controller");
    assert!(Command::new(script).args([directory, RELEASE]).status().unwrap().success());
    format!("{directory}/target/debug/examples/controller")
}

/// Waits until `hosts` are in sync with one of them, writes a new key there, and returns its id.
///
/// Panics unless all of them then have all `writes`.
fn write_in_sync<'a>(
    hosts: impl IntoIterator<Item = &'a Host<'a>>,
    writes: &mut Vec<String>,
) -> u8 {
    let hosts: Vec<_> = hosts.into_iter().collect();
    let key = writes.len().to_string();
    let mut primary = None;
    wait_until("all follow a primary that takes a write", || {
        primary = hosts.iter().find(|candidate| {
            let mut others = hosts.iter().filter(|host| host.id != candidate.id);
            others.all(|host| host.follows(candidate)) && candidate.confd.write(&key, "").is_ok()
        });
        primary.is_some()
    });
    writes.push(key);
    for host in &hosts {
        wait_until(&format!("node {} has every write", host.id), || {
            let data = host.confd.data();
            writes.iter().all(|key| data.contains_key(key))
        });
    }
    primary.unwrap().id
}

struct Host<'a> {
    id: u8,
    controller: Option<Running>,
    corosync: &'a Node,
    confd: FakeConfd,
    directory: TempDir,
}

impl<'a> Host<'a> {
    async fn new(id: u8, corosync: &'a Cluster, replication: &confd::Cluster) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let token = directory.path().join("token");
        fs::write(&token, "secret").unwrap();
        fs::set_permissions(token, Permissions::from_mode(0o600)).unwrap();
        let builder = FakeConfd::builder().unix(directory.path().join("ipc")).cluster(replication);
        let confd = builder.ha_address(IpAddr::from([10, 0, 0, id])).start().await.unwrap();
        Self { id, controller: None, corosync: corosync.node(id.into()), confd, directory }
    }

    /// Replaces the controller. If there was one, this waits until the new one has a role.
    fn restart_controller(&mut self, program: &str) {
        let was_running = self.controller.take().map(|mut controller| controller.kill()).is_some();
        let mut command = self.corosync.namespace().command(program);
        command.current_dir(&self.directory).args(OPTIONS.split(' '));
        command.env("NCS_IPC_PATH", self.directory.path().join("ipc"));
        let controller = self.controller.insert(Running::start(&mut command));
        if was_running {
            let mut lines = std::iter::from_fn(|| controller.line());
            assert!(lines.any(|line| line.starts_with("primary") || line.starts_with("secondary")));
        }
    }

    fn follows(&self, primary: &Self) -> bool {
        let record = self.record();
        self.confd.status().state == HaState::Secondary
            && !record.copying
            && record.synced == primary.record().promised
            && record.synced.primary == u32::from(primary.id)
    }

    fn record(&self) -> Record {
        RecordFile::in_directory(self.directory.path()).load().unwrap()
    }
}
