//! NSO's default socket is in `/tmp`, where any user can listen.

use std::process::Command;

use confd_ha::{Client, Endpoint, ErrorKind};
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::live::available;
use quorate_tests::host::can_switch_users;
use quorate_tests::live::skip_unless;
use quorate_tests::process::{run_only, stdout};
use quorate_tests::runtime::Background;
use rustix::process::Uid;
use rustix::thread::set_thread_uid;

const NOBODY: u32 = 65534;

#[test]
fn third_user_gets_nothing_from_a_guess() {
    run_isolated("nso_socket::child_body_guesses", "");
}

#[test]
fn path_in_the_environment_is_no_guess() {
    run_isolated("nso_socket::child_body_follows_the_environment", Endpoint::NSO_LOCAL_SOCKET);
}

fn run_isolated(test: &str, ncs_ipc_path: &str) {
    skip_unless!(available(&["mount"]) && can_switch_users());
    let mut child = Command::new("unshare");
    child.args(["--net", "--mount"]).arg(std::env::current_exe().unwrap());
    child.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    let output = run_only(&mut child, test).env("NCS_IPC_PATH", ncs_ipc_path).output().unwrap();
    assert!(stdout(&output).contains("1 passed"), "{output:?}");
}

/// Gives the child its own loopback interface and `/tmp`.
fn set_up() {
    let mounts = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/mnt")).unwrap();
    let parent = std::os::unix::process::parent_id().to_string();
    assert_ne!(mounts("self"), mounts(&parent), "this would hide the host's /tmp");
    let script = "ip link set lo up; mount -t tmpfs tmpfs /tmp; mkdir -m 777 /tmp/nso";
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success());
}

/// Starts a fake at the default socket, on a thread that runs as `user`.
async fn listen_as(user: u32) -> (FakeConfd, Background) {
    let _absent = std::fs::remove_file(Endpoint::NSO_LOCAL_SOCKET);
    let thread = Background::start(None);
    thread.call(move || set_thread_uid(Uid::from_raw(user)).unwrap());
    let fake = FakeConfd::builder().unix(Endpoint::NSO_LOCAL_SOCKET).start();
    (thread.handle().spawn(fake).await.unwrap().unwrap(), thread)
}

async fn use_daemon(builder: confd_ha::Builder) {
    builder.token("secret").connect().await.unwrap().be_none().await.unwrap();
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_guesses() {
    set_up();
    let nso = Client::builder().nso();
    let (local, nobody) = listen_as(NOBODY).await;
    let first = nso.clone().token("secret").connect().await.unwrap();
    first.be_none().await.unwrap();

    let on_tcp = FakeConfd::builder().tcp("127.0.0.1:4569").start().await.unwrap();
    for guess in [nso.clone(), nso.clone().from_env(), nso.clone().endpoint(Endpoint::nso())] {
        for error in [
            guess.clone().token("secret").connect().await.unwrap_err(),
            guess.clone().events().unwrap().subscribe().await.unwrap_err(),
            guess.set_read_only(true).await.unwrap_err(),
        ] {
            assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::InvalidInput, false));
            for part in ["/tmp/nso/nso-ipc", "127.0.0.1:4569", "65534", "Builder::unix"] {
                assert!(error.to_string().contains(part), "{error}");
            }
        }
    }
    // A token would have evicted this client.
    first.be_none().await.unwrap();

    use_daemon(nso.clone().unix(Endpoint::NSO_LOCAL_SOCKET)).await;
    use_daemon(nso.clone().tcp("127.0.0.1")).await;
    nobody.handle().spawn(use_daemon(nso.clone())).await.unwrap();
    assert_eq!((local.orders().len(), on_tcp.orders().len()), (4, 1));

    let (of_root, _thread) = listen_as(0).await;
    use_daemon(nso).await;
    assert_eq!(of_root.orders().len(), 1);
}

#[tokio::test]
#[ignore = "the body of a child process"]
async fn child_body_follows_the_environment() {
    set_up();
    let (local, _thread) = listen_as(NOBODY).await;
    let _on_tcp = FakeConfd::builder().tcp("127.0.0.1:4569").start().await.unwrap();
    use_daemon(Client::builder().nso()).await;
    use_daemon(Client::builder().nso().from_env()).await;
    assert_eq!(local.orders().len(), 2);
}
