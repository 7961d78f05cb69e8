//! Answers a scrape, and keeps what lasts from one to the next.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use prometheus_client::encoding::prometheus_text::encode;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use votequorum::Monitor;

use super::history::History;
use super::page::Scrape;
use super::reading::{Clients, PauseCounter, Problem, Reading, Silence, before};
use crate::model::state::{Quorate, Quorum};
use crate::util::cluster::Cluster;
use crate::util::log;

/// The metrics of corosync, read at scrape time.
#[derive(Clone, Debug)]
pub(super) struct Metrics {
    cluster: Cluster,
    clients: Clients,
    monitor: Monitor,
    /// Bounds the memory of concurrent scrapes.
    scrapes: Arc<Semaphore>,
    history: Arc<OnceLock<History>>,
    pauses: Arc<Mutex<PauseCounter>>,
    /// How long corosync took to answer.
    answers: Histogram,
    pub(super) timeout: Duration,
    /// The problems of the previous scrape.
    problem: Arc<Mutex<Option<String>>>,
}

/// The buckets for the latency of an answer, in seconds.
const ANSWERS: [f64; 10] = [1e-4, 2e-4, 5e-4, 1e-3, 5e-3, 1e-2, 5e-2, 0.1, 0.5, 1.0];

/// How long a scrape may take, whatever `--timeout` says.
const LONGEST: Duration = Duration::from_secs(3600);

impl Metrics {
    pub(super) async fn start(cluster: &Cluster) -> Self {
        let monitor = cluster.monitor();
        let history = Arc::default();
        let (clients, monitor) = tokio::join!(Clients::connect(cluster), monitor.start());
        tokio::spawn(History::follow(clients.clone(), Arc::clone(&history)));
        Self {
            cluster: cluster.clone(),
            monitor,
            scrapes: Arc::new(Semaphore::new(4)),
            clients,
            history,
            pauses: Arc::default(),
            answers: Histogram::new(ANSWERS),
            timeout: cluster.timeout.min(LONGEST),
            problem: Arc::default(),
        }
    }

    /// Returns the metrics in Prometheus' text format. `within` shortens the timeout of the scrape.
    pub(super) async fn text(&self, within: Duration) -> String {
        let began = Instant::now();
        let deadline = began + within.min(self.timeout);
        let _permit = timeout_at(deadline, self.scrapes.acquire()).await;
        let (quorum, clients) = Box::pin(self.quorum(deadline)).await;
        let quorate = self.is_quorate(&clients, deadline).await.map(|reported| {
            // The quorum service alone counts only where there is no votequorum.
            let fallback = reported && self.clients.votequorum.get().is_err();
            quorum.as_ref().map_or(fallback, |quorum| quorum.quorate == Quorate::Yes)
        });
        let reading = match quorate {
            Ok(_) => Box::pin(Reading::of(&clients, quorum, deadline)).await,
            Err(_) => Reading::default(),
        };
        let silence = quorate.err().map(|silence| silence.to_string());
        self.report(silence.or_else(|| reading.problem.as_ref().map(ToString::to_string)));
        let mut registry = Registry::default();
        if let Some(history) = self.history.get() {
            history.register(&mut registry);
        }
        registry.register(
            "quorate_answer_duration_seconds",
            "How long corosync took to answer whether the partition is quorate",
            self.answers.clone(),
        );
        let pauses = reading
            .pauses
            .as_ref()
            .map(|kept| self.pauses.lock().unwrap_or_else(PoisonError::into_inner).update(kept));
        // Growing it would copy the page, and leave the smaller buffers in the heap.
        let nodes = reading.config.as_ref().map_or(0, |config| config.nodes.len());
        let mut text = String::with_capacity((16 + nodes) * 1024);
        let took = began.elapsed();
        registry.register_collector(Box::new(Scrape { quorate, reading, pauses, took }));
        encode(&mut text, &registry).expect("a string takes any text");
        text
    }

    /// Whether corosync answers.
    pub(super) async fn check(&self) -> Result<(), Silence> {
        let deadline = Instant::now() + self.timeout;
        let _permit = timeout_at(deadline, self.scrapes.acquire()).await;
        let (_, clients) = Box::pin(self.quorum(deadline)).await;
        self.is_quorate(&clients, deadline).await.map(drop)
    }

    /// Reads the quorum, and returns it with clients that corosync serves in that state.
    async fn quorum(&self, deadline: Instant) -> (Result<Quorum, Problem>, Clients) {
        let mut clients = self.clients.clone();
        let read = async {
            let client = self.clients.votequorum.get()?;
            client.transport().ok_or("there is no connection to votequorum")?;
            let quorum = Quorum::read(client, &mut self.monitor.clone()).await?;
            if quorum.undecided().is_some() {
                clients = self.clients.renewed(&self.cluster).await;
            }
            Ok(quorum)
        };
        (before(deadline, read).await, clients)
    }

    async fn is_quorate(&self, clients: &Clients, deadline: Instant) -> Result<bool, Silence> {
        let client = clients.quorum.get().map_err(|_| Silence::Gone)?;
        if client.transport().is_none() {
            return Err(Silence::Gone);
        }
        let asked = Instant::now();
        match timeout_at(deadline, client.quorate()).await {
            Ok(Ok(quorate)) => {
                self.answers.observe(asked.elapsed().as_secs_f64());
                Ok(quorate)
            }
            Ok(Err(error)) if !error.is_timeout() => Err(Silence::Gone),
            _ => Err(Silence::Silent),
        }
    }

    /// Logs the problems to standard error when they change.
    fn report(&self, problem: Option<String>) {
        let mut last = self.problem.lock().unwrap_or_else(PoisonError::into_inner);
        if *last != problem {
            log::warn(problem.as_deref().unwrap_or("corosync answers again"));
            *last = problem;
        }
    }
}
