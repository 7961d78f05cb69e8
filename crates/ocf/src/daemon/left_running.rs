//! How to reach a daemon that `stop` has left running, with `mode=roles`.
//!
//! A former primary may still listen at its HA port, so only the daemon's answer shows that it has no role.
//! The agent has to get that answer even if the installation is edited while the resource is stopped.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::endpoint::Recorded;
use super::{Daemon, Marks, processes};
use crate::files;
use crate::parameters::Parameters;
use crate::process::Process;

const RECORD: &str = "left-running";

#[derive(Deserialize, Serialize)]
struct Contact {
    listener: Process,
    endpoint: Recorded,
    /// The listener's user, if that user is trusted and a `stop` has found the listener at the resource's HA port.
    user: Option<u32>,
    access_file: Option<String>,
}

/// Records the daemon that the agent has taken over, if that daemon still runs.
pub(crate) async fn record(daemon: &Daemon) {
    let Parameters { installation, rules, .. } = &daemon.parameters;
    let Ok(Some(listener)) = processes::launched(daemon).await else { return };
    let Some(endpoint) = daemon.orders.endpoint().await else { return };
    let path = daemon.marks.beside(RECORD);
    let earlier = files::read_json::<Contact>(&path).filter(|earlier| earlier.listener == listener);
    let was_primary = earlier.is_some_and(|earlier| earlier.user.is_some())
        || listener.tcp_ports().is_ok_and(|ports| ports.contains(&rules.ha_port));
    let user =
        listener.user().filter(|uid| was_primary && daemon.orders.users.known().contains(uid));
    let access_file = installation.access_file.as_deref().and_then(Path::to_str).map(str::to_owned);
    let contact = Contact { listener, endpoint: Recorded::new(&endpoint), user, access_file };
    let _not_kept = files::write_json(&path, &contact);
}

/// Adds the recorded endpoint and user to the installation, for as long as the recorded listener runs.
pub(crate) fn restore(parameters: &mut Parameters, marks: &Marks) {
    let Parameters { flavour, installation, rules, has_endpoint, .. } = parameters;
    let Some(contact) = files::read_json::<Contact>(&marks.beside(RECORD)) else { return };
    let is_running = contact.listener.is_running().unwrap_or(false);
    if rules.managed || !is_running || installation.is_foreign(contact.listener) {
        return;
    }
    let endpoint = contact.endpoint.parse(flavour.port()).filter(|_| !*has_endpoint);
    let endpoint = endpoint.filter(|endpoint| !installation.endpoints.contains(endpoint));
    installation.endpoints.extend(endpoint);
    installation.users.extend(contact.user.map(|uid| uid.to_string()));
    if installation.error.is_some() && installation.access_file.is_none() {
        installation.access_file = contact.access_file.map(Into::into);
    }
}
