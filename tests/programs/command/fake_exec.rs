//! `quorate fake exec` and `quorate fake step`, with programs that use corosync's C libraries.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Output};

use quorate_fixtures::live::{Config, QbIpcType, available, skip};
use quorate_tests::live::Node;
use quorate_tests::{program, programs, root};
use rustix::process::{Signal, geteuid};
use tempfile::TempDir;

use crate::command::process::{Remains, Running, complaint, json_lines, quorate};

const NOBODY: u32 = 65534;

/// A socket directory, and the user who runs the commands in it.
struct Lab {
    dir: TempDir,
    /// A copy of the command that `nobody` can reach.
    bin: Option<TempDir>,
}

impl Lab {
    fn new() -> Self {
        Self { dir: tempfile::tempdir().unwrap(), bin: None }
    }

    /// Returns a lab whose commands run without privileges, or skips the test.
    fn unprivileged(tools: &[&str]) -> Option<Self> {
        if !available(tools) {
            return None;
        }
        let mut lab = Self::new();
        if geteuid().is_root() {
            let bin = tempfile::tempdir().unwrap();
            // A child of another test could inherit a descriptor that this process writes the copy with.
            let mut copy = Command::new("install");
            assert!(copy.arg(program("quorate")).arg(bin.path()).status().unwrap().success());
            fs::set_permissions(&bin, Permissions::from_mode(0o755)).unwrap();
            std::os::unix::fs::chown(&lab.dir, Some(NOBODY), Some(NOBODY)).unwrap();
            lab.bin = Some(bin);
        }
        if !lab.command("unshare").args(["-r", "--net", "true"]).status().unwrap().success() {
            skip("unprivileged user namespaces are disabled");
            return None;
        }
        Some(lab)
    }

    /// Returns a command that has `quorate` in its PATH.
    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        let bin =
            self.bin.as_ref().map_or_else(|| PathBuf::from(programs()), |it| it.path().into());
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
    assert!(complaint(&output).contains(expected), "{output:?}");
}

#[test]
fn corosyncs_tools_run_on_each_node_without_root() {
    let Some(lab) = Lab::unprivileged(&["corosync-quorumtool"]) else { return };
    for transport in ["shm", "socket"] {
        let mut fake =
            Running::serving(&mut lab.fake(&format!("corosync --transport {transport}")));
        lab.step("cpg-join 2 4711 workers");
        for node in ["1", "2", "3"] {
            lab.expect(node, "corosync-quorumtool -s", &format!("Nodes: 3 Node ID: {node} "));
            lab.expect(node, "corosync-cfgtool -s", &format!("Local node ID {node},"));
            let key = "corosync-cmapctl -g runtime.votequorum.this_node_id";
            lab.expect(node, key, &format!("(u32) = {node}"));
            lab.expect(node, "corosync-cpgtool", "workers 4711 2 ");
            lab.expect(node, "quorate --json status", &format!(r#""transport":"{transport}""#));
        }
        lab.step("partition 1 / 2,3");
        lab.expect("n1", "corosync-quorumtool -s", "Quorate: No");
        lab.expect("n2", "corosync-quorumtool -s", "Quorate: Yes");
        lab.step("merge");
        lab.step("crash 2");
        lab.expect("2", "corosync-quorumtool -s", "Cannot initialize");
        lab.expect("1", "corosync-quorumtool -s", "Nodes: 2 ");
        lab.step("join 2");
        lab.expect("2", "corosync-quorumtool -s", "Nodes: 3 Node ID: 2 ");

        let children = format!("/proc/{0}/task/{0}/children", fake.id());
        let holders = fs::read_to_string(children).unwrap();
        assert_eq!(holders.split_whitespace().count(), 3);
        fake.terminate();
        assert_eq!(fake.wait(), Some(0));
        Remains::of(&fake).assert_none();
        assert_eq!(fs::read_dir(&lab.dir).unwrap().count(), 0);
        for holder in holders.split_whitespace() {
            assert!(!fs::exists(format!("/proc/{holder}")).unwrap());
        }
    }
}

/// Returns a block of the guide, counted among those of its language.
fn guide_block(language: &str, index: usize) -> String {
    let page = fs::read_to_string(root().join("docs/guide/other-languages.md")).unwrap();
    let rest = page.split(&format!("```{language}\n")).nth(index + 1).unwrap();
    rest.split_once("```").unwrap().0.to_owned()
}

#[test]
fn the_script_of_the_guide_passes_as_printed() {
    let Some(lab) = Lab::unprivileged(&["python3", "corosync-quorumtool"]) else { return };
    let output = lab.command("sh").args(["-c", &guide_block("sh", 0)]).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), guide_block("text", 0));
}

#[test]
fn relay_of_the_guide_connects_nodes_to_qnetd() {
    let tools = ["corosync-qdevice", "corosync-qnetd", "corosync-quorumtool", "socat"];
    let Some(lab) = Lab::unprivileged(&tools) else { return };
    // A network of its own keeps qnetd's port free.
    let script = format!("ip link set lo up\n{}", guide_block("sh", 1));
    let mut private = lab.command("timeout");
    let output =
        private.args(["120", "unshare", "-r", "--net", "sh", "-c", &script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), guide_block("text", 1));
}

#[test]
fn the_program_replaces_the_command() {
    if !available(&[]) {
        return;
    }
    let lab = Lab::new();
    let _fake = Running::serving(&mut lab.fake("corosync"));
    assert_eq!(lab.exec("2", "exit 42").status().unwrap().code(), Some(42));
    let mut sleeper = Running::start(&mut lab.exec("2", "echo $$; exec sleep 600"));
    assert_eq!(sleeper.line(), Some(sleeper.id().to_string()));
    sleeper.signal(Signal::TERM);
    assert_eq!(sleeper.wait(), None);
    assert_fails(lab.fake("exec --node 2").arg("/nonexistent"), 127, "cannot run \"/nonexistent\"");
    assert_fails(lab.fake("exec --node 2").arg("/dev/null"), 126, "Permission denied");

    // Programs on one node share a network, and its loopback interface is up.
    let network = |node| lab.prints(node, "readlink /proc/self/ns/net");
    assert_eq!(network("1"), network("n1"));
    assert_ne!(network("1"), network("2"));
    lab.expect("1", "ip -brief address", "127.0.0.1/8");
}

#[test]
fn a_node_that_is_down_does_not_fall_back_to_the_real_corosync() {
    if !available(&["corosync", "corosync-quorumtool"]) {
        return;
    }
    let (lab, real) = (Lab::new(), Node::start(&Config::single(QbIpcType::Shm)));
    real.corosync().namespace().run(|| {
        assert!(quorate("status").output().unwrap().status.success());
        let _fake = Running::serving(&mut lab.fake("corosync"));
        lab.expect("1", "corosync-quorumtool -s", "Nodes: 3 ");
        lab.step("crash 1");
        lab.step("crash 2");
        for node in ["1", "2"] {
            lab.expect(node, "corosync-quorumtool -s", "Cannot initialize");
            assert_eq!(lab.exec(node, "quorate status").output().unwrap().status.code(), Some(3));
        }
    });
}

#[test]
fn sockets_in_the_file_system_are_refused() {
    if !available(&["python3"]) {
        return;
    }
    let lab = Lab::new();
    let _fake = Running::serving(&mut lab.fake("corosync"));
    let socket = r#"python3 -c 'from socket import *; socket(AF_UNIX).bind("/run/cpg")'"#;
    let force =
        "mount --bind /run /etc && install -D /dev/null /etc/libqb/force-filesystem-sockets";
    for (prepare, file) in [(socket, "/run/cpg"), (force, "/etc/libqb/force-filesystem-sockets")] {
        let script = format!(
            r#"mount -t tmpfs none /run && {prepare} &&
               quorate fake exec --socket-dir "$0" --node 1 echo started"#
        );
        let mut private = lab.command("unshare");
        private.args(["--mount", "sh", "-c", &script]).arg(lab.dir.path());
        assert_fails(&mut private, 125, &format!("{file} exists"));
    }
}

#[test]
fn what_is_missing_for_a_namespace_is_named() {
    let Some(lab) = Lab::unprivileged(&["setpriv"]) else { return };
    // The limit applies only within the user namespace that is created here.
    let script = r#"echo 0 >/proc/sys/user/max_user_namespaces &&
        exec setpriv --bounding-set=-all quorate fake corosync --socket-dir "$0""#;
    let mut limited = lab.command("unshare");
    let fake = Running::serving(limited.args(["-r", "sh", "-c", script]).arg(lab.dir.path()));
    assert_fails(&mut lab.exec("1", "echo started"), 125, "CAP_NET_ADMIN, or unprivileged user");
    drop(fake);

    let mut bare = lab.command("sh");
    bare.args(["-c", r#"exec env PATH=/nonexistent "$(command -v quorate)" "$@""#, "sh"]);
    let _fake =
        Running::serving(bare.args(["fake", "corosync", "--socket-dir"]).arg(lab.dir.path()));
    assert_fails(&mut lab.exec("1", "echo started"), 125, "install util-linux");
    lab.step("merge");
    if lab.bin.is_some() {
        let mut as_root = quorate("fake step merge --socket-dir");
        assert_fails(as_root.arg(lab.dir.path()), 1, "belongs to another user");
    }
}

#[test]
fn a_step_waits_for_the_fake_to_start() {
    let lab = Lab::new();
    let mut step = Running::start(&mut lab.fake("step --service early partition 1 / 2,3"));
    let _fake = Running::serving(&mut lab.fake("corosync --service early"));
    assert_eq!(step.wait(), Some(0));
    assert_eq!(lab.status("early")["quorate"], false);
    assert_eq!(lab.status("early-n2")["quorate"], true);
}

#[test]
fn a_step_waits_until_the_failure_is_detected() {
    let lab = Lab::new();
    let file = lab.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(3)).unwrap();
    let _fake = Running::serving(lab.fake("corosync").arg("--config").arg(&file));
    for (step, votes) in [("pause 3", 2), ("resume 3", 3), ("partition 1 / 2,3", 1), ("merge", 3)] {
        lab.step(step);
        assert_eq!(lab.status("votequorum")["total_votes"], votes, "{step}");
    }
}

#[test]
fn a_program_runs_on_a_node_that_a_reload_added() {
    if !available(&["corosync-cfgtool", "corosync-quorumtool"]) {
        return;
    }
    let lab = Lab::new();
    let file = lab.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(3)).unwrap();
    let _fake = Running::serving(lab.fake("corosync").arg("--config").arg(&file));
    fs::write(&file, corosync_conf(4)).unwrap();
    lab.expect("host1", "corosync-cfgtool -R", "Done");
    lab.expect("host4", "corosync-quorumtool -s", "Cannot initialize");
    lab.step("join 4");
    lab.expect("host4", "corosync-quorumtool -s", "Nodes: 4 Node ID: 4 ");
}

#[test]
fn lasting_faults_reach_a_later_program() {
    if !available(&["corosync-cmapctl"]) {
        return;
    }
    let lab = Lab::new();
    let _fake = Running::serving(&mut lab.fake("corosync"));
    let ask = "corosync-cmapctl -g totem.version";
    for (fault, end) in [("congest", "relieve"), ("delay-replies 1h", "delay-replies 0")] {
        lab.step(&format!("fault 2 {fault}"));
        lab.expect("1", ask, "(u32) = 2");
        lab.expect("2", &format!("timeout 1 {ask}; echo exit $?"), "exit 124");
        lab.step(&format!("fault 2 {end}"));
        lab.expect("2", ask, "(u32) = 2");
    }
}

/// Returns a shell command that reads a cmap key as a user and a group.
fn read_as(uid: u32, gid: u32) -> String {
    format!("setpriv --reuid {uid} --regid {gid} --clear-groups corosync-cmapctl -g totem.version")
}

#[test]
fn uidgid_admits_only_listed_users_and_groups() {
    if !available(&["corosync-cmapctl", "setpriv"]) {
        return;
    }
    const DENIED: &str = "CS_ERR_ACCESS";
    const ADMITTED: &str = "totem.version (u32) = 2";
    let lab = Lab::new();
    let file = lab.dir.path().join("corosync.conf");
    fs::write(&file, corosync_conf(2) + "uidgid {\nuid: 1001\nuid: nobody\n}\n").unwrap();
    let included = lab.dir.path().join("uidgid.d");
    fs::create_dir(&included).unwrap();
    fs::write(included.join("service"), "uidgid {\ngid: 2002\n}\n").unwrap();
    let mut fake = Running::start_with_complaints(lab.fake("corosync").arg("--config").arg(&file));

    lab.expect("1", &read_as(1000, 2000), DENIED);
    let logged = "fake corosync: node 1: denied a client of user 1000 and group 2000";
    assert_eq!(fake.complaint().unwrap(), logged);
    for (uid, gid) in [(0, 2000), (1000, 0), (1001, 2000), (NOBODY, 2000), (1000, 2002)] {
        lab.expect("1", &read_as(uid, gid), ADMITTED);
    }
    // A key that is set at run time counts on its own node, and only as a `u8` of 1.
    for (setting, expected) in [("u32 1", DENIED), ("u8 2", DENIED), ("u8 1", ADMITTED)] {
        assert_eq!(lab.prints("1", &format!("corosync-cmapctl -s uidgid.uid.1000 {setting}")), "");
        lab.expect("1", &read_as(1000, 2000), expected);
    }
    lab.expect("2", &read_as(1000, 2000), DENIED);

    fs::remove_dir_all(included).unwrap();
    lab.expect("1", "corosync-cfgtool -R", "Done");
    lab.expect("2", &read_as(1000, 2002), DENIED);
}

#[test]
fn root_without_net_admin_is_warned_of_the_user_namespace() {
    if !available(&["setpriv"]) || Lab::unprivileged(&[]).is_none() {
        return;
    }
    let lab = Lab::new();
    let mut limited = lab.command("setpriv");
    limited.args(["--bounding-set=-net_admin", "quorate", "fake", "corosync", "--socket-dir"]);
    let mut fake = Running::start_with_complaints(limited.arg(lab.dir.path()));
    lab.expect("1", "quorate status", "Quorate: Yes");
    let warning = fake.complaint().unwrap();
    assert!(warning.contains("cannot switch users: without both CAP_SYS_ADMIN and CAP_NET_ADMIN"));
}

#[test]
fn full_shared_memory_is_logged() {
    if !available(&["unshare"]) {
        return;
    }
    let lab = Lab::new();
    let script = r#"mount -t tmpfs -o size=64k none /dev/shm &&
        exec quorate fake corosync --socket-dir "$0""#;
    let mut small = lab.command("unshare");
    small.args(["--mount", "sh", "-c", script]).arg(lab.dir.path());
    let mut fake = Running::start_with_complaints(&mut small);
    lab.expect("1", "quorate status", "No space left");
    let logged = fake.complaint().unwrap();
    assert!(logged.contains("cannot accept a client") && logged.contains("--shm-size"), "{logged}");
}

#[test]
fn requests_to_a_stopped_fake_time_out() {
    let lab = Lab::new();
    let fake = Running::serving(&mut lab.fake("corosync"));
    fake.signal(Signal::STOP);
    let step = lab.fake("step --timeout 1s merge").output();
    let exec = lab.fake("exec --timeout 1s --node 9").arg("true").output();
    fake.signal(Signal::CONT);
    for (output, status) in [(step.unwrap(), 3), (exec.unwrap(), 125)] {
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        assert!(complaint(&output).contains("the fake did not reply within 1s"), "{output:?}");
    }
}

#[test]
fn max_wait_limits_a_step() {
    let lab = Lab::new();
    let _fake = Running::serving(&mut lab.fake("corosync"));
    assert_fails(&mut lab.fake("step --max-wait 10ms wait 1h"), 1, "has not settled within 10ms");
}

#[test]
fn bad_requests_change_nothing() {
    let lab = Lab::new();
    assert_fails(&mut lab.fake("step --timeout 10ms merge"), 3, "start `quorate fake corosync`");
    assert_fails(lab.fake("exec --timeout 10ms --node 1").arg("true"), 125, "cannot connect");
    assert_fails(&mut quorate("fake step merge --socket-dir /nonexistent"), 3, "/nonexistent");
    let _fake = Running::serving(&mut lab.fake("corosync"));
    for (step, status, expected) in [
        ("explode", 2, "\"explode\": not a step"),
        ("crash two", 2, "not the number of a node"),
        ("repeat", 2, "only a script can repeat"),
        ("partition 1 / 4", 1, "node 4 is not configured"),
        ("crash 9", 1, "node 9 is not configured"),
        ("fault 9 congest", 1, "node 9 is not configured"),
        ("fault congest 2", 2, "a node comes before its name"),
        ("fault drop-replies 1", 1, "reached nobody: node 1 has no connected client"),
        ("join 2", 1, "node 2 runs already"),
    ] {
        assert_fails(&mut lab.fake(&format!("step {step}")), status, expected);
    }
    assert_fails(&mut lab.exec("4", "echo started"), 125, "the fake has no node \"4\"");
    assert_eq!(lab.status("votequorum")["total_votes"], 3);
}
