//! The command `installation`: what the agent derives from this node's files, and from where.

use std::env;
use std::fmt::Display;
use std::path::Path;

use crate::agent::Agent;
use crate::daemon::{Daemon, Marks, left_running, token};
use crate::environment::{Environment, run_directory};
use crate::flavour::Flavour;
use crate::log::Log;
use crate::parameters::{PARAMETERS, Parameters, WrongValues};
use crate::store::Store;
use crate::{first_close, validate};

/// Returns the table, and why a start would be refused. `words` are parameters, as `NAME=VALUE`.
pub(crate) async fn inspect(
    flavour: Flavour,
    words: &[&str],
) -> Result<(String, Option<String>), String> {
    let parse = |word: &&str| match word.split_once('=') {
        Some((name, value)) if PARAMETERS.iter().any(|it| it.name == name) => {
            Ok((format!("OCF_RESKEY_{name}"), value.to_owned()))
        }
        _ => Err(format!("{word:?} is not PARAMETER=VALUE: see the command man")),
    };
    let set = words.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
    let variable = |name: &str| set.iter().rfind(|it| it.0 == name).map(|it| it.1.clone());
    let parameters =
        Parameters::read(flavour, variable, WrongValues::Refused).map_err(|it| it.reason)?;
    let is_set = |name: &str| variable(&format!("OCF_RESKEY_{name}")).is_some();
    let resource = resource(&parameters);
    let table = format!("{}resource: {resource}\n", table(&parameters, is_set));
    // This process does not have the parameter `token` in its environment.
    let needs_file = parameters.token_file.is_some() || !is_set("token");
    match token(&parameters) {
        Err(error) if needs_file => Ok((table, Some(error.to_string()))),
        _ => Ok((table, rehearse_start(parameters, &resource).await.err())),
    }
}

/// The resource whose records count: the one that has used this database, or that `close` was run for.
fn resource(parameters: &Parameters) -> String {
    let default = parameters.flavour.agent();
    let of_database = || Store::new(default).of_database(&parameters.installation.database);
    let named = env::var("OCF_RESOURCE_INSTANCE").ok().or_else(|| Some(of_database()?.resource()));
    named.or_else(first_close::any_resource).unwrap_or_else(|| default.to_owned())
}

async fn rehearse_start(mut parameters: Parameters, resource: &str) -> Result<(), String> {
    validate::start(&parameters).await.map_err(|refusal| refusal.reason)?;
    let marks = Marks::new(&run_directory(resource, |name| env::var(name).ok()));
    left_running::restore(&mut parameters, &marks);
    // The real run directory must not learn to trust the users of these parameters.
    let scratch = tempfile::tempdir().map_err(|error| error.to_string())?;
    let environment = Environment::of_command(resource, scratch.path());
    let log = Log::open(&environment);
    let mut daemon = Daemon::new(parameters, &environment, &log);
    daemon.marks = marks;
    Agent::new(environment, daemon, log).rehearse_start().await.map_err(|error| error.to_string())
}

fn table(parameters: &Parameters, is_set: impl Fn(&str) -> bool) -> String {
    let Parameters { installation: it, rules, flavour, .. } = parameters;
    let origin = |name: &str| it.origins.get(name).map_or("the default", String::as_str);
    let setting = |name: &str, path: &str| match it.configuration.has(path) {
        _ if is_set(name) => "the parameter",
        true => "the configuration",
        false => "the default",
    };
    let paths = |paths: &[_]| list(paths.iter().map(|path: &std::path::PathBuf| path.display()));
    let path = |path: Option<&Path>| list(path.map(Path::display));
    let db_dirs =
        it.database.parameter.clone().map_or_else(|| it.database.configured.clone(), |it| vec![it]);
    let endpoint = if it.origins.contains_key("unix") { "unix" } else { "addr" };
    let tick = rules.tick.map_or_else(|| "unknown".to_owned(), |tick| format!("{tick:?}"));
    let address = parameters.ha_address.as_deref().unwrap_or("that of corosync's first link");
    let rows = [
        (
            "program",
            it.program.display().to_string(),
            setting(&format!("{}_dir", flavour.command()), ""),
        ),
        ("conf", it.conf.display().to_string(), origin("conf")),
        ("user", it.user.as_deref().unwrap_or("root").to_owned(), origin("user")),
        ("work_dir", path(it.work_dir.as_deref()), origin("work_dir")),
        ("db_dir", paths(&db_dirs), setting("db_dir", "cdb/dbdir")),
        ("IPC endpoints", list(&it.endpoints), origin(endpoint)),
        ("IPC users", list(&it.users), "user, ipc_users and the installation"),
        ("access_file", path(it.access_file.as_deref()), origin("access_file")),
        ("max_files", list(it.max_files), origin("max_files")),
        ("ha_address", address.to_owned(), setting("ha_address", "ha/ip")),
        ("ha_port", rules.ha_port.to_string(), setting("ha_port", "ha/port")),
        ("tick timeout", tick, setting("", "ha/ticktimeout")),
        // Their values may be secret.
        ("variables", list(it.variables.keys()), &*paths(&it.variable_files)),
    ]
    .map(|(name, value, source)| format!("{name}: {value} (from {source})\n"));
    let loses_variables = parameters.start.is_some() && it.user.is_some() && !parameters.has_user;
    let note = "start_command runs as root and without these variables, since user is not set\n";
    rows.concat() + if loses_variables { note } else { "" }
}

fn list(values: impl IntoIterator<Item = impl Display>) -> String {
    let values: Vec<String> = values.into_iter().map(|value| value.to_string()).collect();
    if values.is_empty() { "none".to_owned() } else { values.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_value_has_its_source() {
        let directory = tempfile::tempdir().unwrap();
        let conf = directory.path().join("confd.conf");
        std::fs::write(&conf, "<c><ha><ip>192.0.2.7</ip></ha></c>").unwrap();
        let (conf, root) = (
            format!("conf={}", conf.display()),
            format!("confd_dir={}", directory.path().display()),
        );
        let (table, problem) =
            inspect(Flavour::Confd, &[&conf, &root, "addr=[::1]", "token=a secret"]).await.unwrap();
        for line in [
            "ha_address: 192.0.2.7 (from the configuration)",
            "IPC endpoints: [::1]:4565 (from the parameter)",
            "ha_port: 4569 (from the default)",
        ] {
            assert!(table.lines().any(|it| it == line), "{table}");
        }
        assert!(problem.as_ref().is_some_and(|reason| reason.contains("bin/confd")), "{problem:?}");
        assert!(inspect(Flavour::Confd, &["colour=red"]).await.unwrap_err().contains("colour"));
    }
}
