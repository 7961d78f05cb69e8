//! The ConfD or NSO daemon: its process, its start phases and its northbound access.

mod endpoint;
mod guess;
mod launcher;
mod marks;
mod orders;
mod probe;
mod state;
mod tagged;
mod unlisted;
pub(crate) mod uplink;
mod users;

use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::{Endpoint, ErrorCode, ErrorKind, Status};
use quorate_support::tcp;
use quorate_support::trust::Refusal;
use rustix::process::Signal;
use serde::Serialize;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use self::endpoint::{CONNECT_LIMIT, Recorded};
use self::guess::Guess;
pub(crate) use self::marks::{Mark, Marks, Note};
pub(crate) use self::orders::{Orders, token};
pub(crate) use self::probe::stalled_peers;
pub(crate) use self::state::DaemonState;
pub(crate) use self::unlisted::Unlisted;
use self::users::Users;
use crate::environment::Environment;
use crate::error::Error;
use crate::files::read_json;
use crate::firewall::Ports;
use crate::flavour::Flavour;
use crate::log::Log;
use crate::lookup::Lookups;
use crate::parameters::{Parameters, Words, WrongValues};
use crate::process::Process;
use crate::store::Store;
use crate::task::blocking;
use crate::{command, conditions, files, firewall, ha_port};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// For a northbound hook, or a question to the daemon by one of its commands.
const HOOK_LIMIT: Duration = Duration::from_secs(10);

/// How long an application may take to end before it is killed.
const TERM_LIMIT: Duration = Duration::from_secs(2);

/// Inherited by what the hooks between the start phases start.
const APPLICATION_TAG: &str = "QUORATE_APPLICATION";

/// Inherited by what the start command starts. It finds a daemon that does not listen as expected.
const TAG: &str = "QUORATE_DAEMON";

/// The daemon of one resource on this node.
#[derive(Clone, Debug)]
pub(crate) struct Daemon {
    pub(crate) parameters: Parameters,
    pub(crate) orders: Orders,
    pub(crate) marks: Marks,
    pub(crate) unlisted: Unlisted,
    resource: String,
    run_directory: PathBuf,
    tag: String,
    log: Log,
}

impl Daemon {
    pub(crate) fn new(mut parameters: Parameters, environment: &Environment, log: &Log) -> Self {
        let Environment { resource, node, run_directory, .. } = environment.clone();
        // A running daemon stays where it was started, whatever its configuration says by now.
        let port = parameters.flavour.port();
        let started = read_json::<Vec<Recorded>>(&run_directory.join("endpoints"));
        let started = started.map(|all| all.into_iter().filter_map(|it| it.parse(port)).collect());
        if let Some(endpoints) = started.filter(|_| !parameters.has_endpoint) {
            parameters.installation.restore_endpoints(endpoints);
        }
        if let Some(port) = read_json(&run_directory.join("ha-port"))
            && !parameters.has_ha_port
        {
            parameters.rules.ha_port = port;
        }
        let installation = &mut parameters.installation;
        if installation.error.is_some() && installation.access_file.is_none() {
            installation.access_file = read_json(&run_directory.join("access-file"));
        }
        let tag = format!("{node}:{}", run_directory.display());
        let users = Users::new(&parameters, &run_directory, Store::new(&resource));
        let guess = Guess::new(&parameters, &run_directory, users.clone(), log);
        let orders = Orders::new(&parameters, &run_directory, users, guess);
        let marks = Marks::new(&run_directory);
        let unlisted = Unlisted::new(&run_directory, Store::new(&resource));
        Self { parameters, orders, marks, unlisted, resource, run_directory, tag, log: log.clone() }
    }

    /// For an action, whose lookups of users have to end before `deadline`.
    pub(crate) fn with_deadline(mut self, deadline: Instant) -> Self {
        self.orders.users.lookups = Lookups::of_action(deadline);
        self.renew_guess();
        self
    }

    fn renew_guess(&mut self) {
        let users = self.orders.users.clone();
        self.orders.guess = Guess::new(&self.parameters, &self.run_directory, users, &self.log);
    }

    /// Looks the daemon's users up in the background. Nothing waits for that.
    pub(crate) fn prefetch_users(&self) {
        tokio::spawn(self.orders.users.clone().prefetch());
    }

    /// Keeps what is needed to reach and to guard the daemon until the resource is stopped, in case
    /// its configuration is edited or damaged meanwhile.
    pub(crate) fn remember_settings(&self) -> Result<(), Error> {
        let Parameters { installation, rules, .. } = &self.parameters;
        self.remember(
            "endpoints",
            &Vec::from_iter(installation.endpoints.iter().map(Recorded::new)),
        )?;
        self.remember("ha-port", &rules.ha_port)?;
        self.remember("access-file", &installation.access_file.as_deref().and_then(Path::to_str))
    }

    /// Keeps the process that listens, so that it is found whatever becomes of its socket.
    pub(crate) async fn remember_process(&self) -> Result<(), Error> {
        if self.launched().await?.is_some() {
            return Ok(());
        }
        self.remember("process", &self.listener().await?)
    }

    /// The daemon's status, or the state in which it gives none.
    pub(crate) async fn status(&self) -> Result<Status, DaemonState> {
        let state = match self.orders.status().await {
            Ok(status) => return Ok(status),
            Err(error) if error.is_timeout() => return Err(DaemonState::Silent),
            Err(Error::Stranger(stranger)) => return Err(DaemonState::Unidentified(stranger)),
            Err(error) if is_unavailable(&error) => DaemonState::Starting,
            Err(error) => DaemonState::Refusing(error.to_string()),
        };
        Err(match self.listener().await {
            Ok(None) => DaemonState::Gone,
            Err(Error::Stranger(stranger)) => DaemonState::Unidentified(stranger),
            _ => state,
        })
    }

    /// Whether the HA port is known to have no listener. A daemon that does not report its role, as without
    /// the token, is then no primary.
    pub(crate) async fn is_ha_port_free(&self) -> bool {
        let Parameters { installation, rules, has_ha_port, .. } = &self.parameters;
        (*has_ha_port || installation.tells("ha/port"))
            && self.has_no_ha_listener().await
            && tcp::listeners(Some(rules.ha_port)).is_ok_and(|listeners| listeners.is_empty())
    }

    /// Whether the daemon is known to be down, or not to listen at the HA port that it has itself.
    async fn has_no_ha_listener(&self) -> bool {
        let Ok(listener) = self.listener().await else { return false };
        let Ok(daemons) = ha_port::own_daemons(&self.parameters, listener) else { return false };
        if listener.is_some() && daemons.is_empty() {
            // A proxy may lead to another machine.
            let Some(proxy) = self.orders.endpoint().await else { return false };
            return endpoint::hangs_up(&proxy).await;
        }
        let is_closed = |daemon: Process| {
            daemon.shares_network() && ha_port::is_closed(&self.parameters, daemon)
        };
        daemons.into_iter().all(is_closed)
    }

    /// Does any lookup that it takes to reach the daemon. Within a [`poll`](Self::poll), a slow
    /// directory would be taken for a silent daemon.
    pub(crate) async fn identify_listener(&self) {
        let users = &self.orders.users;
        if !users.needs_lookup() {
            return;
        }
        for endpoint in self.orders.candidates() {
            match endpoint::check(&endpoint, &users.trust_at(&endpoint)).await {
                Some(Ok(())) => return,
                Some(Err(Refusal::Untrusted { uid, .. })) if users.admit(uid).await => return,
                _ => {}
            }
        }
    }

    pub(crate) async fn poll(&self, limit: Duration) -> DaemonState {
        let status = timeout(limit, self.status()).await.unwrap_or(Err(DaemonState::Silent));
        status.map_or_else(|state| state, DaemonState::from)
    }

    /// Starts the daemon up to phase 1. If that fails, no daemon is left. With `mode=roles`, it only
    /// waits for that phase.
    pub(crate) async fn launch(&self) -> Result<(), Error> {
        if !self.parameters.rules.managed {
            self.await_phase1(self.marks.start_limit()).await?;
            return self.check_conditions().await;
        }
        self.kill().await?;
        self.end_applications().await?;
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
            daemon.parameters.installation.user_conflict = now.installation.user_conflict;
            daemon.parameters.installation.user = now.installation.user;
            daemon.renew_guess();
        }
        daemon
    }

    async fn run_phases(&self) -> Result<(), Error> {
        let Parameters { flavour, installation, start, phase1, .. } = &self.parameters;
        if let Some(conflict) = &installation.user_conflict {
            return Err(Error::Installation(conflict.clone()));
        }
        let limit = self.marks.start_limit();
        launcher::set_limits(installation);
        self.remember_settings()?;
        // The variables would override the daemon's own choice between two endpoints.
        let endpoint = installation.endpoints.first().filter(|_| installation.endpoints.len() == 1);
        let options = installation.start_options(*flavour);
        let mut command = self.command(start.as_ref(), &options, endpoint).await?;
        command.env(TAG, &self.tag).env_remove("OCF_RESKEY_token");
        self.run(command, start.as_ref(), limit).await?;
        self.start_hook(self.parameters.after_phase0.as_ref(), limit).await?;
        if let Err(error) = self.control(phase1.as_ref(), "--start-phase1", limit).await {
            // The command was not pointed at a stranger's socket, which may be why it has failed.
            self.rule_out_stranger().await?;
            return Err(error);
        }
        self.await_phase1(limit).await?;
        self.remember_process().await?;
        self.check_conditions().await?;
        self.set_read_only(true).await?;
        self.start_hook(self.parameters.after_phase1.as_ref(), limit).await
    }

    /// Fails if a daemon runs that does not meet the [conditions].
    pub(crate) async fn check_conditions(&self) -> Result<(), Error> {
        // Behind DNAT, something listens and no process is found.
        let Some(listener) = self.process().await.transpose() else { return Ok(()) };
        let (parameters, marks) = (self.parameters.clone(), self.marks.clone());
        blocking(move || conditions::check(&parameters, &marks, listener.ok())).await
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
            command::run(
                launcher::as_daemon(&self.parameters, &words, endpoint.as_ref()).await?,
                limit,
            )
            .await
        };
        let Ok(answer) = ask.await else { return false };
        let is_enabled = answer.lines().any(|line| line.trim() == "high-availability enabled");
        if !is_enabled {
            let _asked_again = std::fs::write(denied, "");
        }
        is_enabled
    }

    /// Stops the daemon, and kills it if that takes longer than `patience`.
    pub(crate) async fn stop(&self, patience: Duration) -> Result<(), Error> {
        let deadline = Instant::now() + patience;
        self.record_listener_beside_tcp().await;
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
        self.record_listener_beside_tcp().await;
        while let Some(process) = self.process().await? {
            process.kill().await?;
        }
        Ok(())
    }

    /// Call this before ending a daemon, whose TCP port tells it from a stranger. Ending it may be
    /// what closes the node, so this waits for no lookup.
    async fn record_listener_beside_tcp(&self) {
        let Some(guess) = &self.orders.guess else { return };
        if let Some(uid) = guess.unknown_listener().await {
            guess.record_if_beside_tcp(uid).await;
        }
    }

    /// Fails if a stranger listens that may be the daemon.
    async fn rule_out_stranger(&self) -> Result<(), Error> {
        let Some(guess) = &self.orders.guess else { return Ok(()) };
        match guess.stranger().await {
            Some(uid) => guess.rule_out(uid).await,
            None => Ok(()),
        }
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
            self.hook(self.parameters.north_up.as_ref()).await?;
        }
        self.set_rules(false, self.parameters.rules.strict).await?;
        if self.marks.has(Mark::Open) {
            // The next closing then needs only one step.
            self.update_client_ports().await;
        }
        Ok(())
    }

    /// Uses every configured means, even if one fails.
    pub(crate) async fn close(&self) -> Result<(), Error> {
        let (rules, hook, read_only) = tokio::join!(
            self.close_ports(),
            self.hook(self.parameters.north_down.as_ref()),
            self.set_read_only(true),
        );
        rules.and(hook)?;
        let has_firewall = self.parameters.ports.is_some() || self.parameters.north_down.is_some();
        match read_only {
            // Closing is repeated, and a slow daemon behind a firewall is no reason to kill it.
            Err(error) if has_firewall && error.is_timeout() => Ok(()),
            Err(error) if is_starting(&error) => Ok(()),
            result => result,
        }
    }

    /// Removes the firewall rules of a daemon that has ended.
    pub(crate) async fn remove_rules(&self) -> Result<(), Error> {
        self.set_rules(false, false).await
    }

    /// The known ports come first, since the search for others takes time.
    async fn close_ports(&self) -> Result<(), Error> {
        let holds = self.parameters.rules.strict;
        self.set_rules(true, holds).await?;
        if self.update_client_ports().await {
            self.set_rules(true, holds).await?;
        }
        Ok(())
    }

    /// Returns whether the [`client_ports`](Self::client_ports) have changed.
    async fn update_client_ports(&self) -> bool {
        let (parameters, unlisted) = (self.parameters.clone(), self.unlisted.clone());
        // This fails if the daemon ends meanwhile. Closing is repeated, so it is no reason to kill one.
        let updated = blocking(move || unlisted.update(&parameters)).await;
        let Ok(Some(ports)) = updated else { return false };
        self.log.note(format_args!("client ports that northbound_ports lacks: [{ports}]"));
        true
    }

    /// The ports that closing the node blocks. `None` without `northbound_ports`.
    pub(crate) fn client_ports(&self) -> Option<Ports> {
        Some(self.parameters.ports.as_ref()?.union(&self.unlisted.remembered()))
    }

    async fn set_rules(&self, closed: bool, holds: bool) -> Result<(), Error> {
        let Some(ports) = self.client_ports() else { return Ok(()) };
        let held_port = holds.then_some(self.parameters.rules.ha_port);
        firewall::apply(&self.resource, closed.then_some(&ports), held_port).await
    }

    async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        if self.parameters.rules.read_only {
            self.orders.set_read_only(read_only).await
        } else {
            Ok(())
        }
    }

    /// The process that the agent has started, adopted or checked, if it still runs.
    pub(crate) async fn launched(&self) -> Result<Option<Process>, Error> {
        match recorded_process(&self.run_directory) {
            Some(process) if process.is_running()? => Ok(Some(process)),
            _ => Ok(None),
        }
    }

    /// The daemon's process. `None` only if there certainly is none.
    pub(crate) async fn process(&self) -> Result<Option<Process>, Error> {
        if let Some(process) = self.launched().await? {
            return Ok(Some(process));
        }
        let found = self.listener().await;
        if matches!(found, Ok(None) | Err(Error::Stranger(_)))
            && self.marks.has(Mark::Starting)
            && let Some(process) = self.tagged(TAG).await?.pop()
        {
            return Ok(Some(process));
        }
        found
    }

    async fn tagged(&self, name: &str) -> Result<Vec<Process>, Error> {
        tagged::find(name, &self.tag, &self.run_directory).await
    }

    /// The process behind the IPC endpoint. `None` only if no candidate has a listener.
    async fn listener(&self) -> Result<Option<Process>, Error> {
        // A process that is exiting loses its entries in /proc before its sockets.
        let deadline = Instant::now() + CONNECT_LIMIT;
        for candidate in self.orders.candidates() {
            loop {
                match endpoint::listener(&candidate, self.orders.guess_at(&candidate)).await {
                    Err(Error::Untraceable(_)) if Instant::now() < deadline => {
                        sleep(POLL_INTERVAL).await;
                    }
                    Ok(None) => break,
                    found => return found,
                }
            }
        }
        Ok(None)
    }

    async fn hook(&self, words: Option<&Words>) -> Result<(), Error> {
        let Some(words) = words else { return Ok(()) };
        command::run(self.as_root(words).await, HOOK_LIMIT).await.map(drop)
    }

    /// Runs a hook that may leave applications running.
    async fn start_hook(&self, words: Option<&Words>, limit: Duration) -> Result<(), Error> {
        let Some(words) = words else { return Ok(()) };
        let mut hook = self.as_root(words).await;
        hook.env(APPLICATION_TAG, &self.tag);
        command::run(hook, limit).await.map(drop)
    }

    async fn as_root(&self, words: &Words) -> Command {
        launcher::as_root(&self.parameters, words, self.orders.endpoint().await.as_ref())
    }

    /// Ends what the hooks between the start phases have left running.
    pub(crate) async fn end_applications(&self) -> Result<(), Error> {
        if self.parameters.after_phase0.is_none() && self.parameters.after_phase1.is_none() {
            return Ok(());
        }
        let applications = self.tagged(APPLICATION_TAG).await?;
        let deadline = Instant::now() + TERM_LIMIT;
        applications.iter().try_for_each(|process| process.signal(Signal::TERM))?;
        for process in applications {
            let _killed_next = process.ended(deadline.duration_since(Instant::now())).await;
        }
        while let Some(process) = self.tagged(APPLICATION_TAG).await?.pop() {
            process.kill().await?;
        }
        Ok(())
    }

    /// Runs a command that talks to the running daemon.
    async fn control(
        &self,
        custom: Option<&Words>,
        option: &str,
        limit: Duration,
    ) -> Result<String, Error> {
        let endpoint = self.orders.endpoint().await;
        let command = self.command(custom, &[option.to_owned()], endpoint.as_ref()).await?;
        self.run(command, custom, limit).await
    }

    /// An error names the daemon's program, not the one that changes the user.
    async fn run(
        &self,
        command: Command,
        custom: Option<&Words>,
        limit: Duration,
    ) -> Result<String, Error> {
        let standard = self.parameters.installation.program.to_string_lossy();
        let program = custom.and_then(|words| words.first()).map_or(&*standard, String::as_str);
        command::run(command, limit).await.map_err(|error| error.of_program(program))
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
        files::write_json(&self.run_directory.join(name), value)
    }
}

fn recorded_process(run_directory: &Path) -> Option<Process> {
    read_json(&run_directory.join("process"))
}

/// Whether an order failed because the daemon is starting or stopping.
pub(crate) fn is_starting(error: &Error) -> bool {
    error.status() == Some(ErrorCode::BadState) || is_unavailable(error)
}

/// Whether the daemon takes no connection. A stranger that is ruled out counts as its absence.
fn is_unavailable(error: &Error) -> bool {
    let Error::Daemon(error) = error else { return false };
    matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Untrusted)
}

#[cfg(test)]
mod tests;
