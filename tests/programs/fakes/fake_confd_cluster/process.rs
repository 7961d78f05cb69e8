//! The program, as a process, and clients of its nodes.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use confd_ha::{Builder, Client, Event, Events, HaEvent, Node, NodeId};
use tempfile::TempDir;
use tokio::time::timeout;

/// Longer than anything takes that does not hang.
const LONG: Duration = Duration::from_secs(30);

/// How clients reach the nodes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Transport {
    Tcp,
    Unix,
}

/// The program, which ends with this.
pub(crate) struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// Where the nodes listen.
    pub(crate) places: Vec<String>,
    transport: Transport,
    _dir: TempDir,
}

impl Process {
    /// Nodes n1, n2 and n3.
    pub(crate) fn start(transport: Transport, arguments: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut command = Command::new(quorate_tests::program("fake-confd"));
        for name in ["n1", "n2", "n3"] {
            let place = match transport {
                Transport::Tcp => "127.0.0.1:0".to_owned(),
                Transport::Unix => dir.path().join(name).display().to_string(),
            };
            command.args(["--node", &format!("{name}={place}")]);
        }
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let input = child.stdin.take().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let places = Vec::new();
        let mut process = Self { child, input, output, places, transport, _dir: dir };
        for name in ["n1", "n2", "n3"] {
            let line = process.line();
            let place = line.strip_prefix(&format!("{name} listening on ")).unwrap();
            process.places.push(place.to_owned());
        }
        process
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    /// Sends a command, and returns the line that answers it.
    pub(crate) fn ask(&mut self, command: &str) -> String {
        writeln!(self.input, "{command}").unwrap();
        self.line()
    }

    /// Sends commands that are obeyed.
    pub(crate) fn tell(&mut self, commands: &[&str]) {
        for command in commands {
            assert_eq!(self.ask(command), "ok", "{command}");
        }
    }

    pub(crate) fn builder(&self, number: usize) -> Builder {
        let place = &self.places[number - 1];
        let builder = Client::builder().token("token");
        match self.transport {
            Transport::Tcp => builder.tcp(place.as_str()),
            Transport::Unix => builder.unix(place),
        }
    }

    /// A controller of a node, and its events.
    pub(crate) async fn member(&self, number: usize) -> Member {
        let client = self.builder(number).connect().await.unwrap();
        let events = client.events().subscribe().await.unwrap();
        Member { client, events }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// A controller of a node, and its events.
pub(crate) struct Member {
    pub(crate) client: Client,
    pub(crate) events: Events,
}

impl Member {
    /// The next event.
    pub(crate) async fn next(&mut self) -> HaEvent {
        let event = timeout(LONG, self.events.next()).await.expect("an event comes");
        match event.expect("the stream has not ended").expect("the stream has no error") {
            Event::Ha { event, .. } => event,
            other => panic!("not an HA event: {other:?}"),
        }
    }
}

pub(crate) fn id(number: usize) -> NodeId {
    format!("n{number}").into()
}

/// A node as orders and events name it.
pub(crate) fn node(number: usize) -> Node {
    Node::new(id(number), "127.0.0.1")
}
