//! `quorate nodes`: the nodes of the cluster and their links, as a table or as JSON.
//!
//! `status` and `top` show the same table and the same JSON.

use serde_json::{Map, Value, json};
use votequorum::{NodeInfo, NodeInfoFlags};

use crate::model::state::{Link, Missing, Node, Quorum, State};
use crate::util::cluster::Target;
use crate::util::explain;
use crate::util::failure::Failure;
use crate::util::node_table::fitted_table;
use crate::util::output::{print, print_styled};

/// Shows every node with its name, votes and state, and the links to it.
///
/// A node's name is its `name` in corosync.conf, else its first address, else its id. `-` means
/// unknown. MTU is the largest payload, without headers. Latency needs knet.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
    // No verdict is shown, so the three connections of a monitor are not needed.
    let quorum = Quorum::read_votes(&client, None).await?;
    let state = State::complete(&cluster, quorum).await;
    if json {
        return print(json!({ "nodes": nodes_json(&state), "missing": missing_json(&state) }));
    }
    print_styled(fitted_table(&state))?;
    state.warn_if_incomplete();
    Ok(())
}

/// Formats the nodes as JSON. Keys may be added, but not removed.
pub(crate) fn nodes_json(state: &State) -> Value {
    state.nodes().iter().map(|node| node_json(node, state)).collect()
}

/// Maps each service that could not be read to its error, which explains the null values.
pub(crate) fn missing_json(state: &State) -> Value {
    let error =
        |missing: &Missing| (missing.service.to_owned(), explain::text(&missing.error).into());
    Value::Object(state.missing.iter().map(error).collect::<Map<_, _>>())
}

fn node_json(node: &Node<'_>, state: &State) -> Value {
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
        "qdevice": info.and_then(qdevice_json),
        "joins": node.joins(),
        "links": links.collect::<Vec<_>>(),
    })
}

/// Formats the state of a node's quorum device; `None` if it has registered none.
fn qdevice_json(info: &NodeInfo) -> Option<Value> {
    let has = |flag| info.flags.contains(flag);
    has(NodeInfoFlags::QDEVICE_REGISTERED).then(|| {
        json!({
            "alive": has(NodeInfoFlags::QDEVICE_ALIVE),
            "votes": has(NodeInfoFlags::QDEVICE_CAST_VOTE),
            "master_wins": has(NodeInfoFlags::QDEVICE_MASTER_WINS),
        })
    })
}
