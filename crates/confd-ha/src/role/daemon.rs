//! The holder's connections to its daemon, and the rule for when it may use them.
//!
//! The daemon belongs to the controller that has the HA socket. Commands travel on that socket, so an evicted
//! holder cannot send any. Read-only mode is set on a separate connection, which an eviction does not affect.
//! The holder therefore checks the HA socket immediately before each such request.
//!
//! A *block* is a request to turn read-only mode on, and an *opening* is a request to turn it off.

use std::future::pending;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::Reason;
use super::session::{Session, patience};
use crate::read_only::ReadOnlySocket;
use crate::{Builder, Client, Error, ErrorKind, Events, HaState, NodeId, Reconnect};

/// How long NSO may take to change its role. The Pacemaker agent's `order_timeout` has the same default for NSO.
const NSO_ROLE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long `keep_primary` may delay the first block while the holder checks whether the daemon is the primary.
const KEEPING_LIMIT: Duration = Duration::from_secs(2);

/// A request that changes the daemon.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Command {
    Block,
    Open,
    BeNone,
    BePrimary,
}

/// The pending reply to a block or an opening.
type Reply = Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>;

pub(super) struct Daemon {
    confd: Builder,
    /// The file from which `confd` has read its access secret.
    access_file: Option<PathBuf>,
    node: NodeId,
    heartbeat: Duration,
    role_timeout: Option<Duration>,
    /// The latest client, even after its HA socket has ended. The handles share it.
    client: watch::Sender<Option<Client>>,
    /// Why the HA socket of `client` has ended, once the cause is known.
    loss: Option<Reason>,
    /// A subscription that is older than the HA socket, and so ends with the same run of the daemon.
    ///
    /// A client tells a restart from an eviction by its *liveness connection*, a second connection that survives an
    /// eviction. The client opens that connection after the HA socket. This subscription covers the time in between,
    /// and is dropped when the first session starts.
    witness: Option<Events>,
    /// A block that was sent and is unanswered. It is kept when the goal changes, so that the next request can
    /// wait for it. The daemon could otherwise execute the block after a later opening.
    blocking: Option<Reply>,
    /// An opening that was sent and is unanswered. It has no timeout, because the daemon could still execute it
    /// afterwards.
    opening: Option<Reply>,
}

impl Daemon {
    /// Reads the token file and the access file. If a file is unreadable, each call that needs the file tries again.
    pub(super) fn new(
        confd: Builder,
        node: NodeId,
        heartbeat: Duration,
        client: watch::Sender<Option<Client>>,
    ) -> Self {
        // Any `Reconnect` schedule gives a client a liveness connection. This schedule never reconnects.
        let mut confd = confd.reconnect(Reconnect::new().attempts(0)).for_holder();
        let access_file = confd.selected_access_file();
        let _reported_later = [confd.read_token_file(), confd.read_access_file()];
        Self {
            role_timeout: confd.call_timeout_or_for_nso(NSO_ROLE_TIMEOUT),
            confd,
            access_file,
            node,
            heartbeat,
            client,
            loss: None,
            witness: None,
            blocking: None,
            opening: None,
        }
    }

    /// Takes the HA socket, unless the holder has it already. Fails after an eviction.
    pub(super) async fn connect(&mut self) -> Result<(), Reason> {
        match self.loss().await {
            Some(Reason::Evicted) => return Err(Reason::Evicted),
            None if self.has_connected() => return Ok(()),
            _ => {}
        }
        self.confd.read_token_file()?;
        self.confd.read_access_file()?;
        // Ignore a failure to subscribe: the holder must be able to close a daemon that refuses subscriptions.
        let witness = self.confd.clone().events()?.once().subscribe().await.ok();
        let client = self.confd.clone().connect().await?;
        self.client.send_replace(Some(client));
        self.loss = None;
        self.witness = witness;
        Ok(())
    }

    /// Returns whether the holder has ever had the HA socket.
    pub(super) fn has_connected(&self) -> bool {
        self.client.borrow().is_some()
    }

    pub(super) async fn start_session(&mut self) -> Result<Session, Reason> {
        let session = Session::start(self.client()?, self.node.clone(), self.heartbeat).await?;
        self.witness = None;
        Ok(session)
    }

    /// Connects, and returns whether the status shows the role primary.
    pub(super) async fn is_primary(&mut self) -> Result<bool, Reason> {
        let ask = async {
            self.connect().await?;
            Ok(self.client()?.status().await?.state == HaState::Primary)
        };
        timeout(KEEPING_LIMIT, ask).await.unwrap_or(Err(Reason::Unresponsive))
    }

    /// Sends `command`, and waits until the daemon confirms it. Never takes the HA socket.
    pub(super) async fn execute(&mut self, command: Command) -> Result<(), Reason> {
        match command {
            Command::Block => self.block_writes().await,
            Command::Open => self.allow_writes().await,
            Command::BeNone => Ok(self.role_client()?.be_none().await?),
            Command::BePrimary => Ok(self.role_client()?.be_primary(self.node.clone()).await?),
        }
    }

    /// Waits for the replies to a block and an opening that are in flight, for a limited time.
    pub(super) async fn settle(&mut self) {
        let _any_outcome = finish(&mut self.blocking).await;
        let _any_outcome = self.await_opening().await;
    }

    /// Returns a future that completes as soon as the HA socket ends, before the cause is known.
    ///
    /// If the holder has no HA socket now, the future watches the next one.
    pub(super) fn disconnection(&self) -> impl Future<Output = ()> + use<> {
        let mut clients = self.client.subscribe();
        if self.loss.is_none() {
            clients.mark_changed();
        }
        async move {
            while clients.changed().await.is_ok() {
                let client = clients.borrow_and_update().clone();
                if let Some(client) = client {
                    return client.link().ended().await;
                }
            }
        }
    }

    /// Returns why the latest HA socket has ended, or `None` if it is open or there has been none.
    ///
    /// This needs no reply from the daemon. If the socket has ended, it waits until the cause is known: a stopped
    /// daemon is recognized at once, and an eviction within 5 s if the daemon admits clients.
    pub(super) async fn loss(&mut self) -> Option<Reason> {
        if self.loss.is_some() {
            return self.loss.clone();
        }
        let client = self.client().ok()?;
        if !client.has_socket_ended().await {
            return None;
        }
        let witness_ended = async {
            let Some(events) = &mut self.witness else { return pending().await };
            while events.next().await.is_some() {}
        };
        self.loss = Some(tokio::select! {
            biased;
            () = witness_ended => Reason::Disconnected,
            error = client.lost() => error.into(),
        });
        self.loss.clone()
    }

    /// Returns whether `reason`, a failure to reach the daemon, shows that the daemon has stopped.
    pub(super) fn has_stopped(&self, reason: &Reason) -> bool {
        let (Reason::Failed(error), Ok(client)) = (reason, self.client()) else { return false };
        client.link().history().shows_stop(error)
    }

    fn client(&self) -> Result<Client, Reason> {
        self.client.borrow().clone().ok_or(Reason::Disconnected)
    }

    /// Returns the client for a change of role, provided that its HA socket is not known to have ended.
    fn role_client(&self) -> Result<Client, Reason> {
        self.loss.clone().map_or(Ok(()), Err)?;
        Ok(self.client()?.with_timeout(self.role_timeout))
    }

    async fn block_writes(&mut self) -> Result<(), Reason> {
        self.request_block().await?;
        // The daemon may execute an earlier opening after this block, so block again once the opening is answered.
        if self.opening.is_some() {
            let _any_outcome = self.await_opening().await?;
            self.request_block().await?;
        }
        Ok(())
    }

    /// Blocks writes unless the holder is evicted. A holder without an HA socket may block: a daemon that has
    /// restarted is writable, and must not have to wait for the socket.
    async fn request_block(&mut self) -> Result<(), Reason> {
        let _any_outcome = finish(&mut self.blocking).await;
        let socket = self.open_socket().await?;
        if let Some(Reason::Evicted) = self.loss().await {
            return Err(Reason::Evicted);
        }
        self.blocking = Some(Box::pin(socket.set(true)));
        Ok(finish(&mut self.blocking).await?)
    }

    /// Allows writes, provided that the holder still has the HA socket.
    async fn allow_writes(&mut self) -> Result<(), Reason> {
        let _any_outcome = finish(&mut self.blocking).await;
        let socket = ReadOnlySocket::open(self.confd.clone().call_timeout(None).into_options()?);
        let socket = socket.await?;
        if let Some(loss) = self.loss().await {
            return Err(loss);
        }
        self.opening = Some(Box::pin(socket.set(false)));
        Ok(self.await_opening().await??)
    }

    /// Returns the outcome of the opening in flight. The outer error means that the opening is still unanswered.
    async fn await_opening(&mut self) -> Result<Result<(), Error>, Reason> {
        let reply = timeout(patience(self.heartbeat), finish(&mut self.opening));
        reply.await.map_err(|_| Reason::Unresponsive)
    }

    /// Opens the connection for a block.
    ///
    /// If the daemon rejects the access secret, it may have restarted with a new one. The access file is then read
    /// again, and its secret replaces the old one if the daemon accepts it.
    async fn open_socket(&mut self) -> Result<ReadOnlySocket, Error> {
        self.confd.read_access_file()?;
        let opened = ReadOnlySocket::open(self.confd.clone().into_options()?).await;
        let is_denied = opened.as_ref().is_err_and(|error| error.kind() == ErrorKind::AccessDenied);
        let Some(path) = self.access_file.as_ref().filter(|_| is_denied) else { return opened };
        let mut renewed = self.confd.clone().access_file(path);
        renewed.read_access_file()?;
        let socket = ReadOnlySocket::open(renewed.clone().into_options()?).await?;
        self.confd = renewed;
        Ok(socket)
    }
}

/// Releases the HA socket, although the handles still share `client`.
impl Drop for Daemon {
    fn drop(&mut self) {
        self.client.send_replace(None);
    }
}

/// Waits for the reply in `slot`, if there is one, and empties the slot. If cancelled, it leaves the slot as it was.
async fn finish(slot: &mut Option<Reply>) -> Result<(), Error> {
    let Some(reply) = slot else { return Ok(()) };
    let outcome = reply.await;
    *slot = None;
    outcome
}
