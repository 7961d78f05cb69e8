//! The *guessed socket*: NSO's default Unix socket, which the agent tries although no setting says that NSO uses it.
//!
//! Any user can listen there, even while the daemon uses TCP. A listener whose user is not among the trusted [`Users`]
//! is a *stranger*. The agent never sends a stranger a signal, and ignores a stranger that cannot be the daemon.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::{Builder, Endpoint};

use super::users::Users;
use super::{endpoint, orders, recorded_process};
use crate::error::{Error, Stranger};
use crate::installation;
use crate::log::Log;
use crate::parameters::Parameters;
use crate::process::Process;

/// Short, because the agent awaits the handshake before it ends a daemon, and clients may have access until then.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(2);

/// Tells the daemon from a stranger at the guessed socket.
#[derive(Clone, Debug)]
pub(crate) struct Guess {
    pub(super) socket: Endpoint,
    /// The daemon's other endpoints.
    ports: Vec<Endpoint>,
    builder: Builder,
    pub(super) users: Users,
    /// The user as which the agent starts the daemon. `None` with `mode=roles` or `start_command`, and if the settings
    /// conflict over the user or the installation is damaged.
    starts_as: Option<String>,
    is_managed: bool,
    run_directory: PathBuf,
    log: Log,
}

impl Guess {
    /// Returns `None` if no endpoint is a guess.
    pub(crate) fn new(
        parameters: &Parameters,
        run_directory: &Path,
        users: Users,
        log: &Log,
    ) -> Option<Self> {
        let Parameters { installation, rules, start, .. } = parameters;
        if !installation.guesses_socket {
            return None;
        }
        let socket = installation::default_socket();
        let ports = installation.endpoints.iter().filter(|endpoint| **endpoint != socket);
        let is_damaged = installation.error.is_some() && installation.program.exists();
        let chooses_user =
            rules.managed && start.is_none() && installation.user_conflict.is_none() && !is_damaged;
        Some(Self {
            ports: ports.cloned().collect(),
            builder: orders::builder(parameters).connect_timeout(HANDSHAKE_LIMIT),
            socket,
            users,
            starts_as: chooses_user.then(|| installation.user.as_deref().unwrap_or("0").to_owned()),
            is_managed: rules.managed,
            run_directory: run_directory.to_owned(),
            log: log.clone(),
        })
    }

    /// The uid of the stranger that listens now, if there is one.
    pub(super) async fn stranger(&self) -> Option<u32> {
        self.stranger_or(None).await
    }

    /// Like [`stranger`](Self::stranger), but if nothing listens now, checks `refused`: a user that the client refused.
    pub(super) async fn stranger_or(&self, refused: Option<u32>) -> Option<u32> {
        let user = endpoint::user(&self.socket).await.or(refused)?;
        (!self.users.admit(user).await).then_some(user)
    }

    /// The uid of the listener, unless it is among the [`Users::known`] users. Looks up no user.
    pub(super) async fn unknown_listener(&self) -> Option<u32> {
        endpoint::user(&self.socket).await.filter(|user| !self.users.known().contains(user))
    }

    /// Succeeds if the stranger with this uid cannot be the daemon, so that the socket counts as absent.
    ///
    /// A stranger cannot be the daemon if the daemon listens on TCP, or if the agent starts the daemon as another user.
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
        // `uid` may be the uid of `starts_as`, if another task has looked up that name since `uid` was refused.
        let own = self.starts_as.as_ref().and_then(|user| self.users.known_uid(user));
        let starts_as_other_user = own.is_some_and(|own| own != uid);
        if starts_as_other_user || (self.is_managed && self.beside_tcp(uid).exists()) {
            Ok(())
        } else {
            Err(Error::Stranger(Stranger::Untrusted(self.socket.clone(), uid)))
        }
    }

    /// Returns whether the daemon listens on TCP while this user listens at the guessed socket. If so, records the fact
    /// in a file, because it is still needed after the agent has ended or restarted the daemon.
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

    /// Whether the daemon itself listens on TCP. Another program can have NSO's port, as ConfD does for replication.
    async fn has_port(&self) -> bool {
        for port in &self.ports {
            if self.is_held_by_daemon(port) || self.completes_handshake(port).await {
                return true;
            }
        }
        false
    }

    /// Whether the recorded daemon process listens at `port`. Unlike a handshake, this check works if the daemon hangs.
    fn is_held_by_daemon(&self, port: &Endpoint) -> bool {
        let Endpoint::Tcp { host, port } = port else { return false };
        recorded_process(&self.run_directory).is_some_and(|daemon| {
            Process::listening_at(host, *port).is_ok_and(|listener| listener == Some(daemon))
        })
    }

    /// Tests the port with an event subscription, which needs no token and does not displace another HA client.
    async fn completes_handshake(&self, port: &Endpoint) -> bool {
        let subscribe = |builder: Builder| async { builder.events()?.once().subscribe().await };
        Box::pin(self.users.connect(self.builder.clone(), port, subscribe)).await.is_ok()
    }
}
