//! libqb's own client against our server, over both transports.
//!
//! The cases are those of libqb's `tests/check_ipc.c`. They need gcc and libqb's headers; where
//! these are missing they print that and pass, unless `QUORATE_LIVE=required` is in the
//! environment.

mod judge;

use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use qbipc::server::{FlowControl, Incoming, ListenOptions, ServerConnection};
use quorate_codec::qb::auth::ConnectionType;
use quorate_codec::qb::header::RESPONSE_LEN;
use quorate_tests::host::can_switch_users;
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, run_only};
use quorate_tests::runtime;

use self::judge::Judge;

/// What the server does when a client connects.
#[derive(Clone, Copy)]
enum Greeting {
    None,
    Event,
    Refusal,
}

/// Runs one case of `client.c` against our server, and checks that the client's files are removed.
async fn case(connection_type: ConnectionType, greeting: Greeting, args: &[&str]) -> ExitStatus {
    let judge = Judge::get().expect("the caller has checked for libqb");
    run(tokio::process::Command::new(judge.client()), connection_type, greeting, args).await
}

/// Like [`case`], with a client command that the caller has prepared.
async fn run(
    mut client: tokio::process::Command,
    connection_type: ConnectionType,
    greeting: Greeting,
    args: &[&str],
) -> ExitStatus {
    static COUNTER: AtomicU32 = AtomicU32::new(0);
    let number = COUNTER.fetch_add(1, Ordering::Relaxed);
    let service = format!("quorate-libqb-{}-{number}", std::process::id());
    let options = ListenOptions::new(&service).connection_type(connection_type);
    let mut listener = options.listen().unwrap();
    let serving = tokio::spawn(async move {
        loop {
            let incoming = listener.accept().await.unwrap();
            tokio::spawn(greet(incoming, greeting));
        }
    });
    let mut child =
        client.arg(args[0]).arg(&service).args(&args[1..]).kill_on_drop(true).spawn().unwrap();
    let pid = child.id().unwrap();
    let status = tokio::time::timeout(Duration::from_secs(60), child.wait()).await;
    serving.abort();
    let status = status.expect("the client ends").unwrap();
    judge::wait_until_clean_of_client(pid).await;
    status
}

async fn greet(incoming: Incoming, greeting: Greeting) {
    match greeting {
        Greeting::Refusal => incoming.refuse(13).await.unwrap(),
        Greeting::Event => {
            let mut connection = incoming.accept().await.unwrap();
            connection.send_event(&message(99, 64)).unwrap();
            serve(connection).await;
        }
        Greeting::None => serve(incoming.accept().await.unwrap()).await,
    }
}

/// Does what the id of each request asks for; see `client.c`.
async fn serve(mut connection: ServerConnection) {
    let mut request = Vec::new();
    while connection.recv(&mut request).await.is_ok() {
        let id = i32::from_ne_bytes(request[0..4].try_into().unwrap());
        match id {
            1 => {
                let mut answer = request.clone();
                answer.resize(answer.len().max(RESPONSE_LEN), 0);
                let header = message(1, answer.len());
                answer[..RESPONSE_LEN].copy_from_slice(&header[..RESPONSE_LEN]);
                // This fails if the client has been killed.
                let _ = connection.respond(&answer);
            }
            2 => {}
            3 => {
                let count = i32::from_ne_bytes(request[16..20].try_into().unwrap());
                for number in 0..count {
                    connection.send_event(&message(number, 64)).unwrap();
                }
                connection.respond(&message(3, 24)).unwrap();
            }
            4 | 7 => return,
            8 => {
                let us = rustix::process::getpid();
                rustix::process::kill_process(us, rustix::process::Signal::KILL).unwrap();
            }
            5 => connection.set_flow_control(FlowControl::Stop),
            6 => {
                let mut len = 32;
                while len <= 65536 {
                    connection.send_event(&message(6, len)).unwrap();
                    len *= 2;
                }
            }
            other => panic!("request {other}"),
        }
    }
}

/// Returns a response or event whose status is 0.
fn message(id: i32, len: usize) -> Vec<u8> {
    let mut bytes: Vec<u8> = (0..len).map(|index| u8::try_from(index % 251).unwrap()).collect();
    bytes[0..4].copy_from_slice(&id.to_ne_bytes());
    bytes[8..12].copy_from_slice(&u32::try_from(len).unwrap().to_ne_bytes());
    bytes[16..20].copy_from_slice(&0i32.to_ne_bytes());
    bytes
}

/// Defines a test that runs a case over both transports.
macro_rules! cases {
    ($($name:ident: $greeting:ident $(, $arg:expr)+;)+) => {$(
        #[tokio::test]
        async fn $name() {
            if Judge::get().is_none() {
                return;
            }
            for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
                let status = case(connection_type, Greeting::$greeting, &[$($arg),+]).await;
                assert!(status.success(), "over {connection_type:?}: {status}");
            }
        }
    )+};
}

cases! {
    connect_async: None, "async";
    txrx_getauth: None, "getauth";
    txrx_timeout: None, "timeout";
    txrx_block: None, "block";
    txrx_tmo: None, "tmo";
    txrx_in_parts: None, "parts";
    fc: None, "fc";
    dispatch: None, "dispatch", "500";
    dispatch_of_all_sizes: None, "sizes";
    stress: None, "events", "30000";
    bulk_events: None, "events", "1";
    event_on_created: Event, "created";
    disconnect_after_created: None, "closes";
    permissions: Refusal, "refused";
    stress_connections: None, "comeandgo", "1000";
}

#[tokio::test]
async fn server_survives_killed_clients_without_leaks() {
    if Judge::get().is_none() {
        return;
    }
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        for _ in 0..20 {
            let status = case(connection_type, Greeting::None, &["killed"]).await;
            assert_eq!(status.signal(), Some(9));
        }
        let status = case(connection_type, Greeting::None, &["block"]).await;
        assert!(status.success(), "{status}");
    }
}

/// The server has to make such a client the owner of the connection's files.
#[tokio::test]
async fn unprivileged_client_is_served() {
    const NOBODY: u32 = 65534;
    let Some(judge) = Judge::get() else { return };
    skip_unless!(can_switch_users());
    // Other users may have no access to the build directory.
    let dir = std::env::temp_dir().join(format!("quorate-libqb-{}", std::process::id()));
    std::fs::create_dir(&dir).unwrap();
    std::fs::set_permissions(&dir, std::fs::Permissions::from_mode(0o755)).unwrap();
    let program = dir.join("client");
    std::fs::copy(judge.client(), &program).unwrap();
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        for args in [&["block"][..], &["sizes"], &["events", "1000"]] {
            let mut client = tokio::process::Command::new(&program);
            client.uid(NOBODY).gid(NOBODY).current_dir("/");
            let status = run(client, connection_type, Greeting::None, args).await;
            assert!(status.success(), "{args:?} over {connection_type:?}: {status}");
        }
    }
    std::fs::remove_dir_all(&dir).unwrap();
}

/// Such a server cannot change the owner of its files, and root does not need that.
#[test]
fn a_server_that_is_not_root_serves_root() {
    let Some(judge) = Judge::get() else { return };
    skip_unless!(can_switch_users());
    for connection_type in [ConnectionType::Shm, ConnectionType::Socket] {
        let service = format!("quorate-libqb-{}-user-{connection_type:?}", std::process::id());
        let options = ListenOptions::new(&service).connection_type(connection_type);
        let (listening, listens) = std::sync::mpsc::channel();
        let server = std::thread::spawn(move || {
            rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(1234)).unwrap();
            runtime::block_on(async {
                let mut listener = options.listen().unwrap();
                listening.send(()).unwrap();
                greet(listener.accept().await.unwrap(), Greeting::None).await;
            });
        });
        listens.recv().unwrap();
        let status = Command::new(judge.client()).args(["block", &service]).status();
        assert!(status.unwrap().success(), "over {connection_type:?}");
        server.join().unwrap();
    }
}

#[tokio::test]
async fn messages_of_the_maximum_size_round_trip() {
    if Judge::get().is_none() {
        return;
    }
    let largest = quorate_codec::limits::MAX_MSG_SIZE.to_string();
    // The system decides how large a datagram can be.
    for (connection_type, size) in
        [(ConnectionType::Shm, largest.as_str()), (ConnectionType::Socket, "0")]
    {
        let status = case(connection_type, Greeting::None, &["largest", size]).await;
        assert!(status.success(), "over {connection_type:?}: {status}");
    }
}

/// The ids of the requests that end a server; see [`serve`].
const CLOSE_SERVER: &str = "7";
const KILL_SERVER: &str = "8";

/// The variable that makes this program serve one client. Its value is `TRANSPORT:SERVICE`.
const SERVE: &str = "QUORATE_LIBQB_SERVE";

/// The server of the two tests below, which start this program again to run it.
#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_serves_one_client() {
    let Some(serve_as) = std::env::var_os(SERVE) else { return };
    let serve_as = serve_as.into_string().unwrap();
    let (connection_type, service) = match serve_as.split_once(':').unwrap() {
        ("shm", service) => (ConnectionType::Shm, service),
        (_, service) => (ConnectionType::Socket, service),
    };
    let options = ListenOptions::new(service).connection_type(connection_type);
    let mut listener = options.listen().unwrap();
    println!("serving");
    serve(listener.accept().await.unwrap().accept().await.unwrap()).await;
}

/// Runs a server in its own process, and a client whose `request` makes that server exit.
fn run_until_server_exits(request: &str, transport: &str) {
    let service = format!("quorate-libqb-{}-outlived-{request}-{transport}", std::process::id());
    let mut command = Command::new(std::env::current_exe().unwrap());
    run_only(&mut command, "child_body_serves_one_client")
        .env(SERVE, format!("{transport}:{service}"));
    let mut server = Running::start(&mut command);
    server.skip_to("serving");

    let mut command = Command::new(Judge::get().unwrap().client());
    let status = Running::redirected(command.args(["outlive", &service, request])).exit_status();
    assert!(status.success(), "request {request} over {transport}: {status}");

    let status = server.exit_status();
    assert_eq!(status.signal(), (request == KILL_SERVER).then_some(9), "{status}");
    if request == KILL_SERVER {
        // libqb's client removes the files if it notices the death in time, but never their directory.
        judge::remove_remains_of(server.id());
    }
    judge::wait_until_clean_of(server.id());
}

#[test]
fn client_detects_that_the_server_exited() {
    if Judge::get().is_none() {
        return;
    }
    run_until_server_exits(CLOSE_SERVER, "shm");
    run_until_server_exits(CLOSE_SERVER, "socket");
}

#[test]
fn client_detects_that_the_server_was_killed() {
    if Judge::get().is_none() {
        return;
    }
    run_until_server_exits(KILL_SERVER, "shm");
    run_until_server_exits(KILL_SERVER, "socket");
}
