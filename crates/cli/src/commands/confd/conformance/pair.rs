//! The two daemons under test, and their events.

use std::time::{Duration, Instant};

use confd_ha::{
    Builder, Client, Error, ErrorCode, ErrorKind, Event, Events, HaEvent, HaState, Node, Wait,
};
use quorate_codec::confd_ha::HaEventType;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::args::{Action, Args, fresh_value};
use super::report::{Finding, ensure};
use crate::commands::confd::daemon::negotiate;
use crate::util::failure::{Exit, Failure};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How many times `--wait` a start phase may take.
const START_WAITS: u32 = 10;

/// How long to watch for something that should not happen.
pub(super) const QUIET: Duration = Duration::from_secs(1);

/// More than a client needs to tell an eviction from a stop, once its HA socket has closed.
const VERDICT_TIME: Duration = Duration::from_secs(5);

pub(super) struct Pair<'a> {
    pub(super) one: Member<'a>,
    pub(super) two: Member<'a>,
    pub(super) args: &'a Args,
}

impl<'a> Pair<'a> {
    /// Connects to two distinct daemons without a role. Sends only status requests.
    ///
    /// `start_lock` is held while a shell command restarts a daemon or completes its start.
    pub(super) async fn connect(
        builders: [Builder; 2],
        args: &'a Args,
        start_lock: &'a Mutex<()>,
    ) -> Result<Self, Failure> {
        let [first, second] = builders;
        let one = Member::connect(first, 1, args, start_lock).await?;
        let two = Member::connect(second, 2, args, start_lock).await?;
        match one.client.status().await {
            Ok(_) => Ok(Self { one, two, args }),
            Err(error) if error.kind() == ErrorKind::Evicted => Err(Failure::usage(
                "both addresses lead to the same daemon, or daemon 1 has another controller",
            )),
            Err(error) => Err(Failure::from(error).about("daemon 1")),
        }
    }

    /// Leaves both daemons running, writable and without a role. Attempts every step.
    pub(super) async fn reset(&mut self) -> Result<(), Finding> {
        let Self { one, two, .. } = self;
        [one.resume().await, two.resume().await, two.reset().await, one.reset().await]
            .into_iter()
            .collect()
    }

    /// Makes daemon 2 a secondary of daemon 1, as a precondition.
    pub(super) async fn link(&self) -> Result<(), Finding> {
        link(&self.one, &self.two).await.map_err(Finding::in_setup)
    }

    /// Takes the primary away from daemon 2, as a precondition.
    pub(super) async fn orphan(&self) -> Result<(), Finding> {
        let orphaned = async {
            self.one.client.be_none().await?;
            self.two.reaches(HaState::None, None).await
        };
        orphaned.await.map_err(Finding::in_setup)
    }
}

pub(super) async fn link<'a>(primary: &Member<'a>, secondary: &Member<'a>) -> Result<(), Finding> {
    primary.be_primary().await?;
    secondary.follow(primary, Wait::ForSync).await?;
    secondary.reaches(HaState::Secondary, Some(primary)).await?;
    primary.reaches(HaState::Primary, Some(secondary)).await
}

/// How long to wait for [`Client::lost`]. The daemon has all of `--wait` to close the HA socket.
pub(super) fn verdict_limit(args: &Args) -> Duration {
    args.wait.saturating_add(VERDICT_TIME)
}

/// One of the two daemons.
pub(super) struct Member<'a> {
    pub(super) builder: Builder,
    pub(super) client: Client,
    pub(super) node: Node,
    number: u8,
    args: &'a Args,
    start_lock: &'a Mutex<()>,
    /// This flag and the next are set before the change is attempted, so that `reset` also
    /// undoes an interrupted change.
    paused: bool,
    read_only: bool,
    /// Whether the daemon has been restarted, and waits for phase 2.
    starting: bool,
}

impl<'a> Member<'a> {
    /// Connects to a daemon that has no role.
    pub(super) async fn connect(
        builder: Builder,
        number: u8,
        args: &'a Args,
        start_lock: &'a Mutex<()>,
    ) -> Result<Self, Failure> {
        let named = |error: Error| Failure::from(error).about(format_args!("daemon {number}"));
        let client = negotiate(&builder, Builder::connect).await.map_err(named)?;
        let role = client.status().await.map_err(named)?.state;
        if role != HaState::None {
            let text = format!("daemon {number} is {role}; use scratch daemons without a role");
            return Err(Failure::without_code(Exit::Failed, text));
        }
        let address = if number == 1 { args.ha_address } else { args.peer_ha_address };
        let node = Node::new(format!("conformance{number}"), address);
        Ok(Self {
            builder,
            client,
            node,
            number,
            args,
            start_lock,
            paused: false,
            read_only: false,
            starting: false,
        })
    }

    /// Completes a start, restores the token, clears read-only mode and drops the role.
    pub(super) async fn reset(&mut self) -> Result<(), Finding> {
        self.finish_start().await?;
        self.client = self.builder.clone().connect().await?;
        // A daemon that is still synchronising reports no role, so the order is always sent.
        let dropped = self.client.be_none().await;
        if self.read_only {
            self.set_read_only(false).await?;
        }
        if self.client.status().await?.state != HaState::None {
            dropped?;
        }
        self.reaches(HaState::None, None).await
    }

    pub(super) async fn be_primary(&self) -> Result<(), Error> {
        self.client.be_primary(self.node.id.clone()).await
    }

    pub(super) async fn follow(&self, primary: &Self, wait: Wait) -> Result<(), Error> {
        self.client.be_secondary(self.node.id.clone(), primary.node.clone(), wait).await
    }

    /// Waits until the status shows this role and exactly this peer.
    pub(super) async fn reaches(&self, role: HaState, peer: Option<&Self>) -> Result<(), Finding> {
        let start = Instant::now();
        loop {
            let status = self.client.status().await?;
            let ids = status.nodes.iter().map(|node| &node.id);
            let problem = if status.state != role {
                format!("is {}, not {role}", status.state)
            } else if !ids.eq(peer.map(|peer| &peer.node.id)) {
                format!("does not list the expected peers (it lists {})", status.nodes.len())
            } else {
                return Ok(());
            };
            ensure(start.elapsed() < self.args.wait, format!("daemon {} {problem}", self.number))?;
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Subscribes to the events from now on.
    pub(super) async fn observe(&self) -> Result<Observer, Error> {
        let events = self.client.events().subscribe().await?;
        Ok(Observer { events, daemon: self.number, limit: self.args.wait })
    }

    pub(super) async fn set_read_only(&mut self, read_only: bool) -> Result<(), Error> {
        let before = std::mem::replace(&mut self.read_only, true);
        let result = self.builder.set_read_only(read_only).await;
        self.read_only = match &result {
            Ok(()) => read_only,
            // A daemon that rejects the request has nothing to undo.
            Err(error) => before || error.is_timeout(),
        };
        result
    }

    pub(super) async fn run(&self, action: Action<'_>) -> Result<bool, Finding> {
        let limit = match action {
            Action::Restart | Action::StartPhase2 => self.start_limit(),
            _ => self.args.wait,
        };
        self.args.commands.run(action, self.number, limit).await
    }

    pub(super) fn start_limit(&self) -> Duration {
        self.args.wait.saturating_mul(START_WAITS)
    }

    pub(super) async fn is_writable(&self) -> Result<bool, Finding> {
        self.run(Action::Write(&fresh_value())).await
    }

    /// Commits a new value as a precondition, which also shows that `--write` works.
    pub(super) async fn write(&self) -> Result<String, Finding> {
        let value = fresh_value();
        self.require("--write", Action::Write(&value)).await?;
        Ok(value)
    }

    pub(super) async fn pause(&mut self) -> Result<(), Finding> {
        self.paused = true;
        self.require("--pause", Action::Pause).await
    }

    pub(super) async fn resume(&mut self) -> Result<(), Finding> {
        if self.paused {
            match self.require("--resume", Action::Resume).await {
                Ok(()) | Err(Finding::Skipped(_)) => self.paused = false,
                failed => return failed,
            }
        }
        Ok(())
    }

    /// Restarts the daemon into phase 1, and waits until it accepts orders, as the agent does.
    pub(super) async fn restart(&mut self) -> Result<(), Finding> {
        let client = self.client.clone();
        // A daemon that still has this connection did not stop.
        self.run_restart(async move { client.status().await.is_err() }).await?;
        let connected = self.builder.clone().connect().await;
        self.client = connected.map_err(|error| Finding::from(error).in_setup())?;
        let start = Instant::now();
        while let Err(error) = self.client.be_none().await {
            if error.status() != Some(ErrorCode::BadState) || start.elapsed() > self.args.wait {
                return Err(error.into());
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Runs `--restart`. Afterwards, `has_stopped` tells whether there is a start to complete.
    pub(super) async fn run_restart(
        &mut self,
        has_stopped: impl Future<Output = bool>,
    ) -> Result<(), Finding> {
        let _uninterrupted = self.start_lock.lock().await;
        let restarted = self.require("--restart", Action::Restart).await;
        self.starting = has_stopped.await;
        restarted?;
        if !self.starting {
            let text = format!("--restart did not stop daemon {}", self.number);
            return Err(Finding::Inconclusive(text));
        }
        Ok(())
    }

    /// Enters phase 2 after a restart.
    pub(super) async fn finish_start(&mut self) -> Result<(), Finding> {
        if self.starting {
            let _uninterrupted = self.start_lock.lock().await;
            self.require("--start-phase2", Action::StartPhase2).await?;
            self.starting = false;
        }
        Ok(())
    }

    pub(super) async fn require(&self, flag: &str, action: Action<'_>) -> Result<(), Finding> {
        let failed = format!("{flag} failed on daemon {}", self.number);
        ensure(self.run(action).await?, failed).map_err(Finding::in_setup)
    }
}

/// The events of one daemon.
pub(super) struct Observer {
    pub(super) events: Events,
    pub(super) daemon: u8,
    pub(super) limit: Duration,
}

impl Observer {
    /// Waits for an event of this type, skipping others.
    pub(super) async fn expect(&mut self, kind: HaEventType) -> Result<HaEvent, Finding> {
        let event = find(&mut self.events, self.limit, of_type(kind)).await?;
        event.ok_or_else(|| self.missing(kind))
    }

    /// Waits for an event of this type, and returns when it arrived.
    pub(super) async fn time_of(&mut self, kind: HaEventType) -> Result<Instant, Finding> {
        self.expect(kind).await.map(|_| Instant::now())
    }

    /// Returns the types of the events that are waiting or arrive soon.
    pub(super) async fn collect(&mut self) -> Result<Vec<HaEventType>, Finding> {
        let mut kinds = Vec::new();
        let collect = |event| {
            if let Event::Ha { event, .. } = event {
                kinds.push(event.kind());
            }
            None::<()>
        };
        find(&mut self.events, QUIET, collect).await?;
        Ok(kinds)
    }

    pub(super) fn missing(&self, kind: HaEventType) -> Finding {
        let name = kind.name().unwrap_or_default();
        Finding::Failed(format!("daemon {} sent no {name}", self.daemon))
    }

    pub(super) async fn arrives_soon(&mut self, kind: HaEventType) -> Result<bool, Finding> {
        Ok(find(&mut self.events, QUIET, of_type(kind)).await?.is_some())
    }
}

pub(super) fn of_type(kind: HaEventType) -> impl Fn(Event) -> Option<HaEvent> {
    move |event| match event {
        Event::Ha { event, .. } if event.kind() == kind => Some(event),
        _ => None,
    }
}

/// Returns the first event that `select` accepts within the limit.
pub(super) async fn find<T>(
    events: &mut Events,
    limit: Duration,
    mut select: impl FnMut(Event) -> Option<T>,
) -> Result<Option<T>, Finding> {
    let search = async {
        while let Some(event) = events.next().await {
            if let Some(found) = select(event?) {
                return Ok(found);
            }
        }
        Err(Finding::Failed("the event socket was closed".into()))
    };
    timeout(limit, search).await.ok().transpose()
}
