//! A health endpoint on 127.0.0.1:8080, which answers 200 while this node is the quorate primary.
//!
//! It holds no election: an operator promotes the node with SIGUSR1. It answers 503 until then, and
//! from any doubt about the quorum or the role until the next promotion. Its argument is the node's
//! name in ConfD, `n1` by default.
//!
//! With the 503, and when it exits, it makes ConfD read-only and ends its role, or logs that it could not. After another
//! program has taken the HA socket, it leaves ConfD as it is. **None of that fences: stop the former primary before you promote
//! another node.**
//!
//! These faults turn the answer to 503. The times are those of corosync's defaults on three nodes.
//!
//! | Fault | The answer is 503 |
//! |---|---|
//! | corosync or ConfD stops | at once |
//! | corosync hangs | after up to 4 s |
//! | A partition leaves the node without quorum | after about 8 s |
//! | ConfD hangs completely | after up to 15 s, as long as this program's runtime is not blocked |
//! | Another program takes ConfD's HA socket, even `quorate confd status` | after up to 3 s |
//! | This program restarts, or is paused for 3 s | at once |
//!
//! A ConfD that hangs only in part may keep answering this program, and the answer then stays 200.
//!
//! A fault of **another node** can do so too, by making this node's quorum unknown. That can happen
//! if the other node loses its network for about 5 s, is in a crash loop, or crashes while this node
//! sends heavy cpg traffic. So alert someone when no node answers 200.
//!
//! `CONFD_IPC_ADDR` and `CONFD_IPC_PORT` locate ConfD. If it runs as neither root nor this program's
//! user, add `.server_uids([uid])` in `main`. For a load balancer on another host, change the address there.

#[cfg(test)]
mod test;

use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::{BoxError, Router};
use confd_ha::Client;
use confd_ha::role::{self, Goal, Holder};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

/// A pause of this process can hide a failover. Keep this at or below corosync's token timeout.
const MAX_PAUSE: Duration = Duration::from_secs(3);

/// A promoted node, which has been the quorate primary without a break until `checked`.
struct Primary {
    quorum: votequorum::Monitor,
    confd: Holder,
    checked: Instant,
}

struct Node {
    name: String,
    quorum: votequorum::Monitor,
    confd: confd_ha::Builder,
    primary: watch::Sender<Option<Primary>>,
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let mut promotions = signal(SignalKind::user_defined1())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;

    let (primary, state) = watch::channel(None);
    let app = Router::new().fallback(health).with_state(state.clone());
    let listener = TcpListener::bind("127.0.0.1:8080").await?;
    let node = async {
        let name = std::env::args().nth(1).unwrap_or_else(|| "n1".into());
        let quorum = votequorum::Monitor::builder().start().await;
        let confd = Client::builder().from_env().token("secret");
        // Your election goes here. This one is an operator who sends SIGUSR1.
        Node { name, quorum, confd, primary }.run(async || _ = promotions.recv().await).await
    };
    tokio::select! {
        result = axum::serve(listener, app) => result?,
        never = node => match never {},
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    let promoted = state.borrow().as_ref().map(|primary| primary.confd.clone());
    if let Some(confd) = promoted {
        close(confd).await;
    }
    Ok(())
}

async fn close(confd: Holder) {
    if let Err(error) = confd.close().await {
        warn!(%error, "ConfD may take writes");
    }
}

async fn health(State(primary): State<watch::Receiver<Option<Primary>>>) -> StatusCode {
    let is_healthy = primary.borrow().as_ref().is_some_and(|Primary { quorum, confd, checked }| {
        quorum.now().is_quorate() && is_open(&confd.now()) && checked.elapsed() < MAX_PAUSE
    });
    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

fn is_open(report: &role::Report) -> bool {
    report.state == role::State::Open
}

impl Node {
    /// Promotes the node whenever `elected` completes, and never by itself: after a fault or a
    /// restart, another node may be primary.
    async fn run(self, mut elected: impl AsyncFnMut()) -> ! {
        if let Some(error) = self.quorum.last_error() {
            warn!(%error, "waiting for corosync");
        }
        loop {
            elected().await;
            let verdict = self.quorum.now();
            if !verdict.is_quorate() {
                warn!(%verdict, "answering 503, for lack of quorum");
                continue;
            }
            let confd = Holder::spawn(self.confd.clone(), self.name.as_str());
            let Err(error) = self.be_primary(confd.clone()).await;
            self.primary.send_replace(None);
            // Discard a promotion that was queued before the fault.
            let _ = timeout(Duration::ZERO, elected()).await;
            warn!(%error, "answering 503 until the next promotion");
            close(confd).await;
        }
    }

    /// Promotes ConfD, and reports the node as primary until that is in doubt.
    async fn be_primary(&self, mut confd: Holder) -> Result<!, BoxError> {
        confd.set_goal(Goal::Primary);
        let mut quorum = self.quorum.clone();
        let mut checked = Instant::now();
        loop {
            let primary = Primary { quorum: quorum.clone(), confd: confd.clone(), checked };
            self.primary.send_replace(Some(primary));
            tokio::select! {
                now = quorum.wait_for(|now| !now.is_quorate()) => Err(format!("no quorum: {}", now?))?,
                now = confd.changed() => match now? {
                    role::Report { fell_back: Some(reason), .. } => Err(reason)?,
                    now if is_open(&now) => info!(%now, "promoted"),
                    _ => {}
                },
                () = sleep(MAX_PAUSE / 10) => {}
            }
            let now = Instant::now();
            if now - checked >= MAX_PAUSE {
                return Err("this process was paused".into());
            }
            checked = now;
        }
    }
}
