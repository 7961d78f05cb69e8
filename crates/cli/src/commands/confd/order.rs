//! The subcommands that send one request: the HA orders, `check-role` and `read-only`.

use std::net::{Ipv6Addr, SocketAddr};

use confd_ha::{Address, Builder, Client, Error, HaState, Node, NodeId, Status, Wait};
use serde_json::{Value, json};
use tokio::net::lookup_host;

use super::daemon::{Daemon, negotiate};
use super::ids::{for_terminal, parse_address, parse_id, show_address, show_id};
use crate::util::bytes::quoted_excerpt;
use crate::util::failure::Failure;
use crate::util::log;
use crate::util::output::print;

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
    let with_order = |error| Failure::from(error).with("order", order.name());
    daemon.announce_eviction(order.name());
    let client = negotiate(&daemon.builder, Builder::connect).await.map_err(with_order)?;
    let status = order.send(&client).await.map_err(with_order)?;
    match status {
        _ if json => print(order.success_json(status.as_ref())),
        Some(status) => print(status_text(&status)),
        None => Ok(()),
    }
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

    /// The JSON output of an order that has succeeded.
    pub(crate) fn success_json(&self, status: Option<&Status>) -> Value {
        let mut json = json!({ "order": self.name(), "ok": true });
        if let Some(status) = status {
            json["state"] = status.state.to_string().into();
            json["nodes"] = status.nodes.iter().map(node_json).collect();
        }
        json
    }
}

/// The address of a primary, as given to `be-secondary`.
///
/// Host names are resolved here, because a daemon treats any text as an address of its external IPC
/// driver.
#[derive(Clone, Debug)]
pub(crate) enum PrimaryAddress {
    /// An IP address, or text that is marked with `text:` or `hex:`.
    Exact(Address),
    Unmarked(String),
}

impl PrimaryAddress {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let bracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Some(ip) = bracketed.and_then(|ip| ip.parse::<Ipv6Addr>().ok()) {
            return Ok(Self::Exact(Address::V6(ip)));
        }
        Ok(match parse_address(text)? {
            Address::Text(bytes) if bytes == text.as_bytes() => Self::Unmarked(text.to_owned()),
            address => Self::Exact(address),
        })
    }

    /// Resolves a host name. Other text is sent unchanged, with a warning.
    async fn resolve(&self) -> Address {
        let text = match self {
            Self::Exact(address) => return address.clone(),
            Self::Unmarked(text) => text.as_str(),
        };
        if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)) {
            let found = lookup_host((text, 0)).await.into_iter().flatten();
            // By default a daemon's HA port listens on IPv4 only.
            if let Some(address) = found.min_by_key(SocketAddr::is_ipv6) {
                return address.ip().into();
            }
        }
        log::warn(format_args!(
            "warning: {} is neither an IP address nor a known host, so it is sent as an \
             external IPC address; give no port, since the daemon uses its configured HA port, \
             or confirm with the prefix text:",
            quoted_excerpt(text.as_bytes())
        ));
        Address::from(text)
    }
}

const CHECK_ROLE: &str = "check-role";

/// The exit status for "no", as in `quorate status --check`.
const OTHER_ROLE: u8 = 4;

/// Exits with 0 if the node has one of these roles, and with 4 if it has another.
///
/// For keepalived and readiness probes. Prints the role. Exits with 3 if the daemon is unavailable or
/// unresponsive.
///
/// EVERY RUN DISCONNECTS THE DAEMON'S CONTROLLER, since a daemon has one HA socket, and replaces the
/// daemon's token. With a wrong token the check still works, but the next join is refused.
/// Do not use it beside a controller that stays connected, such as `quorate confd run`.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckRole {
    /// The roles to accept.
    #[arg(value_name = "ROLE", required = true)]
    roles: Vec<Role>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Role {
    None,
    Primary,
    Secondary,
    Relay,
}

impl Role {
    fn state(self) -> HaState {
        match self {
            Self::None => HaState::None,
            Self::Primary => HaState::Primary,
            Self::Secondary => HaState::Secondary,
            Self::Relay => HaState::SecondaryRelay,
        }
    }
}

pub(crate) async fn check_role(
    daemon: Daemon,
    args: &CheckRole,
    json: bool,
) -> Result<(), Failure> {
    let with_order = |error| Failure::from(error).with("order", CHECK_ROLE);
    daemon.announce_eviction(CHECK_ROLE);
    let client = negotiate(&daemon.builder, Builder::connect).await.map_err(with_order)?;
    let state = client.status().await.map_err(with_order)?.state;
    let ok = args.roles.iter().any(|role| role.state() == state);
    if json {
        print(json!({ "order": CHECK_ROLE, "ok": ok, "state": state.to_string() }))?;
    } else {
        print(state)?;
    }
    if ok { Ok(()) } else { Err(Failure::with_status(OTHER_ROLE)) }
}

/// Turns read-only mode on or off.
///
/// A read-only daemon refuses new write transactions, whatever its role. Needs no token and does not
/// disconnect the controller.
#[derive(Debug, clap::Args)]
pub(crate) struct ReadOnly {
    /// Whether to refuse writes.
    mode: Mode,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Mode {
    On,
    Off,
}

pub(crate) async fn set_read_only(
    daemon: Daemon,
    args: &ReadOnly,
    json: bool,
) -> Result<(), Failure> {
    let set = async |builder: Builder| builder.set_read_only(args.mode == Mode::On).await;
    let result = negotiate(&daemon.builder, set).await;
    result.map_err(|error| Failure::from(error).with("order", "read-only"))?;
    if json { print(json!({ "order": "read-only", "ok": true })) } else { Ok(()) }
}

/// Formats a node for JSON output. Its id can be passed to an order unchanged.
pub(crate) fn node_json(node: &Node) -> Value {
    json!({ "id": show_id(&node.id), "addr": show_address(&node.address) })
}

pub(crate) fn node_text(node: &Node) -> String {
    let [id, address] = [show_id(&node.id), show_address(&node.address)].map(for_terminal);
    format!("{id} at {address}")
}

fn status_text(status: &Status) -> String {
    let nodes = status.nodes.iter().map(|node| format!("\n  {}", node_text(node)));
    status.state.to_string() + &nodes.collect::<String>()
}
