//! NSO's default socket, where nothing says that the daemon uses it.
//!
//! Any user can listen there. A listener that is neither root nor the daemon's user is a *stranger*:
//! it is sent nothing, and is never signalled.
//!
//! Nothing waits for the lookup of a name unless a user that is not yet trusted listens there, so that
//! a stalled directory service does not hold up a healthy node.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use confd_ha::Endpoint;

use super::{Stranger, TAG, endpoint, recorded_process};
use crate::error::Error;
use crate::flavour::Flavour;
use crate::log::Log;
use crate::lookup::Lookups;
use crate::parameters::Parameters;
use crate::process::Process;
use crate::{files, installation};

const ROOT: u32 = 0;

/// The file of the users that have been found to be the daemon's.
const USERS: &str = "users";

/// Tells the daemon from a stranger at the guessed socket.
#[derive(Clone, Debug)]
pub(crate) struct Guess {
    pub(super) socket: Endpoint,
    /// The daemon's other endpoints.
    ports: Vec<Endpoint>,
    /// The daemon's user as the installation shows it: a name or a uid, and `None` for root.
    user: Option<String>,
    /// The parameter `user` is set.
    has_user: bool,
    uid: Arc<Mutex<Uid>>,
    pub(super) lookups: Lookups,
    /// A file that may name another user cannot be read.
    is_damaged: bool,
    /// The agent starts the daemon with the vendor's command, and as that user.
    starts_as_user: bool,
    is_managed: bool,
    run_directory: PathBuf,
    tag: String,
    log: Log,
}

/// What is known about the uid of the daemon's user.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Uid {
    NotLookedUp,
    /// There is no such user, or the directory has not answered in time.
    Unresolved,
    Known(u32),
}

impl Guess {
    /// Returns `None` if no endpoint is a guess.
    pub(crate) fn new(
        parameters: &Parameters,
        run_directory: &Path,
        tag: &str,
        log: &Log,
    ) -> Option<Self> {
        let Parameters { installation, rules, start, .. } = parameters;
        if !installation.guesses_socket {
            return None;
        }
        let socket = installation::default_socket();
        let ports = installation.endpoints.iter().filter(|endpoint| **endpoint != socket);
        let uid = match &installation.user {
            Some(user) => user.parse().map_or(Uid::NotLookedUp, Uid::Known),
            None => Uid::Known(ROOT),
        };
        Some(Self {
            ports: ports.cloned().collect(),
            socket,
            user: installation.user.clone(),
            has_user: parameters.has_user,
            uid: Arc::new(Mutex::new(uid)),
            lookups: Lookups::Supervisor,
            is_damaged: installation.error.is_some() && installation.program.exists(),
            starts_as_user: rules.managed
                && start.is_none()
                && installation.user_conflict.is_none(),
            is_managed: rules.managed,
            run_directory: run_directory.to_owned(),
            tag: tag.to_owned(),
            log: log.clone(),
        })
    }

    /// The users that are known to be root or the daemon's.
    pub(crate) fn users(&self) -> Vec<u32> {
        let known = [Some(ROOT), self.known_uid(), self.previous_user()].into_iter().flatten();
        known.chain(self.remembered_users()).collect()
    }

    /// Whether this user may listen at the socket. If so, it is among the [`users`](Self::users) until
    /// the resource is stopped.
    pub(super) async fn admit(&self, user: u32) -> bool {
        let is_known = || self.users().contains(&user);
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
        let now = Parameters::read_users(Flavour::Nso, |name| std::env::var(name).ok());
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

    fn known_uid(&self) -> Option<u32> {
        if let Uid::Known(uid) = *self.uid() { Some(uid) } else { None }
    }

    /// Goes on trusting the daemon's user, in case the files that show it are changed or removed.
    pub(crate) fn remember_user(&self) {
        self.known_uid().into_iter().for_each(|user| self.remember(user));
    }

    fn remember(&self, user: u32) {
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

    /// Whether this process is a stranger that has bound the socket.
    pub(super) async fn is_stranger(&self, process: Process) -> Result<bool, Error> {
        let Some(user) = process.user() else { return Ok(false) };
        if self.users().contains(&user) {
            self.remember(user);
            return Ok(false);
        }
        let holders = Process::all_listening_at_path(Path::new(Endpoint::NSO_LOCAL_SOCKET));
        let has_bound = holders.map(|holders| holders.flatten().any(|holder| holder == process));
        if matches!(has_bound, Ok(false)) || self.admit(user).await { Ok(false) } else { has_bound }
    }

    /// The uid of the stranger that listens now, if there is one.
    pub(super) async fn stranger(&self) -> Option<u32> {
        let user = endpoint::user(&self.socket).await?;
        (!self.admit(user).await).then_some(user)
    }

    /// The uid of the listener, if it takes more than [`users`](Self::users) to trust it.
    pub(super) async fn unknown_listener(&self) -> Option<u32> {
        endpoint::user(&self.socket).await.filter(|user| !self.users().contains(user))
    }

    /// The daemon's process, if it listens at the socket.
    pub(super) async fn listener(&self) -> Result<Option<Process>, Error> {
        match endpoint::listener(&self.socket, Some(self)).await {
            Err(Error::Stranger(stranger)) => self.rule_out(stranger.uid).await.map(|()| None),
            found => found,
        }
    }

    /// Succeeds if this user, which was not admitted, cannot be the daemon, so that the socket counts
    /// as absent.
    ///
    /// That is so beside an open TCP port, and if the agent starts the daemon as another user. The
    /// latter needs the vendor's command, sources that agree on the user, a name that resolves, and
    /// files that can be read.
    pub(crate) async fn rule_out(&self, uid: u32) -> Result<(), Error> {
        if File::create_new(self.run_directory.join(format!("stranger-{uid}"))).is_ok() {
            self.log.note(format_args!(
                "nothing is sent to {}: its listener has uid {uid}, and is neither root nor the \
                 daemon's user",
                self.socket
            ));
        }
        if self.record_if_beside_tcp(uid).await {
            return Ok(());
        }
        // Another task's lookup may have succeeded since this user was refused.
        let is_other_user = self.known_uid().is_some_and(|own| own != uid);
        let starts_as_other_user = self.starts_as_user && is_other_user && !self.is_damaged;
        if starts_as_other_user || (self.is_managed && self.beside_tcp(uid).exists()) {
            Ok(())
        } else {
            Err(self.refusal(uid))
        }
    }

    /// The error for a listener with this uid, which was not admitted.
    pub(super) fn refusal(&self, uid: u32) -> Error {
        Error::Stranger(Stranger { uid, has_user: self.has_user })
    }

    /// Whether a TCP port is open beside this user's socket. The finding has to outlast a daemon that
    /// the agent ends or restarts.
    pub(super) async fn record_if_beside_tcp(&self, uid: u32) -> bool {
        let is_beside_tcp = self.has_open_port().await;
        if is_beside_tcp {
            let _not_kept = File::create(self.beside_tcp(uid));
        }
        is_beside_tcp
    }

    fn beside_tcp(&self, uid: u32) -> PathBuf {
        self.run_directory.join(format!("stranger-{uid}-beside-tcp"))
    }

    async fn has_open_port(&self) -> bool {
        for port in &self.ports {
            if !endpoint::is_absent(port).await {
                return true;
            }
        }
        false
    }
}
