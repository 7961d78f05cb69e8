//! Any user can listen at the daemons' default addresses. Each test has its own network and `/tmp`.

use std::os::unix::fs::{chown, lchown, symlink};
use std::process::Command;
use std::time::Duration;

use confd_ha::{Builder, Client, Endpoint, Error, ErrorKind, Reconnect};
use quorate_fixtures::confd::{self, FakeConfd};
use quorate_fixtures::live::available;
use quorate_tests::host::{can_switch_users, has_ipv6};
use quorate_tests::live::skip_unless;
use quorate_tests::process::{run_only, stdout};
use quorate_tests::runtime::Background;
use quorate_tests::warnings::Warnings;
use rustix::process::Uid;
use rustix::thread::set_thread_uid;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

const STRANGER: u32 = 4242;
const CONFD: &str = "127.0.0.1:4565";
const NSO: &str = "127.0.0.1:4569";
const SOCKET: &str = Endpoint::NSO_LOCAL_SOCKET;

#[test]
fn another_user_gets_nothing_at_a_default_address() {
    run_isolated("child_body_meets_another_user", &[]);
}

#[test]
fn listener_that_has_not_accepted_or_has_closed_gets_nothing() {
    run_isolated("child_body_meets_a_bare_listener", &[]);
}

#[test]
fn path_of_another_user_leads_nowhere() {
    run_isolated("child_body_meets_another_users_path", &[]);
}

#[test]
fn reconnecting_client_waits_until_the_stranger_has_gone() {
    run_isolated("child_body_reconnects", &[]);
}

#[test]
fn nso_follows_its_variables_and_keeps_a_named_address() {
    run_isolated("child_body_follows_the_variables", &[("NCS_IPC_PORT", "4700")]);
    run_isolated("child_body_follows_the_variables", &[("NCS_IPC_PATH", "/tmp/named")]);
}

fn run_isolated(test: &str, variables: &[(&str, &str)]) {
    skip_unless!(available(&["mount"]) && can_switch_users());
    let mut child = Command::new("unshare");
    child.args(["--net", "--mount"]).arg(std::env::current_exe().unwrap());
    child.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    run_only(&mut child, &format!("default_address::{test}"));
    let output = child.envs(variables.iter().copied()).output().unwrap();
    assert!(stdout(&output).contains("1 passed"), "{output:?}");
}

/// Gives the child its own loopback interface and `/tmp`.
fn set_up() {
    let parent = std::os::unix::process::parent_id().to_string();
    for kind in ["mnt", "net"] {
        let of = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/{kind}")).unwrap();
        assert_ne!(of("self"), of(&parent), "this would use the host's addresses");
    }
    let script = "ip link set lo up; mount -t tmpfs tmpfs /tmp; mkdir -m 1777 /tmp/nso";
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success());
}

/// A thread that runs as another user.
struct Stranger(Background);

impl Stranger {
    fn new() -> Self {
        let thread = Background::start(None);
        thread.call(|| set_thread_uid(Uid::from_raw(STRANGER)).unwrap());
        Self(thread)
    }

    async fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> T {
        self.0.handle().spawn(task).await.unwrap()
    }

    async fn listen(&self, address: &str) -> FakeConfd {
        self.run(fake_at(address).start()).await.unwrap()
    }
}

fn fake_at(address: &str) -> confd::Builder {
    let fake = FakeConfd::builder();
    if address.starts_with('/') { fake.unix(address) } else { fake.tcp(address) }
}

async fn use_daemon(builder: Builder) {
    builder.token("secret").connect().await.unwrap().be_none().await.unwrap();
}

/// Asserts that every kind of connection fails with an error that says `remedy`.
async fn assert_untrusted(builder: &Builder, place: &str, remedy: &str) {
    for error in [
        builder.clone().token("secret").connect().await.unwrap_err(),
        builder.clone().events().unwrap().subscribe().await.unwrap_err(),
        builder.set_read_only(true).await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Untrusted, "{error}");
        assert!(!error.may_have_executed() && !error.is_retryable());
        for part in [place, "belongs to uid 4242", remedy] {
            assert!(error.to_string().contains(part), "{error}");
        }
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_another_user() {
    set_up();
    let stranger = Stranger::new();
    let confd = Client::builder();
    let nso = Client::builder().nso();
    let mut cases = vec![
        (&confd, CONFD, CONFD),
        (&confd, "0.0.0.0:4565", CONFD),
        (&nso, NSO, NSO),
        (&nso, SOCKET, SOCKET),
    ];
    cases.extend(has_ipv6().then_some((&confd, "[::]:4565", CONFD)));
    for (builder, bound, place) in cases {
        let fake = stranger.listen(bound).await;
        let mut defaults = vec![builder.clone(), builder.clone().from_env()];
        defaults.extend((place != CONFD).then(|| confd.clone().endpoint(Endpoint::nso())));
        for default in &defaults {
            assert_untrusted(default, place, "Builder::server_uids([4242])").await;
        }
        assert_eq!(fake.connections(), 0, "{bound}");

        use_daemon(builder.clone().server_uids([STRANGER])).await;
        stranger.run(use_daemon(builder.clone())).await;
        let named = builder.clone();
        use_daemon(if place == SOCKET { named.unix(place) } else { named.tcp(place) }).await;
        assert_eq!(fake.orders().len(), 3, "{bound}");
        fake.stop().await;

        let _absent = std::fs::remove_file(SOCKET);
        let of_root = fake_at(bound).start().await.unwrap();
        if place == SOCKET {
            assert!(Command::new("chmod").args(["777", SOCKET]).status().unwrap().success());
        }
        use_daemon(builder.clone()).await;
        stranger.run(use_daemon(builder.clone())).await;
        let only_other = builder.clone().server_uids([STRANGER]).set_read_only(true).await;
        assert_eq!(only_other.unwrap_err().kind(), ErrorKind::Untrusted);
        of_root.stop().await;
    }

    // The same port at another address is another listener's business.
    let _elsewhere = stranger.listen("127.0.0.2:4565").await;
    let _of_root = fake_at(CONFD).start().await.unwrap();
    use_daemon(confd).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_a_bare_listener() {
    set_up();
    let stranger = Stranger::new();
    let connect = || Client::builder().token("secret").connect();
    let assert_got_nothing = async |error: Error, mut accepted: TcpStream| {
        assert_eq!(error.kind(), ErrorKind::Untrusted, "{error}");
        assert_eq!(accepted.read_to_end(&mut Vec::new()).await.unwrap(), 0);
    };
    let listener = stranger.run(TcpListener::bind(CONFD)).await.unwrap();
    let error = connect().await.unwrap_err();
    assert_got_nothing(error, listener.accept().await.unwrap().0).await;

    // Before the client looks, the stranger has the connection, and root has the port.
    let mut connecting = Box::pin(connect());
    assert!(futures::poll!(&mut connecting).is_pending());
    let accepted = stranger.run(async move { listener.accept().await.unwrap().0 }).await;
    let _of_root = TcpListener::bind(CONFD).await.unwrap();
    assert_got_nothing(connecting.await.unwrap_err(), accepted).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_another_users_path() {
    set_up();
    let nso = Client::builder().nso();
    let remedy = "Builder::server_uids([0, 4242])";
    std::fs::create_dir("/tmp/other").unwrap();
    let other = fake_at("/tmp/other/ipc").start().await.unwrap();
    symlink("../other/ipc", SOCKET).unwrap();
    for path in [SOCKET, "/tmp/nso", "/tmp/nso/../other"] {
        lchown(path, Some(STRANGER), None).unwrap();
        assert_untrusted(&nso, path, remedy).await;
        lchown(path, Some(0), None).unwrap();
    }
    assert_eq!(other.connections(), 0);
    use_daemon(nso.clone()).await;

    chown("/tmp/nso", Some(STRANGER), None).unwrap();
    use_daemon(nso.clone().server_uids([0, STRANGER])).await;
    use_daemon(nso.unix(SOCKET)).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_reconnects() {
    set_up();
    let warnings = Warnings::collect();
    let stranger = Stranger::new();
    let daemon = fake_at(CONFD).start().await.unwrap();
    let schedule = Reconnect::new().longest_pause(Duration::from_millis(20));
    let client = Client::builder().token("secret").reconnect(schedule).connect().await.unwrap();
    daemon.wait_for_subscribers(1).await;
    daemon.stop().await;
    client.lost().await;
    let impostor = stranger.listen(CONFD).await;
    warnings.wait_for(1, "belongs to uid 4242").await;
    assert_eq!(impostor.connections(), 0);
    impostor.stop().await;
    let _daemon = fake_at(CONFD).start().await.unwrap();
    client.restored().await.unwrap();
    client.be_none().await.unwrap();
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_follows_the_variables() {
    set_up();
    let mut at_defaults = Vec::new();
    for address in [SOCKET, NSO, CONFD, "127.0.0.2:4565"] {
        at_defaults.push(fake_at(address).start().await.unwrap());
    }
    let nso = Client::builder().nso();
    let following = [nso.clone(), nso.from_env(), Client::builder().endpoint(Endpoint::nso())];
    for builder in &following {
        assert_eq!(builder.set_read_only(true).await.unwrap_err().kind(), ErrorKind::Unavailable);
    }

    let stranger = Stranger::new();
    let variable = std::env::var("NCS_IPC_PATH").unwrap_or_else(|_| "127.0.0.1:4700".into());
    let in_variable = stranger.listen(&variable).await;
    for builder in following {
        use_daemon(builder).await;
    }
    assert_eq!(in_variable.orders().len(), 3);

    let named = stranger.listen("127.0.0.2:4569").await;
    for address in ["127.0.0.2:4569", "127.0.0.2"] {
        use_daemon(Client::builder().tcp(address).nso()).await;
    }
    assert_eq!(named.orders().len(), 2);
    assert!(at_defaults.iter().all(|fake| fake.connections() == 0));
}
