//! Ways to run the command, and to check what it leaves behind.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::{self, wait_until};
use quorate_tests::fake::{self, Fake};
use quorate_tests::live::{Cluster, over_each_transport};
use quorate_tests::process::{Running, json_lines, output_with_input, stdout};
use quorate_tests::testbed::Testbed;
use serde_json::Value;

/// Returns the command, with `words` split at whitespace as its arguments.
pub(crate) fn quorate(words: &str) -> Command {
    let mut command = Command::new(crate::QUORATE);
    command.args(words.split_whitespace());
    command
}

/// Returns the directory that has the command, for `PATH`.
pub(crate) fn bin_directory() -> &'static Path {
    Path::new(crate::QUORATE).parent().unwrap()
}

/// Returns a service name that is unique to this process and `name`.
pub(crate) fn service(name: &str) -> String {
    format!("quorate-command-{}-{name}", std::process::id())
}

/// Starts a fake cluster of three nodes in this process.
pub(crate) fn start_fake(service: &str) -> Fake {
    start_fake_with(service, Config::new([1, 2, 3]))
}

pub(crate) fn start_fake_with(service: &str, config: Config) -> Fake {
    Fake::start(FakeCorosync::builder(config).service(service).services(ServiceName::ALL))
}

/// Runs subcommands against the first node of a fake.
pub(crate) trait RunCommand {
    fn output(&self, words: &str) -> Output;

    /// Asserts that a subcommand succeeds, and returns its standard output.
    fn text(&self, words: &str) -> String {
        let output = self.output(words);
        assert!(output.status.success(), "{words}: {output:?}");
        stdout(&output).to_owned()
    }
}

impl RunCommand for Fake {
    fn output(&self, words: &str) -> Output {
        quorate(words).args(["--service", self.service()]).output().unwrap()
    }
}

/// Runs a case on a fake of three nodes, over both transports.
pub(crate) fn on_fake_testbeds(case: impl Fn(&Testbed)) {
    for transport in [ConnectionType::Shm, ConnectionType::Socket] {
        let builder = fake::builder(Config::new([1, 2, 3])).connection_type(transport);
        case(&Testbed::from(Fake::start(builder)));
    }
}

/// Runs a case on a single real node, over each transport.
pub(crate) fn on_live_testbeds(case: impl Fn(&Testbed) + Sync) {
    over_each_transport(|transport| {
        case(&Testbed::from(Cluster::single(&live::Config::single(transport))));
    });
}

/// One subcommand, such as `cmap`, on one node of a testbed.
pub(crate) struct Subcommand<'a> {
    bed: &'a Testbed,
    node: u32,
    name: &'a str,
}

impl<'a> Subcommand<'a> {
    pub(crate) fn new(bed: &'a Testbed, node: u32, name: &'a str) -> Self {
        Self { bed, node, name }
    }

    pub(crate) fn command(&self, arguments: &[impl AsRef<OsStr>]) -> Command {
        let mut command = self.bed.command(self.node, crate::QUORATE);
        command.arg(self.name);
        if !self.bed.is_live() {
            let options = self.bed.options(self.node, ServiceName::Votequorum);
            command.args(["--service", options.service_name()]);
        }
        command.args(arguments);
        command
    }

    /// Asserts that the command succeeds without a warning, and returns its standard output.
    pub(crate) fn run_with_input(&self, arguments: &[&str], input: &[u8]) -> Vec<u8> {
        let output = output_with_input(&mut self.command(arguments), input);
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        output.stdout
    }

    pub(crate) fn bytes(&self, arguments: &[&str]) -> Vec<u8> {
        self.run_with_input(arguments, b"")
    }

    pub(crate) fn text(&self, arguments: &[&str]) -> String {
        String::from_utf8(self.bytes(arguments)).unwrap()
    }

    /// Runs the command with `--json`, and returns its last line.
    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        let output = self.command(arguments).arg("--json").output().unwrap();
        json_lines(&output).pop().unwrap_or_else(|| panic!("{output:?}"))
    }
}

/// Asserts that a server which has exited left nothing in `/dev/shm`.
pub(crate) fn assert_no_shm_left(server: &Running) {
    let prefix = format!("qb-{}-", server.id());
    let names = fs::read_dir("/dev/shm").unwrap().map(|entry| entry.unwrap().file_name());
    let left: Vec<_> = names.filter(|name| name.to_string_lossy().starts_with(&prefix)).collect();
    assert!(left.is_empty(), "{left:?}");
}

/// An environment variable that identifies a process and all its descendants.
pub(crate) struct Mark(String);

impl Mark {
    const VARIABLE: &str = "QUORATE_TEST_MARK";

    pub(crate) fn new(name: &str) -> Self {
        Self(format!("{}-{name}", std::process::id()))
    }

    pub(crate) fn put_on<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env(Self::VARIABLE, &self.0)
    }

    /// Returns the number of marked processes.
    pub(crate) fn count(&self) -> usize {
        let variable = format!("{}={}", Self::VARIABLE, self.0);
        let is_marked = |process: &fs::DirEntry| {
            let environment = fs::read(process.path().join("environ")).unwrap_or_default();
            environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes())
        };
        fs::read_dir("/proc").unwrap().flatten().filter(is_marked).count()
    }

    /// Waits until all marked processes have exited. Even SIGKILL takes a moment.
    pub(crate) fn wait_until_gone(&self) {
        wait_until("no marked process is left", || self.count() == 0);
    }
}
