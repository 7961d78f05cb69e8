//! The ports on which the daemon takes clients, although `northbound_ports` does not list them.
//!
//! They are remembered while the daemon listens on none, so that they are closed before it does again.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::{Marks, recorded_process};
use crate::error::Error;
use crate::files;
use crate::firewall::{Ports, Protocol};
use crate::parameters::Parameters;

/// The ports that the last [`update`] has left.
pub(crate) fn remembered(run_directory: &Path) -> Ports {
    files::read_json(&path(run_directory)).unwrap_or_default()
}

/// Looks at the daemon's sockets, and returns the ports if they have changed. Blocks.
///
/// Read-only mode closes every port, so one that is left open for reads stays open.
pub(super) fn update(
    parameters: &Parameters,
    run_directory: &Path,
) -> Result<Option<Ports>, Error> {
    let Some(listed) = parameters.ports.as_ref().filter(|_| !parameters.rules.read_only) else {
        return Ok(forget(run_directory));
    };
    let Some(internal) = internal_ports(parameters) else { return Ok(None) };
    let known = remembered(run_directory);
    if internal.iter().any(|port| known.has(Protocol::Tcp, *port)) {
        return Ok(forget(run_directory));
    }
    let Some(daemon) = recorded_process(run_directory) else { return Ok(None) };

    let mut listeners = BTreeSet::from_iter(daemon.listeners()?);
    // What listens at an address that the operator has chosen may be a proxy.
    let is_daemon = !parameters.has_endpoint
        || listeners.iter().any(|(protocol, socket)| {
            listed.has(*protocol, socket.port()) || socket.port() == parameters.rules.ha_port
        });
    listeners.retain(|(protocol, socket)| {
        *protocol == Protocol::Udp || !internal.contains(&socket.port())
    });
    if !is_daemon || listeners.is_empty() {
        return Ok(None);
    }
    listeners.retain(|(protocol, socket)| !listed.has(*protocol, socket.port()));
    let found = Ports::from_iter(listeners);
    if found == known {
        return Ok(None);
    }
    files::write_json(&path(run_directory), &found)?;
    Ok(Some(found))
}

fn forget(run_directory: &Path) -> Option<Ports> {
    fs::remove_file(path(run_directory)).ok().map(|()| Ports::default())
}

/// With `mode=roles`, the daemon may be restarted while the resource is stopped.
fn path(run_directory: &Path) -> PathBuf {
    Marks::new(run_directory).beside("unlisted-ports")
}

/// Every TCP port that may serve replication or IPC, or `None` if the configuration does not tell.
fn internal_ports(parameters: &Parameters) -> Option<Vec<u16>> {
    let Parameters { flavour, installation, rules, has_ha_port, .. } = parameters;
    if installation.error.is_some() {
        return None;
    }
    let mut ports = vec![rules.ha_port, flavour.ha_port(), flavour.port()];
    ports.extend(installation.ipc_ports());
    let variable = installation.variables.get(&flavour.ipc_variable("PORT"));
    ports.extend(variable.and_then(|port| port.parse::<u16>().ok()));

    let settings = &installation.configuration;
    let ipc = format!("{}ipc", flavour.command());
    for (path, port) in settings.ports() {
        match port {
            _ if !path.starts_with("ha/") && !path.starts_with(&ipc) => {}
            Some(port) => ports.push(port),
            None if path == "ha/port" && *has_ha_port => {}
            None if path.starts_with(&ipc) && parameters.has_endpoint => {}
            None => return None,
        }
    }
    Some(ports)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::flavour::Flavour;
    use crate::process::Process;

    /// Reads the parameters of a daemon with these settings.
    fn configure(directory: &Path, settings: &str, set: &[(&str, &str)]) -> Parameters {
        let conf = directory.join("ncs.conf");
        fs::write(&conf, format!("<c>{settings}</c>")).unwrap();
        Parameters::of_test(Flavour::Nso, &[set, &[("conf", conf.to_str().unwrap())]].concat())
    }

    fn record_this_process(run_directory: &Path) {
        let daemon = Process::with_id(std::process::id().try_into().unwrap()).unwrap();
        files::write_json(&run_directory.join("process"), &daemon).unwrap();
    }

    fn listen() -> (TcpListener, u16) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, port)
    }

    /// Which of two ports of this process a daemon with these settings and parameters gets closed.
    /// `PORT` in either stands for the first one. A third port is listed.
    fn closed(settings: &str, parameter: (&str, &str)) -> [bool; 2] {
        let [first, second, listed] = [(); 3].map(|()| listen());
        let expand = |text: &str| text.replace("PORT", &first.1.to_string());
        let directory = tempfile::tempdir().unwrap();
        let (value, listed_port) = (expand(parameter.1), listed.1.to_string());
        let set = [(parameter.0, &*value), ("northbound_ports", &*listed_port)];
        let parameters = configure(directory.path(), &expand(settings), &set);
        let run_directory = directory.path().join("run");
        record_this_process(&run_directory);

        update(&parameters, &run_directory).unwrap();
        // As after a stop.
        fs::remove_dir_all(&run_directory).unwrap();
        assert_eq!(update(&parameters, &run_directory).unwrap(), None);
        [first.1, second.1].map(|port| remembered(&run_directory).has(Protocol::Tcp, port))
    }

    const NONE: (&str, &str) = ("bootstrap", "n1");

    #[test]
    fn unlisted_ports_are_found_and_remembered() {
        assert_eq!(closed("", NONE), [true, true]);
        assert_eq!(closed("<webui><port>PORT</port></webui>", NONE), [true, true]);
        assert_eq!(closed("", ("north_down", "true")), [true, true]);
        assert_eq!(closed("", ("northbound_ports", "PORT")), [false, true]);
        assert_eq!(closed("", ("read_only", "true")), [false, false]);
    }

    #[test]
    fn replication_and_ipc_are_never_closed() {
        for (settings, parameter) in [
            ("<ha><port>PORT</port></ha>", NONE),
            ("<ha><port>PORT</port></ha>", ("ha_port", "4000")),
            ("<ha><port>${UNSET}</port></ha>", ("ha_port", "PORT")),
            ("<ha><extra-listen><ip>::1</ip><port>PORT</port></extra-listen></ha>", NONE),
            ("<ncs-ipc-address><port>PORT</port></ncs-ipc-address>", ("unix", "/run/ipc")),
            ("", ("addr", "127.0.0.1:PORT")),
        ] {
            assert_eq!(closed(settings, parameter), [false, true], "{settings} {parameter:?}");
        }
    }

    #[test]
    fn port_that_becomes_the_ipc_port_during_a_stop_is_forgotten() {
        let (_listener, port) = listen();
        let directory = tempfile::tempdir().unwrap();
        let run_directory = directory.path().join("run");
        let is_closed_with = |settings: &str| {
            let parameters = configure(directory.path(), settings, &[("northbound_ports", "22")]);
            update(&parameters, &run_directory).unwrap();
            remembered(&run_directory).has(Protocol::Tcp, port)
        };
        record_this_process(&run_directory);
        assert!(is_closed_with(""));
        fs::remove_dir_all(&run_directory).unwrap();
        assert!(!is_closed_with(&format!(
            "<ncs-ipc-address><port>{port}</port></ncs-ipc-address>"
        )));
    }

    #[test]
    fn ports_of_a_proxy_stay_open() {
        let [proxy, other] = [(); 2].map(|()| listen());
        let directory = tempfile::tempdir().unwrap();
        let addr = format!("127.0.0.1:{}", proxy.1);
        let set = [("addr", &*addr), ("northbound_ports", "22")];
        let run_directory = directory.path().join("run");
        record_this_process(&run_directory);
        update(&configure(directory.path(), "", &set), &run_directory).unwrap();
        assert!(!remembered(&run_directory).has(Protocol::Tcp, other.1));
    }

    #[test]
    fn nothing_is_added_if_the_port_of_replication_is_unknown() {
        for settings in ["<ha><port>${UNSET}</port></ha>", "<oops"] {
            assert_eq!(closed(settings, NONE), [false, false], "{settings}");
        }
    }
}
