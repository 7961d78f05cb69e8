//! The holder's task, which decides what to send to the daemon and what to report.
//!
//! A *pursuit* is one attempt to bring the daemon to the goal and to hold it there. A new goal, or the end of the
//! HA socket, cancels the pursuit at any `await`. Two rules make that safe. The task reports that the daemon may
//! take writes before it sends a command that could make the daemon writable. And the first change that a pursuit
//! makes is to block writes, unless it keeps a primary.

use std::pin::pin;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tracing::warn;

use super::daemon::{Command, Daemon};
use super::reporter::Reporter;
use super::session::Session;
use super::{Goal, Reason, State};
use crate::{ErrorCode, ErrorKind, HaState, Node};

/// The time between attempts to block writes. It never grows, because a restarted daemon is writable.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// How long a secondary stays closed after its first fault.
const REJOIN_PAUSE: Duration = Duration::from_secs(1);

/// The longest pause before a command that a starting daemon has refused is sent again.
const LONGEST_STARTING_PAUSE: Duration = Duration::from_secs(1);

/// The longest pause after repeated failures.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);

/// How long a holder that is closing waits to learn why its HA socket has ended.
const LOSS_LIMIT: Duration = Duration::from_secs(5);

/// A handle's request to end the holder, with the channel for the outcome.
#[derive(Debug)]
pub(super) enum Ending {
    Close(oneshot::Sender<Result<(), Reason>>),
    Detach(oneshot::Sender<()>),
}

pub(super) struct Task {
    daemon: Daemon,
    reporter: Reporter,
    read_only_secondary: bool,
    /// Whether any pursuit has failed.
    has_failed: bool,
    /// How long the next pursuit waits between blocking writes and ending the role.
    close_pause: Duration,
    /// How long a secondary stays closed before its next join.
    join_pause: Duration,
}

impl Task {
    pub(super) fn new(daemon: Daemon, reporter: Reporter, read_only_secondary: bool) -> Self {
        Self {
            daemon,
            reporter,
            read_only_secondary,
            has_failed: false,
            close_pause: Duration::ZERO,
            join_pause: Duration::ZERO,
        }
    }

    /// Pursues each goal until the holder is evicted, a handle ends it, or all handles are dropped.
    pub(super) async fn run(mut self, mut endings: mpsc::UnboundedReceiver<Ending>) {
        let ending = loop {
            let (goal, replaced) = self.reporter.take_goal();
            tokio::select! {
                biased;
                ending = endings.recv() => break ending,
                () = replaced => {}
                () = self.pursue_until_evicted(&goal) => return self.reporter.end(Reason::Evicted),
            }
        };
        self.reporter.end(Reason::Ended);
        match ending {
            Some(Ending::Close(caller)) => {
                // `spawn` promises a first attempt to take the HA socket, even if `close` follows at once.
                let closed = self.close(!self.has_failed).await;
                drop(self);
                let _cancelled = caller.send(closed);
            }
            Some(Ending::Detach(caller)) => {
                // A request that is still in flight could undo the work of the next holder.
                self.daemon.settle().await;
                drop(self);
                let _cancelled = caller.send(());
            }
            None => {
                if let Err(reason) = self.close(false).await {
                    warn!(%reason, "a holder was dropped, and its daemon may take writes");
                }
            }
        }
    }

    /// Starts a new pursuit of `goal` after each fault. A fault that makes the goal fall back replaces the goal,
    /// and `run` then cancels this call.
    async fn pursue_until_evicted(&mut self, goal: &Goal) {
        let mut attempts = interval(RETRY_INTERVAL);
        attempts.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.close_pause = Duration::ZERO;
        self.join_pause = Duration::ZERO;
        loop {
            let mut fault = tokio::select! {
                biased;
                () = self.daemon.disconnection() => Reason::Disconnected,
                Err(reason) = self.pursue(goal) => reason,
            };
            self.has_failed = true;
            let state =
                if self.daemon.has_stopped(&fault) { State::Stopped } else { State::MayTakeWrites };
            // Publish the state before calling `loss`, which takes a second to recognize an eviction. The report must
            // not show the state from before the fault during that time.
            if state == State::MayTakeWrites {
                self.reporter.set_state(state).await;
            }
            match self.daemon.loss().await {
                Some(Reason::Evicted) => return,
                Some(loss) => {
                    if matches!(fault, Reason::Disconnected) {
                        fault = loss;
                    }
                    // The failures of the daemon's previous run say nothing about the next run.
                    self.close_pause = Duration::ZERO;
                    self.join_pause = REJOIN_PAUSE;
                }
                None => self.join_pause = self.join_pause.max(REJOIN_PAUSE),
            }
            self.reporter.update(|report| report.fail(state, fault)).await;
            attempts.tick().await;
        }
    }

    /// Brings the daemon to `goal`, and holds it there until a fault.
    async fn pursue(&mut self, goal: &Goal) -> Result<!, Reason> {
        if self.reporter.may_keep_primary() {
            let is_primary = self.daemon.is_primary().await?;
            self.reporter.update(|report| report.decide_keeping(is_primary)).await;
            if is_primary {
                let session = &mut self.daemon.start_session().await?;
                return self.lead(session).await;
            }
        }
        self.block_promptly().await?;
        self.reporter.set_state(State::MayTakeWrites).await;
        self.daemon.connect().await?;
        self.end_role().await?;
        let session = &mut self.daemon.start_session().await?;
        match goal {
            Goal::Closed => self.hold(session, HaState::None, State::Closed).await,
            Goal::Primary => {
                self.insist(Command::BePrimary).await?;
                self.insist(Command::Block).await?;
                self.lead(session).await
            }
            Goal::Secondary(primary) => self.follow(session, primary).await,
        }
    }

    /// Allows writes on a daemon that has the role primary, and holds the daemon in the state `Open`.
    async fn lead(&mut self, session: &mut Session) -> Result<!, Reason> {
        self.open(session, HaState::Primary).await?;
        self.hold(session, HaState::Primary, State::Open).await
    }

    /// Joins a closed daemon to `primary`, and holds it in sync.
    async fn follow(&mut self, session: &mut Session, primary: &Node) -> Result<!, Reason> {
        self.close_pause = Duration::ZERO;
        loop {
            if !self.join_pause.is_zero() {
                let pause = self.join_pause;
                let closed = self.hold(session, HaState::None, State::Closed);
                timeout(pause, closed).await.ok().transpose()?;
            }
            self.join_pause = (2 * self.join_pause).clamp(REJOIN_PAUSE, LONGEST_PAUSE);
            if self.read_only_secondary {
                self.reporter.set_state(State::Copying).await;
            } else {
                self.open(session, HaState::None).await?;
            }
            match session.join(primary).await {
                Ok(()) => break,
                // A refused join leaves no role and no copy to end, so a block is enough to close the daemon.
                Err(Reason::Failed(error))
                    if error.kind() == ErrorKind::Refused && !error.may_have_executed() =>
                {
                    let reason = Reason::Failed(error);
                    self.reporter.update(|report| report.last_error = Some(reason)).await;
                    self.block_promptly().await?;
                }
                Err(reason) => return Err(reason),
            }
        }
        self.join_pause = REJOIN_PAUSE;
        self.hold(session, HaState::Secondary, State::InSync).await
    }

    /// Reports `state` for as long as the daemon has `role`. At each event and heartbeat, this checks the role,
    /// and renews read-only mode if `state` needs it.
    async fn hold(
        &mut self,
        session: &mut Session,
        role: HaState,
        state: State,
    ) -> Result<!, Reason> {
        let is_read_only = match state {
            State::Open => false,
            State::InSync => self.read_only_secondary,
            _ => true,
        };
        loop {
            if is_read_only {
                self.daemon.execute(Command::Block).await?;
            }
            let status = session.confirm(role).await?;
            self.close_pause = Duration::ZERO;
            self.reporter.update(|report| report.confirm(state, status.nodes)).await;
            session.next_event(role).await?;
        }
    }

    /// Allows writes, provided that the status shows `role`.
    async fn open(&mut self, session: &Session, role: HaState) -> Result<(), Reason> {
        session.confirm(role).await?;
        self.reporter.set_state(State::MayTakeWrites).await;
        self.insist(Command::Open).await
    }

    /// Ends the role and any copy of a read-only daemon, and leaves the daemon read-only.
    ///
    /// If earlier pursuits have failed to close the daemon, this waits first.
    async fn end_role(&mut self) -> Result<(), Reason> {
        if !self.close_pause.is_zero() {
            sleep(self.close_pause).await;
        }
        self.close_pause = (2 * self.close_pause).clamp(RETRY_INTERVAL, LONGEST_PAUSE);
        let ended = self.insist(Command::BeNone).await;
        // Even a command that has failed may have been executed, and may have cleared read-only mode.
        self.insist(Command::Block).await?;
        ended
    }

    /// Blocks writes. If the block takes longer than `RETRY_INTERVAL`, the reported state is too old to trust, and
    /// becomes `MayTakeWrites`.
    async fn block_promptly(&mut self) -> Result<(), Reason> {
        let withdrawal = self.reporter.withdrawal();
        let mut blocked = pin!(self.insist(Command::Block));
        if let Ok(result) = timeout(RETRY_INTERVAL, &mut blocked).await {
            return result;
        }
        withdrawal();
        blocked.await
    }

    /// Executes `command`, and repeats it for as long as the daemon refuses it with `BADSTATE`, as a starting
    /// daemon does.
    async fn insist(&mut self, command: Command) -> Result<(), Reason> {
        let mut pause = RETRY_INTERVAL;
        loop {
            let refusal = match self.daemon.execute(command).await {
                Err(Reason::Failed(error)) if error.status() == Some(ErrorCode::BadState) => error,
                result => return result,
            };
            self.reporter.update(|report| report.postpone(Reason::Failed(refusal))).await;
            // Wait only while holding the HA socket. If the daemon stops, the socket ends and the pursuit is cancelled,
            // so a repeated promotion never reaches a restarted daemon.
            self.daemon.connect().await?;
            sleep(pause).await;
            if command != Command::Block {
                pause = (2 * pause).min(LONGEST_STARTING_PAUSE);
            }
        }
    }

    /// Closes the daemon for the last time. Each step is tried once, and a stopped daemon counts as closed.
    ///
    /// A holder whose HA socket has ended only blocks writes, because a successor may have the socket by now.
    /// With `may_connect`, a holder that has never had the socket takes it.
    async fn close(&mut self, may_connect: bool) -> Result<(), Reason> {
        let loss = timeout(LOSS_LIMIT, self.daemon.loss()).await;
        if let Some(Reason::Evicted) = loss.map_err(|_| Reason::Disconnected)? {
            return Err(Reason::Evicted);
        }
        match self.daemon.execute(Command::Block).await {
            Err(reason) if self.daemon.has_stopped(&reason) => return Ok(()),
            blocked => blocked?,
        }
        if may_connect && !self.daemon.has_connected() {
            self.daemon.connect().await?;
        }
        let ended = self.daemon.execute(Command::BeNone).await;
        self.daemon.execute(Command::Block).await?;
        ended
    }
}
