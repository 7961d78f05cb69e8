//! A daemon, and a controller of it.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use confd_ha::{Client, Event, Events, HaEvent, Node, NodeId, Wait};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::net::sockopt::socket_peercred;
use rustix::process::{PidfdFlags, Signal, kill_process, pidfd_open};
use tempfile::TempDir;
use tokio::time::timeout;

/// Longer than anything takes that does not hang.
const LONG: Duration = Duration::from_secs(60);

/// Addresses for the nodes of a cluster, which have the same ports.
pub(crate) struct Cluster(String);

impl Cluster {
    pub(crate) fn new() -> Self {
        static CLUSTERS: AtomicU8 = AtomicU8::new(0);
        // Every address that starts with 127 is this machine. Other processes run this test, too.
        let [.., second, third] = std::process::id().to_be_bytes();
        let third = third.wrapping_add(CLUSTERS.fetch_add(1, Ordering::Relaxed).wrapping_mul(37));
        Self(format!("127.{}.{third}", second | 1))
    }

    /// A daemon that does not run yet, and misses others after a minute.
    pub(crate) fn node(&self, number: u8) -> Daemon {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("confd");
        std::os::unix::fs::symlink(quorate_tests::program("fake-confd"), program).unwrap();
        let address = format!("{}.{number}", self.0);
        std::fs::write(directory.path().join("confd.conf"), configuration(&address)).unwrap();
        Daemon { directory, address, number }
    }

    /// A daemon that runs.
    pub(crate) fn started(&self, number: u8) -> Daemon {
        let daemon = self.node(number);
        daemon.start();
        daemon
    }
}

fn configuration(address: &str) -> String {
    format!(
        r#"<confdConfig xmlns="http://tail-f.com/ns/confd_cfg/1.0">
             <confdIpcAddress><ip>{address}</ip></confdIpcAddress>
             <cdb><dbDir>cdb</dbDir></cdb>
             <logs>
               <confdLog>
                 <enabled>true</enabled>
                 <file><enabled>true</enabled><name>log</name></file>
               </confdLog>
             </logs>
             <ha><enabled>true</enabled><ip>{address}</ip><tickTimeout>PT20S</tickTimeout></ha>
             <ha xmlns="urn:quorate:fake-confd"><version>1</version></ha>
             <north xmlns="urn:quorate:fake-confd"><ip>{address}</ip><port>4566</port></north>
           </confdConfig>"#
    )
}

/// A daemon, which ends with this.
pub(crate) struct Daemon {
    directory: TempDir,
    pub(crate) address: String,
    number: u8,
}

impl Daemon {
    /// Changes its configuration.
    pub(crate) fn configure(&self, from: &str, to: &str) {
        let path = self.directory.path().join("confd.conf");
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "{from}");
        std::fs::write(path, text.replace(from, to)).unwrap();
    }

    /// A file beside its configuration.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn database(&self) -> PathBuf {
        self.directory.path().join("cdb")
    }

    /// ConfD's command, in the directory of the configuration.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.directory.path()).env("CONFD_IPC_ADDR", &self.address);
        command
    }

    pub(crate) fn confd(&self, arguments: &[&str]) -> Output {
        self.command("./confd").args(arguments).output().unwrap()
    }

    pub(crate) fn start(&self) {
        let output = self.confd(&[]);
        assert!(output.status.success(), "{output:?}");
    }

    /// Makes something happen; the answer.
    pub(crate) fn tell(&self, command: &str) -> String {
        let mut program = Command::new(quorate_tests::program("fake-confd"));
        let words = command.split(' ');
        let output = program.arg("tell").arg(self.database()).args(words).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
    }

    /// Ends the process as a machine does that loses its power.
    pub(crate) fn kill(&self) {
        let Ok(control) = UnixStream::connect(self.database().join("control")) else { return };
        let pid = socket_peercred(&control).unwrap().pid;
        let process = pidfd_open(pid, PidfdFlags::empty()).unwrap();
        kill_process(pid, Signal::KILL).unwrap();
        poll(&mut [PollFd::new(&process, PollFlags::IN)], None).unwrap();
    }

    pub(crate) fn north(&self) -> North {
        let stream = TcpStream::connect((self.address.as_str(), 4566)).unwrap();
        stream.set_read_timeout(Some(LONG)).unwrap();
        North(BufReader::new(stream))
    }

    pub(crate) fn write(&self, value: &str) -> String {
        self.north().ask(&format!("write {value}")).unwrap()
    }

    /// What is in its database, with the id of the last transaction.
    pub(crate) fn dump(&self) -> String {
        self.north().ask("dump").unwrap()
    }

    pub(crate) fn id(&self) -> NodeId {
        format!("n{}", self.number).into()
    }

    /// As orders and events name it.
    pub(crate) fn node(&self) -> Node {
        Node::new(self.id(), self.address.as_str())
    }

    pub(crate) async fn controller(&self) -> Controller {
        self.controller_with_token("secret").await
    }

    pub(crate) async fn controller_with_token(&self, token: &str) -> Controller {
        let builder = Client::builder().tcp(format!("{}:4565", self.address)).token(token);
        let client = builder.connect().await.unwrap();
        let events = client.events().subscribe().await.unwrap();
        Controller { client, events, id: self.id() }
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = std::fs::read_to_string(self.directory.path().join("log"));
            println!("the log of daemon {}:\n{}", self.number, log.unwrap_or_default());
        }
    }
}

/// A connection to a north side.
pub(crate) struct North(BufReader<TcpStream>);

impl North {
    /// The line that answers a line, unless the connection is closed.
    pub(crate) fn ask(&mut self, line: &str) -> std::io::Result<String> {
        self.0.get_mut().write_all(format!("{line}\n").as_bytes())?;
        self.next()
    }

    pub(crate) fn next(&mut self) -> std::io::Result<String> {
        let mut answer = String::new();
        self.0.read_line(&mut answer)?;
        Ok(answer.trim_end().to_owned())
    }
}

/// A controller of a daemon, and its events.
pub(crate) struct Controller {
    pub(crate) client: Client,
    events: Events,
    id: NodeId,
}

impl Controller {
    pub(crate) async fn be_primary(&mut self) {
        self.client.be_primary(self.id.clone()).await.unwrap();
        assert_eq!(self.next().await, HaEvent::IsPrimary);
    }

    /// Follows a primary until it has its database.
    pub(crate) async fn follow(&self, primary: &Daemon) -> Result<(), confd_ha::Error> {
        self.client.be_secondary(self.id.clone(), primary.node(), Wait::ForSync).await
    }

    /// The next event.
    pub(crate) async fn next(&mut self) -> HaEvent {
        let event = timeout(LONG, self.events.next()).await.expect("an event comes");
        match event.expect("the stream has not ended").expect("the stream has no error") {
            Event::Ha { event, .. } => event,
            other => panic!("not an HA event: {other:?}"),
        }
    }
}
