use serde_json::{Value, json};

use crate::command::process::{complaint, json_lines, quorate};

#[test]
fn status() {
    let output = quorate("status").args(["--embedded", "--json"]).output().unwrap();
    assert!(output.status.success() && complaint(&output).is_empty(), "{output:?}");
    let status = json_lines(&output).remove(0);
    let ring_id = status["ring_id"].as_str().unwrap();
    let node = |id: u32| {
        let is_connected = (id != 1).then_some(true);
        json!({
            "id": id, "name": format!("n{id}"), "local": id == 1, "state": "member", "votes": 1,
            "qdevice": null, "joins": 1, "display_name": format!("n{id}"),
            "links": [{ "link": 0, "address": format!("10.9.8.{id}"), "connected": is_connected,
                "resolved_address": format!("10.9.8.{id}"),
                "mtu": is_connected.and(Some(1397)), "latency_us": is_connected.and(Some(214)) }],
        })
    };
    let expected = json!({
        "node_id": 1, "state": "member", "votes": 1, "expected_votes": 3, "highest_expected": 3,
        "total_votes": 3, "quorum": 2, "quorate": true, "flags": ["quorate"],
        "qdevice_votes": 0, "qdevice_counted_votes": 0, "qdevice_name": null, "transport": "shm",
        "ring_id": ring_id, "members": [1, 2, 3], "extra_info": null,
        "nodes": [node(1), node(2), node(3)], "missing": {}, "quorum_state": "yes",
        "cluster_name": "test", "config_version": null, "totem_transport": "knet",
        "undecided_reason": null, "token_age_ms": status["token_age_ms"].as_u64().unwrap(),
    });
    assert_eq!(status, expected);
    ring_id.parse::<votequorum::RingId>().unwrap();
    for node in ["9", "4294967294"] {
        let output =
            quorate("status").args(["--embedded", "--json", "--node", node]).output().unwrap();
        let refused = json_lines(&output).remove(0);
        assert_eq!((output.status.code(), &refused["name"]), (Some(1), &json!("CS_ERR_NOT_EXIST")));
    }
    let output = quorate("status").arg("--embedded").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    for line in [
        "Nodes:            3",
        &format!("Ring ID:          {ring_id}"),
        "Quorate:          Yes",
        "    Nodeid      Votes Name",
        "         1          1 n1 (local)",
        "         3          1 n3",
    ] {
        assert!(text.lines().any(|other| other == line), "no {line:?} in {text}");
    }
}

#[test]
fn votes() {
    for (words, expected) in [
        ("votes set-expected 4", json!(true)),
        ("votes set 2 2", json!(true)),
        ("votes set n2 2", json!(true)),
        ("votes set-qdevice 1", json!(true)),
        ("votes set-expected 1", json!("CS_ERR_INVALID_PARAM")),
        ("votes set 9 2", json!("CS_ERR_NAME_NOT_FOUND")),
        ("votes set n9 2", json!("CS_ERR_NOT_EXIST")),
    ] {
        let output = quorate(words).args(["--embedded", "--json"]).output().unwrap();
        let answer = json_lines(&output).remove(0);
        let shown = if answer["ok"] == true { &answer["ok"] } else { &answer["name"] };
        assert_eq!(*shown, expected, "{words}: {answer}");
    }
}

/// A node leaves, the others lose each other and quorum, and everything is mended.
fn is_the_story(events: &[Value]) -> bool {
    let quorate = |event: &&Value| event["event"] == "quorum";
    let told: Vec<bool> =
        events.iter().filter(quorate).map(|event| event["quorate"] == true).collect();
    let lost = told.iter().position(|quorate| !quorate);
    let members = |count: usize| {
        let has = |event: &Value| {
            event["event"] == "nodelist" && event["nodes"].as_array().unwrap().len() == count
        };
        events.iter().any(has)
    };
    told[0] && lost.is_some_and(|lost| told[lost..].contains(&true)) && members(2) && members(1)
}

#[test]
fn watch() {
    let arguments = ["--embedded", "--json", "--context", "7", "--count", "20"];
    let output = quorate("watch").args(arguments).output().unwrap();
    assert!(output.status.success() && complaint(&output).is_empty(), "{output:?}");
    let events = json_lines(&output);
    assert!(events.len() == 20 && events.iter().all(|event| event["context"] == 7));
    assert!(is_the_story(&events), "{events:#?}");
    let output = quorate("watch").args(["--embedded", "--count", "1"]).output().unwrap();
    assert!(output.status.success());
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("ring 1.") && text.ends_with(": members n1 n2 n3\n"), "{text}");
    // How much it shows in that time depends on the machine.
    let output = quorate("watch").args(["--embedded", "--seconds", "0.1"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// The same cluster, so the same ring in both.
#[test]
fn watch_spells_the_ring_in_both_ways() {
    let output = quorate("watch").args(["--embedded", "--json", "--count", "1"]).output().unwrap();
    let event = json_lines(&output).remove(0);
    let ring: votequorum::RingId = event["ring"].as_str().unwrap().parse().unwrap();
    assert_eq!(event["ring_id"], json!({ "node": ring.node.get(), "seq": ring.seq }));
}

#[test]
fn bench() {
    for (words, count) in [
        ("rtt 100", 100),
        ("pipeline 1000 --in-flight 32", 1000),
        ("pipeline 10 --in-flight 255 --multi-thread", 10),
        ("connect 10", 10),
        ("drain 1000 --delay-ms 10", 1000),
        ("cpg 100", 100),
    ] {
        let output = quorate("bench --embedded").args(words.split(' ')).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
        let measured = json_lines(&output);
        assert_eq!(measured.len(), 1, "{words}");
        assert_eq!(measured[0]["ops"], count, "{:?}", measured[0]);
    }
}
