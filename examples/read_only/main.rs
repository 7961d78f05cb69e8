//! Keeps the local ConfD or NSO read-only unless this node is known to be quorate.
//!
//! It elects nobody, needs no HA token, and leaves the HA socket to whoever assigns the roles.
//! ConfD is found as its own tools find it, by `CONFD_IPC_ADDR` and the like. `guard.rs` has the
//! logic, and `cargo test --example read_only` replays a recorded incident against it.

mod guard;
#[cfg(test)]
mod test;

use std::error::Error;

use quorate::confd_ha::Client;
use quorate::votequorum::Monitor;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let confd = Client::builder().from_env();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    // The first verdict can take as long as the connect timeout. If ConfD is down, the guard retries.
    let _unreachable = confd.set_read_only(true).await;
    let result = tokio::select! {
        result = guard::run(Monitor::builder(), confd.clone()) => result,
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
    };
    // From here on, nobody watches the quorum.
    let blocked = confd.set_read_only(true).await;
    result?;
    Ok(blocked?)
}
