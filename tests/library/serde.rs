//! The names that the feature `serde` writes. They are stable: programs store them.

use quorate::{cfg, cmap, confd_ha, cpg, quorum, votequorum};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::ServiceName;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// What a value is written as, if reading that returns the value.
fn written<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: &T) -> Value {
    let json = serde_json::to_value(value).unwrap();
    assert_eq!(&serde_json::from_value::<T>(json.clone()).unwrap(), value);
    json
}

#[tokio::test]
async fn of_votequorum_and_quorum() {
    let fake = FakeCorosync::start([1]).unwrap();
    let client = votequorum::Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = client.connect().await.unwrap();
    let watch = client.watch().await.unwrap();
    let state = watch.now();
    let view = written(state.known().unwrap());
    let ring = state.known().unwrap().ring_id.to_string();
    assert_eq!(
        view,
        json!({
            "ring_id": ring,
            "members": [1],
            "nodes": [{ "id": 1, "state": "member" }],
            "device": null,
            "quorate": true,
            "forming": null,
            "missed_rings": 0,
            "info": {
                "node_id": 1,
                "state": "member",
                "votes": 1,
                "expected_votes": 1,
                "highest_expected": 1,
                "total_votes": 1,
                "quorum": 1,
                "flags": "QUORATE",
                "qdevice_votes": 0,
                "qdevice_name": null,
            },
        })
    );

    let client = quorum::Client::builder().service(fake.name_of(ServiceName::Quorum));
    let client = client.server_uids([fake.uid()]).connect().await.unwrap();
    let watch = client.watch().await.unwrap();
    let state = watch.now();
    let view = written(state.known().unwrap());
    assert_eq!((&view["ring_id"], &view["members"]), (&json!(ring), &json!([1])));
}

#[tokio::test]
async fn of_cmap_and_cfg() {
    let fake = FakeCorosync::start([1]).unwrap();
    let client = cmap::Client::builder().service(fake.name_of(ServiceName::Cmap));
    let client = client.server_uids([fake.uid()]).connect().await.unwrap();
    client.set("example.text", "eins").await.unwrap();
    client.set("example.number", 1u32).await.unwrap();
    assert_eq!(
        written(&client.entries("example.").await.unwrap()),
        json!([
            { "key": "example.number", "value": { "u32": 1 } },
            { "key": "example.text", "value": { "string": "eins" } },
        ])
    );
    let nodes = client.nodes().await.unwrap();
    let node = written(nodes.get(1).unwrap());
    assert_eq!((&node["id"], &node["status"]), (&json!(1), &json!("joined")));

    let client = cfg::Client::builder().service(fake.name_of(ServiceName::Cfg));
    let client = client.server_uids([fake.uid()]).connect().await.unwrap();
    let status = written(&client.node_status(1).await.unwrap());
    assert_eq!((&status["node"], &status["reachable"]), (&json!(1), &json!(true)));
    assert!(status["links"][0]["src"].is_string(), "{status}");
}

/// Text that need not be UTF-8 is a list of bytes where it is not.
#[test]
fn of_text_that_is_none() {
    let binary = cmap::Value::Binary(vec![0xff, 0].into());
    assert_eq!(written(&binary), json!({ "binary": [255, 0] }));
    let unknown = cmap::Value::Unknown(cmap::ValueType::from(13), vec![0xff].into());
    assert_eq!(written(&unknown), json!({ "unknown": [13, [255]] }));
    let name = votequorum::QdeviceName::new(b"caf\xe9").unwrap();
    assert_eq!(written(&name), json!([99, 97, 102, 233]));
    serde_json::from_value::<votequorum::QdeviceName>(json!("")).unwrap_err();
}

#[test]
fn of_cpg_and_confd() {
    let address = cpg::Address::new(1.into(), 300);
    assert_eq!(written(&address), json!({ "node": 1, "pid": 300 }));
    let at = cpg::Delivered { view: 1, position: 7 };
    assert_eq!(written(&at), json!({ "view": 1, "position": 7 }));
    // Only written: an id that is not text would be read as another.
    let node = confd_ha::Node::new("node1", "10.0.0.1");
    assert_eq!(json!(node), json!({ "id": "node1", "address": "10.0.0.1" }));
    assert_eq!(json!(confd_ha::HaState::Primary), json!("primary"));
}

#[test]
fn of_the_holder() {
    use confd_ha::role::{Goal, Reason, Report, State};

    assert_eq!(written(&State::InSync), json!("in_sync"));
    let node = confd_ha::Node::new("n1", "10.0.0.1");
    assert_eq!(json!(Goal::Secondary(node.clone())), json!({ "secondary": node }));
    let mut report = Report::default();
    report.fell_back = Some(Reason::LostRole);
    assert_eq!(
        json!(report),
        json!({
            "goal": "closed",
            "state": "may_take_writes",
            "secondaries": [],
            "fell_back": { "kind": "lost_role", "message": "the daemon has lost its role" },
            "last_error": null,
        })
    );
}
