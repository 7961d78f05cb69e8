//! NSO's default socket, where nothing says that the daemon uses it.
//!
//! Any user can listen there. A listener that is neither root nor the daemon's user is a *stranger*:
//! it is sent nothing, and is never signalled.

use std::fs::File;
use std::path::{Path, PathBuf};

use confd_ha::Endpoint;

use super::{TAG, endpoint, recorded_process};
use crate::error::Error;
use crate::flavour::Flavour;
use crate::log::Log;
use crate::parameters::{Parameters, WrongValues};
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
    /// The daemon's user as the installation shows it, if that user exists.
    user: Option<u32>,
    /// The user cannot be looked up, or a file that may name another cannot be read.
    is_user_in_doubt: bool,
    /// The agent starts the daemon with the vendor's command, and as that user.
    starts_as_user: bool,
    is_managed: bool,
    run_directory: PathBuf,
    tag: String,
    log: Log,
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
        let user = match &installation.user {
            Some(name) => uid(name),
            None => Some(ROOT),
        };
        let is_damaged = installation.error.is_some() && installation.program.exists();
        Some(Self {
            ports: ports.cloned().collect(),
            socket,
            user,
            is_user_in_doubt: user.is_none() || is_damaged,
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
        let known = [Some(ROOT), self.user, self.previous_user()].into_iter().flatten();
        known.chain(self.remembered_users()).collect()
    }

    /// Whether this user may listen at the socket. If so, it is among the [`users`](Self::users) until
    /// the resource is stopped.
    pub(super) fn admit(&self, user: u32) -> bool {
        let is_trusted = self.users().contains(&user) || is_shown_now(user);
        if is_trusted {
            self.remember(user);
        }
        is_trusted
    }

    /// Goes on trusting the daemon's user, in case the files that show it are changed or removed.
    pub(crate) fn remember_user(&self) {
        self.user.into_iter().for_each(|user| self.remember(user));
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
        let user = process.user().filter(|user| *user != ROOT && Some(*user) != self.user)?;
        let is_tagged = || process.variables().any(|(name, tag)| name == TAG && tag == self.tag);
        (self.is_user_in_doubt || is_tagged()).then_some(user)
    }

    /// Whether this process is a stranger that has bound the socket.
    pub(super) fn is_stranger(&self, process: Process) -> Result<bool, Error> {
        if process.user().is_none_or(|user| self.admit(user)) {
            return Ok(false);
        }
        let path = Path::new(Endpoint::NSO_LOCAL_SOCKET);
        Ok(Process::listening_at_path_if(path, |holder| holder == process)?.is_some())
    }

    /// The uid of the stranger that listens now, if there is one.
    pub(super) async fn stranger(&self) -> Option<u32> {
        endpoint::user(&self.socket).await.filter(|user| !self.admit(*user))
    }

    /// The daemon's process, if it listens at the socket.
    pub(super) async fn listener(&self) -> Result<Option<Process>, Error> {
        match endpoint::listener(&self.socket, Some(&|user| self.admit(user))).await {
            Err(Error::Stranger(uid)) => self.rule_out(uid).await.map(|()| None),
            found => found,
        }
    }

    /// Succeeds if this stranger cannot be the daemon, so that the socket counts as absent.
    pub(crate) async fn rule_out(&self, uid: u32) -> Result<(), Error> {
        if File::create_new(self.run_directory.join(format!("stranger-{uid}"))).is_ok() {
            self.log.note(format_args!(
                "nothing is sent to {}: its listener has uid {uid}, and is neither root nor the \
                 daemon's user",
                self.socket
            ));
        }
        // The finding has to outlast a daemon that the agent ends or restarts.
        let beside_tcp = self.run_directory.join(format!("stranger-{uid}-beside-tcp"));
        if self.has_open_port().await {
            let _not_kept = File::create(beside_tcp);
            return Ok(());
        }
        let is_user_known = self.starts_as_user && !self.is_user_in_doubt;
        if is_user_known || (self.is_managed && beside_tcp.exists()) {
            Ok(())
        } else {
            Err(Error::Stranger(uid))
        }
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

/// Whether the installation shows or names this user by now. On a new node, only the database that the
/// daemon creates may show it.
fn is_shown_now(user: u32) -> bool {
    let variable = |name: &str| std::env::var(name).ok();
    Parameters::read(Flavour::Nso, variable, WrongValues::Ignored).is_ok_and(|parameters| {
        let names = [parameters.installation.user, parameters.installation.named_user];
        names.iter().flatten().any(|name| uid(name) == Some(user))
    })
}

fn uid(name: &str) -> Option<u32> {
    installation::uid(name)?.parse().ok()
}
