//! Two fakes, and the shell commands that act on them.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use quorate_codec::confd_ha::HaState;
use quorate_fixtures::confd::{FakeConfd, Quirk, StartPhase};
use quorate_tests::loopback::own_address;
use quorate_tests::process::json_lines;
use quorate_tests::runtime;
use serde_json::Value;
use tokio::runtime::Runtime;

use super::front::{Front, Habits};
use crate::confd::confd;

/// A fake on a thread of its own, and a port through which shell commands act on it.
pub(super) struct Scratch {
    pub(super) fake: Arc<FakeConfd>,
    pub(super) front: Option<Arc<Front>>,
    pub(super) control: SocketAddr,
}

impl Scratch {
    /// With `habits`, clients reach the fake through a [`Front`].
    pub(super) fn start(quirk: Option<Quirk>, tick: Duration, habits: Option<Habits>) -> Self {
        let runtime = runtime::multi_thread(1);
        let address = own_address();
        let builder =
            quirk.into_iter().fold(FakeConfd::builder(), |builder, quirk| builder.quirk(quirk));
        let builder = builder.tcp(address.to_string()).ha_port((address.ip(), 4571).into());
        let fake = Arc::new(runtime.block_on(builder.tick_timeout(tick).start()).unwrap());
        let listener = TcpListener::bind(address).unwrap();
        let control = listener.local_addr().unwrap();
        let front = habits.map(|habits| Arc::new(Front::new(fake.tcp_addr().unwrap(), habits)));
        let scratch = Self { fake: fake.clone(), front: front.clone(), control };
        thread::spawn(move || serve(&listener, &runtime, &fake, front.as_deref()));
        scratch
    }

    pub(super) fn ipc(&self) -> String {
        let front = self.front.as_ref().map(|front| front.address());
        front.or_else(|| self.fake.tcp_addr()).unwrap().to_string()
    }

    pub(super) fn confd(&self, words: &str) -> Command {
        let timeout = if words.contains("--timeout") { "" } else { "--timeout 30 " };
        confd(&format!("--json {timeout}--addr {} {words}", self.ipc()))
    }

    pub(super) fn assert_clean(&self) {
        assert_eq!((self.fake.status().state, self.fake.is_read_only()), (HaState::None, false));
        assert!(TcpStream::connect(self.ipc()).is_ok(), "the daemon is down");
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ended =
            TcpStream::connect(self.control).and_then(|mut stream| stream.write_all(b"quit \n"));
    }
}

fn serve(listener: &TcpListener, runtime: &Runtime, fake: &FakeConfd, front: Option<&Front>) {
    let mut paused = None;
    for mut stream in listener.incoming().flatten() {
        let line = BufReader::new(&stream).lines().next().and_then(Result::ok).unwrap_or_default();
        let succeeded = match line.split_once(' ').unwrap_or_default() {
            ("write", value) => runtime.block_on(fake.commit("key", value)).is_ok(),
            ("verify", value) => fake.data().values().any(|found| found == value),
            ("pause", _) => {
                // Occupies the only worker from the first message until the sender is dropped.
                let (sender, receiver) = mpsc::sync_channel(0);
                runtime.spawn(async move { receiver.iter().count() });
                paused.insert(sender).send(()).is_ok()
            }
            ("resume", _) => paused.take().is_some(),
            ("stop", _) => front.map(Front::stop).is_some(),
            ("start", _) => {
                fake.set_start_phase(StartPhase::One);
                front.map(Front::start).is_some()
            }
            (name @ ("restart" | "restart-to-phase0"), _) => {
                let stays = name == "restart-to-phase0";
                fake.set_start_phase(if stays { StartPhase::Zero } else { StartPhase::One });
                fake.close_ha_socket();
                // The only worker closes the socket before it gets to this task.
                runtime.block_on(runtime.spawn(async {})).is_ok()
            }
            ("start-phase2", _) => {
                let is_starting = fake.start_phase() != StartPhase::Two;
                fake.set_start_phase(StartPhase::Two);
                is_starting
            }
            ("quit", _) => return,
            _ => false,
        };
        let _gone = writeln!(stream, "{succeeded}");
    }
}

/// The two daemons of a run.
pub(super) struct Pair {
    pub(super) daemons: [Scratch; 2],
    /// The tick timeout that is passed to the command. The daemons may have another.
    pub(super) tick: Duration,
}

impl Pair {
    pub(super) fn new(quirk: Option<Quirk>, tick_seconds: u64) -> Self {
        let tick = Duration::from_secs(tick_seconds);
        Self { daemons: [(); 2].map(|()| Scratch::start(quirk, tick, None)), tick }
    }

    /// Returns a pair whose first daemon closes all its sockets at a restart, as `habits` say.
    pub(super) fn restarting(quirk: Option<Quirk>, habits: Habits) -> Self {
        let tick = Duration::from_secs(LONG_TICK);
        Self {
            daemons: [Some(habits), None].map(|habits| Scratch::start(quirk, tick, habits)),
            tick,
        }
    }

    pub(super) fn assert_clean(&self) {
        self.daemons.iter().for_each(Scratch::assert_clean);
    }

    pub(super) fn bare(&self, words: &str) -> Command {
        let Self { daemons: [one, two], tick } = self;
        let ip = one.control.ip();
        let peer_ip = two.control.ip();
        let peer = two.ipc();
        let addresses = format!("--peer-addr {peer} --ha-address {ip} --peer-ha-address {peer_ip}");
        one.confd(&format!("conformance {addresses} --tick {} {words}", tick.as_secs()))
    }

    /// Returns the command with every shell command that `words` does not replace.
    pub(super) fn command(&self, words: &str) -> Command {
        let mut command = self.bare(&format!("--overwrite-databases {words}"));
        command.env("PATH", "/usr/bin:/bin");
        for name in ["write", "verify", "pause", "resume", "restart", "start-phase2"] {
            let flag = format!("--{name}");
            if !words.contains(&flag) {
                command.args([flag, self.script(name)]);
            }
        }
        command
    }

    /// A shell command that sends this request to the selected daemon's control port.
    pub(super) fn script(&self, name: &str) -> String {
        let [one, two] =
            self.daemons.each_ref().map(|daemon| daemon.control.to_string().replace(':', "/"));
        if name == "restart" && self.daemons[0].front.is_some() {
            return format!("{} && {}", self.script("stop"), self.script("start"));
        }
        let script = format!(
            r#"exec 3<>/dev/tcp/${{!QUORATE_DAEMON}}; echo "{name} $QUORATE_VALUE" >&3; read -r ok <&3; echo private; [ "$ok" = true ]"#
        );
        format!("bash -c '{script}' - {one} {two}")
    }

    /// Runs one check, which must not pass.
    pub(super) fn assert_finds(&self, words: &str, result: &str, detail: &str) {
        let wait = if words.contains("--wait") { String::new() } else { format!("--wait {WAIT} ") };
        let output = self.command(&format!("{wait}--only {words}")).output().unwrap();
        let line = &json_lines(&output)[2];
        assert!(line["result"] == result && line["detail"].to_string().contains(detail), "{line}");
        assert_eq!(output.status.code(), Some(1));
        self.assert_clean();
    }
}

/// Tick timeouts in seconds. The long one never expires; the short one allows for two commands under load.
pub(super) const LONG_TICK: u64 = 600;
pub(super) const SHORT_TICK: u64 = 6;

/// The `--wait` in seconds. A failing check takes this long, and it also limits each setup step.
pub(super) const WAIT: u64 = 12;

/// Runs the cases at once, since they mostly wait.
pub(super) fn concurrently<T: Send>(cases: impl IntoIterator<Item = T>, test: impl Fn(T) + Sync) {
    thread::scope(|scope| {
        for case in cases {
            scope.spawn(|| test(case));
        }
    });
}

pub(super) fn totals(command: &mut Command) -> Value {
    let output = command.env("CONFD_HA_TOKEN", "private").output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}{}", String::from_utf8_lossy(&output.stderr));
    assert!(!report.contains("private") && !report.contains("127."), "{report}");
    json_lines(&output).pop().unwrap()
}
