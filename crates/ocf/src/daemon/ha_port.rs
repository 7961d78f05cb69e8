//! Whether a daemon that cannot be asked for its role listens for secondaries, as every primary does.
//!
//! Nothing is sent to the daemon, so the daemon need not be trusted.

use super::{Daemon, endpoint, processes};
use crate::error::Error;
use crate::firewall::Protocol;
use crate::installation::{default_socket, named_conf};
use crate::parameters::Parameters;
use crate::process::{Process, is_port_taken};
use crate::program;

/// Whether the resource's HA port is known to have no listener, and no process that may be the daemon
/// listens at an HA port of its own.
pub(crate) async fn is_free(daemon: &Daemon) -> bool {
    let found = match processes::listener(daemon).await {
        Err(Error::Stranger(_)) => endpoint::listener(&default_socket(), None).await,
        found => found,
    };
    let has_listener = !matches!(found, Ok(None));
    let Ok(candidates) = candidates(daemon, found.ok().flatten()).await else { return false };
    if has_listener && candidates.is_empty() {
        // The listener may be a proxy that leads to another machine.
        let Some(proxy) = daemon.orders.endpoint().await else { return false };
        if !endpoint::hangs_up(&proxy).await {
            return false;
        }
    }
    // The parameters may be wrong, so only the configuration file on the daemon's command line can prove its port.
    let port = |process| named_conf(process).and_then(|_| port_of(daemon, process));
    candidates.into_iter().all(|process| is_closed(daemon, process, port(process)).unwrap_or(false))
        && is_port_taken(daemon.parameters.rules.ha_port).is_ok_and(|is_taken| !is_taken)
}

/// Whether a daemon in this network namespace is seen to listen at what may be its HA port.
pub(crate) async fn is_open(daemon: &Daemon) -> bool {
    let candidates = candidates(daemon, None).await.unwrap_or_default();
    let Parameters { has_ha_port, rules, .. } = &daemon.parameters;
    candidates.into_iter().filter(|process| process.shares_network()).any(|process| {
        let port = port_of(daemon, process).or_else(|| has_ha_port.then_some(rules.ha_port));
        is_closed(daemon, process, port).is_ok_and(|is_closed| !is_closed)
    })
}

/// The processes that may be the resource's daemon. Unless `listener` is a daemon of a trusted user, these include
/// every process with the daemon's name that is not known to belong to another installation.
async fn candidates(daemon: &Daemon, listener: Option<Process>) -> Result<Vec<Process>, Error> {
    let Parameters { flavour, installation, .. } = &daemon.parameters;
    let mut found = Vec::from_iter(listener.filter(|listener| program::is_daemon(*listener)));
    match found.first().and_then(|listener| listener.user()) {
        Some(user) if daemon.orders.users.admit(user).await => {}
        _ => {
            let named = program::daemons(None, *flavour)?;
            found.extend(named.into_iter().filter(|process| !installation.is_foreign(*process)));
        }
    }
    Ok(found)
}

/// Whether `process` does not listen at `ha_port`, its own HA port, which is `None` if it is unknown.
fn is_closed(daemon: &Daemon, process: Process, ha_port: Option<u16>) -> Result<bool, Error> {
    let Parameters { flavour, installation, ports: listed, .. } = &daemon.parameters;
    let ports = process.tcp_ports()?;
    if let Some(own) = ha_port {
        return Ok(!ports.contains(&own));
    }
    // Any port may be the HA port, unless the port is known to have another use.
    let mut others = Vec::from_iter(installation.ipc_ports().chain([flavour.port()]));
    let settings = installation.configuration_of(process).unwrap_or_default();
    let of_clients = settings.ports().filter(|(path, _)| !path.starts_with("ha/"));
    others.extend(of_clients.filter_map(|(_, port)| port));
    let is_listed = |port| listed.as_ref().is_some_and(|listed| listed.has(Protocol::Tcp, port));
    Ok(ports.into_iter().all(|port| others.contains(&port) || is_listed(port)))
}

/// The HA port that `process` read at its start. `None` if its configuration file has changed since, or does not tell.
fn port_of(daemon: &Daemon, process: Process) -> Option<u16> {
    let Parameters { flavour, installation, .. } = &daemon.parameters;
    if installation.has_changed_under(process).ok()? {
        return None;
    }
    let settings = installation.configuration_of(process).ok()?;
    match settings.has("ha/port") {
        true => settings.get("ha/port")?.parse().ok(),
        false => Some(flavour.ha_port()),
    }
}
