//! What strict durability needs, and when a resource without `durability` has it.

use std::fmt;
use std::time::Duration;

use crate::daemon::{Mark, Marks};
use crate::error::Error;
use crate::installation::Configuration;
use crate::parameters::Parameters;
use crate::process::Process;

/// What an operator has yet to provide for strict durability.
#[derive(Debug)]
pub(crate) struct Needs(Vec<String>);

impl Needs {
    /// Those that are the same on every node.
    pub(crate) fn of_parameters(parameters: &Parameters) -> Self {
        let mut needs = Self(Vec::new());
        needs.add_if(parameters.ports.is_none(), "northbound_ports");
        needs.add_if(parameters.rules.stays_open, "on_no_primary=close-north");
        needs
    }

    /// Those of the parameters, and of this node's configuration.
    pub(crate) fn of_node(parameters: &Parameters) -> Self {
        Self::of_settings(parameters, &parameters.installation.configuration)
    }

    /// Those of a daemon that runs. It has read its configuration when it started. Blocks.
    pub(crate) fn of_process(parameters: &Parameters, daemon: Process) -> Result<Self, Error> {
        let Parameters { flavour, installation, rules, has_ha_port, .. } = parameters;
        let settings = installation.configuration_of(daemon)?;
        // The agent has looked at the file just before it started a managed daemon.
        if !rules.managed && installation.has_changed_under(daemon)? {
            return Ok(Self::one("a restart of the daemon, whose file was changed or touched"));
        }
        let mut needs = Self::of_settings(parameters, &settings);
        let port = match settings.has("ha/port") {
            true => settings.get("ha/port").and_then(|port| port.parse().ok()),
            false => (!has_ha_port).then(|| flavour.ha_port()),
        };
        let other = port.filter(|port| *port != rules.ha_port);
        needs.0.extend(other.map(|port| format!("ha_port={port}")));
        Ok(needs)
    }

    fn of_settings(parameters: &Parameters, settings: &Configuration) -> Self {
        let Parameters { rules, has_ha_port, .. } = parameters;
        let mut needs = Self::of_parameters(parameters);
        let tick = match rules.managed {
            true => "a tick timeout of PT0S",
            false => "a daemon that is restarted with a tick timeout of PT0S",
        };
        needs.add_if(settings.tick() != Some(Duration::ZERO), tick);
        needs.add_if(settings.is_asynchronous(), "synchronous replication");
        needs.add_if(settings.volatile_by().is_some(), "a persistent running datastore");
        needs.add_if(settings.is_unknown("ha/port") && !has_ha_port, "ha_port");
        for setting in ["cdb/replication", "cdb/persistent", "datastores/startup/enabled"] {
            needs.add_if(settings.is_unknown(setting), format!("one known value of {setting}"));
        }
        needs
    }

    /// For a need that only an attempt shows.
    pub(crate) fn one(need: impl Into<String>) -> Self {
        Self(vec![need.into()])
    }

    fn add_if(&mut self, is_missing: bool, need: impl Into<String>) {
        self.0.extend(is_missing.then(|| need.into()));
    }

    pub(crate) fn are_met(&self) -> bool {
        self.0.is_empty()
    }

    /// Why a start is refused, with both ways out.
    pub(crate) fn refusal(&self) -> Option<String> {
        (!self.are_met()).then(|| {
            format!("strict durability needs {self}: provide that, or set durability=normal")
        })
    }
}

impl fmt::Display for Needs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(" and "))
    }
}

/// Leaves a running resource the durability that it has begun with.
///
/// That is normal if the agent has adopted a primary that does not meet the [`Needs`]. Strict rules
/// would not protect such a daemon, whose ticks may be on.
pub(crate) fn keep(parameters: &mut Parameters, marks: &Marks) {
    if !parameters.has_durability && marks.has(Mark::Active) {
        parameters.rules.strict = marks.has(Mark::Strict);
    }
}

/// What to do about a resource that has [kept](keep) normal durability, which nobody has chosen.
pub(crate) fn warning(parameters: &Parameters) -> Option<String> {
    if parameters.rules.strict || parameters.has_durability {
        return None;
    }
    let needs = Needs::of_node(parameters);
    Some(if needs.are_met() {
        "durability is normal until the next start, and then strict: restart the resource, or set \
         durability=normal"
            .to_owned()
    } else {
        format!(
            "the next start will fail: set durability=normal, or stop the resource and give strict \
             durability {needs}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flavour::Flavour;

    /// The parameters of an action that finds these marks.
    fn kept(set: &[(&str, &str)], found: &[Mark]) -> Parameters {
        let directory = tempfile::tempdir().unwrap();
        let marks = Marks::new(directory.path());
        found.iter().for_each(|mark| marks.set(*mark).unwrap());
        let mut parameters = Parameters::of_test(Flavour::Confd, set);
        keep(&mut parameters, &marks);
        parameters
    }

    #[test]
    fn default_is_strict_unless_the_resource_has_begun_without_it() {
        for found in [&[][..], &[Mark::Active, Mark::Strict]] {
            let parameters = kept(&[], found);
            assert_eq!((parameters.rules.strict, warning(&parameters)), (true, None), "{found:?}");
        }
        let parameters = kept(&[], &[Mark::Active]);
        assert!(!parameters.rules.strict);
        let warning = warning(&parameters).unwrap();
        for part in ["next start", "durability=normal", "northbound_ports", "PT0S"] {
            assert!(warning.contains(part), "{warning}");
        }
    }

    #[test]
    fn explicit_durability_holds_whatever_the_marks_say() {
        for (durability, found) in
            [("strict", &[Mark::Active][..]), ("normal", &[Mark::Active, Mark::Strict])]
        {
            let parameters = kept(&[("durability", durability), ("northbound_ports", "22")], found);
            assert_eq!(parameters.rules.strict, durability == "strict");
            assert_eq!(warning(&parameters), None);
        }
    }
}
