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

#[test]
fn the_script_of_the_guide_passes_as_printed() {
    let Some(lab) = Lab::unprivileged(&["python3", "corosync-quorumtool"]) else { return };
    let page = fs::read_to_string(root().join("docs/guide/other-languages.md")).unwrap();
    let block = |language: &str| {
        let (_, rest) = page.split_once(&format!("```{language}\n")).unwrap();
        rest.split_once("```").unwrap().0
    };
    let output = lab.command("sh").args(["-c", block("sh")]).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), block("text"));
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
    assert_fails(&mut lab.exec("1", "echo started"), 125, "unprivileged user namespaces");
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
        ("join 2", 1, "node 2 runs already"),
    ] {
        assert_fails(&mut lab.fake(&format!("step {step}")), status, expected);
    }
    assert_fails(&mut lab.exec("4", "echo started"), 125, "the fake has no node \"4\"");
    assert_eq!(lab.status("votequorum")["total_votes"], 3);
}
