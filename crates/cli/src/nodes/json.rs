use serde_json::{Map, Value, json};
use votequorum::{NodeInfo, NodeInfoFlags};

use crate::advice;
use crate::state::{Link, Missing, Node, State};

/// The nodes for programs. Keys stay; new ones may come.
pub(crate) fn nodes(state: &State) -> Value {
    state.nodes().iter().map(|each| node(each, state)).collect()
}

/// Why something is null that corosync may know: an error by the name of the service.
pub(crate) fn missing(state: &State) -> Value {
    let error =
        |missing: &Missing| (missing.service.to_owned(), advice::text(&missing.error).into());
    Value::Object(state.missing.iter().map(error).collect::<Map<_, _>>())
}

fn node(node: &Node<'_>, state: &State) -> Value {
    let info = node.info;
    let links = node.addresses().map(|(number, address)| {
        let link = state.link(node.id, number);
        json!({
            "link": number,
            "address": address,
            "connected": link.map(|link| link.is_connected),
            "resolved_address": state.resolved(node.id, number),
            "mtu": link.and_then(|link| link.mtu),
            "latency_us": link.and_then(Link::latency_us),
        })
    });
    json!({
        "id": node.id.get(),
        "name": node.configured.and_then(|node| node.name.as_ref()),
        "display_name": node.name,
        "local": node.is_local,
        "state": info.map(|_| node.presence.to_string()),
        "votes": info.map(|info| info.votes),
        "qdevice": info.and_then(qdevice),
        "joins": node.joins(),
        "links": links.collect::<Vec<_>>(),
    })
}

/// What the node's quorum device does; null if it has registered none.
fn qdevice(info: &NodeInfo) -> Option<Value> {
    let has = |flag| info.flags.contains(flag);
    has(NodeInfoFlags::QDEVICE_REGISTERED).then(|| {
        json!({
            "alive": has(NodeInfoFlags::QDEVICE_ALIVE),
            "votes": has(NodeInfoFlags::QDEVICE_CAST_VOTE),
            "master_wins": has(NodeInfoFlags::QDEVICE_MASTER_WINS),
        })
    })
}
