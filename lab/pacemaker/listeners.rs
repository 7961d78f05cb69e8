//! What else may listen at the daemon's endpoint: a program of another user, or a proxy.

use crate::nso_node::{NODE, ON_SOCKET, SOCKET, STRANGER, as_user, write_configuration};

/// The settings with which a daemon logs the orders that it gets.
pub(crate) const LOG_ORDERS: &str = "<logs><ncs-log><enabled>true</enabled>
    <file><enabled>true</enabled><name>/opt/nso/received</name></file></ncs-log></logs>";

/// What a listener does, in Perl.
pub(crate) const RECORD: &str =
    "while ($client = $server->accept) { sysread $client, $_, 1; print }";
pub(crate) const FILL_QUEUE: &str = r#"do {
        push @clients, IO::Socket::UNIX->new(Type => SOCK_STREAM); $clients[-1]->blocking(0)
    } while connect $clients[-1], pack_sockaddr_un $path"#;

/// Starts a primary of the stranger at the socket. It logs the orders that it gets from now on.
pub(crate) fn start_impostor() {
    let settings = format!("{ON_SOCKET}<ha><port>4571</port></ha>{LOG_ORDERS}");
    write_configuration("other.conf", "other", &settings);
    NODE.sh(&format!(
        "{} /opt/nso/bin/ncs -c /opt/nso/other.conf
        quorate confd --unix {SOCKET} --token-file /etc/confd.token --server-uid 65534 be-primary n1
        grep -q order /opt/nso/received
        : >/opt/nso/received",
        as_user(STRANGER)
    ));
}

/// Starts a process of the stranger that binds the socket, runs `before`, and then runs `after`.
pub(crate) fn listen(before: &str, after: &str) {
    listen_at(SOCKET, before, after);
}

/// Starts a process of the stranger that records what it gets at this path.
pub(crate) fn listen_at_path(path: &str) {
    listen_at(path, "", RECORD);
}

fn listen_at(path: &str, before: &str, after: &str) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket::UNIX -e '$| = 1; $path = "{path}"; unlink $path;
            $server = IO::Socket::UNIX->new(Local => $path, Listen => 16) or die; {before};
            exit if fork; close STDERR; {after}; sleep' >>/opt/nso/received"#,
        as_user(STRANGER)
    ));
}

/// Starts a process of the stranger that records what it gets at this port.
pub(crate) fn listen_at_port(port: u16) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket::INET -e '$| = 1; $server = IO::Socket::INET->new(
            LocalAddr => "127.0.0.1:{port}", Listen => 16, ReuseAddr => 1) or die;
            exit if fork; close STDERR; {RECORD}' >>/opt/nso/received"#,
        as_user(STRANGER)
    ));
}

/// Starts a process that listens at these ports, and passes connections to the first on to `daemon`,
/// which is a socket in Perl.
pub(crate) fn start_proxy(user: &str, ports: &[u16], daemon: &str) {
    NODE.sh(&format!(
        r#"{} perl -MIO::Socket -MIO::Select -e '($server, @others) = map {{ IO::Socket::INET->new(
            LocalAddr => "127.0.0.1:$_", Listen => 16, ReuseAddr => 1) or die }} @{{{ports:?}}};
            exit if fork; open STDERR, ">/dev/null"; $SIG{{CHLD}} = "IGNORE";
            do {{ undef $client; $client = $server->accept }} while fork;
            close $server; $daemon = {daemon} or exit;
            while (($from) = IO::Select->new($client, $daemon)->can_read) {{
                sysread $from, $_, 65536 or exit; syswrite $from == $client ? $daemon : $client, $_
            }}' >/dev/null"#,
        as_user(user)
    ));
}

/// To NSO's default port.
pub(crate) fn redirect_port_4600() {
    NODE.sh(
        "nft 'add table ip lab; add chain ip lab output { type nat hook output priority -100; }
        add rule ip lab output tcp dport 4600 redirect to 4569'",
    );
}

#[track_caller]
pub(crate) fn assert_nothing_was_received() {
    assert_eq!(NODE.sh("cat /opt/nso/received"), "");
}

#[track_caller]
pub(crate) fn assert_listener_is_untouched() {
    assert!(NODE.run(&["pidof", "perl"]).is_some(), "the stranger was terminated");
    assert_nothing_was_received();
}
