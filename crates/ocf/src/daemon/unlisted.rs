//! The *unlisted ports*: ports on which the daemon accepts clients, although `northbound_ports` does not list them.
//!
//! The agent remembers these ports while the daemon is not listening, and across a reboot, so that it can block them
//! before the daemon listens again.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{Marks, recorded_process};
use crate::error::Error;
use crate::firewall::{Ports, Protocol};
use crate::parameters::Parameters;
use crate::process::Process;
use crate::store::Store;
use crate::{files, program};

#[derive(Clone, Debug)]
pub(crate) struct Unlisted {
    run_directory: PathBuf,
    store: Store,
}

impl Unlisted {
    pub(crate) fn new(run_directory: &Path, store: Store) -> Self {
        Self { run_directory: run_directory.to_owned(), store }
    }

    /// The ports that the last [`update`](Self::update) has saved.
    pub(crate) fn remembered(&self) -> Ports {
        files::read_json(&self.path()).unwrap_or_else(|| self.store.unlisted_ports())
    }

    /// Looks at the daemon's sockets, and returns the unlisted ports if they have changed. Does blocking I/O.
    pub(super) fn update(&self, parameters: &Parameters) -> Result<Option<Ports>, Error> {
        let known = self.remembered();
        let Some(found) = self.find(parameters, &known)? else { return Ok(None) };
        let has_changed = found != known;
        if has_changed {
            files::write_json(&self.path(), &found)?;
        }
        // The store's copy is for after a reboot. Ignore a failure to save it: a full disk must not leave a port open.
        let _tried_again = self.store.save_unlisted_ports(&found);
        Ok(has_changed.then_some(found))
    }

    /// Returns the unlisted ports, or `None` if they cannot be determined now.
    ///
    /// With `read_only=true` the set is empty: read-only mode stops writes on every port, so unlisted ports stay open
    /// for reads.
    fn find(&self, parameters: &Parameters, known: &Ports) -> Result<Option<Ports>, Error> {
        let Some(listed) = parameters.ports.as_ref().filter(|_| !parameters.rules.read_only) else {
            return Ok(Some(Ports::default()));
        };
        let daemon = recorded_process(&self.run_directory);
        let Some(internal) = internal_ports(parameters, daemon) else { return Ok(None) };
        if internal.iter().any(|port| known.has(Protocol::Tcp, *port)) {
            return Ok(Some(Ports::default()));
        }
        let Some(daemon) = daemon.filter(|daemon| program::is_daemon(*daemon)) else {
            return Ok(None);
        };

        let mut listeners = BTreeSet::from_iter(daemon.listeners()?);
        listeners.retain(|(protocol, socket)| {
            *protocol == Protocol::Udp || !internal.contains(&socket.port())
        });
        if listeners.is_empty() {
            return Ok(None);
        }
        let mut found = Ports::from_iter(listeners);
        // A starting daemon opens its ports one by one, so keep the known ports until the start timeout has passed.
        if daemon.age()? < Marks::new(&self.run_directory).start_limit() {
            found = found.union(&known.clone().without(&found));
        }
        Ok(Some(found.without(listed)))
    }

    /// The file outlasts a `stop`, because with `mode=roles` the daemon may restart while the resource is stopped.
    fn path(&self) -> PathBuf {
        Marks::new(&self.run_directory).beside("unlisted-ports")
    }
}

/// Every TCP port that may serve replication or IPC, or `None` if the configuration does not tell.
fn internal_ports(parameters: &Parameters, daemon: Option<Process>) -> Option<Vec<u16>> {
    let Parameters { flavour, installation, rules, has_ha_port, .. } = parameters;
    if installation.error.is_some() {
        return None;
    }
    // The daemon's unit may set variables that the agent does not find, so read the process's own, unless it has ended.
    let daemon = daemon.filter(|daemon| !daemon.words().is_empty());
    let (settings, variables) = match daemon {
        Some(daemon) => (installation.configuration_of(daemon).ok()?, daemon.variables().collect()),
        None => (installation.configuration.clone(), installation.variables.clone()),
    };
    let mut ports = vec![rules.ha_port, flavour.ha_port(), flavour.port()];
    ports.extend(installation.ipc_ports());
    let variable = variables.get(&flavour.ipc_variable("PORT"));
    ports.extend(variable.and_then(|port| port.parse::<u16>().ok()));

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
    use std::fs::{self, File};
    use std::net::TcpListener;
    use std::time::Duration;

    use quorate_tests::host::has_netlink;
    use quorate_tests::live::skip_unless;

    use super::*;
    use crate::flavour::Flavour;
    use crate::program::tests::Running;

    /// Reads the parameters of a daemon with these settings.
    fn configure(directory: &Path, settings: &str, set: &[(&str, &str)]) -> Parameters {
        let conf = directory.join("ncs.conf");
        fs::write(&conf, format!("<c>{settings}</c>")).unwrap();
        Parameters::of_test(Flavour::Nso, &[set, &[("conf", conf.to_str().unwrap())]].concat())
    }

    /// Records this process as the daemon. It counts as a daemon while the returned file is open.
    #[must_use]
    fn record_this_process(run_directory: &Path) -> File {
        let daemon = Process::with_id(std::process::id().try_into().unwrap()).unwrap();
        files::write_json(&run_directory.join("process"), &daemon).unwrap();
        File::create(run_directory.with_file_name("A.cdb")).unwrap()
    }

    /// The unlisted ports of a resource whose run directory is `directory/run`.
    fn resource(directory: &Path) -> Unlisted {
        Unlisted::new(&directory.join("run"), Store::at(directory.join("state")))
    }

    fn listen() -> (TcpListener, u16) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, port)
    }

    /// Listens at two ports, and returns whether each is blocked for a daemon with these settings and this parameter.
    /// `PORT` in either argument stands for the first port. A third port is listed in `northbound_ports`.
    fn closed(settings: &str, parameter: (&str, &str)) -> [bool; 2] {
        let [first, second, listed] = [(); 3].map(|()| listen());
        let expand = |text: &str| text.replace("PORT", &first.1.to_string());
        let directory = tempfile::tempdir().unwrap();
        let (value, listed_port) = (expand(parameter.1), listed.1.to_string());
        let set = [(parameter.0, &*value), ("northbound_ports", &*listed_port)];
        let parameters = configure(directory.path(), &expand(settings), &set);
        let run_directory = directory.path().join("run");
        let _database = record_this_process(&run_directory);

        let unlisted = resource(directory.path());
        unlisted.update(&parameters).unwrap();
        // As after a reboot.
        fs::remove_dir_all(&run_directory).unwrap();
        let _missing = fs::remove_file(unlisted.path());
        assert_eq!(unlisted.update(&parameters).unwrap(), None);
        [first.1, second.1].map(|port| unlisted.remembered().has(Protocol::Tcp, port))
    }

    const NONE: (&str, &str) = ("bootstrap", "n1");

    #[test]
    fn unlisted_ports_are_found_and_remembered() {
        skip_unless!(has_netlink());
        assert_eq!(closed("", NONE), [true, true]);
        assert_eq!(closed("<webui><port>PORT</port></webui>", NONE), [true, true]);
        assert_eq!(closed("", ("north_down", "true")), [true, true]);
        assert_eq!(closed("", ("northbound_ports", "PORT")), [false, true]);
        assert_eq!(closed("", ("read_only", "true")), [false, false]);
    }

    #[test]
    fn replication_and_ipc_are_never_closed() {
        skip_unless!(has_netlink());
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
        skip_unless!(has_netlink());
        let (_listener, port) = listen();
        let directory = tempfile::tempdir().unwrap();
        let run_directory = directory.path().join("run");
        let is_closed_with = |settings: &str| {
            let parameters = configure(directory.path(), settings, &[("northbound_ports", "22")]);
            resource(directory.path()).update(&parameters).unwrap();
            resource(directory.path()).remembered().has(Protocol::Tcp, port)
        };
        let _database = record_this_process(&run_directory);
        assert!(is_closed_with(""));
        fs::remove_dir_all(&run_directory).unwrap();
        assert!(!is_closed_with(&format!(
            "<ncs-ipc-address><port>{port}</port></ncs-ipc-address>"
        )));
    }

    #[test]
    fn port_is_kept_for_as_long_as_a_start_may_take() {
        skip_unless!(has_netlink());
        let _listener = listen();
        let directory = tempfile::tempdir().unwrap();
        let parameters = configure(directory.path(), "", &[("northbound_ports", "22")]);
        let unlisted = resource(directory.path());
        let _database = record_this_process(&unlisted.run_directory);
        unlisted.store.save_unlisted_ports(&"830".parse().unwrap()).unwrap();
        for (start_limit, is_kept) in [(Duration::from_hours(24), true), (Duration::ZERO, false)] {
            Marks::new(&unlisted.run_directory).set_start_limit(start_limit);
            unlisted.update(&parameters).unwrap();
            assert_eq!(unlisted.remembered().has(Protocol::Tcp, 830), is_kept);
        }
    }

    #[test]
    fn port_is_closed_although_it_cannot_be_stored() {
        skip_unless!(has_netlink());
        let (_listener, port) = listen();
        let directory = tempfile::tempdir().unwrap();
        let parameters = configure(directory.path(), "", &[("northbound_ports", "22")]);
        let unlisted = resource(directory.path());
        let _database = record_this_process(&unlisted.run_directory);
        fs::write(directory.path().join("state"), "").unwrap();
        assert!(unlisted.update(&parameters).unwrap().unwrap().has(Protocol::Tcp, port));

        fs::remove_file(directory.path().join("state")).unwrap();
        unlisted.update(&parameters).unwrap();
        assert!(unlisted.store.unlisted_ports().has(Protocol::Tcp, port));
    }

    #[test]
    fn variables_of_the_daemon_tell_its_internal_ports() {
        let directory = tempfile::tempdir().unwrap();
        let settings = "<ha><port>${HA_PORT:-4570}</port></ha>";
        let parameters = configure(directory.path(), settings, &[NONE]);
        let daemon = Running::new("ncs", &[], &[("HA_PORT", "4580"), ("NCS_IPC_PORT", "4581")]);
        let ports = internal_ports(&parameters, Some(daemon.process)).unwrap();
        assert!(ports.contains(&4580) && ports.contains(&4581), "{ports:?}");
    }

    #[test]
    fn nothing_is_added_if_the_port_of_replication_is_unknown() {
        for settings in ["<ha><port>${UNSET}</port></ha>", "<oops"] {
            assert_eq!(closed(settings, NONE), [false, false], "{settings}");
        }
    }
}
