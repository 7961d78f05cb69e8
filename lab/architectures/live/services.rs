//! Each of corosync's services, through its client.

use bytes::Bytes;
use corosync_cmap::{Entry, Value};
use corosync_cpg::IterationType;
use quorate_fixtures::live::QbIpcType;
use votequorum::{CsError, NodeId, RingId, TrackFlags, Transport, Vote};

use crate::daemon::{Daemon, NODE, field, on_both_transports, run};

#[test]
fn all_agree_with_the_tools() {
    on_both_transports(async |daemon| {
        Box::pin(votequorum(daemon)).await;
        Box::pin(quorum(daemon)).await;
        Box::pin(cmap()).await;
        Box::pin(cfg()).await;
        Box::pin(cpg(daemon)).await;
    });
}

async fn votequorum(daemon: &Daemon) {
    const CONTEXT: u64 = 0x1122_3344_5566_7788;
    let client = votequorum::Client::connect().await.unwrap();
    let transport = match daemon.transport {
        QbIpcType::Shm => Transport::Shm,
        QbIpcType::Socket => Transport::Socket,
    };
    assert_eq!(client.transport(), Some(transport));

    let mut track = client.track(TrackFlags::CHANGES, CONTEXT).await.unwrap();
    let event = track.next().await.unwrap().unwrap();
    let votequorum::Event::Nodelist(nodelist) = event else { panic!("{event:?}") };
    let ring_id = daemon.ring_id();
    assert_eq!((nodelist.context, nodelist.ring_id), (CONTEXT, ring_id));
    assert_eq!(*nodelist.nodes, [NodeId::new(NODE)]);

    client.set_votes(NODE, 3).await.unwrap();
    client.qdevice_register("device").await.unwrap();
    for seq in [ring_id.seq + 1, ring_id.seq + (1 << 32)] {
        let stale = client.qdevice_poll("device", Vote::Yes, RingId::new(ring_id.node, seq)).await;
        assert_eq!(stale.unwrap_err().status(), Some(CsError::MessageError));
    }
    client.qdevice_poll("device", Vote::Yes, ring_id).await.unwrap();

    let info = client.local_info().await.unwrap();
    assert_eq!(info.votes, 3);
    assert_eq!(info.qdevice_name.as_ref().unwrap().to_string(), "device");
    let status = run("corosync-quorumtool", &["-s"]);
    for (name, value) in [
        ("Node ID", info.node_id.get()),
        ("Expected votes", info.expected_votes),
        ("Highest expected", info.highest_expected),
        ("Total votes", info.total_votes),
        ("Quorum", info.quorum),
    ] {
        assert_eq!(field(&status, name), value.to_string(), "{name}");
    }
    assert!(status.contains("A,V,"), "the device is alive and votes:\n{status}");
    client.qdevice_unregister("device").await.unwrap();
}

async fn quorum(daemon: &Daemon) {
    let client = corosync_quorum::Client::connect().await.unwrap();
    assert!(client.quorate().await.unwrap());
    let mut track = client.track(TrackFlags::CHANGES).await.unwrap();
    let expected = (daemon.ring_id(), &[NodeId::new(NODE)][..]);
    let event = track.next().await.unwrap().unwrap();
    let corosync_quorum::Event::Nodelist(nodelist) = event else { panic!("{event:?}") };
    assert_eq!((nodelist.ring_id, &*nodelist.members), expected);
    let event = track.next().await.unwrap().unwrap();
    let corosync_quorum::Event::Quorum(quorum) = event else { panic!("{event:?}") };
    assert_eq!((quorum.ring_id, &*quorum.members), expected);
    assert!(quorum.quorate);
}

async fn cmap() {
    let client = corosync_cmap::Client::connect().await.unwrap();
    let mut changes = client.watch_prefix("theirs.").await.unwrap();
    for value in [
        Value::I8(-2),
        Value::U16(0x0102),
        Value::I32(-0x0102_0304),
        Value::U64(0x0102_0304_0506_0708),
        Value::F64(-2.5),
        Value::from("text"),
    ] {
        let (kind, text) = as_text(&value);
        client.set(format!("ours.{kind}").as_str(), value.clone()).await.unwrap();
        let shown = run("corosync-cmapctl", &["-g", &format!("ours.{kind}")]);
        assert_eq!(shown, format!("ours.{kind} ({kind}) = {text}\n"));

        run("corosync-cmapctl", &["-s", "--", &format!("theirs.{kind}"), kind, &text]);
        let event = changes.next().await.unwrap().unwrap();
        let corosync_cmap::Event::Changed(change) = event else { panic!("{event:?}") };
        assert_eq!(change.new, Some(value));
    }

    for prefix in ["runtime.config.", "nodelist."] {
        let entries = client.entries(prefix).await.unwrap();
        assert_listed(&entries, &run("corosync-cmapctl", &[prefix]));
    }
    // Counters that stand still on one node.
    let prefix = "stats.srp.operational_";
    let entries = corosync_cmap::Stats::connect().await.unwrap().entries(prefix).await.unwrap();
    assert_listed(&entries, &run("corosync-cmapctl", &["-m", "stats", prefix]));
}

fn assert_listed(entries: &[Entry], listing: &str) {
    let line = |entry: &Entry| {
        let (kind, text) = as_text(&entry.value);
        format!("{} ({kind}) = {text}\n", entry.key)
    };
    assert!(!entries.is_empty());
    assert_eq!(entries.iter().map(line).collect::<String>(), listing);
}

/// Returns the type and the value, as `corosync-cmapctl` writes them.
fn as_text(value: &Value) -> (&'static str, String) {
    match value {
        Value::I8(number) => ("i8", number.to_string()),
        Value::U8(number) => ("u8", number.to_string()),
        Value::U16(number) => ("u16", number.to_string()),
        Value::I32(number) => ("i32", number.to_string()),
        Value::U32(number) => ("u32", number.to_string()),
        Value::U64(number) => ("u64", number.to_string()),
        Value::F64(number) => ("dbl", format!("{number:.6}")),
        other => ("str", other.as_str().unwrap_or_else(|| panic!("{other:?}")).to_owned()),
    }
}

async fn cfg() {
    let client = corosync_cfg::Client::connect().await.unwrap();
    let node = client.local_node().await.unwrap();
    let status = client.node_status(node).await.unwrap();
    assert_eq!(status.node, node);
    let links = run("corosync-cfgtool", &["-s"]);
    assert!(links.starts_with(&format!("Local node ID {node},")), "{links}");
    let address = format!("\taddr\t= {}\n", status.links[0].src);
    assert!(links.contains(&address), "no {address:?} in:\n{links}");

    let addresses = client.addresses(node).await.unwrap();
    let addresses: Vec<_> = addresses.addresses().map(|address| address.to_string()).collect();
    assert_eq!(addresses, ["127.0.0.1"]);
    assert_eq!(run("corosync-cfgtool", &["-a", &node.to_string()]).trim(), addresses[0]);
}

async fn cpg(daemon: &Daemon) {
    use corosync_cpg::Event;

    let client = corosync_cpg::Client::connect().await.unwrap();
    let (member, mut events) = client.join("group").await.unwrap();
    let address = member.address();
    assert_eq!((address.node.get(), address.pid), (NODE, std::process::id()));
    assert_eq!(*client.membership("group").await.unwrap(), [address]);
    assert_eq!(client.iterate(IterationType::All).await.unwrap().len(), 1);
    let groups = run("corosync-cpgtool", &["-d", ","]);
    assert_eq!(groups, format!("GRP_NAME,PID,NODEID\ngroup,{},{NODE}\n", address.pid));

    // Around a word, a page and the largest unfragmented message. Together they wrap the rings.
    let unfragmented = quorate_codec::cpg::MAX_PAYLOAD;
    for len in [1, 3, 4, 5, 4095, 4097, 65_537, unfragmented, unfragmented + 1, 5_000_003] {
        let payload: Bytes = (0..=250).cycle().skip(len % 251).take(len).collect();
        member.send(payload.clone()).await.unwrap();
        let message = loop {
            match events.next().await.unwrap().unwrap() {
                Event::Message(message) => break message,
                Event::Configuration(configuration) => {
                    assert_eq!(*configuration.members, [address]);
                }
                Event::Ring(_) => {}
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(message.from, address);
        assert!(message.payload == payload, "{len} bytes arrived changed");
    }
    assert_eq!(events.ring().map(|ring| ring.ring_id), Some(daemon.ring_id()));
}
