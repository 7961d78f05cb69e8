//! The example programs and the manual's own code, each with the faults that it claims to survive.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::{self, Namespace, QbIpcType, Signal};
use quorate_tests::live::{Cluster, Node, has_corosync, skip_unless};
use quorate_tests::process::{Running, stderr};
use quorate_tests::{fake, runtime};
use tokio::time::{sleep, timeout};

const MINUTE: Duration = Duration::from_secs(60);

/// Reads up to a line that starts with `wanted`, and returns the lines before it.
fn read_until(program: &mut Running, wanted: &str) -> Vec<String> {
    let mut lines = Vec::new();
    loop {
        let line = program.line().unwrap_or_else(|| panic!("no {wanted:?} after {lines:?}"));
        if line.starts_with(wanted) {
            return lines;
        }
        lines.push(line);
        assert!(lines.len() < 100, "no {wanted:?} in {lines:?}");
    }
}

fn single_node() -> live::Config {
    live::Config::single(QbIpcType::Shm).token(Duration::from_secs(1))
}

fn write_token(directory: &Path) -> PathBuf {
    let token = directory.join("token");
    fs::write(&token, "secret\n").unwrap();
    fs::set_permissions(&token, fs::Permissions::from_mode(0o600)).unwrap();
    token
}

/// Every option of the controller of version 0.1.1.
const RELEASED_OPTIONS: &str = "--node 1=10.0.0.1 --node 2=fd00::2 --node=3=10.0.0.3 \
    --token-file token --db-dir . --first 1 --accept-term 7";

#[test]
fn the_controller_parses_the_released_options() {
    let directory = tempfile::tempdir().unwrap();
    let mut controller = Command::new(env!("CARGO_BIN_EXE_controller"));
    let output = controller.current_dir(&directory).args(RELEASED_OPTIONS.split(' ')).output();
    // The token file is the last thing that it checks before it connects.
    let output = output.unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(stderr(&output).contains("the token file token cannot be read"), "{output:?}");
}

#[test]
fn the_controller_shows_a_failover_that_keeps_every_write() {
    let output = Command::new(env!("CARGO_BIN_EXE_controller")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let successor = if text.contains("succeeds on [2]") { 2 } else { 3 };
    let mut rest = text.as_str();
    for expected in [
        "node 1: primary",
        "\"before\" on every node succeeds on [1].",
        "node 1: blocked: not quorate",
        &format!("\"during\" on every node succeeds on [{successor}]."),
        &format!("node 1: secondary of node {successor}"),
        &format!("\"after\" on every node succeeds on [{successor}]."),
        r#"Node 1 has ["after", "before", "during"]."#,
    ] {
        rest = rest.split_once(expected).unwrap_or_else(|| panic!("no {expected}:\n{text}")).1;
    }
}

#[test]
fn the_controller_names_a_wrong_option() {
    let directory = tempfile::tempdir().unwrap();
    for (options, cause) in [
        ("--node 1 --db-dir .", "expected ID=IP"),
        ("--node 0=10.0.0.1 --db-dir .", "zero"),
        ("--node 1=10.0.0.1:4569 --db-dir .", "invalid IP address"),
        ("--node 1=10.0.0.1 --node 1=10.0.0.2 --db-dir .", "node 1 has two --node options"),
        ("--node 1=10.0.0.1 --first 2 --db-dir .", "--first names node 2"),
        ("--node 1=10.0.0.1 --db-dir missing", "missing is not a directory"),
        ("--node 1=10.0.0.1 --db-dir .", "no-token"),
    ] {
        let mut controller = Command::new(env!("CARGO_BIN_EXE_controller"));
        controller.current_dir(&directory).args(["--token-file", "no-token"]);
        let output = controller.args(options.split(' ')).output().unwrap();
        assert!(!output.status.success() && stderr(&output).contains(cause), "{output:?}");
    }
}

#[test]
fn the_controller_fails_at_sigterm_if_it_has_never_reached_its_daemon() {
    skip_unless!(has_corosync());
    let directory = tempfile::tempdir().unwrap();
    write_token(directory.path());
    let namespace = Namespace::new();
    let mut command = namespace.command(env!("CARGO_BIN_EXE_controller"));
    command.current_dir(&directory).env("NCS_IPC_PATH", directory.path().join("missing"));
    command.args(RELEASED_OPTIONS.split(' '));
    let mut controller = Running::start(&mut command);
    read_until(&mut controller, "may take writes: cannot connect");
    controller.terminate();
    assert_eq!(controller.wait(), Some(1));
}

#[test]
fn controller_makes_a_node_read_only_when_corosync_or_itself_stops() {
    skip_unless!(has_corosync());
    let directory = tempfile::tempdir().unwrap();
    let token = write_token(directory.path());
    let socket = directory.path().join("ipc");
    let runtime = runtime::multi_thread(1);
    let confd = runtime.block_on(FakeConfd::builder().unix(&socket).start()).unwrap();
    let is_writable = || confd.write("key", "value").is_ok();

    let node = Node::start(&single_node());
    let mut command = node.namespace().command(env!("CARGO_BIN_EXE_controller"));
    command.env("NCS_IPC_PATH", socket).args(["--node", "1=127.0.0.1", "--first", "1"]);
    command.arg("--token-file").arg(token).arg("--db-dir").arg(directory.path());
    let mut controller = Running::start(&mut command);
    node.wait_until("the node is a writable primary", || {
        confd.status().state == confd_ha::HaState::Primary && is_writable()
    });
    read_until(&mut controller, "primary");

    node.end(Signal::KILL);
    read_until(&mut controller, "blocked");
    live::wait_until("the node is read-only", || !is_writable());
    node.restart();
    read_until(&mut controller, "primary");
    node.wait_until("the node is writable again", is_writable);

    controller.terminate();
    assert_eq!(controller.wait(), Some(0));
    assert!(!is_writable());
}

#[test]
fn read_only_blocks_writes_until_corosync_starts_and_when_it_exits() {
    skip_unless!(has_corosync());
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("ipc");
    let runtime = runtime::multi_thread(1);
    let confd = runtime.block_on(FakeConfd::builder().unix(&socket).start()).unwrap();
    let node = Node::new(&single_node(), Arc::new(Namespace::new()));
    let mut command = node.namespace().command(env!("CARGO_BIN_EXE_read_only"));
    let mut guard = Running::start(command.env("NCS_IPC_PATH", socket));
    read_until(&mut guard, "read-only: unknown");
    assert!(confd.is_read_only());

    node.spawn();
    read_until(&mut guard, "writable");
    live::wait_until("ConfD is writable", || !confd.is_read_only());

    guard.terminate();
    assert_eq!(guard.wait(), Some(0));
    assert!(confd.is_read_only());
}

#[test]
fn while_quorate_ends_its_service_in_a_minority_and_while_corosync_hangs() {
    skip_unless!(has_corosync());
    let cluster = Cluster::start(3, QbIpcType::Shm);
    let node = cluster.node(1);
    let mut service =
        Running::start(&mut node.namespace().command(env!("CARGO_BIN_EXE_while_quorate")));
    let mut interrupt = |fault: &dyn Fn(), repair: &dyn Fn()| {
        read_until(&mut service, "serving");
        fault();
        read_until(&mut service, "not quorate");
        repair();
        assert_eq!(read_until(&mut service, "quorate"), [""; 0]);
    };
    interrupt(&|| cluster.network().cut(1), &|| cluster.network().heal(1));
    interrupt(&|| node.signal(Signal::STOP), &|| node.signal(Signal::CONT));
}

#[test]
fn follow_waits_for_corosync_and_reports_its_restart() {
    skip_unless!(has_corosync());
    let node = Node::new(&single_node(), Arc::new(Namespace::new()));
    let mut follow = Running::start(&mut node.namespace().command(env!("CARGO_BIN_EXE_follow")));
    node.restart();
    read_until(&mut follow, "ring");
    node.end(Signal::KILL);
    read_until(&mut follow, "the quorum is unknown");
    node.restart();
    read_until(&mut follow, "ring");
}

#[test]
fn step_down_runs_before_corosync_shuts_down() {
    skip_unless!(has_corosync());
    let node = Node::start(&single_node());
    let mut service =
        Running::start(&mut node.namespace().command(env!("CARGO_BIN_EXE_step_down")));
    read_until(&mut service, "serving");
    node.tool("corosync-cfgtool", &["-H"]);
    read_until(&mut service, "corosync is to end");
    assert_eq!(service.wait(), Some(0));
    assert!(node.wait().success());
}

mod health {
    use std::io::Write;
    use std::net::TcpStream;

    use confd_ha::{Client, HaState};
    use quorate_fixtures::corosync::FakeCorosync;
    use quorate_fixtures::live::{available, wait_until};

    use super::*;

    /// The example without arguments, and its ConfD at the default address.
    struct Service<'a> {
        namespace: &'a Namespace,
        program: Running,
        confd: FakeConfd,
        runtime: tokio::runtime::Runtime,
    }

    impl<'a> Service<'a> {
        fn start(namespace: &'a Namespace) -> Self {
            let (runtime, confd) = namespace.run(|| {
                let runtime = runtime::multi_thread(1);
                let confd = runtime.block_on(FakeConfd::builder().tcp("127.0.0.1:4565").start());
                (runtime, confd.unwrap())
            });
            let program =
                Running::start_with_stderr(&mut namespace.command(env!("CARGO_BIN_EXE_health")));
            let service = Self { namespace, program, confd, runtime };
            service.wait_for(503);
            service
        }

        fn block_on<T: Send>(&self, future: impl Future<Output = T> + Send) -> T {
            self.namespace.run(|| self.runtime.block_on(future))
        }

        fn connect(&self) -> Option<TcpStream> {
            self.namespace.run(|| TcpStream::connect("127.0.0.1:8080")).ok()
        }

        fn status(&self) -> Option<u16> {
            let mut socket = self.connect()?;
            socket.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
            std::io::read_to_string(socket).unwrap().split(' ').nth(1)?.parse().ok()
        }

        fn wait_for(&self, status: u16) {
            wait_until(&format!("it answers {status}"), || self.status() == Some(status));
        }

        /// Sends SIGUSR1, and returns whether the node was promoted.
        fn try_to_promote(&mut self) -> bool {
            self.program.signal(Signal::USR1);
            let mut log = std::iter::from_fn(|| self.program.stderr_line());
            let outcome =
                log.find(|line| line.contains("promoted") || line.contains("answering 503"));
            outcome.unwrap().contains("promoted")
        }

        /// A monitor needs a moment to see the token of a new membership.
        fn promote(&mut self) {
            wait_until("the node is promoted", || self.try_to_promote());
            self.wait_for(200);
        }

        fn wait_for_log(&mut self, text: &str) {
            let mut log = std::iter::from_fn(|| self.program.stderr_line());
            assert!(log.any(|line| line.contains(text)), "no {text:?} in the log");
        }
    }

    fn wait_for_quorum(node: &Node, members: usize) {
        node.wait_for_members(members);
        node.run(async || {
            let mut quorum = votequorum::Monitor::connect().await.unwrap();
            timeout(MINUTE, quorum.wait_for(|now| now.is_quorate())).await.unwrap().unwrap();
        });
    }

    #[test]
    fn eviction_is_logged_after_the_503() {
        skip_unless!(available(&[]));
        let namespace = Namespace::new();
        let mut service = Service::start(&namespace);
        let corosync = FakeCorosync::builder(Config::new([1])).services(ServiceName::ALL);
        let _corosync = service.block_on(async { corosync.start() }).unwrap();
        service.promote();

        let _operator = service.block_on(Client::builder().token("secret").connect()).unwrap();
        service.wait_for_log("answering 503");
        assert_eq!(service.status(), Some(503));
        service.wait_for_log("another controller has taken over");
        service.promote();
    }

    #[test]
    fn unfinished_request_does_not_delay_the_exit() {
        skip_unless!(available(&[]));
        for signal in [Signal::TERM, Signal::INT] {
            let namespace = Namespace::new();
            let mut service = Service::start(&namespace);
            let mut unfinished = service.connect().unwrap();
            unfinished.write_all(b"GET / HTTP/1.1\r\n").unwrap();
            assert_eq!(service.status(), Some(503));

            service.program.signal(signal);
            assert_eq!(service.program.wait(), Some(0), "{signal:?}");
        }
    }

    #[test]
    #[ignore = "slow"]
    fn former_primary_answers_503_after_a_partition_and_after_a_pause() {
        skip_unless!(has_corosync());
        let default_token = Duration::from_secs(3);
        let cluster = Cluster::start_with(3, QbIpcType::Shm, |config| config.token(default_token));
        let [mut first, mut second] = [1, 2].map(|id| Service::start(cluster.node(id).namespace()));
        first.promote();

        cluster.network().cut(1);
        first.wait_for_log("answering 503");
        assert!(!first.try_to_promote());
        cluster.node(2).wait_for_members(2);
        second.promote();
        cluster.network().heal(1);
        wait_for_quorum(cluster.node(1), 3);
        assert_eq!([first.status(), second.status()], [Some(503), Some(200)]);

        second.program.signal(Signal::STOP);
        cluster.node(2).signal(Signal::STOP);
        cluster.node(1).wait_for_members(2);
        first.promote();
        cluster.node(2).signal(Signal::CONT);
        second.program.signal(Signal::CONT);
        assert_eq!(second.status(), Some(503));
        second.wait_for_log("answering 503");
        wait_for_quorum(cluster.node(2), 3);
        assert_eq!([first.status(), second.status()], [Some(200), Some(503)]);

        for mut service in [first, second] {
            service.program.terminate();
            assert_eq!(service.program.wait(), Some(0));
            assert_eq!(service.confd.status().state, HaState::None);
            assert!(service.confd.is_read_only());
        }
    }
}

mod reconnecting_client {
    use votequorum::QuorumState;

    use super::{
        Arc, MINUTE, Namespace, Node, Signal, has_corosync, single_node, skip_unless, timeout,
    };

    quorate_tests::from_page! { "docs/library/quorum.md",
        use votequorum::{Client, Error, Reconnect};

        async fn connect() -> Result<Client, Error> {
            Client::builder()
                .reconnect(Reconnect::new().including_first())
                .connect()
                .await
        }
    }

    #[test]
    fn client_is_quorate_only_while_corosync_answers() {
        skip_unless!(has_corosync());
        let node = Node::new(&single_node(), Arc::new(Namespace::new()));
        node.run(async || {
            let (client, ()) = tokio::join!(biased; connect(), async { node.spawn() });
            let mut watch = client.unwrap().watch().await.unwrap();
            let mut expect = async |quorate: bool| {
                let state = watch.wait_for(|state: &QuorumState| state.is_quorate() == quorate);
                timeout(MINUTE, state).await.unwrap().unwrap();
            };
            expect(true).await;
            node.signal(Signal::STOP);
            expect(false).await;
            node.signal(Signal::CONT);
            expect(true).await;
            node.end(Signal::KILL);
            expect(false).await;
            node.spawn();
            expect(true).await;
        });
    }
}

mod step_down_before_shutdown {
    use std::cell::Cell;

    use corosync_cfg::{Admin, ShutdownKind};

    use super::{Config, ConnectionType, Duration, ServiceName, fake, sleep};

    quorate_tests::from_page! { "docs/library/configuration.md",
        use corosync_cfg::{Client, Error, Event};

        async fn until_shutdown(client: &Client, step_down: impl AsyncFn()) -> Result<(), Error> {
            let mut requests = client.shutdown_requests().await?;
            while let Some(event) = requests.next().await {
                if let Event::Requested(request) = event? {
                    step_down().await;
                    return request.allow().await;
                }
            }
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn step_down_finishes_while_corosync_still_runs() {
        let fake = fake::start(Config::new([1]), ConnectionType::Shm);
        let cfg = Client::builder().service(fake.name_of(ServiceName::Cfg));
        let cfg = cfg.server_uids([fake.uid()]);
        let client = cfg.connect().await.unwrap();
        let was_in_time = Cell::new(false);
        let service = until_shutdown(&client, async || {
            sleep(Duration::from_secs(3)).await;
            was_in_time.set(fake.membership().is_some());
        });
        let operator = async {
            sleep(Duration::from_secs(1)).await;
            Admin::connect(cfg.clone()).await?.shut_down(ShutdownKind::Regardless).await
        };
        tokio::try_join!(service, operator).unwrap();
        assert!(was_in_time.get());
    }
}

mod sender_of_a_large_state {
    use corosync_cpg::{Bytes, Event};

    use super::{Node, has_corosync, single_node, skip_unless};

    quorate_tests::from_page! { "docs/library/groups.md",
        use corosync_cpg::{Client, Error};

        async fn connect() -> Result<Client, Error> {
            Client::builder().event_bytes(512 << 20).connect().await
        }
    }

    #[test]
    fn sender_stays_a_member_while_it_does_not_read() {
        /// Together they exceed the default limit of 64 MiB.
        const PARTS: usize = 160;
        skip_unless!(has_corosync());
        Node::start(&single_node()).run(async || {
            let (member, mut events) = connect().await.unwrap().join("state").await.unwrap();
            let part = Bytes::from(vec![0; 512 << 10]);
            for _ in 0..PARTS {
                member.send(part.clone()).await.unwrap();
            }
            let mut received = 0;
            while received < PARTS {
                let event = events.next().await.unwrap().unwrap();
                received += usize::from(matches!(event, Event::Message(_)));
            }
        });
    }
}
