//! The actions of the resource. Most are a request to the supervisor; `stop` never depends on it.

use std::fs;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::daemon::{
    Daemon, DaemonState, Mark, ha_port, is_starting, launcher, left_running, northbound, phases,
    processes, uplink,
};
use crate::database::{Database, Moment};
use crate::durability::Needs;
use crate::environment::Environment;
use crate::error::{Error, NoAnswer};
use crate::first_close;
use crate::ledger::Names;
use crate::log::Log;
use crate::notification::Duty;
use crate::outcome::{Code, Outcome};
use crate::pacemaker::{self, Pacemaker, Score};
use crate::parameters::Change;
use crate::store::{Store, Stored};
use crate::supervisor::{Request, SupervisorClient, TopologyReader};

/// A supervisor that takes longer over what it answers at once is hung.
const PING_LIMIT: Duration = Duration::from_secs(3);

/// How often a daemon that is starting or stopping is ordered to drop its role.
const BACKOFF: Duration = Duration::from_millis(100);

/// An agent that was called for one action.
pub(crate) struct Agent {
    environment: Environment,
    daemon: Daemon,
    supervisor: SupervisorClient,
    pacemaker: Pacemaker,
    store: Store,
    log: Log,
    deadline: Instant,
}

impl Agent {
    pub(crate) fn new(environment: Environment, daemon: Daemon, log: Log) -> Self {
        let deadline = Instant::now() + environment.time();
        Self {
            supervisor: SupervisorClient::new(&environment.run_directory),
            pacemaker: Pacemaker::new(&environment),
            store: Store::new(&environment.resource),
            daemon: daemon.with_deadline(deadline),
            deadline,
            environment,
            log,
        }
    }

    pub(crate) async fn run(&self, action: &str) -> Result<Outcome, Error> {
        let directory = &self.environment.run_directory;
        fs::create_dir_all(directory).map_err(Error::file(directory))?;
        first_close::migrate(&self.daemon.marks, &self.environment.resource).await;
        if self.has(Mark::Paused) {
            // `pause` records nothing if it cannot learn the name of the node.
            self.warn(self.store.record_pause(&self.environment.node));
        }
        match action {
            "start" => return self.start().await,
            "monitor" | "status" => return self.monitor().await,
            "promote" => return self.promote().await,
            "stop" => self.stop().await?,
            "demote" => self.demote().await?,
            "notify" => self.warn(self.notify().await),
            "reload-agent" if !self.has(Mark::Active) => return Ok(Code::NotRunning.into()),
            "reload-agent" => self.replace_supervisor().await?,
            _ => return Ok(Code::Unimplemented.because(format_args!("unknown action {action:?}"))),
        }
        Ok(Code::Success.into())
    }

    /// Waits for the node's role, but not for a copy that outlasts the action.
    async fn start(&self) -> Result<Outcome, Error> {
        self.daemon.marks.set_start_limit(self.environment.timeout);
        let running = self.supervisor.ask(&Request::Probe, self.remaining() / 2).await;
        if !running.is_ok_and(|outcome| outcome.code.is_running()) {
            self.prepare().await?;
        }
        let outcome = match self.supervisor.ask(&Request::Start, self.remaining()).await {
            Err(NoAnswer::Late) if self.has(Mark::Starting) => {
                self.supervisor.kill().await?;
                if self.daemon.parameters.rules.managed {
                    processes::kill(&self.daemon).await?;
                }
                self.daemon.marks.reset();
                let what = "the start of the daemon".to_owned();
                return Err(Error::Timeout { what, limit: self.environment.time() });
            }
            Err(NoAnswer::Late) => Code::Success.into(),
            answer => answer?,
        };
        if outcome.code == Code::Success && self.is_database_missing().await {
            return Err(Error::NoDatabase);
        }
        Ok(outcome)
    }

    /// Whether the daemon has started, and nothing shows where it keeps its data. The agent would not
    /// notice their loss.
    async fn is_database_missing(&self) -> bool {
        let installation = &self.daemon.parameters.installation;
        let Database { parameter, volatile, .. } = &installation.database;
        // A daemon may create its files only with the first write.
        let is_named = parameter.as_ref().is_some_and(|directory| directory.is_dir());
        if *volatile || is_named || self.has(Mark::Starting) {
            return false;
        }
        if self.store.locates(&installation.database) {
            return false;
        }
        let process = processes::find(&self.daemon).await.ok().flatten();
        !self.store.locates(&installation.database_of(process))
    }

    /// Brings the node into a known state, and starts a supervisor, which starts the daemon or,
    /// with `mode=roles`, waits for it.
    async fn prepare(&self) -> Result<(), Error> {
        let Daemon { parameters, marks, .. } = &self.daemon;
        self.store.inherit(&parameters.installation.database)?;
        self.check_node().await?;
        self.supervisor.kill().await?;
        let needs_launch = if parameters.rules.managed {
            self.shut_down(self.remaining() / 3).await?;
            true
        } else {
            !self.take_over_service().await?
        };
        marks.reset();
        marks.set(Mark::Compared)?;
        self.daemon.remember_settings()?;
        if needs_launch {
            marks.set(Mark::Starting)?;
        }
        self.activate()?;
        self.replace_supervisor().await?;
        self.warn(self.pacemaker.publish(None).await);
        Ok(())
    }

    /// Finds the errors that the supervisor could only log.
    async fn check_node(&self) -> Result<(), Error> {
        let address = self.daemon.parameters.ha_address.as_deref();
        let mut topology = TopologyReader::new(&self.environment.run_directory);
        topology.read(&self.environment.node, address).await?;
        if topology.has_estimated {
            return Err(Error::UncertainNodes);
        }
        self.store.load().map(drop)
    }

    /// Runs the checks of `start`, and neither changes the daemon nor takes its HA socket.
    pub(crate) async fn rehearse_start(&self) -> Result<(), Error> {
        first_close::migrate(&self.daemon.marks, &self.environment.resource).await;
        self.check_node().await?;
        if self.daemon.parameters.rules.managed {
            // `start` has to look the user up, and to end a daemon that runs.
            launcher::build(&self.daemon, self.daemon.parameters.start.as_ref(), &[], None).await?;
            return processes::find(&self.daemon).await.map(drop);
        }
        let _subscription = self.daemon.orders.events().await?;
        self.daemon.check_conditions().await?;
        if self.is_database_missing().await { Err(Error::NoDatabase) } else { Ok(()) }
    }

    /// Records that the resource runs here, and with which parameters and durability.
    fn activate(&self) -> Result<(), Error> {
        let Daemon { parameters, marks, .. } = &self.daemon;
        parameters.given.save(&self.environment.run_directory)?;
        if parameters.rules.strict && Needs::of_node(parameters).are_met() {
            marks.set(Mark::Strict)?;
        }
        marks.set(Mark::Active)
    }

    /// Closes the node, drops the daemon's role, and checks the daemon. Returns `false` if it has not
    /// started yet.
    async fn take_over_service(&self) -> Result<bool, Error> {
        northbound::close(&self.daemon).await?;
        match phases::await_phase1(&self.daemon, Duration::ZERO).await {
            Err(error) if is_starting(&error) => return Ok(false),
            result => result?,
        }
        // The next closing then includes the ports that are not listed.
        self.warn(processes::remember(&self.daemon).await);
        self.drop_role().await?;
        self.daemon.check_conditions().await?;
        Ok(true)
    }

    /// Succeeds only if the daemon is gone, or is known not to be primary.
    async fn stop(&self) -> Result<(), Error> {
        let _optional = self.supervisor.ask(&Request::Leave, PING_LIMIT).await;
        self.supervisor.kill().await?;
        self.drop_stale_mark().await;
        let has_kept_running = self.has(Mark::Current) && !self.has(Mark::Paused);
        let is_managed = self.daemon.parameters.rules.managed;
        let is_left_alone = !is_managed && self.is_harmless(&self.poll_to_stop().await).await;
        let has_ended = !is_left_alone && self.release_daemon(self.remaining() * 2 / 3).await?;
        processes::end_applications(&self.daemon).await?;

        if self.has(Mark::Active) {
            if has_ended {
                self.warn(northbound::remove_rules(&self.daemon).await);
            }
            // A daemon that is not the agent's may go on, or start again, and rewrite its files.
            let moment = if has_ended { Moment::Stopped } else { Moment::Running };
            self.warn(self.store.check(&self.daemon.parameters.installation.database, moment));
        }
        if has_kept_running {
            self.warn(self.record_final_position());
        }
        let report = self.stored().report(&self.environment.node, self.store.position());
        let (published, cleared) =
            tokio::join!(self.pacemaker.publish(Some(report)), self.clear_warning());
        self.warn(published.and(cleared));
        left_running::record(&self.daemon).await;
        let _missing = fs::remove_dir_all(&self.environment.run_directory);
        Ok(())
    }

    /// Like [`shut_down`](Self::shut_down), but does not fail for a harmless daemon. Returns whether the
    /// daemon has ended.
    async fn release_daemon(&self, patience: Duration) -> Result<bool, Error> {
        match self.shut_down(patience).await {
            Err(_) if self.is_harmless(&self.poll_to_stop().await).await => Ok(false),
            result => result.map(|()| self.daemon.parameters.rules.managed),
        }
    }

    /// Whether the agent has given the daemon no role, and the daemon is known not to be primary.
    ///
    /// A probe, `demote` and `stop` accept such a daemon, whatever keeps the agent from asking it.
    /// Otherwise a wrong parameter would get every node fenced.
    async fn is_harmless(&self, state: &DaemonState) -> bool {
        let has_given_no_role = if self.daemon.parameters.rules.managed {
            // The agent records a daemon before giving it a role, and ends any daemon that it can find.
            processes::find(&self.daemon).await.is_err()
        } else {
            !self.has(Mark::Active) || self.has(Mark::Starting)
        };
        has_given_no_role
            && match state {
                DaemonState::Gone | DaemonState::NoRole => true,
                DaemonState::Primary(_) | DaemonState::Secondary(_) => false,
                _ => ha_port::is_free(&self.daemon).await,
            }
    }

    /// Clears [`Mark::Current`] if its process has ended while no supervisor watched.
    async fn drop_stale_mark(&self) {
        let is_same = matches!(processes::launched(&self.daemon).await, Ok(Some(_)));
        let is_restarting = self.has(Mark::Starting) && !self.has(Mark::Paused);
        if !is_same && !is_restarting {
            self.daemon.marks.clear(Mark::Current);
        }
    }

    fn record_final_position(&self) -> Result<(), Error> {
        let stored = self.store.load()?;
        let position = stored.final_position(&self.environment.node, self.store.position());
        self.store.save_position(position);
        Ok(())
    }

    async fn clear_warning(&self) -> Result<(), Error> {
        if self.has(Mark::Active) { self.pacemaker.set_warning("").await } else { Ok(()) }
    }

    async fn promote(&self) -> Result<Outcome, Error> {
        self.follow_parameters().await?;
        self.ask(&Request::Promote, self.remaining()).await
    }

    /// Succeeds whenever the daemon is no longer primary, also if it has failed: `on-fail` of this
    /// action is often `stop` or `fence`.
    async fn demote(&self) -> Result<(), Error> {
        self.daemon.marks.clear(Mark::Compared);
        if self.has(Mark::Active) || self.adopt().await? {
            match self.ask(&Request::Demote, self.remaining() * 2 / 3).await {
                Ok(outcome) if outcome.code == Code::Success => return Ok(()),
                Ok(outcome) => self.log.error(outcome.reason),
                Err(error) => self.log.error(error),
            }
        }
        self.supervisor.kill().await?;
        self.release_daemon(self.remaining() / 2).await.map(drop)
    }

    /// Ends the daemon, or with `mode=roles` its role, without the supervisor.
    async fn shut_down(&self, patience: Duration) -> Result<(), Error> {
        let daemon = &self.daemon;
        if !daemon.parameters.rules.managed {
            return self.drop_role().await;
        }
        if [Mark::Silent, Mark::Suspended, Mark::Starting].into_iter().any(|mark| self.has(mark)) {
            return processes::kill(daemon).await;
        }
        if matches!(self.poll().await, DaemonState::Gone | DaemonState::Silent) {
            return processes::kill(daemon).await;
        }
        self.warn(northbound::close(daemon).await);
        processes::stop(daemon, patience.min(self.remaining() * 3 / 4)).await
    }

    /// Like [`poll`](Self::poll), but a daemon is gone only once it has left the HA port too. It may be
    /// ending, or its proxy may have ended.
    async fn poll_to_stop(&self) -> DaemonState {
        let give_up_at = self.remaining() * 3 / 4;
        loop {
            let state = self.poll().await;
            if state != DaemonState::Gone || !ha_port::is_open(&self.daemon).await {
                return state;
            }
            if self.remaining() <= give_up_at {
                return DaemonState::Refusing(
                    "it listens at what may be its HA port, but not for IPC".into(),
                );
            }
            sleep(BACKOFF).await;
        }
    }

    async fn drop_role(&self) -> Result<(), Error> {
        let closed = northbound::close(&self.daemon).await;
        if self.poll_to_stop().await == DaemonState::Gone {
            return Ok(());
        }
        closed?;
        loop {
            match self.poll_to_stop().await {
                DaemonState::Gone => return Ok(()),
                // A daemon that is copying has no role yet, but would get one.
                DaemonState::NoRole if !self.has(Mark::Ordered) => return Ok(()),
                state if state.has_failed() || matches!(state, DaemonState::Refusing(_)) => {
                    return Err(Error::State(state.to_string()));
                }
                _ => {}
            }
            match self.daemon.orders.be_none().await {
                Err(error) if is_starting(&error) && !self.remaining().is_zero() => {
                    sleep(BACKOFF).await;
                }
                result => return result,
            }
        }
    }

    /// Pacemaker runs one action at a time on a node, so a failover waits for a recurring monitor.
    /// It asks the supervisor, and leaves every warning to it.
    async fn monitor(&self) -> Result<Outcome, Error> {
        let Daemon { parameters, marks, .. } = &self.daemon;
        if !self.environment.is_recurring {
            self.warn(self.record_probe());
            return Ok(self.probe().await);
        }
        if self.is_paused().await || !(self.has(Mark::Active) || self.adopt().await?) {
            return Ok(self.outcome_of(self.observe().await));
        }
        let change = parameters.given.change(&self.environment.run_directory);
        self.warn(marks.assign(Mark::NeedsRestart, matches!(change, Some(Change::Restart(_)))));
        self.warn(marks.assign(Mark::Unnotified, !self.environment.is_notified));
        let outcome = self.ask(&Request::Monitor, self.remaining()).await?;
        if matches!(outcome.code, Code::Success | Code::Degraded) {
            self.follow_parameters().await?;
        }
        Ok(outcome)
    }

    /// Reloads changed parameters, or fails so that Pacemaker restarts the resource on this node.
    ///
    /// Pacemaker does neither by itself for an instance whose last action was `demote`. What it does
    /// not apply to the other nodes is not applied here either, since they have to agree on the token.
    async fn follow_parameters(&self) -> Result<(), Error> {
        if self.has(Mark::Compared) {
            return Ok(());
        }
        match self.daemon.parameters.given.change(&self.environment.run_directory) {
            Some(Change::Reload(names))
                if self.first_edited(&names).await.is_some() && !self.is_unmanaged().await =>
            {
                self.replace_supervisor().await
            }
            Some(Change::Restart(names)) => match self.first_edited(&names).await {
                Some(name) if self.failure_only_restarts().await => Err(Error::NeedsRestart(name)),
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    /// The first of these differing parameters that Pacemaker would also take for changed.
    async fn first_edited(&self, names: &[&'static str]) -> Option<&'static str> {
        for name in names {
            if self.daemon.parameters.given.is_probed(name, &self.environment.run_directory) {
                continue;
            }
            match pacemaker::varies_by_action(name).await {
                Ok(false) => return Some(name),
                Ok(true) => {}
                Err(error) => self.log.error(error),
            }
        }
        None
    }

    /// Whether Pacemaker would answer a failure of this action with a restart, and nothing worse.
    async fn failure_only_restarts(&self) -> bool {
        let parameters = &self.daemon.parameters;
        // The default of `durability` would refuse the start.
        if !parameters.has_durability && !Needs::of_node(parameters).are_met() {
            return false;
        }
        let Environment { node, restarts_on_failure, .. } = &self.environment;
        let status = self.pacemaker.status().await.inspect_err(|error| self.log.error(error));
        let Ok(status) = status else { return false };
        // Both a monitor and a promotion may fail before the restart.
        let is_ban_far = status.failures_to_ban.get(node).is_some_and(|failures| *failures > 2);
        *restarts_on_failure && is_ban_far && !status.unmanaged.contains(node)
    }

    /// Pacemaker compares later parameters with those of a probe, whether they are in effect or not.
    fn record_probe(&self) -> Result<(), Error> {
        if !self.environment.is_scheduled {
            return Ok(());
        }
        self.daemon.marks.set(Mark::Compared)?;
        if self.has(Mark::Active) {
            self.daemon.parameters.given.save_probe(&self.environment.run_directory)?;
        }
        Ok(())
    }

    /// A monitor that is not recurring starts nothing.
    async fn probe(&self) -> Outcome {
        let silence = match self.supervisor.ask(&Request::Probe, self.remaining() / 2).await {
            Ok(outcome) => return outcome,
            Err(silence) => silence,
        };
        let state = self.observe().await;
        let is_paused = self.has(Mark::Paused) && silence == NoAnswer::Missing;
        if is_paused || !self.has(Mark::Active) {
            let may_take_writes = match state {
                DaemonState::Gone => false,
                DaemonState::Primary(_) => true,
                // Nothing closes a paused node.
                _ => is_paused || !state.is_running(),
            };
            let node = &self.environment.node;
            let stored = self.stored();
            let is_named = stored.ledger.as_ref().is_some_and(|ledger| ledger.is_led_by(node));
            let report = if may_take_writes {
                stored.unchecked_report(node, self.store.position())
            } else {
                Some(stored.report(node, self.store.position()))
            };
            self.warn(self.pacemaker.publish(report).await);
            if is_paused && is_named && state.is_primary() {
                // Without its score, the primary would be demoted when the maintenance ends.
                self.warn(self.pacemaker.set_score(Score::InSync).await);
            }
            // A probe follows a restart of Pacemaker, after which the CIB may lack the report.
            self.warn(pacemaker::refresh().await);
        }
        self.outcome_of(state)
    }

    /// Polls the daemon for a monitor without a supervisor. A [harmless](Self::is_harmless) daemon counts
    /// as gone while the resource is stopped.
    async fn observe(&self) -> DaemonState {
        let state = self.poll().await;
        let is_stopped = !self.has(Mark::Active) && self.is_harmless(&state).await;
        if is_stopped { DaemonState::Gone } else { state }
    }

    /// The result of a monitor without a supervisor. With `mode=roles`, a daemon that the agent has
    /// not taken over counts only if the daemon is primary, or may be.
    fn outcome_of(&self, state: DaemonState) -> Outcome {
        let is_active = self.has(Mark::Active);
        match state {
            DaemonState::Gone => Code::NotRunning.into(),
            DaemonState::Primary(_) => Code::Promoted.into(),
            state if state.is_running() && is_active => Code::Success.into(),
            state if is_active || !state.is_running() => {
                Code::Failed.because(format_args!("the daemon {state}"))
            }
            state if self.daemon.parameters.rules.managed => Code::Failed
                .because(format_args!("a daemon that the agent has not started {state}")),
            _ => Code::NotRunning.into(),
        }
    }

    /// Takes charge of a primary that the agent has not started. Returns whether there is one.
    async fn adopt(&self) -> Result<bool, Error> {
        let is_primary = self.poll().await.is_primary();
        if is_primary {
            self.store.inherit(&self.daemon.parameters.installation.database)?;
            self.daemon.remember_settings()?;
            self.warn(processes::remember(&self.daemon).await);
            self.daemon.marks.set(Mark::Opening)?;
            self.activate()?;
        }
        Ok(is_primary)
    }

    /// Every notification replaces a hung supervisor, before a change of roles depends on it.
    async fn notify(&self) -> Result<(), Error> {
        if !self.has(Mark::Active) || self.is_paused().await {
            return Ok(());
        }
        self.revive().await?;
        let (request, limit) = match self.environment.notification.duty(&self.environment.node) {
            // What is ordered after the promotion, such as an address, waits for this.
            Some(Duty::Settle) => (Request::Settle, self.daemon.parameters.rules.join_wait),
            Some(Duty::Forget(nodes)) => (Request::Stopped(nodes), PING_LIMIT),
            // Otherwise the other node would be refused and restarted, again and again.
            Some(Duty::Yield) if self.is_open_primary()? => (Request::Demote, self.remaining()),
            Some(Duty::Yield) | None => return Ok(()),
        };
        let _no_effect = self.supervisor.ask(&request, limit.min(self.remaining())).await;
        Ok(())
    }

    fn is_open_primary(&self) -> Result<bool, Error> {
        let ledger = self.store.load()?.ledger;
        Ok(self.has(Mark::Open)
            && ledger.is_some_and(|ledger| ledger.is_led_by(&self.environment.node)))
    }

    /// A pause lasts for as long as Pacemaker does not manage the resource.
    async fn is_paused(&self) -> bool {
        self.has(Mark::Paused) && self.is_unmanaged().await
    }

    /// Whether Pacemaker is known not to manage the resource on this node.
    async fn is_unmanaged(&self) -> bool {
        let status = self.pacemaker.status().await.inspect_err(|error| self.log.error(error));
        status.is_ok_and(|status| status.unmanaged.contains(&self.environment.node))
    }

    async fn ask(&self, request: &Request, limit: Duration) -> Result<Outcome, Error> {
        self.revive().await?;
        Ok(self.supervisor.ask(request, limit.min(self.remaining())).await?)
    }

    /// Replaces a supervisor that has ended, hangs or is of another version.
    async fn revive(&self) -> Result<(), Error> {
        if self.supervisor.ask(&Request::Stopped(Names::new()), PING_LIMIT).await.is_ok() {
            return Ok(());
        }
        self.log.note("the supervisor does not answer: starting another");
        self.replace_supervisor().await
    }

    async fn replace_supervisor(&self) -> Result<(), Error> {
        // The old supervisor goes on guarding the node during a slow lookup.
        self.daemon.identify_listener().await;
        self.supervisor.kill().await?;
        self.drop_stale_mark().await;
        let marks = &self.daemon.marks;
        if marks.has(Mark::Paused) {
            // The operator may have restarted the daemon, up to any phase, or changed the firewall.
            marks.set(Mark::Opening)?;
            if processes::launched(&self.daemon).await?.is_none() {
                marks.clear(Mark::Phase2);
            }
            marks.clear(Mark::Open);
            marks.clear(Mark::Silent);
            marks.clear(Mark::KeptUplink);
            if uplink::is_kept(&self.environment.run_directory) {
                marks.set(Mark::KeptUplink)?;
            }
            self.warn(self.pacemaker.publish(None).await);
        }
        self.warn(self.record_reload());
        self.supervisor.start(self.daemon.parameters.flavour)
    }

    /// A new supervisor puts the parameters into effect, unless one of them needs a restart.
    fn record_reload(&self) -> Result<(), Error> {
        let given = &self.daemon.parameters.given;
        let directory = &self.environment.run_directory;
        match given.change(directory) {
            Some(Change::Restart(_)) => Ok(()),
            Some(Change::Reload(_)) | None => given.save(directory),
        }
    }

    /// What to report while there is no supervisor. A damaged ledger counts as none, since the
    /// other nodes still have to learn that this one takes no writes.
    fn stored(&self) -> Stored {
        self.store.load().inspect_err(|error| self.log.error(error)).unwrap_or_default()
    }

    async fn poll(&self) -> DaemonState {
        self.daemon.identify_listener().await;
        self.daemon.poll(self.remaining() / 2).await
    }

    fn warn<T>(&self, result: Result<T, Error>) {
        if let Err(error) = result {
            self.log.error(error);
        }
    }

    fn has(&self, mark: Mark) -> bool {
        self.daemon.marks.has(mark)
    }

    fn remaining(&self) -> Duration {
        self.deadline.duration_since(Instant::now())
    }
}
