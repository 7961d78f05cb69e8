//! What the cluster runs, as its clients see it.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::fd::AsFd;
use std::path::Path;
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::history::Answer;
use crate::node::Node;

/// The promotable resource of the cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Application {
    /// `ocf:pacemaker:Stateful`, which does nothing but have a role: what Pacemaker itself needs.
    Stateful,
    /// `ocf:quorate:confd`, with a double of ConfD, a firewall that closes its north side, and
    /// `durability=normal`.
    Confd,
    /// The same without the firewall: the agent closes the north side by a restart.
    Bare,
    /// The same where the node itself starts ConfD (`mode=roles`), and a primary without secondaries is
    /// closed.
    Service,
    /// With the default durability, which is strict.
    Strict,
    /// With the database format `on-demand-v1`.
    OnDemand,
    /// With ticks that time out before corosync does, against the guide's advice.
    ShortTicks,
    /// With the released agent, until a scenario upgrades it.
    Released,
    /// The same with `mode=roles`.
    ReleasedService,
    /// `ocf:quorate:nso` on a system install, with only `token_file`, `bootstrap` and `durability=normal`.
    Nso,
    /// The same with `read_only=true`.
    NsoReadOnly,
    /// The same install with the default durability, and `northbound_ports`.
    NsoStrict,
}

impl fmt::Display for Application {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Stateful => "Stateful",
            Self::Confd => "ConfD, normal",
            Self::Bare => "ConfD without a firewall",
            Self::Service => "ConfD as a service",
            Self::Strict => "ConfD, strict",
            Self::OnDemand => "ConfD on demand",
            Self::ShortTicks => "ConfD with short ticks",
            Self::Released => "ConfD with the released agent",
            Self::ReleasedService => "ConfD as a service of the released agent",
            Self::Nso => "NSO",
            Self::NsoReadOnly => "NSO, read-only",
            Self::NsoStrict => "NSO, strict",
        })
    }
}

/// A client on the same node as the application.
pub(crate) trait Client: Send {
    fn write(&mut self, value: &str) -> Answer;

    /// Answers that have arrived for values whose write ended in [`Answer::Silence`].
    fn late_answers(&mut self) -> Vec<(String, Answer)> {
        Vec::new()
    }
}

impl Application {
    /// What `rig/cluster` calls it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Stateful => "stateful",
            Self::Confd => "confd",
            Self::Bare => "confd-bare",
            Self::Service => "confd-service",
            Self::Strict => "confd-strict",
            Self::OnDemand => "confd-on-demand",
            Self::ShortTicks => "confd-short-ticks",
            Self::Released => "confd-released",
            Self::ReleasedService => "confd-released-service",
            Self::Nso => "nso",
            Self::NsoReadOnly => "nso-read-only",
            Self::NsoStrict => "nso-strict",
        }
    }

    pub(crate) fn client(self, node: Node) -> Box<dyn Client> {
        match self {
            Self::Stateful => Box::new(Role(node)),
            _ => Box::new(North { node, connection: None, unanswered: Vec::new() }),
        }
    }

    /// How many of the secondaries acknowledge a write.
    pub(crate) fn acknowledging(self, secondaries: usize) -> usize {
        match self {
            Self::Stateful => 0,
            _ => secondaries,
        }
    }

    /// What a node has stored, in the order of the writes; `None` if this application stores nothing.
    pub(crate) fn database(self, node: Node) -> Option<Vec<String>> {
        if self == Self::Stateful {
            return None;
        }
        let json = match self {
            Self::Nso | Self::NsoReadOnly | Self::NsoStrict => {
                crate::faults::nso::tell(node, "read")
            }
            _ => node.sh("fake-confd tell /var/lib/confd read"),
        };
        let stored: serde_json::Map<_, _> = serde_json::from_str(&json).expect("it is JSON");
        Some(stored.values().map(|value| value.as_str().expect("a text").to_owned()).collect())
    }
}

/// Takes the role that `Stateful` wrote down for the answer to a write.
struct Role(Node);

impl Client for Role {
    fn write(&mut self, _value: &str) -> Answer {
        // Whoever looks from outside finds the file, whatever the node itself can do.
        if ["cut", "frozen"].iter().any(|fault| self.0.dir().join(fault).exists()) {
            return Answer::Silence;
        }
        let role =
            self.0.root().and_then(|root| fs::read_to_string(root.join("run/stateful")).ok());
        match role.as_deref().map(str::trim) {
            Some("Promoted") => Answer::Primary { secondaries: 0 },
            _ => Answer::Refused,
        }
    }
}

/// After this a client sends its next write on a new connection.
const TIMEOUT: Duration = Duration::from_millis(500);

/// A connection to ConfD's north side, from the node itself.
struct North {
    node: Node,
    connection: Option<BufReader<TcpStream>>,
    /// Writes that have timed out. Their connections stay open, since a late answer counts too.
    unanswered: Vec<(String, BufReader<TcpStream>)>,
}

impl Client for North {
    fn write(&mut self, value: &str) -> Answer {
        match self.exchange(&format!("write {value}\n")) {
            Ok(answer) => parse(&answer),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                if let Some(connection) = self.connection.take() {
                    connection.get_ref().set_nonblocking(true).expect("it is a socket");
                    self.unanswered.push((value.to_owned(), connection));
                }
                Answer::Silence
            }
            Err(_) => {
                self.connection = None;
                Answer::Refused
            }
        }
    }

    fn late_answers(&mut self) -> Vec<(String, Answer)> {
        let mut answers = Vec::new();
        self.unanswered.retain_mut(|(value, connection)| {
            let mut line = String::new();
            let read = connection.read_line(&mut line);
            answers.extend(read.is_ok().then(|| (value.clone(), parse(&line))));
            read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
        });
        answers
    }
}

fn parse(answer: &str) -> Answer {
    match answer.split_whitespace().collect::<Vec<_>>()[..] {
        ["ok", "primary", secondaries] => {
            Answer::Primary { secondaries: secondaries.parse().expect("a number") }
        }
        ["ok", ..] => Answer::NoRole,
        _ => Answer::Refused,
    }
}

impl North {
    fn exchange(&mut self, line: &str) -> io::Result<String> {
        let connection = match &mut self.connection {
            Some(connection) => connection,
            none => none.insert(BufReader::new(connect(self.node)?)),
        };
        connection.get_mut().write_all(line.as_bytes())?;
        let mut answer = String::new();
        connection.read_line(&mut answer)?;
        Ok(answer)
    }
}

/// Moves this thread into the network of the node, which is a new one whenever the node is switched on.
fn connect(node: Node) -> io::Result<TcpStream> {
    let network = File::open(Path::new("/run/netns").join(node.to_string()))?;
    move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
    let stream =
        TcpStream::connect_timeout(&SocketAddr::from((Ipv4Addr::LOCALHOST, 2022)), TIMEOUT)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}
