//! The ConfD or NSO daemon: where it listens, and which state it is in.
//!
//! [`phases`] starts the daemon, [`processes`] finds and ends it, and [`northbound`] opens and closes it for clients.
//! [`Orders`] sends it *orders*: requests of the HA API, such as a change of role.

mod endpoint;
mod guess;
pub(crate) mod ha_port;
pub(crate) mod launcher;
pub(crate) mod left_running;
mod marks;
pub(crate) mod northbound;
mod orders;
pub(crate) mod phases;
mod probe;
pub(crate) mod processes;
mod state;
mod tagged;
mod unlisted;
pub(crate) mod uplink;
mod users;

use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::{ErrorCode, ErrorKind, Status};
use quorate_support::trust::Refusal;
use serde::Serialize;
use tokio::time::{Instant, timeout};

use self::endpoint::Recorded;
use self::guess::Guess;
pub(crate) use self::marks::{Mark, Marks, Note};
pub(crate) use self::orders::{Orders, token};
pub(crate) use self::probe::stalled_peers;
pub(crate) use self::state::DaemonState;
pub(crate) use self::unlisted::Unlisted;
use self::users::Users;
use crate::environment::Environment;
use crate::error::Error;
use crate::files::read_json;
use crate::log::Log;
use crate::lookup::Lookups;
use crate::parameters::{Parameters, WrongValues};
use crate::process::Process;
use crate::store::Store;
use crate::task::blocking;
use crate::{conditions, files};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The timeout of a northbound hook, and of a status query with the vendor's command.
const HOOK_LIMIT: Duration = Duration::from_secs(10);

/// The daemon of one resource on this node.
#[derive(Clone, Debug)]
pub(crate) struct Daemon {
    pub(crate) parameters: Parameters,
    pub(crate) orders: Orders,
    pub(crate) marks: Marks,
    pub(crate) unlisted: Unlisted,
    resource: String,
    run_directory: PathBuf,
    tag: String,
    log: Log,
}

impl Daemon {
    pub(crate) fn new(mut parameters: Parameters, environment: &Environment, log: &Log) -> Self {
        let Environment { resource, node, run_directory, .. } = environment.clone();
        // A running daemon stays where it was started, whatever its configuration says by now.
        let port = parameters.flavour.port();
        let started = read_json::<Vec<Recorded>>(&run_directory.join("endpoints"));
        let started = started.map(|all| all.into_iter().filter_map(|it| it.parse(port)).collect());
        if let Some(endpoints) = started.filter(|_| !parameters.has_endpoint) {
            parameters.installation.restore_endpoints(endpoints);
        }
        if let Some(port) = read_json(&run_directory.join("ha-port"))
            && !parameters.has_ha_port
        {
            parameters.rules.ha_port = port;
        }
        let installation = &mut parameters.installation;
        if installation.error.is_some() && installation.access_file.is_none() {
            installation.access_file = read_json(&run_directory.join("access-file"));
        }
        let tag = format!("{node}:{}", run_directory.display());
        let users = Users::new(&parameters, &run_directory, Store::new(&resource));
        let guess = Guess::new(&parameters, &run_directory, users.clone(), log);
        let orders = Orders::new(&parameters, &run_directory, users, guess);
        let marks = Marks::new(&run_directory);
        let unlisted = Unlisted::new(&run_directory, Store::new(&resource));
        Self { parameters, orders, marks, unlisted, resource, run_directory, tag, log: log.clone() }
    }

    /// Makes lookups of users end before `deadline`, as a Pacemaker action requires.
    pub(crate) fn with_deadline(mut self, deadline: Instant) -> Self {
        self.orders.users.lookups = Lookups::of_action(deadline);
        self.renew_guess();
        self
    }

    fn renew_guess(&mut self) {
        let users = self.orders.users.clone();
        self.orders.guess = Guess::new(&self.parameters, &self.run_directory, users, &self.log);
    }

    /// Looks up the daemon's users in a background task that nothing waits for.
    pub(crate) fn prefetch_users(&self) {
        tokio::spawn(self.orders.users.clone().prefetch());
    }

    /// Saves the daemon's endpoints, HA port and access file until the resource is stopped. The agent needs them to
    /// reach and guard the daemon even if its configuration is edited or damaged meanwhile.
    pub(crate) fn remember_settings(&self) -> Result<(), Error> {
        let Parameters { installation, rules, .. } = &self.parameters;
        self.remember(
            "endpoints",
            &Vec::from_iter(installation.endpoints.iter().map(Recorded::new)),
        )?;
        self.remember("ha-port", &rules.ha_port)?;
        self.remember("access-file", &installation.access_file.as_deref().and_then(Path::to_str))
    }

    /// Returns the daemon's HA status or, as the error, the state that explains why there is no status.
    pub(crate) async fn status(&self) -> Result<Status, DaemonState> {
        let state = match self.orders.status().await {
            Ok(status) => return Ok(status),
            Err(error) if error.is_timeout() => return Err(DaemonState::Silent),
            Err(Error::Stranger(stranger)) => return Err(DaemonState::Unidentified(stranger)),
            Err(error) if is_unavailable(&error) => DaemonState::Starting,
            Err(error) => DaemonState::Refusing(error.to_string()),
        };
        Err(match processes::listener(self).await {
            Ok(None) => DaemonState::Gone,
            Err(Error::Stranger(stranger)) => DaemonState::Unidentified(stranger),
            _ => state,
        })
    }

    /// Looks up the users that are needed to trust the process that listens at the IPC endpoint. If the lookup ran
    /// within a [`poll`](Self::poll), a slow directory service would look like a daemon that does not answer.
    pub(crate) async fn identify_listener(&self) {
        let users = &self.orders.users;
        if !users.needs_lookup() {
            return;
        }
        for endpoint in self.orders.candidates() {
            match endpoint::check(&endpoint, &users.trust_at(&endpoint)).await {
                Some(Ok(())) => return,
                Some(Err(Refusal::Untrusted { uid, .. })) if users.admit(uid).await => return,
                _ => {}
            }
        }
    }

    pub(crate) async fn poll(&self, limit: Duration) -> DaemonState {
        let status = timeout(limit, self.status()).await.unwrap_or(Err(DaemonState::Silent));
        status.map_or_else(|state| state, DaemonState::from)
    }

    /// Returns a copy that has read the environment files again. A supervisor outlives edits to those
    /// files, such as the removal of `NCS_RELOAD_PACKAGES`.
    fn reread(&self) -> Self {
        let mut daemon = self.clone();
        let variable = |name: &str| std::env::var(name).ok();
        if let Ok(now) = Parameters::read(self.parameters.flavour, variable, WrongValues::Ignored) {
            daemon.parameters.installation.variables = now.installation.variables;
            daemon.parameters.installation.user_conflict = now.installation.user_conflict;
            daemon.parameters.installation.user = now.installation.user;
            daemon.renew_guess();
        }
        daemon
    }

    /// Fails if a daemon runs that does not meet the [conditions].
    pub(crate) async fn check_conditions(&self) -> Result<(), Error> {
        // If `find` fails, check without a process: behind DNAT, something listens although no process is found.
        let Some(listener) = processes::find(self).await.transpose() else { return Ok(()) };
        let daemon = self.clone();
        blocking(move || conditions::check(&daemon.parameters, &daemon.marks, listener.ok())).await
    }

    fn remember(&self, name: &str, value: &impl Serialize) -> Result<(), Error> {
        files::write_json(&self.run_directory.join(name), value)
    }
}

fn recorded_process(run_directory: &Path) -> Option<Process> {
    read_json(&run_directory.join("process"))
}

/// Whether an order failed because the daemon is starting or stopping.
pub(crate) fn is_starting(error: &Error) -> bool {
    error.status() == Some(ErrorCode::BadState) || is_unavailable(error)
}

/// Whether the daemon accepts no connection. An untrusted listener that cannot be the daemon counts as no listener.
fn is_unavailable(error: &Error) -> bool {
    let Error::Daemon(error) = error else { return false };
    matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Untrusted)
}

#[cfg(test)]
mod tests;
