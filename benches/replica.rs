//! Commands a second through a `Replica`, against confirmed messages a second through a bare `Group`.
//!
//! Three real corosync nodes; one keeps 64 commands of 64 bytes in flight. Needs root.

use std::sync::Arc;
use std::time::{Duration, Instant};

use corosync_cpg::Reconnect;
use corosync_cpg::view::{Builder, Event, StateMachine, Status};
use quorate_fixtures::live::{Config, Corosync, Network, QbIpcType, available};
use tokio::sync::watch;
use tokio::task::JoinSet;

const NODES: usize = 3;
const IN_FLIGHT: usize = 64;
const COMMAND: [u8; 64] = [1; 64];
const PERIOD: Duration = Duration::from_secs(1);
const ROUNDS: usize = 9;

struct Count(u64);

impl StateMachine for Count {
    type Output = u64;

    fn apply(&mut self, _: &[u8]) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_be_bytes().into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        self.0 = u64::from_be_bytes(snapshot.try_into()?);
        Ok(())
    }
}

fn builder() -> Builder {
    Builder::new().rejoin(Reconnect::new().including_first())
}

/// Returns the rate if it `sends`. Otherwise it takes part until it is dropped.
async fn group(name: &str, sends: bool) -> f64 {
    let mut group = builder().join(name).await.unwrap();
    let (mut start, mut confirmed) = (Instant::now(), 0_u32);
    loop {
        match group.next().await.unwrap().unwrap() {
            Event::View(view) => group.share(view.id, "").unwrap(),
            Event::States(view, _) if sends && view.members.len() == NODES => {
                (start, confirmed) = (Instant::now(), 0);
                (0..IN_FLIGHT).for_each(|_| group.send(COMMAND.to_vec()).unwrap());
            }
            Event::Confirmed { .. } if start.elapsed() >= PERIOD => {
                return f64::from(confirmed) / start.elapsed().as_secs_f64();
            }
            Event::Confirmed { .. } => {
                confirmed += 1;
                group.send(COMMAND.to_vec()).unwrap();
            }
            _ => {}
        }
    }
}

async fn replica(name: &str, sends: bool) -> f64 {
    let replica = builder().replica(name, Count(0)).await.unwrap();
    replica.watch_state().wait_for(|state| sends && state.status == Status::Serving).await.unwrap();
    let (start, mut clients) = (Instant::now(), JoinSet::new());
    for replica in vec![replica; IN_FLIGHT] {
        clients.spawn(async move {
            let mut confirmed = 0_u32;
            while start.elapsed() < PERIOD {
                replica.submit(COMMAND).await.unwrap();
                confirmed += 1;
            }
            confirmed
        });
    }
    f64::from(clients.join_all().await.into_iter().sum::<u32>()) / start.elapsed().as_secs_f64()
}

/// Runs a member on each node until the first has its rate.
fn measure(nodes: &[Corosync], member: impl AsyncFn(bool) -> f64 + Sync) -> f64 {
    let rate = watch::Sender::new(None);
    std::thread::scope(|scope| {
        for (index, node) in nodes.iter().enumerate() {
            let (rate, mut done, member) = (&rate, rate.subscribe(), &member);
            scope.spawn(move || {
                node.namespace().run(move || {
                    let runtime =
                        tokio::runtime::Builder::new_current_thread().enable_all().build();
                    runtime.unwrap().block_on(async {
                        tokio::select! {
                            measured = member(index == 0) => rate.send_modify(|it| *it = Some(measured)),
                            _ = done.changed() => {}
                        }
                    });
                });
            });
        }
    });
    rate.borrow().unwrap()
}

fn main() {
    // `cargo test --benches` runs this without the flag.
    if !std::env::args().any(|arg| arg == "--bench") || !available(&["corosync"]) {
        return;
    }
    let (network, config) = (Network::new(NODES), Config::cluster(QbIpcType::Shm, NODES));
    let node = |id| Corosync::new(&config, Arc::clone(network.namespace(id)));
    let nodes: Vec<_> = (1..=NODES).map(node).collect();
    nodes.iter().for_each(Corosync::start);
    let mut ratios = Vec::new();
    for round in 0..ROUNDS {
        let bare = measure(&nodes, async |sends| group(&format!("group-{round}"), sends).await);
        let ours = measure(&nodes, async |sends| replica(&format!("replica-{round}"), sends).await);
        println!("Group {bare:.0}/s, Replica {ours:.0}/s, ratio {:.2}", ours / bare);
        ratios.push(ours / bare);
    }
    ratios.sort_by(f64::total_cmp);
    println!("median ratio {:.2}", ratios[ROUNDS / 2]);
}
