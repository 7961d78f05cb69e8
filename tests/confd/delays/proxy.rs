//! A proxy that delays each direction of each connection, and keeps its order, as TCP does.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

#[derive(Clone)]
pub(super) struct Proxy(Arc<Mutex<State>>);

struct State {
    random: fastrand::Rng,
    milliseconds: RangeInclusive<u64>,
    /// When all that was sent so far has arrived.
    idle_from: Instant,
}

impl Proxy {
    pub(super) fn start(path: PathBuf, daemon: PathBuf, random: fastrand::Rng) -> Self {
        let state = State { random, milliseconds: 0..=0, idle_from: Instant::now() };
        let proxy = Self(Arc::new(Mutex::new(state)));
        tokio::spawn(proxy.clone().serve(UnixListener::bind(path).unwrap(), daemon));
        proxy
    }

    /// Sets the delay of what is sent from now on.
    pub(super) fn delay(&self, milliseconds: RangeInclusive<u64>) {
        self.0.lock().unwrap().milliseconds = milliseconds;
    }

    pub(super) fn is_idle_for(&self, time: Duration) -> bool {
        self.0.lock().unwrap().idle_from + time <= Instant::now()
    }

    async fn serve(self, listener: UnixListener, daemon: PathBuf) {
        while let Ok((client, _)) = listener.accept().await {
            let Ok(daemon) = UnixStream::connect(&daemon).await else { continue };
            let (from_client, to_client) = client.into_split();
            let (from_daemon, to_daemon) = daemon.into_split();
            tokio::spawn(self.clone().forward(from_client, to_daemon));
            tokio::spawn(self.clone().forward(from_daemon, to_client));
        }
    }

    async fn forward(self, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (sender, mut in_flight) = mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
        tokio::spawn(async move {
            while let Some((arrival, bytes)) = in_flight.recv().await {
                sleep_until(arrival).await;
                let _closed = to.write_all(&bytes).await;
            }
        });
        // About one event, so that events that were sent together can arrive apart.
        let mut buffer = [0; 16];
        loop {
            let len = from.read(&mut buffer).await.unwrap_or(0);
            // The empty chunk at the end delays the close.
            sender.send((self.next_arrival(), buffer[..len].to_vec())).unwrap();
            if len == 0 {
                return;
            }
        }
    }

    fn next_arrival(&self) -> Instant {
        let state = &mut *self.0.lock().unwrap();
        let delay = Duration::from_millis(state.random.u64(state.milliseconds.clone()));
        let arrival = Instant::now() + delay;
        state.idle_from = state.idle_from.max(arrival);
        arrival
    }
}
