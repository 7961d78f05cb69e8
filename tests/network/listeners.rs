//! Any user can listen at a free address. Each test has its own network, `/tmp` and `/run`.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt, chown, lchown, symlink};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use confd_ha::{Builder, Client, Endpoint, Error, ErrorKind, Reconnect};
use quorate_fixtures::confd::{self, FakeConfd};
use quorate_fixtures::live::available;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::Place;
use quorate_tests::host::{can_switch_users, has_ipv6};
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, run_only, stdout};
use quorate_tests::runtime::{Background, without_tokio};
use quorate_tests::warnings::Warnings;
use rustix::process::Uid;
use rustix::thread::set_thread_uid;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::sleep;

const STRANGER: u32 = 4242;
const CONFD: &str = "127.0.0.1:4565";
const NSO: &str = "127.0.0.1:4569";
const SOCKET: &str = Endpoint::NSO_LOCAL_SOCKET;

#[test]
fn another_user_gets_nothing_at_a_default_or_named_address() {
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
fn another_user_gets_nothing_at_any_address_of_this_host() {
    run_isolated("child_body_tries_each_address", &[]);
}

#[test]
fn another_user_gets_nothing_at_a_link_local_address_in_another_zone() {
    skip_unless!(has_ipv6());
    run_isolated("child_body_reaches_its_own_address_over_a_link", &[]);
}

#[test]
fn burst_of_connections_waits_for_a_trusted_daemon_with_a_short_backlog() {
    run_isolated("child_body_overflows_the_backlog", &[]);
}

#[test]
fn directory_of_a_process_can_name_a_socket() {
    run_isolated("child_body_follows_a_link_of_a_process", &[]);
}

#[test]
fn user_who_accepts_at_the_port_of_root_gets_nothing() {
    run_isolated("child_body_meets_an_inherited_listener", &[]);
}

#[test]
fn redirected_address_needs_the_check_turned_off() {
    skip_unless!(available(&["nft"]));
    run_isolated("child_body_is_redirected", &[]);
}

#[test]
fn daemon_is_trusted_in_a_directory_that_no_other_user_can_write() {
    run_isolated("child_body_meets_a_daemons_directory", &[]);
}

#[test]
fn recorder_forwards_nothing_to_another_user() {
    run_isolated("child_body_records", &[]);
}

#[test]
fn unmapped_user_does_not_pass_for_an_unmapped_client() {
    run_isolated("child_body_starts_an_unmapped_client", &[]);
}

#[test]
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
fn without_netlink_only_a_remote_ipv4_port_and_a_unix_socket_get_the_token() {
    skip_unless!(available(&[]));
    let network = quorate_fixtures::live::Network::new(2);
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("ipc");
    let start = |node, address: &str| {
        let thread = Background::start(Some(network.namespace(node)));
        let fake = without_tokio(thread.handle().spawn(fake_at(address).start())).unwrap().unwrap();
        (fake, thread)
    };
    let (local, _local_thread) = start(1, CONFD);
    let _at_socket = start(1, socket.to_str().unwrap());
    let _remote = start(2, "10.9.8.2:4565");
    // Only the kernel's sockets show that such an address is local.
    let routed = has_ipv6().then(|| {
        network.namespace(1).run(|| shell("ip route add local 2001:db8:1::/64 dev lo"));
        start(1, "[::]:4570")
    });
    network.namespace(1).run(|| {
        // As for keepalived. The remote address can then be bound.
        fs::write("/proc/sys/net/ipv4/ip_nonlocal_bind", "1").unwrap();
        forbid_netlink();
        quorate_tests::runtime::block_on(async {
            let builder = Client::builder();
            assert_unknown(&builder, "add AF_NETLINK to RestrictAddressFamilies").await;
            assert_eq!(local.connections(), 0);
            if routed.is_some() {
                assert_unknown(&builder.clone().tcp("[2001:db8:1::7]:4570"), "AF_NETLINK").await;
            }
            use_daemon(builder.clone().trust_any_listener(true)).await;
            use_daemon(builder.clone().unix(&socket)).await;
            use_daemon(builder.tcp("10.9.8.2").server_uids([STRANGER])).await;
        });
    });
}

#[test]
fn reconnecting_client_waits_until_the_stranger_has_gone() {
    run_isolated("child_body_reconnects", &[]);
}

#[test]
fn stranger_in_the_daemons_place_is_no_sign_of_an_eviction() {
    run_isolated("child_body_loses_its_daemon", &[]);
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
    run_only(&mut child, &format!("listeners::{test}"));
    let output = child.envs(variables.iter().copied()).output().unwrap();
    assert!(stdout(&output).contains("1 passed"), "{output:?}");
}

/// Gives the child its own loopback interface, `/tmp` and `/run`.
fn set_up() {
    let parent = std::os::unix::process::parent_id().to_string();
    for kind in ["mnt", "net"] {
        let of = |process: &str| fs::read_link(format!("/proc/{process}/ns/{kind}")).unwrap();
        assert_ne!(of("self"), of(&parent), "this would use the host's addresses");
    }
    shell("ip link set lo up; mount -t tmpfs tmpfs /tmp; mkdir -m 1777 /tmp/nso");
    shell("mount -t tmpfs -o mode=755 tmpfs /run");
}

fn shell(script: &str) {
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}

/// Does to this thread what systemd's `RestrictAddressFamilies=` does.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
fn forbid_netlink() {
    use seccompiler::{
        BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
        SeccompRule,
    };

    let netlink = libc::AF_NETLINK.try_into().unwrap();
    let condition = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Eq, netlink);
    let rules = [(libc::SYS_socket, vec![SeccompRule::new(vec![condition.unwrap()]).unwrap()])];
    let refusal = SeccompAction::Errno(libc::EAFNOSUPPORT.try_into().unwrap());
    let architecture = std::env::consts::ARCH.try_into().unwrap();
    let filter = SeccompFilter::new(rules.into(), SeccompAction::Allow, refusal, architecture);
    seccompiler::apply_filter(&BpfProgram::try_from(filter.unwrap()).unwrap()).unwrap();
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
    if address.starts_with(['/', '\0']) { fake.unix(address) } else { fake.tcp(address) }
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

/// Asserts that connecting fails because the listener's user is unknown, with this advice.
async fn assert_unknown(builder: &Builder, advice: &str) {
    let error = builder.clone().token("secret").connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
    for part in ["cannot tell which user", advice, "with Builder::trust_any_listener"] {
        assert!(error.to_string().contains(part), "{error}");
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
        let named = builder.clone();
        let named = if place == SOCKET { named.unix(place) } else { named.tcp(place) };
        let mut ways = vec![builder.clone(), builder.clone().from_env(), named];
        ways.extend((place != CONFD).then(|| confd.clone().endpoint(Endpoint::nso())));
        for way in &ways {
            assert_untrusted(way, place, "Builder::server_uids([4242])").await;
        }
        assert_eq!(fake.connections(), 0, "{bound}");

        use_daemon(builder.clone().server_uids([STRANGER])).await;
        stranger.run(use_daemon(builder.clone())).await;
        use_daemon(builder.clone().trust_any_listener(true)).await;
        assert_eq!(fake.orders().len(), 3, "{bound}");
        fake.stop().await;

        let _absent = fs::remove_file(SOCKET);
        let of_root = fake_at(bound).start().await.unwrap();
        if place == SOCKET {
            assert!(Command::new("chmod").args(["777", SOCKET]).status().unwrap().success());
        }
        use_daemon(builder.clone()).await;
        stranger.run(use_daemon(builder.clone())).await;
        use_daemon(builder.clone().server_uids([STRANGER])).await;
        of_root.stop().await;
    }

    // The same port at another address is another listener's business.
    let _elsewhere = stranger.listen("127.0.0.2:4565").await;
    let _of_root = fake_at(CONFD).start().await.unwrap();
    use_daemon(confd).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_tries_each_address() {
    set_up();
    shell(
        "ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up
         ip address add 192.0.2.1/24 dev v0; ip address add 192.0.2.2/24 dev v0
         ip route add local 198.51.100.0/24 dev lo",
    );
    let mut hosts = vec!["127.0.0.1", "127.9.8.7", "0.0.0.0", "localhost", "2130706433"];
    hosts.extend(["192.0.2.1", "192.0.2.2", "198.51.100.7"]);
    let mut wildcard = "0.0.0.0:4700";
    if has_ipv6() {
        shell(
            "ip address add 2001:db8::1/64 dev v0 nodad; ip address add fe80::1/64 dev v0 nodad
             ip route add local 2001:db8:1::/64 dev lo",
        );
        hosts.extend(["[::1]", "[::]", "[::ffff:127.0.0.1]", "[::ffff:192.0.2.2]"]);
        hosts.extend(["[2001:db8::1]", "[fe80::1%v0]", "[2001:db8:1::7]"]);
        wildcard = "[::]:4700";
    }
    let builders = hosts.iter().map(|host| Client::builder().tcp(format!("{host}:4700")));
    let stranger = Stranger::new();
    let fake = stranger.listen(wildcard).await;
    for builder in builders.clone() {
        assert_untrusted(&builder, ":4700", "Builder::server_uids([4242])").await;
    }
    assert_eq!(fake.connections(), 0);
    for builder in builders {
        use_daemon(builder.server_uids([STRANGER])).await;
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_reaches_its_own_address_over_a_link() {
    set_up();
    shell(
        "ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up
         ip address add fe80::1/64 dev v0 nodad; ip address add fe80::2/64 dev v1 nodad",
    );
    let builder = Client::builder().tcp("[fe80::1%v1]:4700");
    let stranger = Stranger::new();
    let fake = stranger.listen("[::]:4700").await;
    assert_untrusted(&builder, ":4700", "Builder::server_uids([4242])").await;
    assert_eq!(fake.connections(), 0);
    use_daemon(builder.server_uids([STRANGER])).await;
}

/// Connections that meet a full backlog are retransmitted together. The kernel answers some of them with
/// a SYN cookie, and then drops their last ACK.
#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_overflows_the_backlog() {
    const CALLS: usize = 20;
    set_up();
    shell("echo 2 >/proc/sys/net/ipv4/tcp_syncookies; echo 5 >/proc/sys/net/core/somaxconn");
    let _daemon = fake_at(CONFD).start().await.unwrap();
    shell("echo 128 >/proc/sys/net/core/somaxconn");
    let mut proxy = Proxy::new();
    let listen = Place::Unix("/tmp/proxy".into());
    proxy.confd(Place::Tcp(CONFD.parse().unwrap()), listen).await.unwrap();
    let direct = Client::builder().connect_timeout(Duration::from_secs(60));
    for builder in [direct.clone(), direct.unix("/tmp/proxy")] {
        let calls = (0..CALLS).map(|_| builder.set_read_only(true));
        futures::future::try_join_all(calls).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_follows_a_link_of_a_process() {
    set_up();
    shell("mkdir -p /run/hidden/nso; install -d -o 4242 /run/hidden/own");
    let stranger = Stranger::new();
    let _of_root = fake_at("/run/hidden/nso/ipc").start().await.unwrap();
    let of_stranger = stranger.listen("/run/hidden/own/ipc").await;
    let start_in = |directory: &str, uid: u32| {
        Running::start(Command::new("sleep").arg("600").current_dir(directory).uid(uid))
    };
    let processes = [
        start_in("/run/hidden/nso", 0),
        start_in("/run/hidden/nso", STRANGER),
        start_in("/run/hidden/own", STRANGER),
    ];
    let [trusted, lure, foreign] = processes
        .each_ref()
        .map(|process| Client::builder().unix(format!("/proc/{}/cwd/ipc", process.id())));
    // As for a process in a container, the text of its link then leads nowhere.
    shell("mount -t tmpfs tmpfs /run/hidden");

    use_daemon(trusted).await;
    assert_untrusted(&lure, "/cwd", "Builder::server_uids([4242])").await;
    assert_untrusted(&foreign, "/cwd", "Builder::server_uids([4242])").await;
    assert_eq!(of_stranger.connections(), 0);
    use_daemon(foreign.server_uids([STRANGER])).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_an_inherited_listener() {
    set_up();
    let stranger = Stranger::new();
    for (device, delay) in [(None, 0), (None, 50), (Some(&b"lo"[..]), 50)] {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseport(true).unwrap();
        socket.bind_device(device).unwrap();
        socket.bind(CONFD.parse().unwrap()).unwrap();
        let of_root = socket.listen(1).unwrap();
        let received = stranger.run(async move {
            sleep(Duration::from_millis(delay)).await;
            let (mut accepted, _) = of_root.accept().await.unwrap();
            accepted.read(&mut [0]).await.unwrap()
        });
        let (connected, len) = tokio::join!(Client::builder().token("secret").connect(), received);
        assert_eq!((connected.unwrap_err().kind(), len), (ErrorKind::Untrusted, 0));
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_is_redirected() {
    set_up();
    shell(
        "nft 'add table ip t; add chain ip t c { type nat hook output priority -100; }
              add rule ip t c tcp dport 4565 dnat to 127.0.0.2:4700'",
    );
    let stranger = Stranger::new();
    let behind = stranger.listen("127.0.0.2:4700").await;
    // As a container engine does, to reserve the port.
    let _of_root = TcpListener::bind(CONFD).await.unwrap();
    assert_unknown(&Client::builder().server_uids([STRANGER]), "DNAT").await;
    assert_eq!(behind.connections(), 0);
    use_daemon(Client::builder().trust_any_listener(true)).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_a_daemons_directory() {
    set_up();
    shell(
        "install -d -o 4242 -m 750 /run/nso /run/of/nso /tmp/own; chmod 755 /run/of
         ln -s ../run/nso /run/link; ln -s /tmp/own /run/out; ln -s /run/nso /tmp/link",
    );
    std::env::set_current_dir("/run").unwrap();
    let at = |path: &str| Client::builder().unix(path);
    let assert_refused = async |path| assert_untrusted(&at(path), "", "server_uids([4242])").await;
    let stranger = Stranger::new();
    let mut fakes = Vec::new();
    for path in ["/run/nso/ipc", "/run/of/nso/ipc", "/tmp/own/ipc", "\0abstract"] {
        fakes.push(stranger.listen(path).await);
    }

    for path in ["/tmp/own/ipc", "/run/out/ipc", "../tmp/own/ipc", "/tmp/link/ipc", "\0abstract"] {
        assert_refused(path).await;
    }
    // With an ACL, the group's bits are its mask.
    for mode in [0o770, 0o757, 0o1777] {
        fs::set_permissions("/run/nso", Permissions::from_mode(mode)).unwrap();
        assert_refused("/run/nso/ipc").await;
    }
    chown("/run/of", Some(STRANGER + 1), None).unwrap();
    assert_refused("/run/of/nso/ipc").await;
    std::env::set_current_dir("/tmp/own").unwrap();
    assert_refused("ipc").await;
    assert!(fakes.iter().all(|fake| fake.connections() == 0));

    fs::set_permissions("/run/nso", Permissions::from_mode(0o750)).unwrap();
    std::env::set_current_dir("/run").unwrap();
    for path in ["/run/nso/ipc", "/run/link/ipc", "nso/ipc", "./nso/../nso/ipc"] {
        use_daemon(at(path)).await;
    }
    for path in ["/run/of/nso/ipc", "/tmp/own/ipc", "\0abstract"] {
        use_daemon(at(path).server_uids([STRANGER])).await;
    }
    let _of_root = fake_at("/run/of/nso/root").start().await.unwrap();
    use_daemon(at("/run/of/nso/root")).await;
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_records() {
    set_up();
    let warnings = Warnings::collect();
    let stranger = Stranger::new();
    for (address, place) in
        [(CONFD, Place::Tcp(CONFD.parse().unwrap())), (SOCKET, Place::Unix(SOCKET.into()))]
    {
        let start = async |proxy: &mut Proxy| {
            let listen = Place::Tcp("127.0.0.1:0".parse().unwrap());
            let listening = proxy.confd(place.clone(), listen).await;
            listening.map(|listen| Client::builder().tcp(listen.to_string()))
        };
        let daemon = fake_at(address).start().await.unwrap();
        let mut proxy = Proxy::new();
        let client = start(&mut proxy).await.unwrap();
        use_daemon(client.clone()).await;
        daemon.stop().await;
        let _absent = fs::remove_file(SOCKET);

        let impostor = stranger.listen(address).await;
        let refusal = format!("the listener at {address} belongs to uid 4242");
        let error = client.token("secret").connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error}");
        warnings.wait_for(1, &refusal).await;
        let error = start(&mut proxy).await.unwrap_err().to_string();
        assert!(error.contains(&refusal) && error.contains("--server-uid 4242"), "{error}");
        assert_eq!(impostor.connections(), 0);

        proxy.server_uids([STRANGER]);
        use_daemon(start(&mut proxy).await.unwrap()).await;
        proxy.server_uids([]);
        proxy.trust_any_listener(true);
        use_daemon(start(&mut proxy).await.unwrap()).await;
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_starts_an_unmapped_client() {
    set_up();
    let stranger = Stranger::new();
    let fakes = [stranger.listen(CONFD).await, stranger.listen(SOCKET).await];
    shell("chmod 777 /tmp/nso/nso-ipc");
    // The program's own path is hidden if that is in `/tmp`.
    let mut child = Command::new("unshare");
    child.args(["--user", "/proc/self/fd/0"]).stdin(File::open("/proc/self/exe").unwrap());
    let output = run_only(&mut child, "listeners::child_body_is_unmapped").output().unwrap();
    assert!(stdout(&output).contains("1 passed"), "{output:?}");
    assert!(fakes.iter().all(|fake| fake.connections() == 0));
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_is_unmapped() {
    assert_eq!(rustix::process::geteuid().as_raw(), 65_534);
    for builder in [Client::builder(), Client::builder().unix(SOCKET)] {
        assert_unknown(&builder, "not mapped into this user namespace").await;
    }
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
    let of_root = TcpListener::bind(CONFD).await.unwrap();
    assert_got_nothing(connecting.await.unwrap_err(), accepted).await;

    // Nothing shows who has closed a connection, so only the byte of a starting daemon counts.
    let accepted = [0, 0, 78, 7, 8, 2, 0, 0, 0];
    for (reply, text) in [(&accepted[..], "closed the connection"), (&[13], "it is starting")] {
        let mut connecting = Box::pin(connect());
        assert!(futures::poll!(&mut connecting).is_pending());
        of_root.accept().await.unwrap().0.write_all(reply).await.unwrap();
        let error = connecting.await.unwrap_err();
        assert!(error.to_string().contains(text), "{error}");
    }
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_meets_another_users_path() {
    set_up();
    let nso = Client::builder().nso();
    let remedy = "Builder::server_uids([4242])";
    fs::create_dir("/tmp/other").unwrap();
    let other = fake_at("/tmp/other/ipc").start().await.unwrap();
    symlink("../other/ipc", SOCKET).unwrap();
    for path in [SOCKET, "/tmp/nso", "/tmp/nso/../other"] {
        lchown(path, Some(STRANGER), None).unwrap();
        assert_untrusted(&nso, path, remedy).await;
        assert_untrusted(&nso.clone().unix(SOCKET), path, remedy).await;
        lchown(path, Some(0), None).unwrap();
    }
    assert_eq!(other.connections(), 0);
    use_daemon(nso.clone()).await;

    chown("/tmp/nso", Some(STRANGER), None).unwrap();
    use_daemon(nso.server_uids([STRANGER])).await;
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
async fn child_body_loses_its_daemon() {
    set_up();
    let stranger = Stranger::new();
    let root = Background::start(None);
    let daemon = root.handle().spawn(fake_at(CONFD).start()).await.unwrap().unwrap();
    let client = Client::builder().token("secret").connect().await.unwrap();
    client.status().await.unwrap();
    // The client does not run meanwhile.
    without_tokio(root.handle().spawn(async move { daemon.stop().await })).unwrap();
    let _impostor = without_tokio(stranger.listen(CONFD));
    let reason = client.lost().await;
    assert_eq!(reason.kind(), ErrorKind::Closed, "{reason}");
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
        assert_untrusted(&builder, &variable, "Builder::server_uids([4242])").await;
        use_daemon(builder.server_uids([STRANGER])).await;
    }
    assert_eq!(in_variable.orders().len(), 3);

    let named = stranger.listen("127.0.0.2:4569").await;
    for address in ["127.0.0.2:4569", "127.0.0.2"] {
        use_daemon(Client::builder().tcp(address).nso().server_uids([STRANGER])).await;
    }
    assert_eq!(named.orders().len(), 2);
    assert!(at_defaults.iter().all(|fake| fake.connections() == 0));
}
