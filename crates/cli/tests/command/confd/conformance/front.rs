//! A proxy that gives a fake the sockets of a daemon that stops and starts in stages.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use quorate_codec::confd_ha::handshake::{ClientKind, HANDSHAKE_LEN, HandshakeRequest};
use quorate_tests::runtime;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::{broadcast, watch};
use tokio::task::JoinHandle;

/// How a daemon stops and starts. By default, it closes everything at once.
#[derive(Clone, Copy, Debug)]
pub(super) struct Habits {
    /// The sockets in the order in which they close, each after a pause.
    pub(super) closes: [(Duration, Socket); 3],
    pub(super) stopping: Admission,
    /// How long nothing listens.
    pub(super) down: Duration,
    /// What the daemon does for [`STARTING`] once it listens again.
    pub(super) starting: Option<Admission>,
}

const STARTING: Duration = Duration::from_secs(4);

impl Default for Habits {
    fn default() -> Self {
        Self {
            closes: [Socket::Listener, Socket::Ha, Socket::Events]
                .map(|socket| (Duration::ZERO, socket)),
            stopping: Admission::Ignore,
            down: Duration::from_secs(2),
            starting: None,
        }
    }
}

impl Habits {
    /// Closes `last` well after the other sockets.
    pub(super) fn closing_late(last: Socket) -> Self {
        let mut habits = Self::default();
        habits.closes.sort_by_key(|(_, socket)| *socket == last);
        habits.closes[2].0 = Duration::from_secs(4);
        habits
    }

    pub(super) fn starting(admission: Admission) -> Self {
        Self { starting: Some(admission), ..Self::default() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Socket {
    Ha,
    Events,
    /// It takes the connections along that came during the stop.
    Listener,
}

/// What happens to a new connection.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Admission {
    Serve,
    Close,
    /// It is served once the daemon has started.
    Hold,
    /// It stays open, and is never served.
    Ignore,
    /// An HA socket is closed after its handshake. Others are served.
    CloseHaAfterHandshake,
}

pub(super) struct Front {
    runtime: Runtime,
    address: SocketAddr,
    proxy: Proxy,
    accepting: Mutex<Option<JoinHandle<()>>>,
}

#[derive(Clone)]
struct Proxy {
    daemon: SocketAddr,
    habits: Habits,
    admission: watch::Sender<Admission>,
    closing: broadcast::Sender<Socket>,
}

impl Front {
    pub(super) fn new(daemon: SocketAddr, habits: Habits) -> Self {
        let admission = watch::Sender::new(Admission::Serve);
        let proxy = Proxy { daemon, habits, admission, closing: broadcast::Sender::new(16) };
        // The daemon has an address of its own, so this port is free.
        let address = (daemon.ip(), 4565).into();
        let runtime = runtime::multi_thread(1);
        let front = Self { runtime, address, proxy, accepting: Mutex::default() };
        front.listen();
        front
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn stop(&self) {
        let Proxy { habits, admission, closing, .. } = &self.proxy;
        admission.send_replace(habits.stopping);
        for (pause, socket) in habits.closes {
            thread::sleep(pause);
            if socket == Socket::Listener {
                let accepting = self.accepting.lock().unwrap().take().unwrap();
                accepting.abort();
                self.runtime.block_on(accepting).unwrap_err();
            }
            let _no_connection = closing.send(socket);
        }
    }

    pub(super) fn start(&self) {
        let Proxy { habits, admission, .. } = &self.proxy;
        thread::sleep(habits.down);
        admission.send_replace(habits.starting.unwrap_or(Admission::Serve));
        self.listen();
        if habits.starting.is_some() {
            thread::sleep(STARTING);
            admission.send_replace(Admission::Serve);
        }
    }

    fn listen(&self) {
        let listener = self.runtime.block_on(TcpListener::bind(self.address)).unwrap();
        let proxy = self.proxy.clone();
        let accept = async move {
            while let Ok((client, _)) = listener.accept().await {
                let admission = *proxy.admission.borrow();
                tokio::spawn(proxy.clone().serve(client, admission, proxy.closing.subscribe()));
            }
        };
        *self.accepting.lock().unwrap() = Some(self.runtime.spawn(accept));
    }
}

impl Proxy {
    async fn serve(
        self,
        mut client: TcpStream,
        admission: Admission,
        mut closing: broadcast::Receiver<Socket>,
    ) -> io::Result<()> {
        let mut closed = async |socket| while closing.recv().await.unwrap() != socket {};
        let request = tokio::select! {
            () = closed(Socket::Listener) => return Ok(()),
            request = self.admit(&mut client, admission) => request?,
        };
        let is_ha = HandshakeRequest::decode(&request).unwrap().kind == ClientKind::Ha;
        let mut daemon = TcpStream::connect(self.daemon).await?;
        client.set_nodelay(true)?;
        daemon.set_nodelay(true)?;
        daemon.write_all(&request).await?;
        forward_reply(&mut daemon, &mut client).await?;
        let socket = match (admission, is_ha) {
            (Admission::CloseHaAfterHandshake, true) => return Ok(()),
            (Admission::CloseHaAfterHandshake, false) => Socket::Listener,
            (_, true) => Socket::Ha,
            (_, false) => Socket::Events,
        };
        tokio::select! {
            () = closed(socket) => Ok(()),
            forwarded = forward(client, daemon) => forwarded,
        }
    }

    /// Returns the client's handshake, if and when the daemon reads it.
    async fn admit(
        &self,
        client: &mut TcpStream,
        admission: Admission,
    ) -> io::Result<[u8; HANDSHAKE_LEN]> {
        match admission {
            Admission::Serve | Admission::CloseHaAfterHandshake => {}
            Admission::Close => return Err(io::ErrorKind::ConnectionAborted.into()),
            Admission::Hold => {
                let mut admission = self.admission.subscribe();
                admission.wait_for(|now| *now == Admission::Serve).await.unwrap();
            }
            Admission::Ignore => pending().await,
        }
        let mut request = [0; HANDSHAKE_LEN];
        client.read_exact(&mut request).await?;
        Ok(request)
    }
}

async fn forward_reply(daemon: &mut TcpStream, client: &mut TcpStream) -> io::Result<()> {
    let mut reply = [0; HANDSHAKE_LEN];
    daemon.read_exact(&mut reply).await?;
    client.write_all(&reply).await
}

/// Forwards both directions until either ends.
async fn forward(mut client: TcpStream, mut daemon: TcpStream) -> io::Result<()> {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_daemon, mut to_daemon) = daemon.split();
    tokio::select! {
        copied = copy(&mut from_daemon, &mut to_client) => copied.map(drop),
        copied = copy(&mut from_client, &mut to_daemon) => copied.map(drop),
    }
}
