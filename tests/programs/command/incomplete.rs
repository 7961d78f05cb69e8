//! What `status` and `nodes` show of a corosync that does not have all services, or not all nodes.

use std::path::Path;
use std::process::Output;

use corosync_cmap::{Client, SocketNamespace};
use quorate_fixtures::live::wait_until;
use serde_json::{Value, json};

use crate::command::process::{Running, complaint, json_lines, quorate};

/// A fake corosync whose sockets are files.
fn start(directory: &Path, arguments: &[&str]) -> Running {
    let mut fake = quorate("fake corosync");
    Running::serving(fake.arg("--socket-dir").arg(directory).args(arguments))
}

fn output(directory: &Path, words: &str) -> Output {
    let output = quorate(words).arg("--socket-dir").arg(directory).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output
}

fn json(directory: &Path, words: &str) -> Value {
    json_lines(&output(directory, &format!("{words} --json"))).remove(0)
}

#[test]
fn without_links() {
    let directory = tempfile::tempdir().unwrap();
    let _fake = start(directory.path(), &["--old"]);
    let nodes = json(directory.path(), "nodes");
    let link = json!([{ "link": 0, "address": "10.9.8.3", "connected": null,
        "resolved_address": null, "mtu": null, "latency_us": null }]);
    assert_eq!((&nodes["nodes"][2]["name"], &nodes["nodes"][2]["links"]), (&json!("n3"), &link));
    let why = nodes["missing"]["cfg"].as_str().unwrap();
    assert!(why.contains("requires corosync 3.1.1 or later"), "{nodes}");
    let output = output(directory.path(), "nodes");
    assert_eq!(complaint(&output), format!("quorate: the states of links are missing: {why}\n"));
}

/// corosync 2 aborts when it is asked for links. It is known by what it lacks in cmap.
#[test]
fn corosync_2_is_not_asked_for_links() {
    let directory = tempfile::tempdir().unwrap();
    let _fake = start(directory.path(), &[]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let place = SocketNamespace::Directory(directory.path().to_owned());
        let uid = rustix::process::geteuid().as_raw();
        let cmap = Client::builder().namespace(place).server_uids([uid]).connect().await.unwrap();
        for key in cmap.keys("runtime.members.").await.unwrap().collect().await.unwrap() {
            cmap.delete(key).await.unwrap();
        }
    });
    let nodes = json(directory.path(), "nodes");
    assert_eq!(nodes["nodes"][2]["links"][0]["connected"], Value::Null, "{nodes}");
    assert!(nodes["missing"]["cfg"].is_string(), "{nodes}");
}

#[test]
fn without_names() {
    let directory = tempfile::tempdir().unwrap();
    let _fake = start(directory.path(), &[]);
    std::fs::remove_file(directory.path().join("cmap")).unwrap();
    let status = json(directory.path(), "status");
    assert_eq!((&status["quorate"], &status["total_votes"]), (&json!(true), &json!(3)));
    let third = json!({
        "id": 3, "name": null, "local": false, "state": "member", "votes": 1, "qdevice": null,
        "display_name": "3", "joins": null, "links": [],
    });
    assert_eq!(status["nodes"][2], third);
    assert!(status["missing"]["cmap"].as_str().unwrap().starts_with("cannot connect to cmap: "));
    let status = output(directory.path(), "status");
    let text = std::str::from_utf8(&status.stdout).unwrap();
    assert!(text.contains("\n         3          1 3\n"), "{text}");
    let complaint = complaint(&status);
    assert!(
        complaint.starts_with("quorate: names, addresses and links are missing: "),
        "{complaint}"
    );
    let watched = output(directory.path(), "watch --count 1");
    assert!(watched.stdout.ends_with(b": members 1 2 3\n"), "{watched:?}");
}

/// Colours are for terminals, and for those who want them.
#[test]
fn a_lost_node_is_red() {
    let directory = tempfile::tempdir().unwrap();
    let script = directory.path().join("script");
    std::fs::write(&script, "crash 3\n").unwrap();
    let _fake = start(directory.path(), &["--script", script.to_str().unwrap()]);
    wait_until("node 3 is dead", || json(directory.path(), "nodes")["nodes"][2]["state"] == "dead");
    let with = |variables: &[&str]| {
        let mut command = quorate("nodes");
        command.arg("--socket-dir").arg(directory.path()).env_remove("NO_COLOR");
        command.envs(variables.iter().map(|name| (name, "1")));
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    };
    let plain = with(&[]);
    assert!(
        plain.ends_with(
            "\n      3  n3          dead        1      1     0  10.9.8.3     -        -  disconnected\n"
        ),
        "{plain}"
    );
    let coloured = with(&["CLICOLOR_FORCE"]);
    let red = "\n\u{1b}[31m      3  n3          dead        1      1     0  10.9.8.3     -        -  disconnected\u{1b}[0m\n";
    assert!(coloured.ends_with(red), "{coloured:?}");
    assert_eq!(with(&["CLICOLOR_FORCE", "NO_COLOR"]), plain);
}

#[test]
fn a_node_by_its_name() {
    let directory = tempfile::tempdir().unwrap();
    let _fake = start(directory.path(), &[]);
    assert_eq!(json(directory.path(), "status --node n2")["node_id"], 2);
    let refused = quorate("status --json --node n9 --socket-dir").arg(directory.path()).output();
    let refused = refused.unwrap();
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    let error = json!({
        "ok": false, "code": 12, "name": "CS_ERR_NOT_EXIST",
        "error": "no node is named \"n9\": corosync's nodelist has n1, n2, n3",
    });
    assert_eq!(json_lines(&refused), [error]);
}
