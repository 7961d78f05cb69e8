//! Orders to a daemon, and what is shown of their answers.

use confd_ha::{Client, Error, Node, NodeId, Status, Wait};
use serde_json::{Value, json};

use super::daemon::Daemon;
use super::ids::{for_terminal, parse_id, show_address, show_id};
use super::primary_address::PrimaryAddress;
use crate::failure::Failure;
use crate::log;
use crate::output::print;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Order {
    /// Shows the role of the node and the nodes it is connected to.
    ///
    /// Takes the daemon's HA socket from the controller that has it, and replaces the daemon's token.
    Status,
    /// Makes the node primary.
    BePrimary {
        /// Its id.
        #[arg(value_parser = parse_id)]
        id: NodeId,
    },
    /// Makes the node a secondary.
    BeSecondary {
        /// Its id.
        #[arg(value_parser = parse_id)]
        id: NodeId,
        /// The primary's id.
        #[arg(value_parser = parse_id)]
        primary: NodeId,
        /// The primary's IP address or host name, without a port; text:ADDRESS for external IPC.
        #[arg(value_parser = PrimaryAddress::parse)]
        address: PrimaryAddress,
        /// Does not wait until the node is synchronised.
        #[arg(long)]
        no_wait: bool,
    },
    /// Makes the secondary a relay.
    BeRelay,
    /// Makes the node neither primary nor secondary.
    BeNone,
    /// Tells the primary that a secondary is gone.
    SecondaryDead {
        /// The secondary's id, of the type it was given in its be-secondary command.
        #[arg(value_parser = parse_id)]
        id: NodeId,
    },
}

/// Sends one order.
pub(crate) async fn run(daemon: Daemon, order: &Order, json: bool) -> Result<(), Failure> {
    let named = |error| Failure::from(error).with("order", order.name());
    let client = daemon.builder.connect().await.map_err(named)?;
    if matches!(order, Order::Status) && daemon.fake.is_none() {
        warn_of_eviction(order.name());
    }
    let status = order.send(&client).await.map_err(named)?;
    match status {
        _ if json => print(order.obeyed(status.as_ref())),
        Some(status) => print(text(&status)),
        None => Ok(()),
    }
}

/// For commands that only read, and so look harmless.
pub(super) fn warn_of_eviction(command: &str) {
    log::warn(format_args!(
        "note: {command} takes the daemon's HA socket from the controller that has it, and \
         replaces the daemon's token; watch does neither"
    ));
}

impl Order {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Status => "status",
            Self::BePrimary { .. } => "be-primary",
            Self::BeSecondary { .. } => "be-secondary",
            Self::BeRelay => "be-relay",
            Self::BeNone => "be-none",
            Self::SecondaryDead { .. } => "secondary-dead",
        }
    }

    /// Sends the order, and returns the status if it asks for that.
    pub(crate) async fn send(&self, client: &Client) -> Result<Option<Status>, Error> {
        match self {
            Self::Status => return client.status().await.map(Some),
            Self::BePrimary { id } => client.be_primary(id.clone()).await?,
            Self::BeSecondary { id, primary, address, no_wait } => {
                let primary = Node::new(primary.clone(), address.resolve().await);
                let wait = if *no_wait { Wait::No } else { Wait::ForSync };
                client.be_secondary(id.clone(), primary, wait).await?;
            }
            Self::BeRelay => client.be_relay().await?,
            Self::BeNone => client.be_none().await?,
            Self::SecondaryDead { id } => client.secondary_dead(id.clone()).await?,
        }
        Ok(None)
    }

    /// What programs are shown when the daemon has obeyed.
    pub(crate) fn obeyed(&self, status: Option<&Status>) -> Value {
        let mut json = json!({ "order": self.name(), "ok": true });
        if let Some(status) = status {
            json["state"] = status.state.to_string().into();
            json["nodes"] = status.nodes.iter().map(node_json).collect();
        }
        json
    }
}

/// A node as JSON has it everywhere: its id can be given to an order as it is.
pub(crate) fn node_json(node: &Node) -> Value {
    json!({ "id": show_id(&node.id), "addr": show_address(&node.address) })
}

pub(crate) fn node_text(node: &Node) -> String {
    let [id, address] = [show_id(&node.id), show_address(&node.address)].map(for_terminal);
    format!("{id} at {address}")
}

fn text(status: &Status) -> String {
    let nodes = status.nodes.iter().map(|node| format!("\n  {}", node_text(node)));
    status.state.to_string() + &nodes.collect::<String>()
}
