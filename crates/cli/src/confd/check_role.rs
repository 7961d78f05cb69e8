//! `quorate confd check-role`: the role as an exit status.

use confd_ha::HaState;
use serde_json::json;

use super::daemon::Daemon;
use super::order::warn_of_eviction;
use crate::failure::Failure;
use crate::output::print;

const NAME: &str = "check-role";

/// The exit status for "no", as in `quorate status --check`.
const OTHER_ROLE: u8 = 4;

/// Exits with 0 if the node has one of these roles, and with 4 if it has another.
///
/// For keepalived and readiness probes. Prints the role. Exits with 3 if the daemon is unavailable or
/// unresponsive.
///
/// EVERY RUN DISCONNECTS THE DAEMON'S CONTROLLER, since a daemon has one HA socket, and replaces the
/// daemon's token. With a wrong token the check still works, but the next join fails with HA_BADTOKEN.
/// Do not use it beside a controller that stays connected, such as `quorate confd run`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The roles to accept.
    #[arg(value_name = "ROLE", required = true)]
    roles: Vec<Role>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Role {
    None,
    Primary,
    Secondary,
    Relay,
}

impl Role {
    fn state(self) -> HaState {
        match self {
            Self::None => HaState::None,
            Self::Primary => HaState::Primary,
            Self::Secondary => HaState::Secondary,
            Self::Relay => HaState::SecondaryRelay,
        }
    }
}

pub(crate) async fn run(daemon: Daemon, args: &Args, json: bool) -> Result<(), Failure> {
    let named = |error| Failure::from(error).with("order", NAME);
    let client = daemon.builder.connect().await.map_err(named)?;
    if daemon.fake.is_none() {
        warn_of_eviction(NAME);
    }
    let state = client.status().await.map_err(named)?.state;
    let ok = args.roles.iter().any(|role| role.state() == state);
    if json {
        print(json!({ "order": NAME, "ok": ok, "state": state.to_string() }))?;
    } else {
        print(state)?;
    }
    if ok { Ok(()) } else { Err(Failure::with_status(OTHER_ROLE)) }
}
