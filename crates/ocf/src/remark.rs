//! Settings that an operator should fix although the daemon runs.
//!
//! The supervisor checks them in a process of its own, which reads the files as they are now and
//! can be slow without holding anything up.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use corosync_cmap::Client;
use corosync_cmap::node_list::NodeListReader;
use quorate_support::tcp;
use tokio::time::{Instant, sleep};

use crate::daemon::{Daemon, Mark, launcher, token};
use crate::environment::Environment;
use crate::error::Error;
use crate::firewall::{check_owned_tables, has_owned_table};
use crate::flavour::Flavour;
use crate::pacemaker::fencing_disabled_by;
use crate::parameters::Parameters;
use crate::store::Store;
use crate::{command, durability};

/// The internal actions that print a remark.
pub(crate) const INSPECT: &str = "inspect";
pub(crate) const INSPECT_PRIMARY: &str = "inspect-primary";

/// How long `ncs_cli` may take.
const CLI_LIMIT: Duration = Duration::from_secs(10);

const INSPECTION_LIMIT: Duration = Duration::from_secs(30);

/// Runs [`inspect`] in a child process.
pub(crate) async fn inspect_in_child(
    flavour: Flavour,
    as_primary: bool,
) -> Result<Option<String>, Error> {
    let action = if as_primary { INSPECT_PRIMARY } else { INSPECT };
    // This path also works if an upgrade has replaced the file.
    let mut child = command::new(&["/proc/self/exe", action]);
    child.arg0(flavour.agent());
    let printed = command::run(child, INSPECTION_LIMIT).await;
    let remark = printed.map_err(|error| error.of_program("the inspection"))?;
    Ok(Some(remark).filter(|remark| !remark.is_empty()))
}

/// Everything that is wrong.
pub(crate) async fn inspect(
    environment: Environment,
    daemon: Daemon,
    as_primary: bool,
) -> Option<String> {
    let daemon = &daemon.with_deadline(Instant::now() + INSPECTION_LIMIT);
    let mut remarks = Vec::from_iter(durability::warning(&daemon.parameters));
    if !remarks.is_empty() {
        remarks.extend(obstacles_to_a_start().await);
    }
    remarks.extend(hidden_sockets());
    if let Err(error) = daemon.check_conditions().await {
        remarks.push(format!("writes can be lost, and the next start will fail: {error}"));
    }
    remarks.extend(unlisted_ports(daemon));
    remarks.extend(node_remarks(environment, daemon).await);
    if as_primary {
        remarks.extend(cluster_remarks(daemon).await);
    }
    join(remarks)
}

/// Makes one line of several warnings.
pub(crate) fn join(warnings: impl IntoIterator<Item = String>) -> Option<String> {
    warnings.into_iter().reduce(|first, second| format!("{first}; also, {second}"))
}

/// The agent cannot close a port before it has seen it, as on a node that is added or reinstalled.
fn unlisted_ports(daemon: &Daemon) -> Option<String> {
    let ports = daemon.unlisted.remembered().without(daemon.parameters.ports.as_ref()?);
    (!ports.is_empty()).then(|| {
        format!("the daemon was seen to take clients on {ports}: add that to northbound_ports")
    })
}

/// What only `start` finds, and does not disturb a resource that runs.
async fn obstacles_to_a_start() -> Vec<String> {
    let mut obstacles = Vec::new();
    if check_owned_tables().await.is_err() {
        obstacles.push("strict durability needs nftables with `flags owner`".to_owned());
    }
    let nodes =
        async { NodeListReader::default().read(&Client::builder().small().connect().await?).await };
    if nodes.await.is_ok_and(|list| list.is_estimate) {
        obstacles.push(Error::UncertainNodes.to_string());
    }
    obstacles
}

async fn node_remarks(mut environment: Environment, daemon: &Daemon) -> Vec<String> {
    let Daemon { parameters, marks, .. } = daemon;
    let mut remarks = Vec::new();
    if marks.has(Mark::NeedsRestart) {
        remarks.push("a parameter has changed: restart the resource on this node".to_owned());
    }
    // The clone may have changed since the action that started the supervisor.
    environment.is_notified = !marks.has(Mark::Unnotified);
    remarks.extend(wrong_settings(&environment, parameters, &Store::new(&environment.resource)));
    remarks.extend(firewall_remark(&environment.resource, daemon).await);
    remarks
}

fn wrong_settings(
    environment: &Environment,
    parameters: &Parameters,
    store: &Store,
) -> Vec<String> {
    let mut remarks = Vec::from_iter(token(parameters).err().map(|error| error.to_string()));
    if !environment.is_notified {
        let remark = "the primary is not notified of fenced nodes: set notify=true for the clone";
        remarks.push(remark.to_owned());
    }
    if !parameters.rules.volatile && !store.locates(&parameters.installation.database) {
        remarks.push(Error::NoDatabase.to_string());
    }
    if parameters.start.iter().flatten().any(|word| word == "--heart") {
        let remark = "start_command has --heart, which restarts a daemon that the agent has killed";
        remarks.push(remark.to_owned());
    }
    remarks.extend(never_reopened(parameters));
    remarks.extend(parameters.installation.user_conflict.clone());
    remarks.extend(
        other_starter(parameters).map(|cause| format!("the next start will fail: {cause}")),
    );
    remarks
}

/// What is wrong on all nodes alike. Only the primary reports it.
async fn cluster_remarks(daemon: &Daemon) -> Vec<String> {
    let Daemon { parameters, marks, .. } = daemon;
    let mut remarks = Vec::new();
    let has_started = marks.has(Mark::Open) && marks.has(Mark::Phase2) == parameters.rules.managed;
    if has_started && launcher::has_rule_based_ha(daemon, CLI_LIMIT).await {
        remarks.push(Error::RuleBasedHa.to_string());
    }
    let settings = &parameters.installation.configuration;
    if settings.is_asynchronous() {
        remarks
            .push("cdb/replication is async: a failover can lose acknowledged writes".to_owned());
    }
    if let Some(setting) = settings.volatile_by() {
        remarks.push(format!("because of {setting}, a node is outdated after every restart"));
    }
    remarks.extend(no_fencing().await);
    remarks
}

/// Without the kernel's answers, the agent finds neither a TCP listener's user nor a stalled connection.
pub(crate) fn hidden_sockets() -> Option<String> {
    tcp::listeners(None).err().map(|error| Error::Sockets(error).to_string())
}

pub(crate) fn never_reopened(parameters: &Parameters) -> Option<String> {
    (parameters.north_down.is_some() && parameters.north_up.is_none())
        .then(|| "north_down is set without north_up: a closed node would never open".to_owned())
}

/// What starts the daemon at a boot, although that is the agent's job.
pub(crate) fn other_starter(parameters: &Parameters) -> Option<String> {
    let name = parameters.flavour.command();
    parameters.rules.managed.then(|| started_at_boot(Path::new("/"), name))?
}

fn started_at_boot(root: &Path, name: &str) -> Option<String> {
    // With `--root`, systemctl reads the files itself, and does not wait for systemd.
    let state =
        Command::new("systemctl").arg("--root").arg(root).args(["is-enabled", name]).output();
    if state.is_ok_and(|state| state.stdout.starts_with(b"enabled")) {
        return Some(format!(
            "systemd starts {name} too: systemctl disable {name}, or set mode=roles"
        ));
    }
    let directories = (2..=5).flat_map(|level| root.join(format!("etc/rc{level}.d")).read_dir());
    let link = directories.flatten().flatten().map(|entry| entry.path()).find(|link| {
        let file = link.file_name().unwrap_or_default().to_string_lossy();
        file.starts_with('S') && file.get(3..) == Some(name) && link.exists()
    })?;
    Some(format!("{} starts {name} too: disable it, or set mode=roles", link.display()))
}

/// Only `start` checks that the rules can be protected, and a resource may be older than that check.
async fn firewall_remark(resource: &str, daemon: &Daemon) -> Option<String> {
    // The table is missing for a moment while it is replaced.
    for _ in 0..3 {
        if !daemon.parameters.rules.strict || has_owned_table(resource).await.unwrap_or(true) {
            return None;
        }
        sleep(Duration::from_millis(200)).await;
    }
    Some("a flush of the firewall can lose writes: nftables and the kernel need to support `flags owner`".to_owned())
}

pub(crate) async fn no_fencing() -> Option<String> {
    let property = fencing_disabled_by().await?;
    Some(format!("{property} is false: without fencing, data can be lost"))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::parameters::WrongValues;

    /// A monitor with these settings beside those that are right.
    fn monitor(set: &[(&str, &str)]) -> Option<String> {
        let directory = tempfile::tempdir().unwrap();
        let token = directory.path().join("token");
        crate::files::replace(&token, b"a secret", 0o600).unwrap();
        let right = [
            ("OCF_RESOURCE_INSTANCE", "app"),
            ("OCF_RESKEY_db_dir", directory.path().to_str().unwrap()),
            // Any user could have created this directory, so its owner does not show the user.
            ("OCF_RESKEY_user", "root"),
            ("OCF_RESKEY_CRM_meta_timeout", "20000"),
            ("OCF_RESKEY_token_file", token.to_str().unwrap()),
        ];
        let variable = |name: &str| {
            let found = set.iter().chain(&right).find(|(other, _)| *other == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let parameters = Parameters::read(Flavour::Confd, variable, WrongValues::Refused).unwrap();
        join(wrong_settings(&Environment::read(variable).unwrap(), &parameters, &Store::new("app")))
    }

    #[test]
    fn each_mistake_is_named_alone_and_beside_the_others() {
        let mistakes = [
            (("OCF_RESKEY_token_file", "/etc/missing"), "/etc/missing"),
            (("OCF_RESKEY_CRM_meta_notify", "false"), "notify=true"),
            (("OCF_RESKEY_CRM_meta_clone_max", "3"), "notify=true"),
            (("OCF_RESKEY_north_down", "true"), "north_up"),
            (("OCF_RESKEY_db_dir", "/nope"), "db_dir"),
            (("OCF_RESKEY_start_command", "ncs --heart"), "--heart"),
        ];
        assert_eq!(monitor(&[]), None);
        let together = monitor(&mistakes.map(|(setting, _)| setting)).unwrap();
        for (setting, problem) in mistakes {
            let alone = monitor(&[setting]).unwrap();
            assert!(alone.contains(problem), "{alone}");
            assert!(together.contains(problem), "{together}");
        }
    }

    #[test]
    fn an_init_script_is_another_controller_while_it_exists() {
        let root = tempfile::tempdir().unwrap();
        let links = root.path().join("etc/rc3.d");
        crate::files::replace(&links.join("script"), b"", 0o755).unwrap();
        for (link, target, is_enabled) in [
            ("K01ncs", "script", false),
            ("S20ncsd", "script", false),
            ("S01ncs", "removed", false),
            ("S99ncs", "script", true),
        ] {
            symlink(target, links.join(link)).unwrap();
            assert_eq!(started_at_boot(root.path(), "ncs").is_some(), is_enabled, "{link}");
        }
    }
}
