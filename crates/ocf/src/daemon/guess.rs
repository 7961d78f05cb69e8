//! NSO's default socket, where nothing says that the daemon uses it.
//!
//! Any user can listen there. A listener that is neither root nor the daemon's user is a *stranger*:
//! it is sent nothing, and is never signalled.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::{Builder, Endpoint};

use super::users::Users;
use super::{Stranger, endpoint, orders, recorded_process};
use crate::error::Error;
use crate::installation;
use crate::log::Log;
use crate::parameters::Parameters;
use crate::process::Process;

/// Ending a daemon may be what closes the node, and waits for the handshake.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(2);

/// Tells the daemon from a stranger at the guessed socket.
#[derive(Clone, Debug)]
pub(crate) struct Guess {
    pub(super) socket: Endpoint,
    /// The daemon's other endpoints.
    ports: Vec<Endpoint>,
    builder: Builder,
    pub(crate) users: Users,
    /// The parameter `user` is set.
    has_user: bool,
    is_managed: bool,
    run_directory: PathBuf,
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
        let Parameters { installation, rules, .. } = parameters;
        if !installation.guesses_socket {
            return None;
        }
        let socket = installation::default_socket();
        let ports = installation.endpoints.iter().filter(|endpoint| **endpoint != socket);
        Some(Self {
            ports: ports.cloned().collect(),
            builder: orders::builder(parameters).connect_timeout(HANDSHAKE_LIMIT),
            socket,
            users: Users::new(parameters, run_directory, tag),
            has_user: parameters.has_user,
            is_managed: rules.managed,
            run_directory: run_directory.to_owned(),
            log: log.clone(),
        })
    }

    /// Whether this process is a stranger that has bound the socket.
    pub(super) async fn is_stranger(&self, process: Process) -> Result<bool, Error> {
        let Some(user) = process.user() else { return Ok(false) };
        if self.users.known().contains(&user) {
            self.users.remember(user);
            return Ok(false);
        }
        let holders = Process::all_listening_at_path(Path::new(Endpoint::NSO_LOCAL_SOCKET));
        let has_bound = holders.map(|holders| holders.flatten().any(|holder| holder == process));
        if matches!(has_bound, Ok(false)) || self.users.admit(user).await {
            Ok(false)
        } else {
            has_bound
        }
    }

    /// The uid of the stranger that listens now, if there is one.
    pub(super) async fn stranger(&self) -> Option<u32> {
        let user = endpoint::user(&self.socket).await?;
        (!self.users.admit(user).await).then_some(user)
    }

    /// The uid of the listener, if it takes more than [`Users::known`] to trust it.
    pub(super) async fn unknown_listener(&self) -> Option<u32> {
        endpoint::user(&self.socket).await.filter(|user| !self.users.known().contains(user))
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
    /// That is so if the daemon has a TCP port, and if the agent starts the daemon as another user. The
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
        let is_other_user = self.users.known_uid().is_some_and(|own| own != uid);
        let starts_as_other_user = self.users.is_chosen_by_agent() && is_other_user;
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

    /// Whether the daemon has a TCP port beside this user's socket. The finding has to outlast a daemon
    /// that the agent ends or restarts.
    pub(super) async fn record_if_beside_tcp(&self, uid: u32) -> bool {
        let is_beside_tcp = self.has_port().await;
        if is_beside_tcp {
            let _not_kept = File::create(self.beside_tcp(uid));
        }
        is_beside_tcp
    }

    fn beside_tcp(&self, uid: u32) -> PathBuf {
        self.run_directory.join(format!("stranger-{uid}-beside-tcp"))
    }

    /// Any program can have NSO's port, as ConfD's replication does.
    async fn has_port(&self) -> bool {
        for port in &self.ports {
            if self.is_held_by_daemon(port) || self.completes_handshake(port).await {
                return true;
            }
        }
        false
    }

    /// The daemon that the agent manages may hang.
    fn is_held_by_daemon(&self, port: &Endpoint) -> bool {
        let Endpoint::Tcp { host, port } = port else { return false };
        recorded_process(&self.run_directory).is_some_and(|daemon| {
            Process::listening_at(host, *port).is_ok_and(|listener| listener == Some(daemon))
        })
    }

    /// A subscription needs no token, and leaves the HA socket to whoever has it.
    async fn completes_handshake(&self, port: &Endpoint) -> bool {
        let Ok(events) = self.builder.clone().endpoint(port.clone()).events() else { return false };
        Box::pin(events.once().subscribe()).await.is_ok()
    }
}
