//! Opens and closes the node: lets clients reach the daemon's northbound interfaces, or keeps them out.
//!
//! There are three means: firewall rules, the operator's hooks, and the daemon's read-only mode.

use super::{Daemon, HOOK_LIMIT, Mark, is_starting, launcher};
use crate::error::Error;
use crate::firewall::Ports;
use crate::parameters::Words;
use crate::task::blocking;
use crate::{command, firewall};

/// Lets clients in. `writable` turns the read-only mode off, if the resource uses that mode.
pub(crate) async fn open(daemon: &Daemon, writable: bool) -> Result<(), Error> {
    // An open node only has its firewall rules applied again, so that a read-only mode set by an operator stays on.
    if !daemon.marks.has(Mark::Open) {
        set_read_only(daemon, !writable).await?;
        hook(daemon, daemon.parameters.north_up.as_ref()).await?;
    }
    set_rules(daemon, false, daemon.parameters.rules.strict).await?;
    if daemon.marks.has(Mark::Open) {
        // Search now, so that the next `close` knows all ports and has to apply the rules only once.
        update_client_ports(daemon).await;
    }
    Ok(())
}

/// Keeps clients out by every configured means, even if one of the means fails.
pub(crate) async fn close(daemon: &Daemon) -> Result<(), Error> {
    let (rules, hook, read_only) = tokio::join!(
        close_ports(daemon),
        hook(daemon, daemon.parameters.north_down.as_ref()),
        set_read_only(daemon, true),
    );
    rules.and(hook)?;
    let has_firewall = daemon.parameters.ports.is_some() || daemon.parameters.north_down.is_some();
    match read_only {
        // The supervisor repeats `close`, and a daemon that is slow but behind a firewall need not be killed.
        Err(error) if has_firewall && error.is_timeout() => Ok(()),
        Err(error) if is_starting(&error) => Ok(()),
        result => result,
    }
}

/// Removes the firewall rules of a daemon that has ended.
pub(crate) async fn remove_rules(daemon: &Daemon) -> Result<(), Error> {
    set_rules(daemon, false, false).await
}

/// Blocks the known ports first, because the search for unlisted ports takes time.
async fn close_ports(daemon: &Daemon) -> Result<(), Error> {
    let holds = daemon.parameters.rules.strict;
    set_rules(daemon, true, holds).await?;
    if update_client_ports(daemon).await {
        set_rules(daemon, true, holds).await?;
    }
    Ok(())
}

/// Searches for unlisted ports, and returns whether the [`client_ports`] have changed.
async fn update_client_ports(daemon: &Daemon) -> bool {
    let parameters = daemon.parameters.clone();
    let unlisted = daemon.unlisted.clone();
    // The search fails if the daemon ends. An error would get the next daemon killed, so the next `close` retries.
    let updated = blocking(move || unlisted.update(&parameters)).await;
    let Ok(Some(ports)) = updated else { return false };
    daemon.log.note(format_args!("client ports that northbound_ports lacks: [{ports}]"));
    true
}

/// The ports that closing the node blocks. `None` without `northbound_ports`.
pub(crate) fn client_ports(daemon: &Daemon) -> Option<Ports> {
    Some(daemon.parameters.ports.as_ref()?.union(&daemon.unlisted.remembered()))
}

/// Replaces the firewall rules. `closed` blocks the client ports, and `holds` keeps secondaries from
/// ending their connections to the HA port.
async fn set_rules(daemon: &Daemon, closed: bool, holds: bool) -> Result<(), Error> {
    let Some(ports) = client_ports(daemon) else { return Ok(()) };
    let held_port = holds.then_some(daemon.parameters.rules.ha_port);
    firewall::apply(&daemon.resource, closed.then_some(&ports), held_port).await
}

/// Does nothing unless the resource has `read_only=true`.
pub(super) async fn set_read_only(daemon: &Daemon, read_only: bool) -> Result<(), Error> {
    if daemon.parameters.rules.read_only {
        daemon.orders.set_read_only(read_only).await
    } else {
        Ok(())
    }
}

async fn hook(daemon: &Daemon, words: Option<&Words>) -> Result<(), Error> {
    let Some(words) = words else { return Ok(()) };
    command::run(launcher::hook(daemon, words).await, HOOK_LIMIT).await.map(drop)
}
