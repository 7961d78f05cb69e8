//! The users that the daemon may run as.
//!
//! Nothing waits for the lookup of a name unless a user that is not yet trusted listens, so that a
//! stalled directory service does not hold up a healthy node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{TAG, recorded_process};
use crate::files;
use crate::flavour::Flavour;
use crate::lookup::Lookups;
use crate::parameters::Parameters;

const ROOT: u32 = 0;

/// The file of the users that have been found to be the daemon's.
const USERS: &str = "users";

/// Tells root and the daemon's user from the others.
#[derive(Clone, Debug)]
pub(crate) struct Users {
    flavour: Flavour,
    /// The daemon's user as the installation shows it: a name or a uid, and `None` for root.
    user: Option<String>,
    uid: Arc<Mutex<Uid>>,
    pub(super) lookups: Lookups,
    /// A file that may name another user cannot be read.
    is_damaged: bool,
    /// The agent starts the daemon with the vendor's command, and as that user.
    starts_as_user: bool,
    run_directory: PathBuf,
    tag: String,
}

/// What is known about the uid of the daemon's user.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Uid {
    NotLookedUp,
    /// There is no such user, or the directory has not answered in time.
    Unresolved,
    Known(u32),
}

impl Users {
    pub(super) fn new(parameters: &Parameters, run_directory: &Path, tag: &str) -> Self {
        let Parameters { flavour, installation, rules, start, .. } = parameters;
        let uid = match &installation.user {
            Some(user) => user.parse().map_or(Uid::NotLookedUp, Uid::Known),
            None => Uid::Known(ROOT),
        };
        Self {
            flavour: *flavour,
            user: installation.user.clone(),
            uid: Arc::new(Mutex::new(uid)),
            lookups: Lookups::Supervisor,
            is_damaged: installation.error.is_some() && installation.program.exists(),
            starts_as_user: rules.managed
                && start.is_none()
                && installation.user_conflict.is_none(),
            run_directory: run_directory.to_owned(),
            tag: tag.to_owned(),
        }
    }

    /// Whether the agent itself makes the daemon run as the user that the installation shows.
    pub(super) fn is_chosen_by_agent(&self) -> bool {
        self.starts_as_user && !self.is_damaged
    }

    /// The users that are known to be root or the daemon's.
    pub(crate) fn known(&self) -> Vec<u32> {
        let known = [Some(ROOT), self.known_uid(), self.previous_user()].into_iter().flatten();
        known.chain(self.remembered_users()).collect()
    }

    /// Whether this user may be the listener. If so, it is among the [`known`](Self::known) ones until
    /// the resource is stopped.
    pub(super) async fn admit(&self, user: u32) -> bool {
        let is_known = || self.known().contains(&user);
        // A lookup that fails adds the previous user to the known ones.
        let is_trusted = is_known() || self.is_shown(user).await || is_known();
        if is_trusted {
            self.remember(user);
        }
        is_trusted
    }

    /// Whether the installation showed this user, or shows or names it by now. On a new node, only the
    /// database that the daemon creates may show it.
    async fn is_shown(&self, user: u32) -> bool {
        let now = Parameters::read_users(self.flavour, |name| std::env::var(name).ok());
        // Uids, which need no lookup, sort before names.
        for shown in BTreeSet::from_iter(self.user.iter().chain(&now)) {
            let uid = self.lookups.uid(shown).await;
            if Some(shown) == self.user.as_ref() && self.known_uid().is_none() {
                *self.uid() = uid.map_or(Uid::Unresolved, Uid::Known);
            }
            if uid == Some(user) {
                return true;
            }
        }
        false
    }

    /// Learns the uid of the daemon's user, in case the directory fails before the daemon listens.
    ///
    /// Other processes trust that uid only once it is [admitted](Self::admit): the name may stand for
    /// another user by then.
    pub(super) async fn prefetch_user(self) {
        let Some(user) = &self.user else { return };
        if let Some(uid) = self.lookups.uid(user).await {
            *self.uid() = Uid::Known(uid);
        }
    }

    /// Shares what `earlier` knows about the uid, if it is for the same user.
    pub(super) fn share_uid_with(&mut self, earlier: &Self) {
        if self.user == earlier.user {
            self.uid = Arc::clone(&earlier.uid);
        }
    }

    fn uid(&self) -> MutexGuard<'_, Uid> {
        self.uid.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn known_uid(&self) -> Option<u32> {
        if let Uid::Known(uid) = *self.uid() { Some(uid) } else { None }
    }

    /// Goes on trusting the daemon's user, in case the files that show it are changed or removed.
    pub(crate) fn remember_user(&self) {
        self.known_uid().into_iter().for_each(|user| self.remember(user));
    }

    pub(super) fn remember(&self, user: u32) {
        let mut users = self.remembered_users();
        if user != ROOT && !users.contains(&user) {
            users.push(user);
            let _not_kept = files::write_json(&self.run_directory.join(USERS), &users);
        }
    }

    fn remembered_users(&self) -> Vec<u32> {
        files::read_json(&self.run_directory.join(USERS)).unwrap_or_default()
    }

    /// The user of a daemon that has been running since before the installation changed.
    ///
    /// The record of its process is not enough, because agents up to 0.1.9 recorded any listener.
    fn previous_user(&self) -> Option<u32> {
        let process = recorded_process(&self.run_directory)?;
        let user =
            process.user().filter(|user| *user != ROOT && Some(*user) != self.known_uid())?;
        let is_in_doubt = self.is_damaged || *self.uid() == Uid::Unresolved;
        let is_tagged = || process.variables().any(|(name, tag)| name == TAG && tag == self.tag);
        (is_in_doubt || is_tagged()).then_some(user)
    }
}
