//! The environment variables of ConfD's and NSO's tools.

use std::ffi::OsString;
use std::path::PathBuf;

use quorate_codec::confd_ha::{CONFD_PORT, NSO_PORT};

use crate::Endpoint;
use crate::error::Error;

/// The daemon, as the environment describes it.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Environment {
    /// `None` if no variable names an address.
    pub(crate) endpoint: Option<Endpoint>,
    /// Whether the variables are those of NSO.
    pub(crate) nso: bool,
    pub(crate) access_file: Option<PathBuf>,
}

impl Environment {
    /// Reads the variables through `var`. Those of ConfD come first.
    pub(crate) fn read(var: impl Fn(&str) -> Option<OsString>) -> Result<Self, Error> {
        let set = |name: &str| var(name).filter(|value| !value.is_empty());
        let (confd_file, nso_file) = (set("CONFD_IPC_ACCESS_FILE"), set("NCS_IPC_ACCESS_FILE"));
        let (endpoint, nso) = if has_confd_address(&var) {
            (Some(tcp(&set, "CONFD_IPC_ADDR", "CONFD_IPC_PORT", CONFD_PORT)?), false)
        } else {
            let endpoint = Self::read_nso(&var)?.endpoint;
            let nso = endpoint.is_some() || (confd_file.is_none() && nso_file.is_some());
            (endpoint, nso)
        };
        let access_file = confd_file.or(nso_file);
        Ok(Self { endpoint, nso, access_file: access_file.map(PathBuf::from) })
    }

    /// Reads the variables for a daemon that is known to be NSO. Its Unix socket comes first.
    pub(crate) fn read_nso(var: impl Fn(&str) -> Option<OsString>) -> Result<Self, Error> {
        let set = |name: &str| var(name).filter(|value| !value.is_empty());
        let endpoint = if let Some(path) = set("NCS_IPC_PATH") {
            Some(Endpoint::Unix(path.into()))
        } else if set("NCS_IPC_ADDR").or_else(|| set("NCS_IPC_PORT")).is_some() {
            Some(tcp(&set, "NCS_IPC_ADDR", "NCS_IPC_PORT", NSO_PORT)?)
        } else {
            None
        };
        let access_file = set("NCS_IPC_ACCESS_FILE").or_else(|| set("CONFD_IPC_ACCESS_FILE"));
        Ok(Self { endpoint, nso: true, access_file: access_file.map(PathBuf::from) })
    }
}

/// Returns whether one of ConfD's address variables is set.
pub(crate) fn has_confd_address(var: impl Fn(&str) -> Option<OsString>) -> bool {
    ["CONFD_IPC_ADDR", "CONFD_IPC_PORT"].into_iter().filter_map(var).any(|value| !value.is_empty())
}

fn tcp(
    set: &impl Fn(&str) -> Option<OsString>,
    addr: &str,
    port: &str,
    default: u16,
) -> Result<Endpoint, Error> {
    let invalid =
        |name: &str| Error::invalid(format!("the environment variable {name} is not valid"));
    let host = match set(addr) {
        Some(host) => host.into_string().map_err(|_| invalid(addr))?,
        None => "127.0.0.1".into(),
    };
    let port = match set(port) {
        Some(number) => {
            let number = number.to_str().and_then(|number| number.parse().ok());
            number.ok_or_else(|| invalid(port))?
        }
        None => default,
    };
    Ok(Endpoint::Tcp { host, port })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lookup<'a>(vars: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<OsString> + 'a {
        |name| vars.iter().find(|(var, _)| *var == name).map(|(_, value)| (*value).into())
    }

    fn read(vars: &[(&str, &str)]) -> Result<Environment, Error> {
        Environment::read(lookup(vars))
    }

    #[test]
    fn which_variable_wins() {
        for (vars, endpoint, nso) in [
            (&[][..], "", false),
            (&[("CONFD_IPC_PORT", "1")], "127.0.0.1:1", false),
            (&[("CONFD_IPC_ADDR", "::1")], "[::1]:4565", false),
            (&[("NCS_IPC_ADDR", "10.0.0.1")], "10.0.0.1:4569", true),
            (&[("NCS_IPC_PATH", "/tmp/nso"), ("NCS_IPC_PORT", "1")], "/tmp/nso", true),
            (&[("NCS_IPC_PATH", "/tmp/nso"), ("CONFD_IPC_PORT", "1")], "127.0.0.1:1", false),
            (&[("CONFD_IPC_PORT", "")], "", false),
        ] {
            let environment = read(vars).unwrap();
            assert_eq!(
                environment.endpoint.map(|named| named.to_string()).unwrap_or_default(),
                endpoint
            );
            assert_eq!((environment.nso, environment.access_file), (nso, None));
        }
    }

    #[test]
    fn confds_access_file_comes_first() {
        let file = |vars: &[_]| read(vars).unwrap().access_file.unwrap();
        let ncs = ("NCS_IPC_ACCESS_FILE", "/n");
        assert_eq!(file(&[ncs]), PathBuf::from("/n"));
        assert_eq!(file(&[ncs, ("CONFD_IPC_ACCESS_FILE", "/c")]), PathBuf::from("/c"));
    }

    #[test]
    fn an_access_file_shows_the_product_where_no_address_does() {
        let ncs = ("NCS_IPC_ACCESS_FILE", "/n");
        let is_nso = |vars: &[_]| read(vars).unwrap().nso;
        assert!(is_nso(&[ncs]));
        assert!(!is_nso(&[ncs, ("CONFD_IPC_ACCESS_FILE", "/c")]));
        assert!(!is_nso(&[ncs, ("CONFD_IPC_PORT", "1")]));
    }

    #[test]
    fn nso_follows_only_its_own_address() {
        for (vars, expected) in [
            (&[][..], None),
            (&[("NCS_IPC_PATH", ""), ("NCS_IPC_PORT", "")], None),
            (&[("CONFD_IPC_PORT", "1")], None),
            (&[("CONFD_IPC_PORT", "x"), ("NCS_IPC_PORT", "2")], Some("127.0.0.1:2")),
            (&[("NCS_IPC_ADDR", "10.0.0.1")], Some("10.0.0.1:4569")),
            (&[("NCS_IPC_PATH", "/run/nso"), ("NCS_IPC_PORT", "x")], Some("/run/nso")),
        ] {
            let endpoint = Environment::read_nso(lookup(vars)).unwrap().endpoint;
            assert_eq!(endpoint.map(|found| found.to_string()).as_deref(), expected, "{vars:?}");
        }
    }

    #[test]
    fn nso_prefers_its_own_access_file() {
        let file = |vars: &[_]| Environment::read_nso(lookup(vars)).unwrap().access_file.unwrap();
        let confd = ("CONFD_IPC_ACCESS_FILE", "/c");
        assert_eq!(file(&[confd]), PathBuf::from("/c"));
        assert_eq!(file(&[confd, ("NCS_IPC_ACCESS_FILE", "/n")]), PathBuf::from("/n"));
    }

    #[test]
    fn a_port_that_is_none_is_named() {
        let error = read(&[("CONFD_IPC_PORT", "x")]).unwrap_err();
        assert!(error.to_string().contains("CONFD_IPC_PORT"), "{error}");
    }
}
