//! Settings that an operator should fix although the daemon runs. A monitor reports them.

use crate::daemon::token;
use crate::environment::Environment;
use crate::pacemaker::fencing_disabled_by;
use crate::parameters::Parameters;
use crate::store::Store;

/// The first thing that is wrong with this node's settings.
pub(crate) fn remark(
    environment: &Environment,
    parameters: &Parameters,
    store: &Store,
) -> Option<String> {
    if let Err(error) = token(parameters) {
        return Some(error.to_string());
    }
    let problem = if !environment.is_notified {
        "the primary is not notified of fenced nodes: set notify=true for the clone"
    } else if !parameters.rules.volatile && !store.locates(&parameters.installation.database) {
        "the database directory is not found, so a blank database could be promoted: set db_dir"
    } else if parameters.start.iter().flatten().any(|word| word == "--heart") {
        "start_command has --heart, which restarts a daemon that the agent has killed"
    } else {
        return never_reopened(parameters).or_else(|| enabled_unit(parameters));
    };
    Some(problem.to_owned())
}

/// The first thing that is wrong on all nodes alike. Only the primary reports it: Pacemaker keeps a
/// node's first reason, and the secondaries need theirs for lost redundancy.
pub(crate) async fn cluster_remark(parameters: &Parameters) -> Option<String> {
    let settings = &parameters.installation.configuration;
    if settings.is_asynchronous() {
        return Some(
            "cdb/replication is async: a failover can lose acknowledged writes".to_owned(),
        );
    }
    if let Some(setting) = settings.volatile_by() {
        return Some(format!("because of {setting}, a node is outdated after every restart"));
    }
    no_fencing().await
}

pub(crate) fn never_reopened(parameters: &Parameters) -> Option<String> {
    (parameters.north_down.is_some() && parameters.north_up.is_none())
        .then(|| "north_down is set without north_up: a closed node would never open".to_owned())
}

pub(crate) fn enabled_unit(parameters: &Parameters) -> Option<String> {
    let unit = parameters.flavour.command();
    let mut targets = std::fs::read_dir("/etc/systemd/system").ok()?.flatten();
    let is_wanted = targets.any(|it| it.path().join(format!("{unit}.service")).is_symlink());
    (is_wanted && parameters.rules.managed)
        .then(|| format!("systemd starts {unit} too: systemctl disable {unit}, or set mode=roles"))
}

pub(crate) async fn no_fencing() -> Option<String> {
    let property = fencing_disabled_by().await?;
    Some(format!("{property} is false: without fencing, data can be lost"))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::flavour::Flavour;
    use crate::parameters::WrongValues;

    /// A monitor with these settings beside those that are right.
    fn monitor(set: &[(&str, &str)]) -> Option<String> {
        let directory = tempfile::tempdir().unwrap();
        let token = directory.path().join("token");
        fs::write(&token, "a secret").unwrap();
        fs::set_permissions(&token, Permissions::from_mode(0o600)).unwrap();
        let right = [
            ("OCF_RESOURCE_INSTANCE", "app"),
            ("OCF_RESKEY_db_dir", directory.path().to_str().unwrap()),
            ("OCF_RESKEY_CRM_meta_timeout", "20000"),
            ("OCF_RESKEY_token_file", token.to_str().unwrap()),
        ];
        let variable = |name: &str| {
            let found = set.iter().chain(&right).find(|(other, _)| *other == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let parameters = Parameters::read(Flavour::Confd, variable, WrongValues::Refused).unwrap();
        remark(&Environment::read(variable).unwrap(), &parameters, &Store::new("app"))
    }

    #[test]
    fn what_has_to_be_fixed_is_named() {
        assert_eq!(monitor(&[]), None);
        for (name, value, problem) in [
            ("OCF_RESKEY_token_file", "/etc/missing", "/etc/missing"),
            ("OCF_RESKEY_CRM_meta_notify", "false", "notify=true"),
            ("OCF_RESKEY_CRM_meta_clone_max", "3", "notify=true"),
            ("OCF_RESKEY_north_down", "true", "north_up"),
            ("OCF_RESKEY_db_dir", "/nope", "db_dir"),
            ("OCF_RESKEY_start_command", "ncs --heart", "--heart"),
        ] {
            let remark = monitor(&[(name, value)]).unwrap();
            assert!(remark.contains(problem), "{remark}");
        }
    }
}
