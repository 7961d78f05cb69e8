use std::net::TcpListener;
use std::os::unix::net::UnixListener;

use tempfile::TempDir;
use tokio::net::UnixStream;

use super::*;

/// A daemon with these parameters, whose TCP endpoint refuses connections.
fn daemon(set: &[(&str, &str)]) -> (Daemon, TempDir, tokio::net::TcpSocket) {
    let root = tempfile::tempdir().unwrap();
    let reserved = tokio::net::TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let variable = |name: &str| match name {
        "OCF_RESOURCE_INSTANCE" => Some("app".to_owned()),
        "HA_RSCTMP" => root.path().to_str().map(str::to_owned),
        _ => None,
    };
    let environment = Environment::read(variable).unwrap();
    files::replace(&environment.run_directory.join("token"), b"a secret", 0o600).unwrap();
    let mut parameters = Parameters::of_test(Flavour::Confd, set);
    let tcp = Endpoint::localhost(reserved.local_addr().unwrap().port());
    parameters.installation.endpoints = vec![Endpoint::Unix(root.path().join("ipc")), tcp];
    (Daemon::new(parameters, &environment), root, reserved)
}

#[tokio::test]
async fn a_daemon_whose_queue_is_full_is_not_gone() {
    let (daemon, root, _reserved) = daemon(&[("order_timeout", "100ms")]);
    assert_eq!(daemon.status().await.unwrap_err(), DaemonState::Gone);
    let path = root.path().join("ipc");
    let socket = tokio::net::UnixSocket::new_stream().unwrap();
    socket.bind(&path).unwrap();
    let listener: UnixListener = socket.listen(1).unwrap().into_std().unwrap();
    let mut clients = Vec::new();
    while let Ok(client) = UnixStream::connect(&path).await {
        clients.push(client);
    }
    assert_eq!(daemon.status().await.unwrap_err(), DaemonState::Silent);
    assert!(daemon.process().await.unwrap().is_some());
    assert_eq!(daemon.orders.endpoint().await, Some(Endpoint::Unix(path)));
    drop(listener);
}

#[tokio::test]
async fn a_port_that_closing_leaves_open_is_found() {
    let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [listed, other] = listeners.each_ref().map(|it| it.local_addr().unwrap().port());
    let (daemon, root, _reserved) = daemon(&[("northbound_ports", &listed.to_string())]);
    let _ipc = UnixListener::bind(root.path().join("ipc")).unwrap();
    let open = daemon.unlisted_ports().await.unwrap();
    assert_eq!([listed, other].map(|port| open.contains(&format!("{port}/tcp"))), [false, true]);
}

#[tokio::test]
async fn what_a_hook_leaves_may_write_and_is_ended() {
    let (daemon, root, _reserved) = daemon(&[("after_phase1", "true")]);
    let done = root.path().join("done");
    let application =
        format!("head -c 1000000 /dev/zero && touch {}; exec sleep 60", done.display());
    let hook = ["sh", "-c", &format!("({application}) &")].map(str::to_owned).to_vec();
    daemon.start_hook(Some(&hook), HOOK_LIMIT).await.unwrap();
    let has_written = async {
        while !done.exists() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(Duration::from_secs(30), has_written).await.unwrap();
    daemon.end_applications().await.unwrap();
    assert_eq!(Process::with_variable(APPLICATION_TAG, &daemon.tag).await.unwrap(), []);
}
