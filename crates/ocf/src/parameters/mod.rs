//! The parameters of the resource, as Pacemaker passes them.

mod given;
mod table;

use std::fmt::Display;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

pub(crate) use self::given::{Change, Given};
pub(crate) use self::table::{Content, Definition, PARAMETERS};
use crate::durability::Needs;
use crate::environment::boolean;
use crate::firewall::Ports;
use crate::flavour::Flavour;
use crate::installation::{ANY_USER, Installation};
use crate::outcome::{Code, Outcome};

/// What the operator has set, with defaults for the rest.
#[derive(Clone, Debug)]
pub(crate) struct Parameters {
    pub(crate) flavour: Flavour,
    pub(crate) given: Given,
    pub(crate) installation: Installation,
    /// Replacements for the vendor's commands.
    pub(crate) start: Option<Words>,
    pub(crate) phase1: Option<Words>,
    pub(crate) phase2: Option<Words>,
    pub(crate) stop: Option<Words>,
    pub(crate) after_phase0: Option<Words>,
    pub(crate) after_phase1: Option<Words>,
    /// `user` is set, and so applies to the replacements too.
    pub(crate) has_user: bool,
    /// `addr` or `unix` is set.
    pub(crate) has_endpoint: bool,
    /// `ipc_users` is `any`.
    pub(crate) trusts_any_listener: bool,
    /// `ha_port` is set.
    pub(crate) has_ha_port: bool,
    /// `durability` is set.
    pub(crate) has_durability: bool,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) ha_address: Option<String>,
    pub(crate) order_timeout: Duration,
    pub(crate) ports: Option<Ports>,
    /// If it blocks only input, a waiting commit is still acknowledged to its client later.
    pub(crate) north_down: Option<Words>,
    pub(crate) north_up: Option<Words>,
    pub(crate) rules: Rules,
}

/// The settings that the supervisor's policy depends on.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    /// The agent starts and stops the daemon.
    pub(crate) managed: bool,
    pub(crate) strict: bool,
    pub(crate) gate: Gate,
    pub(crate) read_only: bool,
    /// The daemon loses its running datastore when it restarts.
    pub(crate) volatile: bool,
    /// `on_no_primary=ignore`: only a demotion closes the node.
    pub(crate) stays_open: bool,
    pub(crate) demotes_by_restart: bool,
    pub(crate) join_wait: Duration,
    pub(crate) min_in_sync: usize,
    pub(crate) min_in_sync_closes: bool,
    pub(crate) bootstrap: Option<String>,
    pub(crate) fast_fail: bool,
    /// The daemon's tick timeout, if it is known.
    pub(crate) tick: Option<Duration>,
    pub(crate) ha_port: u16,
}

/// How northbound access is closed.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Gate {
    /// By firewall rules, a hook or read-only mode, which takes milliseconds.
    #[default]
    Firewall,
    /// By suspending or restarting the daemon.
    Process,
    None,
}

/// What is done about invalid values.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum WrongValues {
    Refused,
    /// They count as not set.
    Ignored,
}

/// A command and its arguments.
pub(crate) type Words = Vec<String>;

impl Parameters {
    /// Reads the environment of an action, and the installation that it names.
    ///
    /// # Errors
    ///
    /// If a value is wrong, which it is on every node.
    pub(crate) fn read(
        flavour: Flavour,
        variable: impl Fn(&str) -> Option<String>,
        wrong_values: WrongValues,
    ) -> Result<Self, Outcome> {
        let values = Values { flavour, variable, wrong_values };
        let installation =
            Installation::read(flavour, &values.directory(), |name| values.text(name));
        values.parse::<u64>("max_files")?;

        let managed = values.choice("mode")? == "managed";
        let (ports, north_down) =
            (values.parse::<Ports>("northbound_ports")?, values.words("north_down"));
        let read_only = values.flag("read_only")?;
        let gate = match managed {
            _ if ports.is_some() || north_down.is_some() || read_only => Gate::Firewall,
            true => Gate::Process,
            false => Gate::None,
        };
        let demotes_by_restart = match values.choice("demote")?.as_str() {
            "auto" => gate == Gate::Process,
            choice => managed && choice == "restart",
        };
        let configured_port =
            installation.configuration.get("ha/port").and_then(|it| it.parse().ok());
        let ha_port = values.parse("ha_port")?;
        let listens_on = installation.configuration.get("ha/ip").and_then(|it| it.parse().ok());
        let listens_on = listens_on.filter(|ip: &IpAddr| !ip.is_unspecified());
        let rules = Rules {
            managed,
            strict: values.choice("durability")? == "strict",
            gate,
            read_only,
            volatile: installation.configuration.volatile_by().is_some(),
            stays_open: values.choice("on_no_primary")? == "ignore",
            demotes_by_restart,
            join_wait: values.time("join_wait")?,
            min_in_sync: values.parse("min_in_sync")?.unwrap_or(0),
            min_in_sync_closes: values.choice("min_in_sync_action")? == "close-north",
            bootstrap: values.text("bootstrap"),
            fast_fail: values.flag("fast_fail")?,
            tick: installation.configuration.tick(),
            ha_port: ha_port.or(configured_port).unwrap_or_else(|| flavour.ha_port()),
        };
        let parameters = Self {
            flavour,
            given: Given::new(|name| values.explicit(name)),
            installation,
            start: values.words("start_command"),
            phase1: values.words("phase1_command"),
            phase2: values.words("phase2_command"),
            stop: values.words("stop_command"),
            after_phase0: values.words("after_phase0"),
            after_phase1: values.words("after_phase1"),
            has_user: values.text("user").is_some(),
            has_endpoint: values.text("addr").is_some() || values.text("unix").is_some(),
            trusts_any_listener: values.text("ipc_users").is_some_and(|list| list == ANY_USER),
            has_ha_port: ha_port.is_some(),
            has_durability: values.explicit("durability").is_some(),
            token_file: values.text("token_file").map(PathBuf::from),
            ha_address: values.text("ha_address").or_else(|| Some(listens_on?.to_string())),
            order_timeout: values.time("order_timeout")?,
            ports,
            north_down,
            north_up: values.words("north_up"),
            rules,
        };
        match parameters.contradiction() {
            Some(outcome) if wrong_values == WrongValues::Refused => Err(outcome),
            _ => Ok(parameters),
        }
    }

    /// Reads only the [users](Installation::read_users) of the installation.
    pub(crate) fn read_users(
        flavour: Flavour,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Vec<String> {
        let values = Values { flavour, variable, wrong_values: WrongValues::Ignored };
        Installation::read_users(flavour, &values.directory(), |name| values.text(name))
    }

    #[cfg(test)]
    pub(crate) fn of_test(flavour: Flavour, set: &[(&str, &str)]) -> Self {
        Self::read(flavour, tests::variables(set), WrongValues::Refused).unwrap()
    }

    /// Pacemaker stops the resource on all nodes if an action returns this. So the default of
    /// `durability`, which a resource may predate, is checked only at a start.
    fn contradiction(&self) -> Option<Outcome> {
        let rules = &self.rules;
        if rules.gate == Gate::None && !rules.stays_open {
            let problem =
                "is roles: set north_down or northbound_ports, or on_no_primary to ignore";
            Some(wrong("mode", problem))
        } else if rules.min_in_sync_closes && rules.gate != Gate::Firewall {
            Some(wrong("min_in_sync_action", "is close-north: set north_down or northbound_ports"))
        } else if rules.strict && self.has_durability {
            Needs::of_parameters(self).refusal().map(|reason| Code::Configured.because(reason))
        } else {
            None
        }
    }
}

/// The values of the environment, and the defaults of the table.
struct Values<F> {
    flavour: Flavour,
    variable: F,
    wrong_values: WrongValues,
}

impl<F: Fn(&str) -> Option<String>> Values<F> {
    fn explicit(&self, name: &str) -> Option<String> {
        (self.variable)(&format!("OCF_RESKEY_{name}")).filter(|value| !value.is_empty())
    }

    fn text(&self, name: &str) -> Option<String> {
        self.explicit(name).or_else(|| {
            let default = definition(name).default(self.flavour);
            (!default.is_empty()).then(|| default.to_owned())
        })
    }

    /// Where the daemon is installed.
    fn directory(&self) -> PathBuf {
        let name = format!("{}_dir", self.flavour.command());
        let directory = self.text(&name).or_else(|| (self.variable)(&name.to_uppercase()));
        PathBuf::from(directory.unwrap_or_else(|| self.flavour.directory().to_owned()))
    }

    /// Splits as a shell does. Without matching quotes, only blanks are special.
    fn words(&self, name: &str) -> Option<Words> {
        let text = self.text(name)?;
        let quoted = shlex::split(&text).filter(|_| text.contains(['"', '\'']));
        let words = quoted.unwrap_or_else(|| text.split_whitespace().map(str::to_owned).collect());
        (!words.is_empty()).then_some(words)
    }

    fn value<T, E: Display>(
        &self,
        name: &str,
        read: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, Outcome> {
        let text = self.text(name).unwrap_or_default();
        let value = match read(text.trim()) {
            Err(_) if self.wrong_values == WrongValues::Ignored => {
                read(definition(name).default(self.flavour))
            }
            value => value,
        };
        value.map_err(|problem| wrong(name, format_args!("is {text:?}: {problem}")))
    }

    fn parse<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Outcome> {
        self.value(name, |text| (!text.is_empty()).then(|| text.parse()).transpose())
    }

    fn choice(&self, name: &str) -> Result<String, Outcome> {
        let choices = definition(name).content.options();
        self.value(name, |text| match choices.contains(&text) {
            true => Ok(text.to_owned()),
            false => Err(format!("not {}", choices.join(" or "))),
        })
    }

    fn flag(&self, name: &str) -> Result<bool, Outcome> {
        self.value(name, |text| boolean(text).ok_or("not true or false"))
    }

    fn time(&self, name: &str) -> Result<Duration, Outcome> {
        self.value(name, quorate_support::duration::parse)
    }
}

fn definition(name: &str) -> &'static Definition {
    let found = PARAMETERS.iter().find(|parameter| parameter.name == name);
    found.expect("every parameter that is read is in the table")
}

fn wrong(name: &str, problem: impl Display) -> Outcome {
    Code::Configured.because(format_args!("the parameter {name} {problem}"))
}

#[cfg(test)]
mod tests {
    use confd_ha::Endpoint;

    use super::*;

    fn read(set: &[(&str, &str)]) -> Result<Parameters, Outcome> {
        Parameters::read(Flavour::Confd, variables(set), WrongValues::Refused)
    }

    /// The environment in which Pacemaker passes these parameters.
    pub(super) fn variables(set: &[(&str, &str)]) -> impl Fn(&str) -> Option<String> {
        move |name| {
            let name = name.strip_prefix("OCF_RESKEY_")?;
            set.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned())
        }
    }

    #[test]
    fn all_have_defaults() {
        let parameters = read(&[]).unwrap();
        let Parameters { installation, rules, .. } = &parameters;
        assert_eq!(installation.endpoints, [Endpoint::localhost(4565)]);
        assert_eq!(installation.program.to_str(), Some("/opt/confd/bin/confd"));
        assert_eq!(
            installation.start_options(Flavour::Confd),
            ["--start-phase0", "-c", "/opt/confd/etc/confd/confd.conf"]
        );
        assert!(rules.strict && rules.managed && rules.demotes_by_restart && rules.fast_fail);
        assert!(!read(&[("northbound_ports", "2022")]).unwrap().rules.demotes_by_restart);
        assert_eq!(parameters.rules.join_wait, Duration::from_secs(5));
    }

    #[test]
    fn a_wrong_value_is_named() {
        for (name, value, problem) in [
            ("mode", "both", "not managed or roles"),
            ("mode", "roles", "set north_down"),
            ("order_timeout", "soon", "soon"),
            ("min_in_sync", "-1", "invalid digit"),
            ("min_in_sync_action", "close-north", "set north_down"),
            ("fast_fail", "maybe", "not true or false"),
            ("durability", "strict", "northbound_ports"),
            ("northbound_ports", "22; flush ruleset", "22;"),
        ] {
            let outcome = read(&[(name, value)]).unwrap_err();
            assert_eq!(outcome.code, Code::Configured);
            assert!(outcome.reason.contains(name) && outcome.reason.contains(problem), "{outcome}");
        }
    }

    #[test]
    fn a_wrong_value_takes_no_right_one_with_it() {
        let set = [("mode", "roles"), ("order_timeout", "5sek"), ("min_in_sync", "-1")];
        let parameters =
            Parameters::read(Flavour::Confd, variables(&set), WrongValues::Ignored).unwrap();
        assert!(!parameters.rules.managed);
        assert_eq!(parameters.order_timeout, Duration::from_secs(5));
    }

    #[test]
    fn booleans_and_commands_have_their_usual_spellings() {
        for (text, value) in [("yes", true), ("True", true), ("1", true), ("off", false)] {
            assert_eq!(read(&[("fast_fail", text)]).unwrap().rules.fast_fail, value);
        }
        let words = |text| read(&[("north_up", text)]).unwrap().north_up.unwrap();
        assert_eq!(words("sh -c 'a b'"), ["sh", "-c", "a b"]);
        assert_eq!(words(r"say #1 a\b"), ["say", "#1", r"a\b"]);
    }

    #[test]
    fn times_have_units() {
        let time = |text| Some(read(&[("order_timeout", text)]).ok()?.order_timeout);
        for (text, milliseconds) in [("500ms", 500), ("5", 5000), ("5s", 5000), ("2 min", 120_000)]
        {
            assert_eq!(time(text), Some(Duration::from_millis(milliseconds)), "{text}");
        }
        assert_eq!(time("s"), None);
        assert_eq!(time("5 days"), None);
    }
}
