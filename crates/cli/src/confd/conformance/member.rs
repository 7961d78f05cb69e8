//! One of the two daemons.

use std::time::{Duration, Instant};

use confd_ha::{Builder, Client, Error, ErrorCode, HaState, Node, Wait};
use tokio::time::sleep;

use super::args::Args;
use super::commands::{Action, fresh_value};
use super::observer::Observer;
use super::report::{Finding, ensure};
use crate::failure::{Exit, Failure};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How many times `--wait` a start phase may take.
const START_WAITS: u32 = 10;

pub(super) struct Member<'a> {
    pub(super) builder: Builder,
    pub(super) client: Client,
    pub(super) node: Node,
    number: u8,
    args: &'a Args,
    /// Set before the change is attempted, so that an interrupted one is undone too.
    paused: bool,
    read_only: bool,
    starting: bool,
}

impl<'a> Member<'a> {
    /// Connects to a daemon that has no role.
    pub(super) async fn connect(
        builder: Builder,
        number: u8,
        args: &'a Args,
    ) -> Result<Self, Failure> {
        let named = |error: Error| Failure::from(error).about(format_args!("daemon {number}"));
        let client = builder.clone().connect().await.map_err(named)?;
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
            Action::Restart | Action::StartPhase2 => self.args.wait.saturating_mul(START_WAITS),
            _ => self.args.wait,
        };
        self.args.commands.run(action, self.number, limit).await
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
        self.starting = true;
        let restarted = self.require("--restart", Action::Restart).await;
        // A daemon that still has this connection did not stop, and has no start to complete.
        self.starting = self.client.status().await.is_err();
        restarted?;
        if !self.starting {
            let text = format!("--restart did not stop daemon {}", self.number);
            return Err(Finding::Inconclusive(text));
        }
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

    /// Enters phase 2 after [`restart`](Self::restart).
    pub(super) async fn finish_start(&mut self) -> Result<(), Finding> {
        if self.starting {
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
