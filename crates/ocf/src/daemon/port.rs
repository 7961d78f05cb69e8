//! The daemon's default TCP port, where the resource names no address.
//!
//! Any user can listen there while the daemon is down. The agent refuses a listener only if it knows
//! that the daemon has another user, since refusing the daemon would be an outage.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::Endpoint;
use tokio::time::timeout;

use super::recorded_process;
use super::users::Users;
use crate::database::Database;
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
    database: Database,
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
        let knows_user = users.is_chosen_by_agent() || is_user_shown(parameters);
        let sees_listeners = File::open("/proc/net/tcp").is_ok();
        (knows_user && sees_listeners).then(|| Self {
            endpoint,
            users,
            database: parameters.installation.database.clone(),
            run_directory: run_directory.to_owned(),
        })
    }

    /// Fails unless this user may be the daemon's. It then stays trusted until the resource is stopped.
    pub(super) async fn admit(&self, uid: u32) -> Result<(), Error> {
        let recorded = recorded_process(&self.run_directory).and_then(Process::user);
        // Even if `user` is set, so that a healthy daemon needs no lookup.
        let owner = self.database.sample().and_then(|sample| Some(sample.metadata().ok()?.uid()));
        let may_be_daemon = [recorded, owner].contains(&Some(uid))
            || timeout(LOOKUP_LIMIT, self.users.admit(uid)).await.unwrap_or(false)
            // A name that does not resolve may stand for this user.
            || self.users.known_uid().is_none();
        if !may_be_daemon {
            return Err(Error::UntrustedPort { endpoint: self.endpoint.to_string(), uid });
        }
        self.users.remember(uid);
        Ok(())
    }
}

/// Whether anything shows the user of a daemon that another program starts.
///
/// An empty database directory of root does not, nor does a unit alone, which may not be in use. A daemon
/// that is not installed here may run in a container, whose sockets this network namespace does not list.
fn is_user_shown(parameters: &Parameters) -> bool {
    let Parameters { installation, has_user, .. } = parameters;
    let shows_user = |sample: PathBuf| sample.is_file() || installation.user.is_some();
    installation.program.exists()
        && (*has_user || installation.database.sample().is_some_and(shows_user))
}
