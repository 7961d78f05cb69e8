//! A start refuses a daemon that the agent cannot keep strict or closed, and such a daemon goes on if it
//! is primary already. The agent is called by hand.

use quorate_fixtures::live::available;

use crate::cluster::wait_until;
use crate::lab;
use crate::listeners::start_proxy;
use crate::nso_node::{
    Agent, ISOLATED, NODE, ON_SOCKET, RUN_DIRECTORY, SOCKET, configure, end_all, start_service,
    try_each, write_configuration,
};

const STRICT: Agent<'_> = Agent("mode=roles northbound_ports=2022 durability=strict");

const NORMAL: Agent<'_> = Agent("mode=roles northbound_ports=2022");

const WITHOUT_TICKS: &str = "<ha><tick-timeout>PT0S</tick-timeout></ha>";

const UNIT: &str = "/etc/systemd/system/ncs.service";

/// What the unit runs before it starts the daemon.
const CLOSE: &str = "quorate-confd-ocf close hand 2022";

const NOT_CLOSED: &str = "close in ExecStartPre";
const RESTART: &str = "a restart of the daemon";
const HOST_NETWORK: &str = "give it the host's network";

#[test]
fn agent_starts_only_what_it_can_guard() {
    if available(&["corosync", "pacemakerd", "nft", "perl", "systemctl"]) {
        lab::run_inside("conditions::agent_starts_only_what_it_can_guard", false, || {
            let situations: [fn(); _] = [
                daemon_with_older_settings_is_refused,
                daemon_with_older_settings_is_refused_behind_a_proxy,
                daemon_with_older_settings_goes_on_if_it_is_primary,
                start_command_that_turns_ticks_on_is_refused,
                daemon_in_another_network_is_refused,
                daemon_in_another_network_is_refused_behind_dnat,
                daemon_in_another_network_goes_on_if_it_is_primary,
                unlisted_port_outlasts_a_reboot,
                unlisted_port_is_closed_when_the_start_returns,
                other_port_of_a_proxy_stays_open,
                ha_port_from_the_daemons_environment_stays_open,
                daemon_that_started_without_close_is_refused,
                daemon_that_started_without_close_goes_on_if_it_is_primary,
                script_may_run_close_and_become_the_daemon,
                foreign_daemon_may_be_older_than_close_behind_a_proxy,
                enabled_unit_is_refused_if_the_agent_starts_the_daemon,
                unknown_user_is_refused_if_the_agent_starts_the_daemon,
            ];
            try_each(situations, |situation| {
                NODE.sh(&format!("rm -f {UNIT} /etc/systemd/system/*/ncs.service; {CLOSE}"));
                situation();
            });
        });
    }
}

/// The daemon is made primary by hand, and the agent adopts it.
#[track_caller]
fn assert_goes_on_and_warns(agent: Agent<'_>, remedy: &str) {
    NODE.sh(&format!(
        "if [ -S {SOCKET} ]; then at='--unix {SOCKET}'; else at='--addr 127.0.0.1:4569'; fi
        quorate confd $at --token-file /etc/confd.token be-primary n1"
    ));
    Agent(&format!("{} CRM_meta_interval=10000", agent.0)).assert_returns("monitor", 8);
    wait_until(remedy, || agent.call("inspect").1.contains(remedy));
    agent.assert_returns("demote", 0);
    agent.assert_returns("promote", 0);
    agent.assert_returns("stop", 0);
}

fn end_service() {
    NODE.kill("ncs");
    wait_until("the daemon has ended", || {
        NODE.run(&["pidof", "ncs"]).is_none() && NODE.sh("ss -Htl sport 4569").is_empty()
    });
}

/// Leaves a daemon with ticks, and a file without.
fn turn_ticks_off_in_the_file() {
    start_service("root");
    // The kernel counts the age of a process in hundredths of a second.
    NODE.sh("sleep 0.05");
    configure(WITHOUT_TICKS);
}

fn daemon_with_older_settings_is_refused() {
    assert_needs_one_restart(STRICT);
}

fn daemon_with_older_settings_is_refused_behind_a_proxy() {
    start_proxy("root", &[4600], r#"IO::Socket::INET->new("127.0.0.1:4569")"#);
    assert_needs_one_restart(Agent(&format!("{} addr=127.0.0.1:4600", STRICT.0)));
}

fn assert_needs_one_restart(agent: Agent<'_>) {
    turn_ticks_off_in_the_file();
    agent.assert_cannot_start(RESTART);
    end_service();
    start_service("root");
    agent.assert_can_start();
    configure(&format!("{WITHOUT_TICKS}<!-- unrelated -->"));
    assert_eq!(agent.call("inspect").1, "");
    agent.assert_returns("stop", 0);
    agent.start_as_primary();
}

fn daemon_with_older_settings_goes_on_if_it_is_primary() {
    turn_ticks_off_in_the_file();
    assert_goes_on_and_warns(STRICT, RESTART);
}

fn start_command_that_turns_ticks_on_is_refused() {
    configure("<ha><tick-timeout>${TICK:-PT0S}</tick-timeout></ha>");
    NODE.sh("sed -i 's/exec/TICK=PT5S &/' /opt/nso/launch");
    let agent = Agent("start_command=/opt/nso/launch northbound_ports=2022 durability=strict");
    agent.assert_start_fails("PT0S");
    assert_eq!(NODE.run(&["pidof", "ncs"]), None);
}

fn start_isolated_service() {
    configure(&format!("{ON_SOCKET}{WITHOUT_TICKS}"));
    NODE.sh(&format!("{ISOLATED} /opt/nso/bin/ncs -c /opt/nso/ncs.conf"));
}

/// Only strict durability needs the firewall if something else closes the node.
fn daemon_in_another_network_is_refused() {
    start_isolated_service();
    NORMAL.assert_cannot_start(HOST_NETWORK);
    Agent(&format!("{} read_only=true", STRICT.0)).assert_cannot_start(HOST_NETWORK);
    for means in ["read_only=true", "north_down=true north_up=true"] {
        let parameters = format!("{} {means}", NORMAL.0);
        Agent(&parameters).assert_returns("start", 0);
        Agent(&parameters).assert_returns("stop", 0);
    }
}

/// As a container with published ports. It starts while the action waits for it.
fn daemon_in_another_network_is_refused_behind_dnat() {
    configure("<ncs-ipc-address><ip>198.51.100.2</ip></ncs-ipc-address>");
    NODE.sh(&format!(
        "ip netns add box
        ip link add box type veth peer name eth0 netns box
        ip address add 198.51.100.1/24 dev box; ip link set box up
        ip -n box address add 198.51.100.2/24 dev eth0; ip -n box link set eth0 up
        ip -n box link set lo up; ip -n box route add default via 198.51.100.1
        nft 'add table ip lab; add chain ip lab output {{ type nat hook output priority -100; }}
            add rule ip lab output tcp dport 4600 dnat to 198.51.100.2:4569'
        (until [ -e {RUN_DIRECTORY}/starting ]; do sleep 0.05; done
            nsenter --net=/run/netns/box /opt/nso/bin/ncs -c /opt/nso/ncs.conf) &>/dev/null &"
    ));
    let parameters = format!("{} addr={}:4600 ipc_users=any", NORMAL.0, NODE.address());
    Agent(&parameters).assert_start_fails(HOST_NETWORK);
}

fn daemon_in_another_network_goes_on_if_it_is_primary() {
    start_isolated_service();
    assert_goes_on_and_warns(NORMAL, HOST_NETWORK);
}

/// Which of these ports the firewall blocks.
fn blocked<const N: usize>(ports: [u16; N]) -> [bool; N] {
    let rules = NODE.sh("nft list ruleset");
    ports.map(|port| rules.contains(&format!("sport {port} ")))
}

fn start_service_at_port_2023() {
    configure(r#"<north xmlns="urn:quorate:fake-confd"><port>2023</port></north>"#);
    start_service("root");
}

fn unlisted_port_is_closed_when_the_start_returns() {
    start_service_at_port_2023();
    NORMAL.assert_returns("start", 0);
    assert_eq!(blocked([2022, 2023]), [true, true]);
}

fn unlisted_port_outlasts_a_reboot() {
    start_service_at_port_2023();
    assert_goes_on_and_warns(NORMAL, "2023/tcp: add that to northbound_ports");
    end_all();
    NODE.sh(&format!("rm -rf {RUN_DIRECTORY}*; {CLOSE}"));
    assert_eq!(blocked([2022, 2023]), [true, true]);
}

/// A closed node does not block `port`, also after a reboot.
#[track_caller]
fn assert_stays_open(port: u16) {
    NORMAL.start_as_primary();
    for _ in 0..2 {
        NORMAL.assert_returns("stop", 0);
        assert_eq!(blocked([2022, port]), [true, false]);
        NODE.sh(&format!("rm -rf {RUN_DIRECTORY}*; {CLOSE}"));
        assert_eq!(blocked([2022, port]), [true, false]);
        NORMAL.start_as_primary();
    }
}

/// The proxy has the default port, and the port 22.
fn other_port_of_a_proxy_stays_open() {
    NODE.sh("NCS_IPC_PORT=4600 /opt/nso/bin/ncs -c /opt/nso/ncs.conf");
    start_proxy("root", &[4569, 22], r#"IO::Socket::INET->new("127.0.0.1:4600")"#);
    assert_stays_open(22);
}

fn ha_port_from_the_daemons_environment_stays_open() {
    configure(&format!("{WITHOUT_TICKS}<ha><port>${{HA_PORT:-4570}}</port></ha>"));
    NODE.sh("HA_PORT=4580 /opt/nso/bin/ncs -c /opt/nso/ncs.conf");
    STRICT.assert_cannot_start("ha_port=4580");
    assert_stays_open(4580);
}

/// Clears what a reboot clears.
fn forget_close() {
    NODE.sh(&format!("rm -rf {RUN_DIRECTORY}*; nft flush ruleset"));
}

/// Neither the rules that the failed start leaves nor a later `close` make up for it.
fn daemon_that_started_without_close_is_refused() {
    forget_close();
    start_service("root");
    for attempt in ["true", "true", CLOSE] {
        NODE.sh(attempt);
        NORMAL.assert_cannot_start(NOT_CLOSED);
        assert_eq!(blocked([2022]), [true]);
    }
    end_service();
    NODE.sh(CLOSE);
    start_service("root");
    // As by hand, after a reload of the firewall in a standby.
    NODE.sh(&format!("nft flush ruleset; {CLOSE}"));
    NORMAL.assert_can_start();
}

fn daemon_that_started_without_close_goes_on_if_it_is_primary() {
    forget_close();
    start_service("root");
    assert_goes_on_and_warns(NORMAL, NOT_CLOSED);
    NORMAL.assert_cannot_start(NOT_CLOSED);
}

fn foreign_daemon_may_be_older_than_close_behind_a_proxy() {
    let ports = "<ncs-ipc-address><port>4700</port></ncs-ipc-address><ha><port>4701</port></ha>";
    write_configuration("other.conf", "other", ports);
    forget_close();
    NODE.sh(&format!("/opt/nso/bin/ncs -c /opt/nso/other.conf; {CLOSE}"));
    start_service("root");
    start_proxy("root", &[4600], r#"IO::Socket::INET->new("127.0.0.1:4569")"#);
    Agent(&format!("{} addr=127.0.0.1:4600", NORMAL.0)).assert_can_start();
}

/// The daemon's process is then older than `close`.
fn script_may_run_close_and_become_the_daemon() {
    forget_close();
    NODE.sh(&format!(
        "sh -c '{CLOSE}; exec /opt/nso/bin/ncs --foreground -c /opt/nso/ncs.conf' &>/dev/null &"
    ));
    wait_until("the daemon listens", || !NODE.sh("ss -Htl sport 4569").is_empty());
    NORMAL.assert_can_start();
}

fn enabled_unit_is_refused_if_the_agent_starts_the_daemon() {
    const WANTS: &str = "/etc/systemd/system/multi-user.target.wants";
    let agent = Agent("northbound_ports=2022");
    let unit = r"[Service]\nExecStart=/opt/nso/bin/ncs\n[Install]\nWantedBy=multi-user.target\n";
    NODE.sh(&format!("mkdir -p {WANTS}; printf '{unit}' >{UNIT}; ln -s {UNIT} {WANTS}"));
    start_service("root");
    assert_goes_on_and_warns(agent, "systemctl disable ncs");
    agent.assert_cannot_start("systemctl disable ncs");
    let masked = format!("ln -sf /dev/null {UNIT}");
    let removed = format!("rm {UNIT}; mkdir -p /etc/rc3.d; ln -s ../init.d/ncs /etc/rc3.d/S01ncs");
    for change in [masked, removed] {
        NODE.sh(&change);
        agent.assert_can_start();
        agent.assert_stops();
    }
    NODE.sh("rm /etc/rc3.d/S01ncs");
}

fn unknown_user_is_refused_if_the_agent_starts_the_daemon() {
    Agent("user=no-such-user").assert_cannot_start("no-such-user does not exist");
}
