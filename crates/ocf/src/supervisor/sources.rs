//! Tasks that turn what the daemon and corosync say into events. Each reconnects by itself.

use std::convert::Infallible;
use std::time::Duration;

use corosync_cpg::{Address, Error as CorosyncError};
use tokio::net::lookup_host;
use tokio::sync::mpsc::Sender;
use tokio::sync::watch::Receiver;
use tokio::time::{sleep, timeout};

use super::protocol::{Event, Quorum, Subscription, Topology};
use crate::daemon::Orders;
use crate::error::Error;
use crate::log::Log;
use crate::report::Report;

/// A new daemon is subscribed to before it takes orders.
const DAEMON_BACKOFF: Duration = Duration::from_millis(20);

const COROSYNC_BACKOFF: Duration = Duration::from_secs(1);

/// Quorum is unknown once corosync has been silent for this long.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Or once a new ring has been without a verdict for this long.
const DECISION_LIMIT: Duration = Duration::from_millis(500);

const TOPOLOGY_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct Sources {
    pub(super) events: Sender<Event>,
    pub(super) log: Log,
}

impl Sources {
    async fn send(&self, event: Event) {
        let _ended = self.events.send(event).await;
    }

    pub(super) async fn daemon(self, orders: Orders) {
        loop {
            if let Ok(mut events) = orders.events().await {
                self.send(Event::Subscription(Subscription::Active)).await;
                while let Some(event) = events.next().await {
                    match event {
                        Ok(confd_ha::Event::Ha { event, .. }) => self.send(Event::Ha(event)).await,
                        Ok(confd_ha::Event::Heartbeat) => self.send(Event::Heartbeat).await,
                        _ => {}
                    }
                }
                self.send(Event::Subscription(Subscription::Absent)).await;
            }
            sleep(DAEMON_BACKOFF).await;
        }
    }

    pub(super) async fn quorum(self) {
        loop {
            let Err(error) = self.watch_quorum().await;
            self.send(Event::Quorum(None)).await;
            self.log.error(format_args!("quorum is unknown: {error}"));
            sleep(COROSYNC_BACKOFF).await;
        }
    }

    async fn watch_quorum(&self) -> Result<Infallible, CorosyncError> {
        let builder = corosync_quorum::Client::builder().keep_alive(KEEP_ALIVE);
        let client = builder.reconnect(corosync_quorum::Reconnect::new()).connect().await?;
        let mut watch = client.watch().await?;
        let mut state = watch.wait_for(|_| true).await?;
        loop {
            // The quorum of the previous ring says nothing while a quorum device decides.
            let known = state.known().filter(|view| view.forming.is_none());
            if known.is_none() && state.known().is_some() {
                if let Ok(next) = timeout(DECISION_LIMIT, watch.changed()).await {
                    state = next?;
                    continue;
                }
            }
            let quorum = known.map(|it| Quorum { quorate: it.quorate, members: it.members.len() });
            self.send(Event::Quorum(quorum)).await;
            state = watch.changed().await?;
        }
    }

    pub(super) async fn topology(self, node: String, address: Option<String>) {
        loop {
            match topology(&node, address.as_deref()).await {
                Ok(topology) => {
                    self.send(Event::Topology(topology)).await;
                    sleep(TOPOLOGY_INTERVAL).await;
                }
                Err(error) => {
                    self.log.error(error);
                    sleep(COROSYNC_BACKOFF).await;
                }
            }
        }
    }

    /// Sends this node's reports to the other supervisors, and receives theirs.
    pub(super) async fn group(self, name: String, mut own: Receiver<String>) {
        loop {
            if let Err(error) = self.exchange(&name, &mut own).await {
                self.log.error(format_args!("the group {name}: {error}"));
            }
            self.send(Event::Members(None)).await;
            sleep(COROSYNC_BACKOFF).await;
        }
    }

    async fn exchange(&self, name: &str, own: &mut Receiver<String>) -> Result<(), CorosyncError> {
        let (member, mut events) = corosync_cpg::Client::connect().await?.join(name).await?;
        let send = async {
            while own.changed().await.is_ok() {
                let report = own.borrow_and_update().clone();
                member.send(report).await?;
            }
            Ok(())
        };
        let receive = async {
            let is_other = |address: &Address| *address != member.address();
            while let Some(event) = events.next().await {
                match event? {
                    corosync_cpg::Event::Configuration(now) => {
                        let others = now.members.iter().copied().filter(is_other);
                        self.send(Event::Members(Some(others.collect()))).await;
                    }
                    corosync_cpg::Event::Message(message) if is_other(&message.from) => {
                        // A member whose report cannot be read counts as silent.
                        if let Some(report) =
                            Report::parse(&String::from_utf8_lossy(&message.payload))
                        {
                            self.send(Event::Report(message.from, Box::new(report))).await;
                        }
                    }
                    _ => {}
                }
            }
            Ok(())
        };
        // A send waits while a ring forms, and must not hold up the news of that ring.
        tokio::select! {
            result = send => result,
            result = receive => result,
        }
    }
}

/// Reads corosync's configuration. Without `address`, the node's first link is its HA address.
pub(crate) async fn topology(node: &str, address: Option<&str>) -> Result<Topology, Error> {
    let client = corosync_cmap::Client::connect().await?;
    let nodes = client.configured_nodes().await?;
    let mut detection = Duration::ZERO;
    for key in ["runtime.config.totem.token", "runtime.config.totem.consensus"] {
        detection += Duration::from_millis(client.get::<u32>(key).await.unwrap_or(0).into());
    }
    let address = match address {
        Some(address) => address.to_owned(),
        None => {
            // Nodes need not have names in corosync.conf.
            let id: u32 = client.get("runtime.votequorum.this_node_id").await?;
            let own = nodes.by_name(node).or_else(|| nodes.get(id));
            let unknown = || Error::NoAddress(node.to_owned());
            let link = own.and_then(|own| own.addresses.values().next()).ok_or_else(unknown)?;
            let found = lookup_host((link.as_str(), 0)).await.ok().and_then(|mut all| all.next());
            found.ok_or_else(unknown)?.ip().to_string()
        }
    };
    let nodes = match nodes.len() {
        // A multicast cluster can do without a node list.
        0 => client.get::<u32>("quorum.expected_votes").await? as usize,
        nodes => nodes,
    };
    Ok(Topology { address, nodes, detection })
}
