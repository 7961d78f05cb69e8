//! Runs the vendor's programs and the operator's commands, with the daemon's user, directory and environment.

use std::time::Duration;

use confd_ha::Endpoint;
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};
use tokio::process::Command;

use super::Daemon;
use crate::error::Error;
use crate::flavour::Flavour;
use crate::installation::Installation;
use crate::parameters::{Parameters, Words};
use crate::{command, lookup};

const LOOKUP_LIMIT: Duration = Duration::from_secs(10);

/// Sets the daemon's variables only after root's privileges are dropped: the daemon's user can edit the files that the
/// variables come from.
const EXEC: &str = r#"eval "$QUORATE_EXPORTS"; unset QUORATE_EXPORTS; exec "$@""#;

/// Runs the vendor's command with `option` against the running daemon, or runs `custom` in its place.
pub(super) async fn control(
    daemon: &Daemon,
    custom: Option<&Words>,
    option: &str,
    limit: Duration,
) -> Result<String, Error> {
    let endpoint = daemon.orders.endpoint().await;
    let command = build(daemon, custom, &[option.to_owned()], endpoint.as_ref()).await?;
    run(daemon, command, custom, limit).await
}

/// Runs a command from [`build`]. An error names the daemon's program instead of `setpriv`.
pub(super) async fn run(
    daemon: &Daemon,
    command: Command,
    custom: Option<&Words>,
    limit: Duration,
) -> Result<String, Error> {
    let standard = daemon.parameters.installation.program.to_string_lossy();
    let program = custom.and_then(|words| words.first()).map_or(&*standard, String::as_str);
    command::run(command, limit).await.map_err(|error| error.of_program(program))
}

/// The vendor's command with these options, or else `custom`, the operator's replacement.
pub(crate) async fn build(
    daemon: &Daemon,
    custom: Option<&Words>,
    options: &[String],
    endpoint: Option<&Endpoint>,
) -> Result<Command, Error> {
    let parameters @ Parameters { installation, .. } = &daemon.parameters;
    let standard = [&[installation.program.to_string_lossy().into_owned()], options].concat();
    let mut command = match custom {
        // Unless the parameter `user` is set, run `custom` as root, because `custom` may switch users by itself.
        Some(words) if installation.user.is_some() && !parameters.has_user => {
            as_root(parameters, words, endpoint)
        }
        _ => as_daemon(parameters, custom.unwrap_or(&standard), endpoint).await?,
    };
    if let Some(directory) = installation.work_dir.as_ref().filter(|path| path.is_dir()) {
        command.current_dir(directory);
    }
    Ok(command)
}

/// A hook, which runs as root and is told where the daemon listens.
pub(super) async fn hook(daemon: &Daemon, words: &Words) -> Command {
    as_root(&daemon.parameters, words, daemon.orders.endpoint().await.as_ref())
}

/// Whether NSO says that its own HA controller is enabled. Only a started NSO can tell.
pub(crate) async fn has_rule_based_ha(daemon: &Daemon, limit: Duration) -> bool {
    let cli = daemon.parameters.installation.program.with_file_name("ncs_cli");
    // Each query adds a session to NSO's audit log, so a "no" is cached until the next start.
    let denied = daemon.run_directory.join("no-rule-based-ha");
    if daemon.parameters.flavour != Flavour::Nso || !cli.exists() || denied.exists() {
        return false;
    }
    let script = r#"echo 'show high-availability' | "$0" -n -C --noaaa"#;
    let words = ["sh", "-c", script, &cli.to_string_lossy()].map(str::to_owned);
    let ask = async {
        let endpoint = daemon.orders.endpoint().await;
        command::run(as_daemon(&daemon.parameters, &words, endpoint.as_ref()).await?, limit).await
    };
    let Ok(answer) = ask.await else { return false };
    let is_enabled = answer.lines().any(|line| line.trim() == "high-availability enabled");
    if !is_enabled {
        let _asked_again = std::fs::write(denied, "");
    }
    is_enabled
}

/// A command that runs as root, and is told where the daemon listens.
fn as_root(parameters: &Parameters, words: &[String], at: Option<&Endpoint>) -> Command {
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

/// A command that runs with the daemon's user and environment, as the vendor's own startup would run it.
async fn as_daemon(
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

/// Replaces Pacemaker's umask and limit on open files in this process, because the daemon inherits both.
pub(super) fn set_limits(installation: &Installation) {
    umask(Mode::from_raw_mode(0o022));
    let Some(wanted) = installation.max_files else { return };
    let hard = getrlimit(Resource::Nofile).maximum;
    let raised = Rlimit { current: Some(wanted), maximum: hard.map(|hard| hard.max(wanted)) };
    // A container may forbid raising the hard limit.
    let _kept = setrlimit(Resource::Nofile, raised)
        .or_else(|_| setrlimit(Resource::Nofile, Rlimit { current: hard, maximum: hard }));
}
