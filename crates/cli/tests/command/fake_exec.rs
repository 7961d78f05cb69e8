//! `quorate fake exec` and `quorate fake step`, with programs that use corosync's C libraries.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output};

use quorate_fixtures::live::{Config, QbIpcType, available, skip};
use quorate_tests::host::{can_switch_users, has_programs};
use quorate_tests::live::{Node, skip_unless};
use quorate_tests::process::{Running, json_lines, stderr};
use quorate_tests::root;
use rustix::process::{Signal, geteuid};
use tempfile::TempDir;

use crate::support::bin_directory;

use crate::support::{assert_no_shm_left, quorate};

const NOBODY: u32 = 65534;

/// A socket directory, and the user who runs the commands in it.
struct Sandbox {
    dir: TempDir,
    /// A copy of the command that `nobody` can reach.
    bin: Option<TempDir>,
}

impl Sandbox {
    fn new() -> Self {
        Self { dir: tempfile::tempdir().unwrap(), bin: None }
    }

    /// Returns a sandbox whose commands run without privileges, or skips the test.
    fn unprivileged(tools: &[&str]) -> Option<Self> {
        if !has_programs(tools) || !has_programs(&["ip", "unshare"]) {
            return None;
        }
        let mut sandbox = Self::new();
        if geteuid().is_root() {
            if !can_switch_users() {
                return None;
            }
            let bin = tempfile::tempdir().unwrap();
            // A child writes the copy. If we did, a parallel fork could hold it open and cause ETXTBSY.
            let mut copy = Command::new("install");
            assert!(copy.arg(crate::QUORATE).arg(bin.path()).status().unwrap().success());
            fs::set_permissions(&bin, Permissions::from_mode(0o755)).unwrap();
            std::os::unix::fs::chown(&sandbox.dir, Some(NOBODY), Some(NOBODY)).unwrap();
            sandbox.bin = Some(bin);
        }
        if !sandbox.can_unshare(&["-r", "--net"]) {
            skip("unprivileged user namespaces are disabled");
            return None;
        }
        Some(sandbox)
    }

    /// Returns a sandbox in which `fake exec` works, with or without privileges, or skips the test.
    fn for_exec(tools: &[&str]) -> Option<Self> {
        let sandbox = Self::new();
        if sandbox.can_unshare(&["--net"]) {
            has_programs(tools).then_some(sandbox)
        } else {
            Self::unprivileged(tools)
        }
    }

    /// Returns whether `unshare` gives a network namespace that can be configured.
    fn can_unshare(&self, options: &[&str]) -> bool {
        let mut unshare = self.command("unshare");
        let output = unshare.args(options).args(["ip", "link", "set", "lo", "up"]).output();
        output.is_ok_and(|output| output.status.success())
    }

    /// Returns a command that has `quorate` in its PATH.
    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        let bin = self.bin.as_ref().map_or_else(|| bin_directory(), TempDir::path);
        command.env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", bin.display()));
        if self.bin.is_some() {
            command.uid(NOBODY).gid(NOBODY).current_dir("/").env_remove("TMPDIR");
        }
        command
    }

    fn fake(&self, words: &str) -> Command {
        let mut command = self.command("quorate");
        command.arg("fake").args(words.split(' ')).arg("--socket-dir").arg(self.dir.path());
        command
    }

    fn exec(&self, node: &str, script: &str) -> Command {
        let mut command = self.fake(&format!("exec --node {node}"));
        command.args(["--", "sh", "-c", script]);
        command
    }

    /// Returns what a shell command prints on a node, with its white space collapsed.
    fn prints(&self, node: &str, script: &str) -> String {
        let Output { stdout, stderr, .. } = self.exec(node, script).output().unwrap();
        let text = String::from_utf8([stdout, stderr].concat()).unwrap();
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn expect(&self, node: &str, script: &str, expected: &str) {
        let text = self.prints(node, script);
        assert!(text.contains(expected), "{script} on node {node}: {text}");
    }

    fn step(&self, step: &str) {
        let output = self.fake(&format!("step {step}")).output().unwrap();
        assert!(output.status.success() && output.stdout.is_empty(), "{step}: {output:?}");
    }

    fn status(&self, service: &str) -> serde_json::Value {
        let mut status = quorate("status --json --service");
        let output = status.arg(service).arg("--socket-dir").arg(self.dir.path()).output().unwrap();
        json_lines(&output).remove(0)
    }
}

/// Returns a corosync.conf for `host1` and so on, in which a failure takes 2.2 s to detect.
pub(crate) fn corosync_conf(count: u32) -> String {
    let node =
        |id| format!("node {{\nname: host{id}\nnodeid: {id}\nring0_addr: 192.0.2.{id}\n}}\n");
    let nodes: String = (1..=count).map(node).collect();
    format!(
        "totem {{\nversion: 2\ncluster_name: lab\ntoken: 1000\ntoken_coefficient: 0\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
    )
}

#[track_caller]
fn assert_fails(command: &mut Command, status: i32, expected: &str) {
    let output = command.output().unwrap();
    assert_eq!((output.status.code(), &*output.stdout), (Some(status), &b""[..]), "{output:?}");
    assert!(stderr(&output).contains(expected), "{output:?}");
}

#[test]
fn corosyncs_tools_run_on_each_node_without_root() {
    let Some(sandbox) = Sandbox::unprivileged(&["corosync-quorumtool"]) else { return };
    for transport in ["shm", "socket"] {
        let mut fake =
            Running::serving(&mut sandbox.fake(&format!("corosync --transport {transport}")));
        sandbox.step("cpg-join 2 4711 workers");
        for node in ["1", "2", "3"] {
            sandbox.expect(node, "corosync-quorumtool -s", &format!("Nodes: 3 Node ID: {node} "));
            sandbox.expect(node, "corosync-cfgtool -s", &format!("Local node ID {node},"));
            let key = "corosync-cmapctl -g runtime.votequorum.this_node_id";
            sandbox.expect(node, key, &format!("(u32) = {node}"));
            sandbox.expect(node, "corosync-cpgtool", "workers 4711 2 ");
            sandbox.expect(node, "quorate --json status", &format!(r#""transport":"{transport}""#));
        }
        sandbox.step("partition 1 / 2,3");
        sandbox.expect("n1", "corosync-quorumtool -s", "Quorate: No");
        sandbox.expect("n2", "corosync-quorumtool -s", "Quorate: Yes");
        sandbox.step("merge");
        sandbox.step("crash 2");
        sandbox.expect("2", "corosync-quorumtool -s", "Cannot initialize");
        sandbox.expect("1", "corosync-quorumtool -s", "Nodes: 2 ");
        sandbox.step("join 2");
        sandbox.expect("2", "corosync-quorumtool -s", "Nodes: 3 Node ID: 2 ");

        let children = format!("/proc/{0}/task/{0}/children", fake.id());
        let holders = fs::read_to_string(children).unwrap();
        assert_eq!(holders.split_whitespace().count(), 3);
        fake.terminate();
        assert_eq!(fake.wait(), Some(0));
        assert_no_shm_left(&fake);
        assert_eq!(fs::read_dir(&sandbox.dir).unwrap().count(), 0);
        for holder in holders.split_whitespace() {
            assert!(!fs::exists(format!("/proc/{holder}")).unwrap());
        }
    }
}

/// Returns the guide's code block number `index` in `language`.
fn guide_block(language: &str, index: usize) -> String {
    let page = fs::read_to_string(root().join("docs/library/other-languages.md")).unwrap();
    let rest = page.split(&format!("```{language}\n")).nth(index + 1).unwrap();
    rest.split_once("```").unwrap().0.to_owned()
}

#[test]
fn the_script_of_the_guide_passes_as_printed() {
    let Some(sandbox) = Sandbox::unprivileged(&["python3", "corosync-quorumtool"]) else { return };
    let output = sandbox.command("sh").args(["-c", &guide_block("sh", 0)]).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), guide_block("text", 0));
}

#[test]
fn relay_of_the_guide_connects_nodes_to_qnetd() {
    let tools = ["corosync-qdevice", "corosync-qnetd", "corosync-quorumtool", "socat"];
    let Some(sandbox) = Sandbox::unprivileged(&tools) else { return };
    // A network of its own keeps qnetd's port free.
    let example = fs::read_to_string(root().join("examples/qnetd.sh")).unwrap();
    let script = format!("ip link set lo up\n{example}");
    let mut private = sandbox.command("timeout");
    let output =
        private.args(["120", "unshare", "-r", "--net", "sh", "-c", &script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), guide_block("text", 1));
}

#[test]
fn exec_passes_on_the_pid_signals_and_exit_status() {
    let Some(sandbox) = Sandbox::for_exec(&[]) else { return };
    let _fake = Running::serving(&mut sandbox.fake("corosync"));
    assert_eq!(sandbox.exec("2", "exit 42").status().unwrap().code(), Some(42));
    let mut sleeper = Running::start(&mut sandbox.exec("2", "echo $$; exec sleep 600"));
    assert_eq!(sleeper.line(), Some(sleeper.id().to_string()));
    sleeper.signal(Signal::TERM);
    assert_eq!(sleeper.wait(), None);
    assert_fails(
        sandbox.fake("exec --node 2").arg("/nonexistent"),
        127,
        "cannot run \"/nonexistent\"",
    );
    assert_fails(sandbox.fake("exec --node 2").arg("/dev/null"), 126, "Permission denied");

    // Programs on one node share a network, and its loopback interface is up.
    let network = |node| sandbox.prints(node, "readlink /proc/self/ns/net");
    assert_eq!(network("1"), network("n1"));
    assert_ne!(network("1"), network("2"));
    sandbox.expect("1", "ip -brief address", "127.0.0.1/8");
}

#[test]
fn a_node_that_is_down_does_not_fall_back_to_the_real_corosync() {
    skip_unless!(available(&["corosync", "corosync-quorumtool"]));
    let sandbox = Sandbox::new();
    let real = Node::start(&Config::single(QbIpcType::Shm));
    real.corosync().namespace().run(|| {
        assert!(quorate("status").output().unwrap().status.success());
        let _fake = Running::serving(&mut sandbox.fake("corosync"));
        sandbox.expect("1", "corosync-quorumtool -s", "Nodes: 3 ");
        sandbox.step("crash 1");
        sandbox.step("crash 2");
        for node in ["1", "2"] {
            sandbox.expect(node, "corosync-quorumtool -s", "Cannot initialize");
            assert_eq!(
                sandbox.exec(node, "quorate status").output().unwrap().status.code(),
                Some(3)
            );
        }
    });
}

#[test]
fn exec_refuses_if_filesystem_sockets_exist() {
    skip_unless!(available(&["python3"]));
    let sandbox = Sandbox::new();
    let _fake = Running::serving(&mut sandbox.fake("corosync"));
    let socket = r#"python3 -c 'from socket import *; socket(AF_UNIX).bind("/run/cpg")'"#;
    let force =
        "mount --bind /run /etc && install -D /dev/null /etc/libqb/force-filesystem-sockets";
    for (prepare, file) in [(socket, "/run/cpg"), (force, "/etc/libqb/force-filesystem-sockets")] {
        let script = format!(
            r#"mount -t tmpfs none /run && {prepare} &&
               quorate fake exec --socket-dir "$0" --node 1 echo started"#
        );
        let mut private = sandbox.command("unshare");
        private.args(["--mount", "sh", "-c", &script]).arg(sandbox.dir.path());
        assert_fails(&mut private, 125, &format!("{file} exists"));
    }
}

#[test]
fn exec_names_the_missing_capability_or_tool() {
    let Some(sandbox) = Sandbox::unprivileged(&["setpriv"]) else { return };
    // The limit applies only within the user namespace that is created here.
    let script = r#"echo 0 >/proc/sys/user/max_user_namespaces &&
        exec setpriv --bounding-set=-all quorate fake corosync --socket-dir "$0""#;
    let mut limited = sandbox.command("unshare");
    let fake = Running::serving(limited.args(["-r", "sh", "-c", script]).arg(sandbox.dir.path()));
    assert_fails(
        &mut sandbox.exec("1", "echo started"),
        125,
        "CAP_NET_ADMIN, or unprivileged user",
    );
    drop(fake);

    let mut bare = sandbox.command("sh");
    bare.args(["-c", r#"exec env PATH=/nonexistent "$(command -v quorate)" "$@""#, "sh"]);
    let _fake =
        Running::serving(bare.args(["fake", "corosync", "--socket-dir"]).arg(sandbox.dir.path()));
    assert_fails(&mut sandbox.exec("1", "echo started"), 125, "install util-linux");
    sandbox.step("merge");
    if sandbox.bin.is_some() {
        let mut as_root = quorate("fake step merge --socket-dir");
        assert_fails(as_root.arg(sandbox.dir.path()), 1, "belongs to another user");
    }
}

#[test]
fn a_step_waits_for_the_fake_to_start() {
    let sandbox = Sandbox::new();
    let mut step = Running::start(&mut sandbox.fake("step --service early partition 1 / 2,3"));
    let _fake = Running::serving(&mut sandbox.fake("corosync --service early"));
    assert_eq!(step.wait(), Some(0));
    assert_eq!(sandbox.status("early")["quorate"], false);
    assert_eq!(sandbox.status("early-n2")["quorate"], true);
}

#[test]
#[ignore = "slow"]
fn a_step_waits_until_the_failure_is_detected() {
    let sandbox = Sandbox::new();
    let file = sandbox.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(3)).unwrap();
    let _fake = Running::serving(sandbox.fake("corosync").arg("--config").arg(&file));
    for (step, votes) in [("pause 3", 2), ("resume 3", 3), ("partition 1 / 2,3", 1), ("merge", 3)] {
        sandbox.step(step);
        assert_eq!(sandbox.status("votequorum")["total_votes"], votes, "{step}");
    }
}

#[test]
fn a_program_runs_on_a_node_that_a_reload_added() {
    let Some(sandbox) = Sandbox::for_exec(&["corosync-cfgtool", "corosync-quorumtool"]) else {
        return;
    };
    let file = sandbox.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(3)).unwrap();
    let _fake = Running::serving(sandbox.fake("corosync").arg("--config").arg(&file));
    fs::write(&file, corosync_conf(4)).unwrap();
    sandbox.expect("host1", "corosync-cfgtool -R", "Done");
    sandbox.expect("host4", "corosync-quorumtool -s", "Cannot initialize");
    sandbox.step("join 4");
    sandbox.expect("host4", "corosync-quorumtool -s", "Nodes: 4 Node ID: 4 ");
}

#[test]
fn lasting_faults_reach_a_later_program() {
    let Some(sandbox) = Sandbox::for_exec(&["corosync-cmapctl"]) else { return };
    let _fake = Running::serving(&mut sandbox.fake("corosync"));
    let ask = "corosync-cmapctl -g totem.version";
    for (fault, end) in [("congest", "relieve"), ("delay-replies 1h", "delay-replies 0")] {
        sandbox.step(&format!("fault 2 {fault}"));
        sandbox.expect("1", ask, "(u32) = 2");
        sandbox.expect("2", &format!("timeout 1 {ask}; echo exit $?"), "exit 124");
        sandbox.step(&format!("fault 2 {end}"));
        sandbox.expect("2", ask, "(u32) = 2");
    }
}

/// Returns a shell command that reads a cmap key as a user and a group.
fn read_as(uid: u32, gid: u32) -> String {
    format!("setpriv --reuid {uid} --regid {gid} --clear-groups corosync-cmapctl -g totem.version")
}

#[test]
fn uidgid_admits_only_listed_users_and_groups() {
    skip_unless!(available(&["corosync-cmapctl", "setpriv"]));
    const DENIED: &str = "CS_ERR_ACCESS";
    const ADMITTED: &str = "totem.version (u32) = 2";
    let sandbox = Sandbox::new();
    let file = sandbox.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(2) + "uidgid {\nuid: 1001\nuid: nobody\n}\n").unwrap();
    let included = sandbox.dir.path().join("uidgid.d");
    fs::create_dir(&included).unwrap();
    fs::write(included.join("service"), "uidgid {\ngid: 2002\n}\n").unwrap();
    let mut fake = Running::start_with_stderr(sandbox.fake("corosync").arg("--config").arg(&file));

    sandbox.expect("1", &read_as(1000, 2000), DENIED);
    let logged = "fake corosync: node 1: denied a client of user 1000 and group 2000";
    assert_eq!(fake.stderr_line().unwrap(), logged);
    for (uid, gid) in [(0, 2000), (1000, 0), (1001, 2000), (NOBODY, 2000), (1000, 2002)] {
        sandbox.expect("1", &read_as(uid, gid), ADMITTED);
    }
    // A key that is set at run time counts on its own node, and only as a `u8` of 1.
    for (setting, expected) in [("u32 1", DENIED), ("u8 2", DENIED), ("u8 1", ADMITTED)] {
        assert_eq!(
            sandbox.prints("1", &format!("corosync-cmapctl -s uidgid.uid.1000 {setting}")),
            ""
        );
        sandbox.expect("1", &read_as(1000, 2000), expected);
    }
    sandbox.expect("2", &read_as(1000, 2000), DENIED);

    fs::remove_dir_all(included).unwrap();
    sandbox.expect("1", "corosync-cfgtool -R", "Done");
    sandbox.expect("2", &read_as(1000, 2002), DENIED);
}

#[test]
fn root_without_net_admin_is_warned_of_the_user_namespace() {
    skip_unless!(available(&["setpriv"]) && Sandbox::unprivileged(&[]).is_some());
    let sandbox = Sandbox::new();
    let mut limited = sandbox.command("setpriv");
    limited.args(["--bounding-set=-net_admin", "quorate", "fake", "corosync", "--socket-dir"]);
    let mut fake = Running::start_with_stderr(limited.arg(sandbox.dir.path()));
    sandbox.expect("1", "quorate status", "Quorate: Yes");
    let warning = fake.stderr_line().unwrap();
    assert!(warning.contains("cannot switch users: without both CAP_SYS_ADMIN and CAP_NET_ADMIN"));
}

#[test]
fn full_shared_memory_is_logged() {
    skip_unless!(available(&["unshare"]));
    let sandbox = Sandbox::new();
    let script = r#"mount -t tmpfs -o size=64k none /dev/shm &&
        exec quorate fake corosync --socket-dir "$0""#;
    let mut small = sandbox.command("unshare");
    small.args(["--mount", "sh", "-c", script]).arg(sandbox.dir.path());
    let mut fake = Running::start_with_stderr(&mut small);
    sandbox.expect("1", "quorate status", "No space left");
    let logged = fake.stderr_line().unwrap();
    assert!(logged.contains("cannot accept a client") && logged.contains("--shm-size"), "{logged}");
}

#[test]
fn requests_to_a_stopped_fake_time_out() {
    let sandbox = Sandbox::new();
    let fake = Running::serving(&mut sandbox.fake("corosync"));
    fake.signal(Signal::STOP);
    let step = sandbox.fake("step --timeout 1s merge").output();
    let exec = sandbox.fake("exec --timeout 1s --node 9").arg("true").output();
    fake.signal(Signal::CONT);
    for (output, status) in [(step.unwrap(), 3), (exec.unwrap(), 125)] {
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        assert!(stderr(&output).contains("the fake did not reply within 1s"), "{output:?}");
    }
}
