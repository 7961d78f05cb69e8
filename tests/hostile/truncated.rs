//! The only fault that kills a process: a file is truncated while it is mapped.
//!
//! A process that touches the lost part gets a `SIGBUS`, which is not caught (see SECURITY.md). So
//! these tests run that side in a child process.

use std::io::{Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixStream};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use quorate_codec::qb::auth::{
    AUTH_RESPONSE_LEN, Accepted, AuthRequest, AuthResponse, ConnectionType,
};
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_tests::process::{Running, run_only};
use quorate_tests::runtime::{current_thread, multi_thread};
use rustix::process::{Resource, Rlimit, Signal, setrlimit};
use tokio::time::timeout;
use votequorum::{Builder, ErrorKind, TrackFlags};

use crate::leaks::{Holdings, alone};
use crate::votequorum::{Bystander, Daemon, LONG};

/// The environment variable that marks a child process: `SHM_ROOT TRANSPORT`.
const ROLE: &str = "QUORATE_MAY_DIE";

/// The exit codes of a child process that no signal ends.
const EXITED: i32 = 50;
const GOT_ERROR: i32 = 51;

/// What the client does once its files were truncated.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Then {
    Calls,
    /// Drops the connection.
    Drops,
    /// Exits without touching the connection.
    Exits,
}

#[test]
fn a_client_dies_alone_when_its_files_are_truncated() {
    if let Some((root, _)) = role() {
        run_client(&root);
    }
    let _alone = alone();
    let runtime = multi_thread(2);
    let nowhere = tempfile::tempdir().unwrap();
    let before = Holdings::now(nowhere.path());
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        for then in [Then::Calls, Then::Drops, Then::Exits] {
            let case = format!("{then:?} over {connection_type:?}");
            let status = runtime.block_on(truncate_under_client(connection_type, then, &case));
            match (connection_type, then) {
                (ConnectionType::Shm, Then::Calls | Then::Drops)
                | (ConnectionType::Socket, Then::Calls) => {
                    let signal = status.signal();
                    assert_eq!(signal, Some(Signal::BUS.as_raw()), "{case}: {status}");
                }
                // Nothing mapped is touched.
                _ => assert_eq!(status.code(), Some(EXITED), "{case}: {status}"),
            }
            runtime.block_on(before.wait_until_back(nowhere.path(), &case));
        }
    }
}

async fn truncate_under_client(
    connection_type: ConnectionType,
    then: Then,
    case: &str,
) -> ExitStatus {
    let daemon = Daemon::start(connection_type);
    let bystander = Bystander::start(daemon.options()).await;
    let before = Holdings::now(daemon.root());
    let test = "truncated::a_client_dies_alone_when_its_files_are_truncated";
    let mut child = start_child(test, daemon.root(), connection_type);
    child.skip_to("connected");
    // `inject_newest` needs the daemon to have accepted it.
    while daemon.fake.clients() < 2 {
        tokio::task::yield_now().await;
    }
    daemon.fake.inject_newest(Fault::Truncate);
    wait_until_truncated(daemon.root(), case).await;
    child.write_line(match then {
        Then::Calls => "call",
        Then::Drops => "drop",
        Then::Exits => "exit",
    });
    let status = child.exit_status();
    drop(child);
    before.wait_until_back(daemon.root(), case).await;
    bystander.end(case).await;
    status
}

async fn wait_until_truncated(root: &Path, case: &str) {
    let is_truncated = || {
        let mut dirs = root.read_dir().unwrap().map(|dir| dir.unwrap().path());
        dirs.any(|dir| {
            let mut files = dir.read_dir().unwrap().map(|file| file.unwrap().metadata().unwrap());
            files.all(|file| file.len() == 0)
        })
    };
    let deadline = Instant::now() + LONG;
    while !is_truncated() {
        assert!(Instant::now() < deadline, "{case}: the files are as they were");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// The client whose files are truncated.
fn run_client(root: &str) -> ! {
    let runtime = current_thread();
    let code = runtime.block_on(async {
        let client = options(root).connect().await.unwrap();
        let track = client.track(TrackFlags::CHANGES, 1).await.unwrap();
        println!("connected");
        match read_line().as_str() {
            "call" => match timeout(LONG, client.get_info(1)).await {
                Ok(Err(error)) if error.kind() == ErrorKind::Closed => GOT_ERROR,
                other => panic!("{other:?}"),
            },
            "drop" => {
                drop((track, client));
                EXITED
            }
            _ => std::process::exit(EXITED),
        }
    });
    // The runtime holds the last reference to the connection.
    drop(runtime);
    std::process::exit(code)
}

/// What a hostile client does to a server of this library, after it has truncated its files.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Hostile {
    Leaves,
    SendsRequest,
}

/// Every accepted client can do that: the files are the client's as much as the server's.
#[test]
fn a_server_dies_when_a_client_truncates_its_files() {
    if let Some((root, connection_type)) = role() {
        run_server(&root, connection_type);
    }
    let _alone = alone();
    let runtime = multi_thread(2);
    let nowhere = tempfile::tempdir().unwrap();
    let before = Holdings::now(nowhere.path());
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        for hostile in [Hostile::Leaves, Hostile::SendsRequest] {
            let case = format!("{hostile:?} over {connection_type:?}");
            runtime.block_on(truncate_under_server(connection_type, hostile, &case));
            runtime.block_on(before.wait_until_back(nowhere.path(), &case));
        }
    }
}

async fn truncate_under_server(connection_type: ConnectionType, hostile: Hostile, case: &str) {
    let root = tempfile::Builder::new().prefix("qh-").tempdir().unwrap();
    let test = "truncated::a_server_dies_when_a_client_truncates_its_files";
    let mut child = start_child(test, root.path(), connection_type);
    child.skip_to("listening");
    let bystander = options(root.path().to_str().unwrap()).connect().await.unwrap();
    bystander.get_info(1).await.unwrap();

    let (setup, accepted) = handshake(&service_of(root.path()));
    let dir = Path::new(std::str::from_utf8(&accepted.request).unwrap()).parent().unwrap();
    for file in dir.read_dir().unwrap() {
        let file = std::fs::OpenOptions::new().write(true).open(file.unwrap().path()).unwrap();
        file.set_len(0).unwrap();
    }
    match hostile {
        Hostile::Leaves => drop(setup),
        // The socket stays open, so that the server reads the request.
        Hostile::SendsRequest => send_request(&setup, &accepted),
    }
    if (connection_type, hostile) == (ConnectionType::Socket, Hostile::Leaves) {
        // Nothing mapped is touched, and no other client notices.
        bystander.get_info(1).await.unwrap_or_else(|error| panic!("{case}: {error}"));
        drop(bystander);
        child.write_line("end");
        assert_eq!(child.exit_status().code(), Some(EXITED), "{case}");
        return;
    }
    let status = child.exit_status();
    assert_eq!(status.signal(), Some(Signal::BUS.as_raw()), "{case}: {status}");
    // To everybody else it is a daemon that has died.
    let error = timeout(LONG, bystander.closed()).await.expect(case);
    assert!(error.is_closed() && !error.is_retryable(), "{case}: {error}");
    assert!(bystander.get_info(1).await.unwrap_err().is_closed(), "{case}");
}

/// The server whose files are truncated.
fn run_server(root: &str, connection_type: ConnectionType) -> ! {
    let runtime = multi_thread(2);
    runtime.block_on(async {
        let builder = FakeCorosync::builder(Config::new([1]));
        let builder = builder.service(service_of(Path::new(root))).shm_root(root);
        let _fake = builder.connection_type(connection_type).start().unwrap();
        println!("listening");
        read_line();
    });
    std::process::exit(EXITED)
}

/// Performs a client's handshake, without mapping any file.
fn handshake(service: &str) -> (UnixStream, Accepted) {
    let mut setup = UnixStream::connect_addr(&abstract_address(service.as_bytes())).unwrap();
    let mut request = BytesMut::new();
    AuthRequest { max_msg_size: 65536 }.encode(&mut request);
    setup.write_all(&request).unwrap();
    let mut answer = vec![0; AUTH_RESPONSE_LEN];
    setup.read_exact(&mut answer).unwrap();
    match AuthResponse::decode(&answer).unwrap() {
        AuthResponse::Accepted(accepted) => (setup, accepted),
        refused => panic!("{refused:?}"),
    }
}

/// Makes the server read its mapping.
fn send_request(mut setup: &UnixStream, accepted: &Accepted) {
    match accepted.connection_type {
        // The server may already have read it, and died.
        ConnectionType::Shm => drop(setup.write_all(&[0])),
        _ => {
            let to = [accepted.response.as_slice(), b"-request"].concat();
            let from = [accepted.response.as_slice(), b"-response"].concat();
            let socket = UnixDatagram::bind_addr(&abstract_address(&from)).unwrap();
            let mut request = [0; 24];
            request[8] = 24;
            socket.send_to_addr(&request, &abstract_address(&to)).unwrap();
        }
    }
}

/// Pads the name with NULs, as libqb does.
fn abstract_address(name: &[u8]) -> SocketAddr {
    let mut padded = name.to_vec();
    padded.resize(107, 0);
    SocketAddr::from_abstract_name(padded).unwrap()
}

/// Starts this program again for `test` alone, in which [`role`] then returns these arguments.
fn start_child(test: &str, root: &Path, connection_type: ConnectionType) -> Running {
    let mut command = Command::new(std::env::current_exe().unwrap());
    run_only(&mut command, test)
        .env(ROLE, format!("{} {}", root.display(), connection_type.code()));
    Running::start(command.stdin(Stdio::piped()))
}

/// In a child process, turns off core dumps and returns the shared-memory root and the transport.
fn role() -> Option<(String, ConnectionType)> {
    let role = std::env::var(ROLE).ok()?;
    let (root, connection_type) = role.split_once(' ').unwrap();
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) }).unwrap();
    Some((root.to_owned(), ConnectionType::from(connection_type.parse::<i32>().unwrap())))
}

fn read_line() -> String {
    std::io::stdin().lines().next().transpose().unwrap().unwrap_or_default()
}

fn service_of(root: &Path) -> String {
    root.file_name().unwrap().to_str().unwrap().to_owned()
}

fn options(root: &str) -> Builder {
    Builder::new()
        .service(service_of(Path::new(root)))
        .shm_root(root)
        .server_uids([rustix::process::geteuid().as_raw()])
}
