//! The users that may listen at the daemon's endpoint. The client sends the token only to these users.
//!
//! The agent waits for the lookup of a name only if the listener's user is not yet trusted, so that a stalled
//! directory service does not hold up a healthy node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use confd_ha::{Builder, Endpoint};
use quorate_support::trust::Trust;

use crate::files;
use crate::flavour::Flavour;
use crate::lookup::Lookups;
use crate::parameters::Parameters;
use crate::store::Store;

const ROOT: u32 = 0;

/// The file of the *admitted* users: those that were seen listening, and were found to be the daemon's users.
const USERS: &str = "users";

/// Tells root and the daemon's users from all other users.
#[derive(Clone, Debug)]
pub(crate) struct Users {
    flavour: Flavour,
    /// The names or uids of the daemon's users, as read from the installation when this process started.
    shown: Vec<String>,
    /// `ipc_users` is `any`.
    trusts_any: bool,
    found: Arc<Mutex<Found>>,
    pub(super) lookups: Lookups,
    store: Store,
    run_directory: PathBuf,
}

/// What this process has learnt.
#[derive(Debug, Default)]
struct Found {
    /// The result of the last successful lookup of each name.
    uids: BTreeMap<String, u32>,
    /// The admitted users. Also kept in memory, because the run directory may be too full to save them.
    admitted: BTreeSet<u32>,
}

impl Users {
    pub(super) fn new(parameters: &Parameters, run_directory: &Path, store: Store) -> Self {
        Self {
            flavour: parameters.flavour,
            shown: parameters.installation.users.clone(),
            trusts_any: parameters.trusts_any_listener,
            found: Arc::default(),
            lookups: Lookups::Supervisor,
            store,
            run_directory: run_directory.to_owned(),
        }
    }

    /// Connects to `endpoint`. If the client refuses a user that can be [admitted](Self::admit), connects again.
    pub(super) async fn connect<T, F>(
        &self,
        builder: Builder,
        endpoint: &Endpoint,
        connect: impl Fn(Builder) -> F,
    ) -> Result<T, confd_ha::Error>
    where
        F: Future<Output = Result<T, confd_ha::Error>>,
    {
        loop {
            let builder = builder.clone().endpoint(endpoint.clone());
            let result = connect(builder.trust(self.trust_at(endpoint))).await;
            match result.as_ref().err().and_then(confd_ha::Error::needed_uids) {
                Some(&[uid, ..]) if self.admit(uid).await => {}
                _ => return result,
            }
        }
    }

    /// Whom the client trusts at `endpoint`. A Unix socket always shows its user, so `ipc_users=any` is for TCP only.
    pub(super) fn trust_at(&self, endpoint: &Endpoint) -> Trust {
        let mut trust = Trust::default();
        trust.uids.extend(self.known());
        trust.any_listener = self.trusts_any && matches!(endpoint, Endpoint::Tcp { .. });
        trust
    }

    /// The users that are trusted without another look at the installation.
    pub(crate) fn known(&self) -> BTreeSet<u32> {
        let mut known = &self.remembered() | &self.found().admitted;
        known.insert(ROOT);
        known
    }

    /// Returns whether this user may be the listener. If so, the user stays [`known`](Self::known) until the resource
    /// is stopped, in case the files that name the user are changed or removed.
    pub(crate) async fn admit(&self, uid: u32) -> bool {
        if self.known().contains(&uid) {
            return true;
        }
        let is_shown = self.is_shown(uid).await;
        if is_shown {
            self.found().admitted.insert(uid);
            let users = &self.remembered() | &self.found().admitted;
            let _not_kept = files::write_json(&self.run_directory.join(USERS), &users);
        }
        is_shown
    }

    /// Whether the installation named this user when this process started, or names the user now. On a new node, the
    /// only evidence may be the owner of the database that the daemon creates.
    async fn is_shown(&self, uid: u32) -> bool {
        if self.shown.iter().any(|user| self.known_uid(user) == Some(uid)) {
            return true;
        }
        // Trust the owner of the database that the daemon was seen to use, which the configuration may not name.
        if self.store.shows_owner(uid) {
            return true;
        }
        let now = Parameters::read_users(self.flavour, |name| std::env::var(name).ok());
        // Uids, which need no lookup, sort before names.
        for user in BTreeSet::from_iter(self.shown.iter().chain(&now)) {
            if self.look_up(user).await == Some(uid) {
                return true;
            }
        }
        false
    }

    /// Whether admitting a user may have to wait for the directory service.
    pub(super) fn needs_lookup(&self) -> bool {
        self.shown.iter().any(|user| self.known_uid(user).is_none())
    }

    /// Looks up the users' uids now, in case the directory service fails before the daemon listens.
    ///
    /// Other processes of the agent trust such a uid only once it is [admitted](Self::admit), because the name may
    /// stand for another user by then.
    pub(super) async fn prefetch(self) {
        for user in &self.shown {
            self.look_up(user).await;
        }
    }

    async fn look_up(&self, user: &str) -> Option<u32> {
        let uid = self.lookups.uid(user).await?;
        self.found().uids.insert(user.to_owned(), uid);
        Some(uid)
    }

    /// The uid of a name or a number, unless that needs a lookup.
    pub(super) fn known_uid(&self, user: &str) -> Option<u32> {
        user.parse().ok().or_else(|| self.found().uids.get(user).copied())
    }

    fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remembered(&self) -> BTreeSet<u32> {
        files::read_json(&self.run_directory.join(USERS)).unwrap_or_default()
    }
}
