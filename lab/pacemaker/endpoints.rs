//! Each way to run the daemon and to name its endpoint: a stranger gets nothing there, and a resource
//! of the released agent goes on. The agent is called by hand.

use std::fs;

use quorate_fixtures::live::available;

use crate::cluster::wait_until;
use crate::conventions::AGENT;
use crate::lab;
use crate::listeners::{
    assert_listener_is_untouched, assert_nothing_was_received, listen_at_path, listen_at_port,
    redirect_port_4600, start_proxy,
};
use crate::nso_node::{
    Agent, NODE, OWNER, RUN_DIRECTORY, SOCKET, as_user, configure, end_all, start_service, try_each,
};

const RELEASED: &str = "/opt/released/nso";

/// A daemon of [`OWNER`], and its resource.
#[derive(Clone, Copy, Debug)]
struct SetUp {
    parameters: &'static str,
    /// In `ncs.conf`.
    settings: &'static str,
    /// Where the agent connects.
    place: Place,
    /// Runs at each boot.
    boot: fn(),
}

#[derive(Clone, Copy, Debug)]
enum Place {
    Port(u16),
    Path(&'static str),
}

const DEFAULT: SetUp =
    SetUp { parameters: "", settings: "", place: Place::Port(4569), boot: || {} };

const SERVICE: SetUp =
    SetUp { parameters: "mode=roles read_only=true", boot: || start_service(OWNER), ..DEFAULT };

const AT_ANOTHER_PORT: SetUp = SetUp {
    settings: "<ncs-ipc-address><port>4600</port></ncs-ipc-address>",
    place: Place::Port(4600),
    ..DEFAULT
};

const AT_THE_SOCKET: SetUp = SetUp {
    settings: "<ncs-local-ipc><enabled>true</enabled></ncs-local-ipc>",
    place: Place::Path(SOCKET),
    ..DEFAULT
};

const SERVICE_WITH_ADDR: SetUp = SetUp {
    parameters: "mode=roles read_only=true addr=127.0.0.1:4600",
    place: Place::Port(4600),
    ..SERVICE
};

const SET_UPS: [SetUp; 8] = [
    SERVICE,
    SetUp { parameters: "start_command=/opt/nso/launch", ..DEFAULT },
    SetUp { parameters: "addr=127.0.0.1:4600", ..AT_ANOTHER_PORT },
    SetUp { parameters: "unix=/tmp/nso/own", place: Place::Path("/tmp/nso/own"), ..DEFAULT },
    AT_ANOTHER_PORT,
    AT_THE_SOCKET,
    SetUp { settings: AT_ANOTHER_PORT.settings, ..SERVICE_WITH_ADDR },
    SetUp {
        parameters: "mode=roles read_only=true unix=/tmp/nso/nso-ipc",
        boot: SERVICE.boot,
        ..AT_THE_SOCKET
    },
];

/// The installation does not show who listens.
const OBSCURE_SET_UPS: [SetUp; 4] = [
    SetUp {
        parameters: "mode=roles read_only=true user=daemon",
        boot: start_service_with_a_relative_database,
        ..DEFAULT
    },
    SetUp {
        parameters: "mode=roles read_only=true ipc_users=daemon",
        boot: start_service_with_a_shared_database,
        ..DEFAULT
    },
    SetUp {
        parameters: "mode=roles read_only=true addr=127.0.0.1:4600 ipc_users=5",
        boot: start_service_behind_a_proxy,
        ..SERVICE_WITH_ADDR
    },
    SetUp {
        parameters: "mode=roles read_only=true addr=127.0.0.1:4600 ipc_users=any",
        boot: start_service_behind_dnat,
        ..SERVICE_WITH_ADDR
    },
];

#[test]
fn stranger_gets_nothing_in_any_set_up() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        lab::run_inside("endpoints::stranger_gets_nothing_in_any_set_up", false, || {
            try_each(SET_UPS, stranger_takes_the_place_of_a_crashed_daemon);
        });
    }
}

#[test]
fn resource_of_the_released_agent_goes_on_in_any_set_up() {
    if available(&["corosync", "pacemakerd", "nft", "perl"]) {
        let test = "endpoints::resource_of_the_released_agent_goes_on_in_any_set_up";
        let set_ups = SET_UPS.into_iter().chain(OBSCURE_SET_UPS);
        lab::run_inside(test, true, || try_each(set_ups, survives_an_upgrade));
    }
}

#[test]
fn daemon_that_the_released_close_has_preceded_needs_no_restart() {
    if available(&["corosync", "pacemakerd", "nft"]) {
        let test = "endpoints::daemon_that_the_released_close_has_preceded_needs_no_restart";
        // What the released agent has done since the boot.
        let histories: [&[&str]; _] = [&[], &["start", "promote"], &["start", "promote", "stop"]];
        lab::run_inside(test, true, || try_each(histories, starts_after_an_upgrade));
    }
}

/// An open primary with normal durability has no firewall rules.
fn starts_after_an_upgrade(actions: &[&str]) {
    let agent = Agent("mode=roles northbound_ports=2022");
    install_released_agent();
    NODE.sh(&format!("{RELEASED} close hand 2022"));
    start_service("root");
    for action in actions {
        assert_eq!(agent.call_program(RELEASED, action), (0, String::new()));
    }
    if actions.last() == Some(&"promote") {
        wait_until("the node is open", || NODE.sh("nft list tables").is_empty());
    }
    for _ in 0..2 {
        agent.assert_returns("stop", 0);
        agent.assert_can_start();
    }
}

/// Only the process shows which directory is meant.
fn start_service_with_a_relative_database() {
    NODE.sh(&format!(
        "cd /opt/nso; sed -i 's|>/opt/nso/cdb<|>../cdb<|' ncs.conf
        cd other; {} ../bin/ncs -c /opt/nso/ncs.conf",
        as_user(OWNER)
    ));
}

/// The owner of a file proves nothing there.
fn start_service_with_a_shared_database() {
    NODE.sh(&format!("chown root:{OWNER} /opt/nso/cdb; chmod 775 /opt/nso/cdb"));
    start_service(OWNER);
}

/// The proxy has uid 5.
fn start_service_behind_a_proxy() {
    start_service(OWNER);
    start_proxy("games", &[4600], r#"IO::Socket::INET->new("127.0.0.1:4569")"#);
}

fn start_service_behind_dnat() {
    start_service(OWNER);
    redirect_port_4600();
}

impl SetUp {
    fn install(self) {
        configure(self.settings);
        NODE.sh(&format!(
            r#"cd /opt/nso; chown {OWNER} cdb; chmod 755 cdb; sed -i "s/exec/& {} env -i/" launch"#,
            as_user(OWNER)
        ));
        (self.boot)();
    }

    /// Ends every process, and clears what a reboot clears.
    fn reboot(self) {
        end_all();
        NODE.sh(&format!("rm -rf {RUN_DIRECTORY}* /tmp/nso/*"));
        (self.boot)();
    }
}

fn stranger_takes_the_place_of_a_crashed_daemon(set_up: SetUp) {
    set_up.install();
    let agent = Agent(set_up.parameters);
    agent.start_as_primary();
    assert_stranger_is_refused_after_a_crash(set_up.place);

    // As after a reboot.
    NODE.signal_supervisor("KILL");
    NODE.sh(&format!("rm -r {RUN_DIRECTORY}"));
    let (status, reason) = agent.call("monitor");
    assert_listener_is_untouched();
    assert_eq!((status, reason.contains("uid 65534 holds")), (1, true), "{reason}");
    if set_up.parameters.contains("mode=roles") {
        // The listener may be a primary.
        agent.assert_returns("stop", 1);
        assert_listener_is_untouched();
    }
}

fn assert_stranger_is_refused_after_a_crash(place: Place) {
    NODE.signal_supervisor("STOP");
    NODE.kill("ncs");
    wait_until("the endpoint is free", || {
        NODE.run(&["pidof", "ncs"]).is_none() && !NODE.sh("ss -Htln").contains("127.0.0.1:4")
    });
    match place {
        Place::Port(port) => listen_at_port(port),
        Place::Path(path) => listen_at_path(path),
    }
    NODE.signal_supervisor("CONT");
    wait_until("the supervisor has met the stranger", || {
        assert_nothing_was_received();
        NODE.sh("quorate-confd-ocf status hand").contains("uid 65534 holds")
    });
}

fn install_released_agent() {
    let disk = NODE.dir().join("disk");
    if fs::create_dir(disk.join("opt/released")).is_ok() {
        fs::copy(lab::released_agent(), disk.join("opt/released/nso")).expect("it was built");
    }
}

/// The new agent's first action is a monitor, then a stop, and then the probe after a reboot.
fn survives_an_upgrade(set_up: SetUp) {
    install_released_agent();
    set_up.install();
    let agent = Agent(set_up.parameters);

    agent.start_program_as_primary(RELEASED);
    let daemon = NODE.sh("pidof ncs");
    Agent(&format!("{} CRM_meta_interval=10000", agent.0)).assert_returns("monitor", 8);
    NODE.sh(&format!("[ /proc/$(supervisor-pid)/exe -ef {AGENT} ]"));
    assert_eq!(agent.call("inspect"), agent.call_program(RELEASED, "inspect"));
    assert_eq!(NODE.sh("pidof ncs"), daemon);
    agent.assert_returns("demote", 0);
    agent.assert_returns("stop", 0);
    agent.start_as_primary();
    agent.assert_returns("stop", 0);

    agent.start_program_as_primary(RELEASED);
    agent.assert_returns("stop", 0);
    agent.assert_returns("monitor", 7);

    agent.start_program_as_primary(RELEASED);
    set_up.reboot();
    agent.assert_returns("monitor", 7);
    agent.start_as_primary();
}
