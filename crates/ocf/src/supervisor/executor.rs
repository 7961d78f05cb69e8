//! Carries out the supervisor's tasks.

use std::cell::{Cell, RefCell};

use confd_ha::Node;

use super::protocol::{Output, Task};
use crate::daemon::{Daemon, DaemonState, Note, northbound, phases, processes, stalled_peers};
use crate::database::{Database, Moment};
use crate::environment::Environment;
use crate::error::Error;
use crate::firewall::OwnedTable;
use crate::ledger::Names;
use crate::log::Log;
use crate::pacemaker::{self, Pacemaker};
use crate::remark;
use crate::store::Store;
use crate::task::blocking;

pub(super) struct Executor<'a> {
    me: &'a str,
    resource: &'a str,
    daemon: &'a Daemon,
    pacemaker: Pacemaker,
    store: Store,
    /// The nodes in the daemon's last status, for their addresses.
    nodes: RefCell<Vec<Node>>,
    owned_table: OwnedTable,
    log: &'a Log,
    /// Whether `crm_mon` failed at the last read of the CIB.
    status_has_failed: Cell<bool>,
}

impl<'a> Executor<'a> {
    pub(super) fn new(
        environment: &'a Environment,
        daemon: &'a Daemon,
        store: Store,
        log: &'a Log,
    ) -> Self {
        let pacemaker = Pacemaker::new(environment);
        Self {
            me: &environment.node,
            resource: &environment.resource,
            daemon,
            pacemaker,
            store,
            nodes: RefCell::default(),
            owned_table: OwnedTable::default(),
            log,
            status_has_failed: Cell::new(false),
        }
    }

    /// Dropping the future kills any command that it runs.
    pub(super) async fn execute(&self, task: Task) -> Result<Output, Error> {
        let Self { me, daemon, pacemaker, .. } = self;
        let store = self.store.clone();
        match task {
            Task::Open { writable } => {
                northbound::open(daemon, writable).await?;
                self.protect_rules(false).await;
            }
            Task::Close => {
                northbound::close(daemon).await?;
                self.protect_rules(true).await;
            }
            Task::Suspend => processes::suspend(daemon).await?,
            Task::Resume => processes::resume(daemon).await?,
            Task::Launch => phases::launch(daemon).await?,
            Task::Phase2 => phases::enter_phase2(daemon).await?,
            Task::Stop => processes::stop(daemon, daemon.marks.start_limit() / 2).await?,
            Task::Kill => processes::kill(daemon).await?,
            Task::Poll => return Ok(self.poll().await),
            Task::BePrimary => daemon.orders.be_primary(me).await?,
            Task::BeSecondary { primary, address } => {
                daemon
                    .orders
                    .be_secondary(me, Node::new(primary.as_str(), address.as_str()))
                    .await?;
            }
            Task::BeNone => daemon.orders.be_none().await?,
            Task::SecondaryDead(node) => daemon.orders.secondary_dead(&node).await?,
            Task::Store(stored) => blocking(move || store.save(&stored)).await?,
            Task::CheckDatabase { before_launch: true } => {
                let database = daemon.parameters.installation.database.clone();
                let check = move || checked(&store, store.check(&database, Moment::BeforeLaunch));
                return blocking(check).await;
            }
            Task::CheckDatabase { before_launch: false } => {
                // A process that is not recorded is taken for a new one later.
                let _not_recorded = processes::remember(daemon).await;
                return self
                    .with_database(|store, found| store.check(found, Moment::Running))
                    .await;
            }
            Task::UpdateIdentity => return self.with_database(Store::update).await,
            Task::ReadCib { with_status } => return self.read_cib(with_status).await,
            Task::WriteCib(ledger) => pacemaker.set_ledger(&ledger).await?,
            Task::SetScore(score) => pacemaker.set_score(score).await?,
            Task::ReadScore => return pacemaker.score().await.map(Output::Score),
            Task::RestoreScore(score) => {
                pacemaker.set_score(score).await?;
                pacemaker::refresh().await?;
            }
            Task::ReportFailure => pacemaker.report_failure().await?,
            Task::Probe => return self.probe().await.map(Output::Stalled),
            Task::Inspect { as_primary } => {
                let remark =
                    remark::inspect_in_child(daemon.parameters.flavour, as_primary).await?;
                daemon.marks.note(Note::Warning, remark.as_deref());
                return Ok(Output::Remark(remark));
            }
            Task::SetWarning(text) => pacemaker.set_warning(&text).await?,
        }
        Ok(Output::Done)
    }

    /// A failover can wait for `crm_mon`, so the first of a series of its failures is logged.
    async fn read_cib(&self, with_status: bool) -> Result<Output, Error> {
        let status =
            async { if with_status { self.pacemaker.status().await.map(Some) } else { Ok(None) } };
        let (ledger, status) = tokio::join!(self.pacemaker.ledger(), status);
        let ledger = match ledger {
            Ok(_) | Err(Error::Ledger { .. }) => ledger,
            Err(error) => return Err(error),
        };
        let had_failed = self.status_has_failed.replace(status.is_err());
        if let Some(error) = status.as_ref().err().filter(|_| !had_failed) {
            self.log.error(format_args!("cannot tell which nodes have stopped: {error}"));
        }
        Ok(Output::Cib(ledger, status.unwrap_or_default()))
    }

    /// Runs a check on the database that the running daemon uses.
    async fn with_database(
        &self,
        check: fn(&Store, &Database) -> Result<bool, Error>,
    ) -> Result<Output, Error> {
        let store = self.store.clone();
        let installation = self.daemon.parameters.installation.clone();
        let process = processes::find(self.daemon).await.ok().flatten();
        blocking(move || checked(&store, check(&store, &installation.database_of(process)))).await
    }

    /// Strict durability cannot wait for the rules to be applied again after a flush.
    async fn protect_rules(&self, closed: bool) {
        let parameters = &self.daemon.parameters;
        if parameters.rules.strict {
            let closed = northbound::client_ports(self.daemon).filter(|_| closed);
            let held_port = Some(parameters.rules.ha_port);
            self.owned_table.replace(self.resource, closed.as_ref(), held_port).await;
        }
    }

    async fn poll(&self) -> Output {
        if processes::is_suspended(self.daemon).await {
            return Output::Suspended;
        }
        Output::Daemon(match self.daemon.status().await {
            Ok(status) => {
                self.nodes.borrow_mut().clone_from(&status.nodes);
                DaemonState::from(status)
            }
            Err(state) => state,
        })
    }

    async fn probe(&self) -> Result<Names, Error> {
        let port = self.daemon.parameters.rules.ha_port;
        let stalled = blocking(move || stalled_peers(port)).await?;
        let nodes = self.nodes.borrow();
        let names = stalled.iter().map(ToString::to_string).map(|address| {
            let node = nodes.iter().find(|node| node.address.to_string() == address);
            node.map_or(address, |node| node.id.to_string())
        });
        Ok(names.collect())
    }
}

fn checked(store: &Store, intact: Result<bool, Error>) -> Result<Output, Error> {
    Ok(Output::Database { intact: intact?, blank: store.is_blank() })
}
