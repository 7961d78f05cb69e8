//! What `sock_diag` says about this host's sockets.

use std::io::Write;
use std::net::{TcpListener, TcpStream};

use quorate_fixtures::live::{Network, available, wait_until};
use quorate_support::tcp::{self, State};
use quorate_tests::host::has_netlink;
use quorate_tests::live::skip_unless;
use rustix::fs::fstat;

/// The list takes several datagrams.
#[test]
fn every_connection_of_a_port_is_listed_once() {
    skip_unless!(has_netlink());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let connect = |_| [TcpStream::connect(address).unwrap(), listener.accept().unwrap().0];
    let ends = Vec::from_iter((0..200).flat_map(connect));
    let mut opened = Vec::from_iter(ends.iter().map(|end| fstat(end).unwrap().st_ino));
    opened.sort_unstable();

    let mut listed = tcp::connections(address.port()).unwrap();
    listed.retain(|socket| [socket.local, socket.remote].contains(&address));
    listed.sort_unstable_by_key(|socket| socket.inode);
    assert_eq!(Vec::from_iter(listed.iter().map(|socket| socket.inode)), opened);

    let found = tcp::listener(address).unwrap().unwrap();
    assert_eq!((found.state, found.inode), (State::Listen, fstat(&listener).unwrap().st_ino));
    for port in [Some(address.port()), None] {
        assert!(tcp::listeners(port).unwrap().contains(&found), "{port:?}");
    }
}

#[test]
fn stalled_connection_counts_what_is_unanswered() {
    skip_unless!(available(&["nft"]));
    // The peer's firewall causes retransmissions, and the sender's own causes probes.
    for (node, hook) in [(2, "input"), (1, "output")] {
        let network = Network::new(2);
        let _listener = network.namespace(2).run(|| TcpListener::bind("10.9.8.2:4570")).unwrap();
        network.namespace(1).run(|| {
            let mut stream = TcpStream::connect("10.9.8.2:4570").unwrap();
            let unanswered = || tcp::connections(4570).unwrap()[0].unanswered;
            assert_eq!(unanswered(), 0);
            let rules = format!(
                "add table ip t; add chain ip t c {{ type filter hook {hook} priority 0; policy drop; }}"
            );
            assert!(network.namespace(node).command("nft").arg(rules).status().unwrap().success());
            stream.write_all(b"commit").unwrap();
            wait_until("two attempts are unanswered", || unanswered() >= 2);
        });
    }
}
