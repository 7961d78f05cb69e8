//! What Pacemaker tells an action, beside the parameters of the resource.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::notification::Notification;
use crate::outcome::{Code, Outcome};

/// The environment of an action.
#[derive(Clone, Debug)]
pub(crate) struct Environment {
    /// The name of the resource, without the number of a clone.
    pub(crate) resource: String,
    /// The name of this node.
    pub(crate) node: String,
    /// How long the action may take; what has not ended then is killed.
    pub(crate) timeout: Duration,
    /// Whether it is repeated. A monitor that is not asks what is there, and changes nothing.
    pub(crate) is_recurring: bool,
    /// Whether the cluster has called it, and gets the result. `crm_resource --force-check` only shows it.
    pub(crate) is_scheduled: bool,
    /// Whether the instances of the clone are notified of each other, if it is a clone.
    pub(crate) is_notified: bool,
    /// Whether its `on-fail` is `restart`, which is the default.
    pub(crate) restarts_on_failure: bool,
    pub(crate) notification: Notification,
    /// Where files go that are worthless after a restart of the node.
    pub(crate) run_directory: PathBuf,
    pub(crate) log_file: Option<PathBuf>,
}

/// An action without a limit of its own.
const TIMEOUT: Duration = Duration::from_secs(20);

/// What an action leaves of its time, so that it ends before Pacemaker ends it.
const SPARE: Duration = Duration::from_secs(3);

impl Environment {
    /// How long the action takes at most.
    pub(crate) fn time(&self) -> Duration {
        self.timeout.checked_sub(SPARE).unwrap_or(self.timeout / 2)
    }

    /// Reads it from the variables of the action.
    ///
    /// # Errors
    ///
    /// If it was not called by Pacemaker, nor as Pacemaker does.
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, Outcome> {
        let instance = variable("OCF_RESOURCE_INSTANCE").ok_or_else(|| {
            Code::Arguments.because("OCF_RESOURCE_INSTANCE is not set: this is called by Pacemaker")
        })?;
        let resource = instance.split(':').next().unwrap_or_default().to_owned();
        let meta = |name: &str| variable(&format!("OCF_RESKEY_CRM_meta_{name}"));
        let milliseconds = |name: &str| meta(name)?.trim().parse().ok().map(Duration::from_millis);
        Ok(Self {
            node: meta("on_node").unwrap_or_else(host_name),
            timeout: milliseconds("timeout").unwrap_or(TIMEOUT),
            is_recurring: milliseconds("interval").is_some_and(|interval| !interval.is_zero()),
            is_scheduled: meta("on_node_uuid").is_some(),
            is_notified: meta("notify")
                .map_or_else(|| meta("clone_max").is_none(), |value| boolean(&value) == Some(true)),
            restarts_on_failure: meta("on_fail").is_none_or(|policy| policy == "restart"),
            notification: Notification::read(&variable),
            run_directory: run_directory(&resource, &variable),
            log_file: variable("HA_LOGFILE").map(PathBuf::from),
            resource,
        })
    }

    /// The environment without Pacemaker. `run` takes the place of `/run/resource-agents`.
    pub(crate) fn of_command(resource: &str, run: &Path) -> Self {
        let variable = |name: &str| match name {
            "OCF_RESOURCE_INSTANCE" => Some(resource.to_owned()),
            "HA_RSCTMP" => run.to_str().map(str::to_owned),
            _ => None,
        };
        Self::read(variable).expect("the resource is named")
    }
}

pub(crate) fn run_directory(resource: &str, variable: impl Fn(&str) -> Option<String>) -> PathBuf {
    let run = variable("HA_RSCTMP").unwrap_or_else(|| "/run/resource-agents".to_owned());
    PathBuf::from(run).join(format!("quorate-{resource}"))
}

/// Reads a boolean as Pacemaker does.
pub(crate) fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "y" | "1" => Some(true),
        "false" | "off" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

/// As `crm_node -n` prints it in most clusters.
fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests;
