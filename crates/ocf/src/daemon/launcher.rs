//! Builds commands with the daemon's user, directory and environment.

use std::time::Duration;

use confd_ha::Endpoint;
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};
use tokio::process::Command;

use crate::error::Error;
use crate::installation::Installation;
use crate::parameters::Parameters;
use crate::{command, lookup};

const LOOKUP_LIMIT: Duration = Duration::from_secs(10);

/// Sets the variables only after root's privileges are gone: the daemon's user can edit their files.
const EXEC: &str = r#"eval "$QUORATE_EXPORTS"; unset QUORATE_EXPORTS; exec "$@""#;

/// A command that runs as root, and is told where the daemon listens.
pub(super) fn as_root(parameters: &Parameters, words: &[String], at: Option<&Endpoint>) -> Command {
    let name = |last: &str| parameters.flavour.ipc_variable(last);
    let mut command = command::new(words);
    match at {
        Some(Endpoint::Unix(path)) => _ = command.env(name("PATH"), path),
        Some(Endpoint::Tcp { host, port }) => {
            command.env(name("ADDR"), host).env(name("PORT"), port.to_string());
        }
        _ => {}
    }
    command.envs(parameters.installation.access_file.iter().map(|it| (name("ACCESS_FILE"), it)));
    command
}

/// A command that runs as the vendor's start would run it.
pub(super) async fn as_daemon(
    parameters: &Parameters,
    words: &[String],
    at: Option<&Endpoint>,
) -> Result<Command, Error> {
    let installation = &parameters.installation;
    let mut variables = installation.variables.clone();
    for name in ["PATH", "ADDR", "PORT"].iter().filter(|_| at.is_some()) {
        variables.remove(&parameters.flavour.ipc_variable(name));
    }
    let Some(user) = &installation.user else {
        let mut command = as_root(parameters, words, at);
        command.envs(variables);
        return Ok(command);
    };
    let entry = lookup::passwd_entry(user, LOOKUP_LIMIT).await.unwrap_or_default();
    let [name, _, uid, gid, _, home, ..] = entry.split(':').collect::<Vec<_>>()[..] else {
        return Err(Error::NoUser(user.clone()));
    };
    let prefix =
        ["setpriv", "--reuid", uid, "--regid", gid, "--init-groups", "sh", "-c", EXEC, "sh"];
    let mut command = as_root(parameters, &[&prefix.map(str::to_owned), words].concat(), at);
    let exports = variables.iter().filter_map(|(name, value)| {
        Some(format!("export {name}={}\n", shlex::try_quote(value).ok()?))
    });
    command.env("QUORATE_EXPORTS", exports.collect::<String>());
    command.envs([("HOME", home), ("USER", name), ("LOGNAME", name)]).current_dir("/");
    Ok(command)
}

/// Sets what the daemon inherits from this process, in place of Pacemaker's values.
pub(super) fn set_limits(installation: &Installation) {
    umask(Mode::from_raw_mode(0o022));
    let Some(wanted) = installation.max_files else { return };
    let hard = getrlimit(Resource::Nofile).maximum;
    let raised = Rlimit { current: Some(wanted), maximum: hard.map(|hard| hard.max(wanted)) };
    // A container may forbid raising the hard limit.
    let _kept = setrlimit(Resource::Nofile, raised)
        .or_else(|_| setrlimit(Resource::Nofile, Rlimit { current: hard, maximum: hard }));
}
