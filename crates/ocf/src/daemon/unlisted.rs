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
    let (Some(internal), Some(daemon)) =
        (internal_ports(parameters), recorded_process(run_directory))
    else {
        return Ok(None);
    };
    let known = remembered(run_directory);
    if internal.iter().any(|port| known.has(Protocol::Tcp, *port)) {
        return Ok(forget(run_directory));
    }

    let mut listeners = BTreeSet::from_iter(daemon.listeners()?);
    listeners.retain(|(protocol, socket)| {
        *protocol == Protocol::Udp || !internal.contains(&socket.port())
    });
    if listeners.is_empty() {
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
    let mut ports = vec![rules.ha_port, flavour.port()];
    ports.extend(installation.ipc_ports());
    let variable = installation.variables.get(&flavour.ipc_variable("PORT"));
    ports.extend(variable.and_then(|port| port.parse::<u16>().ok()));

    let settings = &installation.configuration;
    if !settings.has("ha/port") {
        ports.push(flavour.ha_port());
    }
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

    /// Which of two ports of this process a daemon with these settings and parameters gets closed.
    /// `PORT` in either stands for the first one.
    fn closed(settings: &str, parameter: (&str, &str)) -> [bool; 2] {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners.each_ref().map(|listener| listener.local_addr().unwrap().port());
        let expand = |text: &str| text.replace("PORT", &ports[0].to_string());
        let directory = tempfile::tempdir().unwrap();
        let conf = directory.path().join("ncs.conf");
        fs::write(&conf, format!("<c>{}</c>", expand(settings))).unwrap();
        let value = expand(parameter.1);
        let set =
            [(parameter.0, &*value), ("conf", conf.to_str().unwrap()), ("northbound_ports", "22")];
        let parameters = Parameters::of_test(Flavour::Nso, &set);
        let run_directory = directory.path().join("run");
        let daemon = Process::with_id(std::process::id().try_into().unwrap()).unwrap();
        files::write_json(&run_directory.join("process"), &daemon).unwrap();

        update(&parameters, &run_directory).unwrap();
        // As after a stop.
        fs::remove_dir_all(&run_directory).unwrap();
        assert_eq!(update(&parameters, &run_directory).unwrap(), None);
        ports.map(|port| remembered(&run_directory).has(Protocol::Tcp, port))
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
    fn nothing_is_added_if_the_port_of_replication_is_unknown() {
        for settings in ["<ha><port>${UNSET}</port></ha>", "<oops"] {
            assert_eq!(closed(settings, NONE), [false, false], "{settings}");
        }
    }
}
