//! Takes the daemon through its start phases.
//!
//! In phase 0 the daemon loads its database. In phase 1 it accepts a role, and in phase 2 it serves clients.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::processes::{self, APPLICATION_TAG, TAG};
use super::{Daemon, HOOK_LIMIT, POLL_INTERVAL, is_starting, launcher, northbound};
use crate::command;
use crate::error::Error;
use crate::parameters::{Parameters, Words};

/// Starts the daemon up to phase 1, and kills the daemon if a step fails. With `mode=roles`, only waits for phase 1.
pub(crate) async fn launch(daemon: &Daemon) -> Result<(), Error> {
    if !daemon.parameters.rules.managed {
        await_phase1(daemon, daemon.marks.start_limit()).await?;
        return daemon.check_conditions().await;
    }
    processes::kill(daemon).await?;
    processes::end_applications(daemon).await?;
    let launched = run_phases(&daemon.reread()).await;
    if launched.is_err() {
        processes::kill(daemon).await?;
    }
    launched
}

async fn run_phases(daemon: &Daemon) -> Result<(), Error> {
    let Parameters { flavour, installation, start, phase1, .. } = &daemon.parameters;
    if let Some(conflict) = &installation.user_conflict {
        return Err(Error::Installation(conflict.clone()));
    }
    let limit = daemon.marks.start_limit();
    launcher::set_limits(installation);
    daemon.remember_settings()?;
    // If there are two endpoints, the daemon has to choose. Passing it an endpoint would override its choice.
    let endpoint = installation.endpoints.first().filter(|_| installation.endpoints.len() == 1);
    let options = installation.start_options(*flavour);
    let mut command = launcher::build(daemon, start.as_ref(), &options, endpoint).await?;
    command.env(TAG, &daemon.tag).env_remove("OCF_RESKEY_token");
    launcher::run(daemon, command, start.as_ref(), limit).await?;
    start_hook(daemon, daemon.parameters.after_phase0.as_ref(), limit).await?;
    if let Err(error) = launcher::control(daemon, phase1.as_ref(), "--start-phase1", limit).await {
        // Commands are never pointed at an untrusted listener. If such a listener may be the cause, report it instead.
        processes::rule_out_stranger(daemon).await?;
        return Err(error);
    }
    await_phase1(daemon, limit).await?;
    processes::remember(daemon).await?;
    daemon.check_conditions().await?;
    northbound::set_read_only(daemon, true).await?;
    start_hook(daemon, daemon.parameters.after_phase1.as_ref(), limit).await
}

/// Waits until the daemon accepts HA requests, which it does from phase 1 on.
pub(crate) async fn await_phase1(daemon: &Daemon, limit: Duration) -> Result<(), Error> {
    let deadline = Instant::now() + limit;
    loop {
        match daemon.orders.started().await {
            Err(error) if is_starting(&error) && Instant::now() < deadline => {
                sleep(POLL_INTERVAL).await;
            }
            result => return result,
        }
    }
}

/// Starts the northbound interfaces.
pub(crate) async fn enter_phase2(daemon: &Daemon) -> Result<(), Error> {
    let limit = daemon.marks.start_limit();
    if let Err(error) =
        launcher::control(daemon, daemon.parameters.phase2.as_ref(), "--start-phase2", limit).await
    {
        // If an earlier command was killed, the daemon has entered phase 2 anyway, and refuses to repeat it.
        let status =
            launcher::control(daemon, None, "--status", HOOK_LIMIT).await.unwrap_or_default();
        if !status.lines().any(|line| line.trim() == "status: started") {
            return Err(error);
        }
    }
    Ok(())
}

/// Runs a hook that may leave applications running.
pub(super) async fn start_hook(
    daemon: &Daemon,
    words: Option<&Words>,
    limit: Duration,
) -> Result<(), Error> {
    let Some(words) = words else { return Ok(()) };
    let mut hook = launcher::hook(daemon, words).await;
    hook.env(APPLICATION_TAG, &daemon.tag);
    command::run(hook, limit).await.map(drop)
}
