//! A controller, a router and a daemon's host, each in a network namespace.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use confd_ha::{Builder, Client, Node, Reconnect};
use futures::future::LocalBoxFuture;
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::live::{Namespace, available};
use quorate_tests::live::skip_unless;
use quorate_tests::process::stdout;
use quorate_tests::runtime::{Background, block_on};
use tokio::time::timeout;

pub(crate) const SECOND: Duration = Duration::from_secs(1);

const DAEMON: &str = "10.9.2.2:4565";

/// A primary that the daemon can join.
pub(crate) fn primary() -> Node {
    Node::new("n0", "192.0.2.1")
}

/// A primary that the daemon cannot reach.
pub(crate) fn absent_primary() -> Node {
    Node::new("n9", "192.0.2.9")
}

pub(crate) fn builder() -> Builder {
    Client::builder().tcp(DAEMON).token("secret")
}

pub(crate) fn reconnecting() -> Builder {
    builder().reconnect(Reconnect::new().longest_pause(SECOND / 4))
}

/// Runs each scenario on a site and a thread of its own, because they mostly wait for TCP's timers.
macro_rules! side_by_side {
    ($($scenario:ident($($argument:expr),*)),+ $(,)?) => {
        $crate::site::run_all(&[$((
            stringify!($scenario($($argument),*)),
            |site| Box::pin($scenario(site, $($argument),*)),
        )),+])
    };
}
pub(crate) use side_by_side;

type Scenario = fn(Site) -> LocalBoxFuture<'static, ()>;

pub(crate) fn run_all(scenarios: &[(&'static str, Scenario)]) {
    skip_unless!(available(&["nft", "ss"]));
    let spawn = |&(name, scenario): &(&'static str, Scenario)| {
        (name, thread::Builder::new().name(name.into()).spawn(move || run(scenario)).unwrap())
    };
    let threads: Vec<_> = scenarios.iter().map(spawn).collect();
    let failed: Vec<_> = threads
        .into_iter()
        .filter_map(|(name, thread)| thread.join().is_err().then_some(name))
        .collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

fn run(scenario: Scenario) {
    let mut site = Site::new();
    site.controller.enter();
    block_on(async {
        site.power_on().await;
        timeout(90 * SECOND, scenario(site)).await.expect("the scenario ends");
    });
}

/// The network of a scenario, which runs in the controller's namespace.
pub(crate) struct Site {
    controller: Namespace,
    router: Namespace,
    host: Option<Host>,
}

struct Host {
    daemon: FakeConfd,
    runtime: Background,
    _namespace: Arc<Namespace>,
}

impl Site {
    fn new() -> Self {
        let site = Self { controller: Namespace::new(), router: Namespace::new(), host: None };
        shell(
            &site.router,
            "echo 1 >/proc/sys/net/ipv4/ip_forward
             nft 'add table ip site; add chain ip site faults { type filter hook prerouting priority 0; }'",
        );
        site.attach(&site.controller, 1);
        site
    }

    fn attach(&self, namespace: &Namespace, subnet: u8) {
        let name = namespace.name();
        let script = format!(
            "ip link add port{subnet} up type veth peer name eth0 netns {name}
             ip address add 10.9.{subnet}.1/24 dev port{subnet}
             ip -n {name} address add 10.9.{subnet}.2/24 dev eth0
             ip -n {name} link set eth0 up
             ip -n {name} route add default via 10.9.{subnet}.1"
        );
        shell(&self.router, &script);
    }

    pub(crate) fn daemon(&self) -> &FakeConfd {
        &self.host.as_ref().expect("the host is running").daemon
    }

    /// Removes the daemon's host. None of its connections is closed.
    pub(crate) fn power_off(&mut self) {
        self.partition();
        shell(&self.router, "ip link delete port2");
        self.host = None;
    }

    /// Starts a new host at the same address, with a new daemon.
    pub(crate) async fn power_on(&mut self) {
        let namespace = Arc::new(Namespace::new());
        self.attach(&namespace, 2);
        let runtime = Background::start(Some(&namespace));
        let daemon = FakeConfd::builder().tcp(DAEMON).peer(primary()).start();
        let daemon = runtime.handle().spawn(daemon).await.unwrap().unwrap();
        self.host = Some(Host { daemon, runtime, _namespace: namespace });
        self.heal();
    }

    /// Connects a reconnecting client, and waits for its liveness connection.
    pub(crate) async fn client(&self) -> Client {
        let client = reconnecting().connect().await.unwrap();
        self.daemon().wait_for_subscribers(1).await;
        client.status().await.unwrap();
        client
    }

    /// Connects another controller, on the daemon's own host.
    pub(crate) async fn take_over(&self) -> Client {
        let runtime = self.host.as_ref().expect("the host is running").runtime.handle();
        let rival = runtime.spawn(builder().connect()).await.unwrap().unwrap();
        rival.status().await.unwrap();
        rival
    }

    /// Adds a rule of nftables to the router.
    pub(crate) fn filter(&self, rule: &str) {
        shell(&self.router, &format!("nft 'add rule ip site faults {rule}'"));
    }

    pub(crate) fn partition(&self) {
        self.filter("drop");
    }

    /// Exempts one of the controller's connections from all rules.
    pub(crate) fn admit(&self, port: u16) {
        for end in ["sport", "dport"] {
            shell(&self.router, &format!("nft insert rule ip site faults tcp {end} {port} accept"));
        }
    }

    /// Answers the next packet from each of these ports of the controller with a reset.
    pub(crate) fn reset(&self, ports: &BTreeSet<u16>) {
        for port in ports {
            self.filter(&format!("tcp sport {port} reject with tcp reset"));
        }
    }

    pub(crate) fn heal(&self) {
        shell(&self.router, "nft flush chain ip site faults");
    }

    /// Adds or deletes a special route from the controller to the daemon.
    pub(crate) fn route(&self, action: &str, kind: &str) {
        shell(&self.controller, &format!("ip route {action} {kind} 10.9.2.2"));
    }

    /// Returns the local ports of the controller's connections.
    pub(crate) fn ports(&self) -> BTreeSet<u16> {
        let sockets = shell(&self.controller, "ss -Htn state established");
        let ports = sockets.split_whitespace().filter_map(|word| word.strip_prefix("10.9.1.2:"));
        ports.map(|port| port.parse().unwrap()).collect()
    }
}

fn shell(namespace: &Namespace, script: &str) -> String {
    let output = namespace.command("sh").args(["-ec", script]).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    stdout(&output).to_owned()
}
