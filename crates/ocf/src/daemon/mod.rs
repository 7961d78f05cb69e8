//! The ConfD or NSO daemon: its process, its start phases and its northbound access.

mod launcher;
mod marks;
mod orders;
mod probe;
mod state;

use std::io::ErrorKind::{AddrNotAvailable, ConnectionRefused, InvalidInput, NotFound};
use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::{ErrorCode, ErrorKind, Status};
use rustix::process::Signal;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::{TcpStream, UnixStream};
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

pub(crate) use self::marks::{Mark, Marks};
pub(crate) use self::orders::{Orders, token};
pub(crate) use self::probe::stalled_peers;
pub(crate) use self::state::DaemonState;
use crate::environment::Environment;
use crate::error::Error;
use crate::flavour::Flavour;
use crate::installation::Endpoint;
use crate::parameters::{Parameters, Words, WrongValues};
use crate::process::Process;
use crate::{command, files, firewall};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// For a northbound hook, or a question to the daemon by one of its commands.
const HOOK_LIMIT: Duration = Duration::from_secs(10);

const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// Inherited by what the start command starts. It finds a daemon that does not listen as expected.
const TAG: &str = "QUORATE_DAEMON";

/// The daemon of one resource on this node.
#[derive(Clone, Debug)]
pub(crate) struct Daemon {
    pub(crate) parameters: Parameters,
    pub(crate) orders: Orders,
    pub(crate) marks: Marks,
    resource: String,
    run_directory: PathBuf,
    tag: String,
}

impl Daemon {
    pub(crate) fn new(mut parameters: Parameters, environment: &Environment) -> Self {
        let Environment { resource, node, run_directory, .. } = environment.clone();
        // A running daemon stays where it was started, whatever its configuration says by now.
        // Older agents, which leave `start.out`, always told it the default port.
        let default = || vec![Endpoint::Tcp(format!("127.0.0.1:{}", parameters.flavour.port()))];
        let started = recall(&run_directory.join("endpoints"));
        let started = started.or_else(|| run_directory.join("start.out").exists().then(default));
        if let Some(endpoints) = started.filter(|_| !parameters.has_endpoint) {
            parameters.installation.endpoints = endpoints;
        }
        if let Some(port) = recall(&run_directory.join("ha-port")) {
            if !parameters.has_ha_port {
                parameters.rules.ha_port = port;
            }
        }
        let installation = &mut parameters.installation;
        if installation.error.is_some() && installation.access_file.is_none() {
            installation.access_file = recall(&run_directory.join("access-file"));
        }
        let (orders, marks) =
            (Orders::new(&parameters, &run_directory), Marks::new(&run_directory));
        let tag = format!("{node}:{}", run_directory.display());
        Self { parameters, orders, marks, resource, run_directory, tag }
    }

    /// Keeps what is needed to reach and to guard the daemon until the resource is stopped, in case
    /// its configuration is edited or damaged meanwhile.
    pub(crate) fn remember_settings(&self) -> Result<(), Error> {
        let Parameters { installation, rules, .. } = &self.parameters;
        self.remember("endpoints", &installation.endpoints)?;
        self.remember("ha-port", &rules.ha_port)?;
        self.remember("access-file", &installation.access_file.as_deref().and_then(Path::to_str))
    }

    /// The daemon's status, or the state in which it gives none.
    pub(crate) async fn status(&self) -> Result<Status, DaemonState> {
        let state = match self.orders.status().await {
            Ok(status) => return Ok(status),
            Err(Error::Daemon(error)) if error.kind() == ErrorKind::Timeout => {
                return Err(DaemonState::Silent);
            }
            Err(Error::Daemon(error)) if error.kind() == ErrorKind::Unavailable => {
                DaemonState::Starting
            }
            Err(error) => DaemonState::Refusing(error.to_string()),
        };
        Err(if matches!(self.listener().await, Ok(None)) { DaemonState::Gone } else { state })
    }

    pub(crate) async fn poll(&self, limit: Duration) -> DaemonState {
        let status = timeout(limit, self.status()).await.unwrap_or(Err(DaemonState::Silent));
        status.map_or_else(|state| state, DaemonState::from)
    }

    /// Starts the daemon up to phase 1. If that fails, no daemon is left.
    pub(crate) async fn launch(&self) -> Result<(), Error> {
        self.kill().await?;
        let launched = self.reread().run_phases().await;
        if launched.is_err() {
            self.kill().await?;
        }
        launched
    }

    /// With the environment files as they are now. A supervisor outlives edits to them, such as the
    /// removal of `NCS_RELOAD_PACKAGES`.
    fn reread(&self) -> Self {
        let mut daemon = self.clone();
        let variable = |name: &str| std::env::var(name).ok();
        if let Ok(now) = Parameters::read(self.parameters.flavour, variable, WrongValues::Ignored) {
            daemon.parameters.installation.variables = now.installation.variables;
        }
        daemon
    }

    async fn run_phases(&self) -> Result<(), Error> {
        let Parameters { flavour, installation, start, phase1, .. } = &self.parameters;
        let limit = self.marks.start_limit();
        launcher::set_limits(installation);
        self.remember_settings()?;
        // The variables would override the daemon's own choice between two endpoints.
        let endpoint = installation.endpoints.first().filter(|_| installation.endpoints.len() == 1);
        let options = installation.start_options(*flavour);
        let mut start = self.command(start.as_ref(), &options, endpoint).await?;
        start.env(TAG, &self.tag).env_remove("OCF_RESKEY_token");
        command::run(start, limit).await?;
        self.hook(self.parameters.after_phase0.as_ref(), limit).await?;
        self.control(phase1.as_ref(), "--start-phase1", limit).await?;
        self.await_phase1(limit).await?;
        self.remember("process", &self.listener().await?)?;
        self.set_read_only(true).await?;
        self.hook(self.parameters.after_phase1.as_ref(), limit).await
    }

    /// Waits until the daemon takes orders.
    pub(crate) async fn await_phase1(&self, limit: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + limit;
        loop {
            match self.orders.started().await {
                Err(error) if is_starting(&error) && Instant::now() < deadline => {
                    sleep(POLL_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    pub(crate) async fn enter_phase2(&self) -> Result<(), Error> {
        let limit = self.marks.start_limit();
        if let Err(error) =
            self.control(self.parameters.phase2.as_ref(), "--start-phase2", limit).await
        {
            // The daemon goes on with a request whose command was killed, and refuses another.
            let status = self.control(None, "--status", HOOK_LIMIT).await.unwrap_or_default();
            if !status.lines().any(|line| line.trim() == "status: started") {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Whether NSO says that its own HA controller is enabled. Only a started NSO can tell.
    pub(crate) async fn has_rule_based_ha(&self, limit: Duration) -> bool {
        let cli = self.parameters.installation.program.with_file_name("ncs_cli");
        // Each question is a session in NSO's audit log, so a "no" holds until the next start.
        let denied = self.run_directory.join("no-rule-based-ha");
        if self.parameters.flavour != Flavour::Nso || !cli.exists() || denied.exists() {
            return false;
        }
        let script = r#"echo 'show high-availability' | "$0" -n -C --noaaa"#;
        let words = ["sh", "-c", script, &cli.to_string_lossy()].map(str::to_owned);
        let ask = async {
            let endpoint = self.orders.endpoint().await;
            command::run(launcher::as_daemon(&self.parameters, &words, endpoint).await?, limit)
                .await
        };
        let answer = ask.await.unwrap_or_default();
        let is_enabled = answer.lines().any(|line| line.trim() == "high-availability enabled");
        if !is_enabled {
            let _asked_again = std::fs::write(denied, "");
        }
        is_enabled
    }

    /// Stops the daemon, and kills it if that takes longer than `patience`.
    pub(crate) async fn stop(&self, patience: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + patience;
        let process = self.process().await;
        if !matches!(process, Ok(None)) {
            // Only the end of the process counts, not what the command says.
            let _said = self.control(self.parameters.stop.as_ref(), "--stop", patience).await;
        }
        if let Ok(Some(process)) = process {
            let _killed_next = process.ended(deadline.duration_since(Instant::now())).await;
        }
        self.kill().await
    }

    /// Succeeds only once the process has ended and its endpoint refuses connections.
    pub(crate) async fn kill(&self) -> Result<(), Error> {
        while let Some(process) = self.process().await? {
            process.kill().await?;
        }
        Ok(())
    }

    pub(crate) async fn suspend(&self) -> Result<(), Error> {
        match self.process().await? {
            Some(process) => process.suspend().await,
            None => Ok(()),
        }
    }

    pub(crate) async fn resume(&self) -> Result<(), Error> {
        self.process().await?.map_or(Ok(()), |process| process.signal(Signal::CONT))
    }

    pub(crate) async fn is_suspended(&self) -> bool {
        self.marks.has(Mark::Suspended)
            && self.process().await.is_ok_and(|process| process.is_some_and(Process::is_stopped))
    }

    pub(crate) async fn open(&self, writable: bool) -> Result<(), Error> {
        // When only the rules are applied again, an operator's read-only mode stays.
        if !self.marks.has(Mark::Open) {
            self.set_read_only(!writable).await?;
            self.hook(self.parameters.north_up.as_ref(), HOOK_LIMIT).await?;
        }
        self.set_rules(false, self.parameters.rules.strict).await
    }

    /// Uses every configured means, even if one fails.
    pub(crate) async fn close(&self) -> Result<(), Error> {
        let (rules, hook, read_only) = tokio::join!(
            self.set_rules(true, self.parameters.rules.strict),
            self.hook(self.parameters.north_down.as_ref(), HOOK_LIMIT),
            self.set_read_only(true),
        );
        rules.and(hook)?;
        let has_firewall = self.parameters.ports.is_some() || self.parameters.north_down.is_some();
        match read_only {
            // Closing is repeated, and a slow daemon behind a firewall is no reason to kill it.
            Err(Error::Daemon(error)) if has_firewall && error.kind() == ErrorKind::Timeout => {
                Ok(())
            }
            Err(error) if is_starting(&error) => Ok(()),
            result => result,
        }
    }

    /// Removes the firewall rules of a daemon that has ended.
    pub(crate) async fn remove_rules(&self) -> Result<(), Error> {
        self.set_rules(false, false).await
    }

    async fn set_rules(&self, closed: bool, holds: bool) -> Result<(), Error> {
        let Some(ports) = &self.parameters.ports else { return Ok(()) };
        let held_port = holds.then_some(self.parameters.rules.ha_port);
        firewall::apply(&self.resource, closed.then_some(ports), held_port).await
    }

    async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        if self.parameters.rules.read_only {
            self.orders.set_read_only(read_only).await
        } else {
            Ok(())
        }
    }

    /// The process that the agent has started, if it still runs.
    pub(crate) fn launched(&self) -> Result<Option<Process>, Error> {
        match recall::<Process>(&self.run_directory.join("process")) {
            Some(process) if process.is_running()? => Ok(Some(process)),
            _ => Ok(None),
        }
    }

    /// The daemon's process. `None` only if there certainly is none.
    pub(crate) async fn process(&self) -> Result<Option<Process>, Error> {
        if let Some(process) = self.launched()? {
            return Ok(Some(process));
        }
        match self.listener().await? {
            None if self.marks.has(Mark::Starting) => Process::with_variable(TAG, &self.tag),
            found => Ok(found),
        }
    }

    /// The process behind the IPC endpoint. `None` only if that refuses connections.
    async fn listener(&self) -> Result<Option<Process>, Error> {
        // A process that is exiting loses its entries in /proc before its sockets.
        let deadline = Instant::now() + CONNECT_LIMIT;
        loop {
            let Some(endpoint) = self.orders.endpoint().await else { return Ok(None) };
            match listener(endpoint).await {
                Err(Error::Untraceable(_)) if Instant::now() < deadline => {
                    sleep(POLL_INTERVAL).await;
                }
                found => return found,
            }
        }
    }

    async fn hook(&self, words: Option<&Words>, limit: Duration) -> Result<(), Error> {
        let Some(words) = words else { return Ok(()) };
        let hook = launcher::as_root(&self.parameters, words, self.orders.endpoint().await);
        command::run(hook, limit).await.map(drop)
    }

    /// Runs a command that talks to the running daemon.
    async fn control(
        &self,
        custom: Option<&Words>,
        option: &str,
        limit: Duration,
    ) -> Result<String, Error> {
        let endpoint = self.orders.endpoint().await;
        command::run(self.command(custom, &[option.to_owned()], endpoint).await?, limit).await
    }

    /// The vendor's command with these options, or the operator's replacement for it.
    async fn command(
        &self,
        custom: Option<&Words>,
        options: &[String],
        endpoint: Option<&Endpoint>,
    ) -> Result<Command, Error> {
        let parameters @ Parameters { installation, .. } = &self.parameters;
        let standard = [&[installation.program.to_string_lossy().into_owned()], options].concat();
        let mut command = match custom {
            // It may change the user itself.
            Some(words) if installation.user.is_some() && !parameters.has_user => {
                launcher::as_root(parameters, words, endpoint)
            }
            _ => launcher::as_daemon(parameters, custom.unwrap_or(&standard), endpoint).await?,
        };
        if let Some(directory) = installation.work_dir.as_ref().filter(|it| it.is_dir()) {
            command.current_dir(directory);
        }
        Ok(command)
    }

    fn remember(&self, name: &str, value: &impl Serialize) -> Result<(), Error> {
        let text = serde_json::json!(value).to_string();
        files::replace(&self.run_directory.join(name), text.as_bytes(), 0o644)
    }
}

fn recall<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_str(&files::read(path).ok()??).ok()
}

async fn listener(endpoint: &Endpoint) -> Result<Option<Process>, Error> {
    let (found, name) = match endpoint {
        Endpoint::Tcp(address) => (Process::listening_at(address), address.clone()),
        Endpoint::Unix(path) => (Process::listening_at_path(path), path.display().to_string()),
    };
    if let Ok(Some(process)) = found {
        return Ok(Some(process));
    }
    let connect = async {
        match endpoint {
            Endpoint::Tcp(address) => TcpStream::connect(address).await.map(|_| None),
            Endpoint::Unix(path) => Ok(UnixStream::connect(path).await?.peer_cred()?.pid()),
        }
    };
    let peer = match timeout(CONNECT_LIMIT, connect).await {
        Ok(Err(error))
            if matches!(
                error.kind(),
                ConnectionRefused | NotFound | AddrNotAvailable | InvalidInput
            ) =>
        {
            return Ok(None);
        }
        Ok(Ok(Some(pid))) if pid > 1 => Process::with_id(pid)?,
        _ => found?,
    };
    peer.map(Some).ok_or(Error::Untraceable(name))
}

/// Whether an order failed because the daemon is starting or stopping.
pub(crate) fn is_starting(error: &Error) -> bool {
    error.status() == Some(ErrorCode::BadState)
        || matches!(error, Error::Daemon(error) if error.kind() == ErrorKind::Unavailable)
}
