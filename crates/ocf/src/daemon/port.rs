//! The daemon's default TCP port, where the resource names no address.
//!
//! Any user can listen there while the daemon is down. The agent refuses a listener only if it has
//! chosen another user for the daemon. Otherwise it could refuse a primary, and report it as stopped.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::Endpoint;
use tokio::time::timeout;

use super::recorded_process;
use super::users::Users;
use crate::error::Error;
use crate::parameters::Parameters;
use crate::process::Process;

/// The lookup is part of a poll, which must not take a slow directory for a silent daemon.
const LOOKUP_LIMIT: Duration = Duration::from_secs(2);

/// Decides who may listen at the default port.
#[derive(Clone, Debug)]
pub(super) struct DefaultPort {
    pub(super) endpoint: Endpoint,
    pub(super) users: Users,
    run_directory: PathBuf,
}

impl DefaultPort {
    /// Returns `None` if the resource names an address, or if the daemon cannot be told from another
    /// listener.
    pub(super) fn new(parameters: &Parameters, run_directory: &Path, tag: &str) -> Option<Self> {
        let endpoint = Endpoint::localhost(parameters.flavour.port());
        if parameters.has_endpoint || !parameters.installation.endpoints.contains(&endpoint) {
            return None;
        }
        let users = Users::new(parameters, run_directory, tag);
        let sees_listeners = File::open("/proc/net/tcp").is_ok();
        (users.is_chosen_by_agent() && sees_listeners).then(|| Self {
            endpoint,
            users,
            run_directory: run_directory.to_owned(),
        })
    }

    /// Fails unless this user may be the daemon's.
    pub(super) async fn admit(&self, uid: u32) -> Result<(), Error> {
        let may_be_daemon = recorded_process(&self.run_directory).and_then(Process::user) == Some(uid)
            // A name that does not resolve, or not in time, may stand for this user.
            || timeout(LOOKUP_LIMIT, self.users.admit(uid)).await.unwrap_or(true)
            || self.users.known_uid().is_none();
        if may_be_daemon {
            Ok(())
        } else {
            Err(Error::UntrustedPort { endpoint: self.endpoint.to_string(), uid })
        }
    }
}
