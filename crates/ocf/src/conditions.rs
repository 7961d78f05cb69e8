//! What the agent needs of the daemon that runs. Its files may tell something else.

use serde::{Deserialize, Serialize};

use crate::daemon::Marks;
use crate::durability::Needs;
use crate::error::Error;
use crate::parameters::Parameters;
use crate::process::Process;
use crate::{files, first_close, program};

/// The file with the last [`Checked`]. With `mode=roles`, the daemon outlasts a stop.
const CHECKED: &str = "checked-daemon";

/// A daemon that has what strict durability needs, whatever becomes of its files.
#[derive(Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Checked {
    /// Several if it is one of the daemons behind a proxy.
    processes: Vec<Process>,
    ha_port: u16,
}

/// Fails unless the daemon behind this listener is known to meet the conditions. Blocks.
pub(crate) fn check(
    parameters: &Parameters,
    marks: &Marks,
    listener: Option<Process>,
) -> Result<(), Error> {
    let Parameters { installation, ports, north_down, rules, .. } = parameters;
    let has_only_firewall = ports.is_some() && north_down.is_none() && !rules.read_only;
    let processes = program::daemons(listener, parameters.flavour)?;
    if rules.strict || has_only_firewall {
        if processes.is_empty() {
            return Err(Error::HiddenDaemon);
        }
        if !processes.iter().copied().all(Process::shares_network) {
            return Err(Error::ForeignNetwork);
        }
    }
    // With `north_down`, the unit may run that command instead.
    let needs_close =
        !rules.managed && ports.is_some() && north_down.is_none() && !rules.stays_open;
    let is_own =
        |process: &Process| Some(*process) == listener || !installation.is_foreign(*process);
    if needs_close && !first_close::precedes(marks, processes.iter().copied().filter(is_own)) {
        return Err(Error::NotClosed);
    }
    if rules.strict { check_strict(parameters, marks, processes) } else { Ok(()) }
}

fn check_strict(
    parameters: &Parameters,
    marks: &Marks,
    processes: Vec<Process>,
) -> Result<(), Error> {
    let found = Checked { processes, ha_port: parameters.rules.ha_port };
    let record = marks.beside(CHECKED);
    if files::read_json(&record).as_ref() == Some(&found) {
        return Ok(());
    }
    for daemon in &found.processes {
        if let Some(refusal) = Needs::of_process(parameters, *daemon)?.refusal() {
            return Err(Error::Installation(refusal));
        }
    }
    let _checked_again = files::write_json(&record, &found);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;
    use std::path::PathBuf;
    use std::thread::sleep;
    use std::time::Duration;

    use tempfile::TempDir;

    use super::*;
    use crate::flavour::Flavour;
    use crate::program::tests::Running;

    const STRICT: &str = "<ha><tick-timeout>PT0S</tick-timeout></ha>";

    /// An NSO that a service manager starts.
    struct Service(TempDir);

    impl Service {
        fn new(settings: &str) -> Self {
            let service = Self(tempfile::tempdir().unwrap());
            service.write("ncs.conf", settings);
            service
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        fn write(&self, name: &str, settings: &str) {
            let text = format!("<ncs-config>{settings}</ncs-config>");
            files::replace(&self.path(name), text.as_bytes(), 0o644).unwrap();
        }

        /// Returns once the kernel's clock tells a change from the start.
        fn start(&self, conf: &str, variables: &[(&str, &str)]) -> Running {
            let conf = self.path(conf);
            let daemon = Running::new("ncs.smp", &["-conffile", conf.to_str().unwrap()], variables);
            sleep(Duration::from_millis(50));
            daemon
        }

        fn refusal(&self, daemon: &Running) -> Option<String> {
            let conf = self.path("ncs.conf");
            let conf = ("conf", conf.to_str().unwrap());
            let set = [conf, ("mode", "roles"), ("northbound_ports", "830")];
            let parameters = Parameters::of_test(Flavour::Nso, &set);
            assert_eq!(Needs::of_node(&parameters).refusal(), None, "the file looks right");
            let marks = Marks::new(&self.path("quorate-app"));
            files::write_json(&marks.beside(first_close::RECORD), &[(); 0]).unwrap();
            check(&parameters, &marks, Some(daemon.process)).err().map(|error| error.to_string())
        }

        #[track_caller]
        fn assert_needs(&self, daemon: &Running, need: &str) {
            let refusal = self.refusal(daemon).unwrap();
            assert!(refusal.contains(need) && refusal.len() <= 128, "{refusal}");
        }
    }

    #[test]
    fn released_record_of_a_checked_daemon_opens_whole() {
        let record = crate::released::released("35588e6d", "beside/checked-daemon");
        let checked: Checked = serde_json::from_str(&record).unwrap();
        assert_eq!((checked.processes.len(), checked.ha_port), (1, 4570));
        assert_eq!(serde_json::to_string(&checked).unwrap(), record);
    }

    #[test]
    fn daemon_that_predates_a_change_needs_a_restart() {
        let changes: [fn(&Service); _] = [
            |service| service.write("ncs.conf", STRICT),
            |service| service.write("ncs.conf.d/a.conf", STRICT),
            |service| fs::remove_file(service.path("ncs.conf.d/a.conf")).unwrap(),
            |service| fs::rename(service.path("older"), service.path("ncs.conf")).unwrap(),
            |service| {
                fs::remove_file(service.path("ncs.conf")).unwrap();
                symlink("older", service.path("ncs.conf")).unwrap();
            },
        ];
        for change in changes {
            let service = Service::new(STRICT);
            service.write("older", STRICT);
            service.write("ncs.conf.d/a.conf", "");
            let daemon = service.start("ncs.conf", &[]);
            change(&service);
            service.assert_needs(&daemon, "a restart of the daemon");
            assert_eq!(service.refusal(&service.start("ncs.conf", &[])), None);
        }
    }

    #[test]
    fn checked_daemon_outlasts_an_edit_unless_that_changes_the_ha_port() {
        let service = Service::new(STRICT);
        let daemon = service.start("ncs.conf", &[]);
        assert_eq!(service.refusal(&daemon), None);
        service.write("ncs.conf", &format!("{STRICT}<logs/>"));
        assert_eq!(service.refusal(&daemon), None);
        service.write("ncs.conf", &format!("{STRICT}<ha><port>4580</port></ha>"));
        service.assert_needs(&daemon, "a restart of the daemon");
    }

    #[test]
    fn variables_of_the_daemon_count_for_each_setting() {
        let service = Service::new(
            "<ha><tick-timeout>${TICK:-PT0S}</tick-timeout><port>${HA_PORT:-4570}</port></ha>
            <cdb><replication>${COPY:-sync}</replication><persistent>${KEEP:-true}</persistent></cdb>
            <datastores><startup><enabled>${STARTUP:-false}</enabled></startup></datastores>",
        );
        for (variable, need) in [
            (("TICK", "PT5S"), "PT0S"),
            (("HA_PORT", "4580"), "ha_port=4580"),
            (("COPY", "async"), "synchronous replication"),
            (("KEEP", "false"), "persistent"),
            (("STARTUP", "true"), "persistent"),
        ] {
            service.assert_needs(&service.start("ncs.conf", &[variable]), need);
        }
        assert_eq!(service.refusal(&service.start("ncs.conf", &[])), None);
    }

    #[test]
    fn file_that_the_daemon_was_given_counts() {
        let service = Service::new(STRICT);
        service.write("other.conf", "<ha><enabled>true</enabled></ha>");
        service.assert_needs(&service.start("other.conf", &[]), "PT0S");
    }
}
