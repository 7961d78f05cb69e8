//! Sends *orders* to the daemon: requests of the HA API, such as a change of role or a status query.

use std::io;
use std::mem::replace;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use confd_ha::events::Events;
use confd_ha::{
    BadVersion, Builder, Client, Endpoint, ErrorKind, HaState, Node, ProtocolVersion, Status,
    Token, Wait,
};
use quorate_support::tcp;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

use super::endpoint::{self, Recorded};
use super::guess::Guess;
use super::users::Users;
use crate::error::{Error, Stranger};
use crate::files;
use crate::flavour::Flavour;
use crate::parameters::Parameters;

const HEARTBEAT: Duration = Duration::from_secs(1);

/// The timeout of `be_primary`, which may wait for a transaction. The action's own timeout can end the wait earlier.
const ROLE_LIMIT: Duration = Duration::from_secs(600);

const BACKOFF: Duration = Duration::from_millis(50);

/// Files in the run directory. They hold a copy of the daemon's token, for when `token_file` cannot be read, and the
/// endpoint and protocol version with which the daemon last answered.
const TOKEN: &str = "token";
const ENDPOINT: &str = "endpoint";
const PROTOCOL: &str = "protocol";

/// Reads the HA token from `token_file`, or from where `cibsecret` puts it.
pub(crate) fn token(parameters: &Parameters) -> Result<Token, Error> {
    match &parameters.token_file {
        Some(path) => Token::from_file(path).map_err(Error::Token),
        None => {
            let value = Zeroizing::new(std::env::var("OCF_RESKEY_token").unwrap_or_default());
            Token::new(value.as_bytes()).map_err(|_| Error::NoToken)
        }
    }
}

/// The settings of every connection to the daemon, other than its endpoint.
pub(super) fn builder(parameters: &Parameters) -> Builder {
    let Parameters { flavour, installation, order_timeout, .. } = parameters;
    let builder = Client::builder().connect_timeout(*order_timeout).call_timeout(*order_timeout);
    let builder = if *flavour == Flavour::Nso { builder.nso() } else { builder };
    installation.access_file.iter().fold(builder, Builder::access_file)
}

/// Opens a new connection for each order, because a daemon accepts only one HA connection, and an operator may need it.
#[derive(Clone, Debug)]
pub(crate) struct Orders {
    parameters: Parameters,
    run_directory: PathBuf,
    pub(crate) users: Users,
    pub(crate) guess: Option<Guess>,
    /// The connection on which `be_secondary` was sent, kept open until the result is known. A new connection would
    /// make the daemon close this connection, perhaps before the daemon has read the order.
    held: Arc<Mutex<Option<Client>>>,
}

impl Orders {
    pub(super) fn new(
        parameters: &Parameters,
        run_directory: &Path,
        users: Users,
        guess: Option<Guess>,
    ) -> Self {
        let run_directory = run_directory.to_owned();
        Self { parameters: parameters.clone(), run_directory, users, guess, held: Arc::default() }
    }

    /// The endpoints at which the daemon may listen, beginning with the endpoint at which it last answered.
    pub(crate) fn candidates(&self) -> Vec<Endpoint> {
        let last = files::read_json::<Recorded>(&self.run_directory.join(ENDPOINT));
        let last = last.and_then(|last| last.parse(self.parameters.flavour.port()));
        let mut candidates = self.parameters.installation.endpoints.clone();
        candidates.sort_by_key(|candidate| Some(candidate) != last.as_ref());
        candidates
    }

    /// Returns the [`Guess`] if `endpoint` is the guessed socket.
    pub(super) fn guess_at(&self, endpoint: &Endpoint) -> Option<&Guess> {
        self.guess.as_ref().filter(|guess| guess.socket == *endpoint)
    }

    /// The first candidate at which something may listen, or else the last candidate. Skips a
    /// [guessed socket](Guess) whose listener is not trusted.
    pub(super) async fn endpoint(&self) -> Option<Endpoint> {
        let mut candidates = self.candidates().into_iter().peekable();
        let mut last = None;
        while let Some(candidate) = candidates.next() {
            if self.stranger_at(&candidate).await.is_some() {
                continue;
            }
            if candidates.peek().is_none() || !endpoint::is_absent(&candidate).await {
                return Some(candidate);
            }
            last = Some(candidate);
        }
        last
    }

    async fn stranger_at(&self, endpoint: &Endpoint) -> Option<u32> {
        self.guess_at(endpoint)?.stranger().await
    }

    fn builder(&self, protocol: Option<ProtocolVersion>) -> Builder {
        let builder = protocol.into_iter().fold(builder(&self.parameters), Builder::protocol);
        builder.bad_version(BadVersion::Fail)
    }

    /// Connects to the first candidate that has a listener. Saves the endpoint and protocol version that have worked,
    /// because the daemon logs an error for each protocol version that it refuses.
    async fn reach<T, F>(&self, connect: impl Fn(Builder) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, confd_ha::Error>>,
    {
        let (candidates, limit) = (self.candidates(), self.parameters.order_timeout);
        let deadline = Instant::now() + limit;
        let known = files::read_json(&self.run_directory.join(PROTOCOL)).map(ProtocolVersion);
        let (mut index, mut protocol) = (0, known);
        let mut has_looked_again = false;
        while let Some(endpoint) = candidates.get(index) {
            let error = match self.users.connect(self.builder(protocol), endpoint, &connect).await {
                Ok(connected) => {
                    if index > 0 {
                        let path = self.run_directory.join(ENDPOINT);
                        let _not_kept = files::write_json(&path, &Recorded::new(endpoint));
                    }
                    if let Some(protocol) = protocol.filter(|_| protocol != known) {
                        let _not_kept =
                            files::write_json(&self.run_directory.join(PROTOCOL), &protocol.0);
                    }
                    return Ok(connected);
                }
                Err(error) => error,
            };
            let cause = error.get_ref().and_then(|it| it.downcast_ref()).map(io::Error::kind);
            let wanted = error.daemon().filter(|_| error.kind() == ErrorKind::BadVersion);
            // The listener's user is also unknown while a daemon is exiting, so try once more.
            if error.is_listener_unknown() && !replace(&mut has_looked_again, true) {
                sleep(BACKOFF).await;
                continue;
            }
            let is_absent = self.is_absent(endpoint, &error, cause).await?;
            match (cause, wanted) {
                _ if is_absent && index + 1 < candidates.len() => index += 1,
                _ if is_absent => return Err(error.into()),
                // The queue of a stalled daemon's Unix socket is full.
                (Some(io::ErrorKind::WouldBlock), _) if Instant::now() < deadline => {
                    sleep(BACKOFF).await;
                }
                (Some(io::ErrorKind::WouldBlock), _) => {
                    return Err(Error::Timeout {
                        what: format!("connecting to {endpoint}"),
                        limit,
                    });
                }
                (_, Some(daemon)) if protocol == known && Some(daemon.protocol) != known => {
                    protocol = Some(daemon.protocol);
                }
                _ => return Err(error.into()),
            }
        }
        Err(Error::State("has no valid IPC address: see the parameter addr".to_owned()))
    }

    /// Whether connecting has failed because the daemon is not there. Fails if the client has refused a
    /// listener that may be the daemon.
    async fn is_absent(
        &self,
        endpoint: &Endpoint,
        error: &confd_ha::Error,
        cause: Option<io::ErrorKind>,
    ) -> Result<bool, Error> {
        let refused = error.needed_uids().and_then(<[u32]>::first).copied();
        let is_refused = refused.is_some() || error.is_listener_unknown();
        if !is_refused && cause.is_some_and(endpoint::is_absence) {
            return Ok(true);
        }
        // Look up who listens now: `refused` may be only the socket file's owner, and a full queue names no user.
        if let Some(guess) = self.guess_at(endpoint).filter(|_| is_refused || cause.is_some())
            && let Some(uid) = guess.stranger_or(refused).await
        {
            return guess.rule_out(uid).await.map(|()| true);
        }
        if !is_refused {
            return Ok(false);
        }
        Err(Error::Stranger(match refused {
            Some(uid) => Stranger::Untrusted(endpoint.clone(), uid),
            None if tcp::listeners(None).is_err() => Stranger::Hidden,
            None => Stranger::Redirected(endpoint.clone()),
        }))
    }

    /// Opens an HA connection. Doing so replaces the daemon's token with the agent's.
    async fn connect(&self) -> Result<Client, Error> {
        let token = self.token()?;
        let client = self.reach(|builder| builder.token(&token).connect()).await?;
        if self.kept_token().as_ref() != Some(&token) {
            let _not_kept =
                files::replace(&self.run_directory.join(TOKEN), token.as_bytes(), 0o600);
        }
        Ok(client)
    }

    fn token(&self) -> Result<Token, Error> {
        token(&self.parameters).or_else(|error| self.kept_token().ok_or(error))
    }

    fn kept_token(&self) -> Option<Token> {
        Token::new(Zeroizing::new(std::fs::read(self.run_directory.join(TOKEN)).ok()?).as_slice())
            .ok()
    }

    pub(super) async fn status(&self) -> Result<Status, Error> {
        let status = self.order(async |client| client.status().await).await?;
        if status.state != HaState::None {
            self.release();
        }
        Ok(status)
    }

    /// Fails if the daemon is in start phase 0. Only an order reveals that phase, so this sends `be_none` to a daemon
    /// without a role. `be_none` would abort a database copy, so call this only for a daemon that has just started.
    pub(super) async fn started(&self) -> Result<(), Error> {
        self.order(async |client| match client.status().await?.state {
            HaState::None => client.be_none().await,
            _ => Ok(()),
        })
        .await
    }

    pub(crate) async fn be_primary(&self, me: &str) -> Result<(), Error> {
        self.order(async |client| client.with_timeout(ROLE_LIMIT).be_primary(me).await).await
    }

    /// Tells the daemon to follow `primary`. The result arrives as an event. The order is never retried, because a
    /// second order would restart the copy of the database.
    pub(crate) async fn be_secondary(&self, me: &str, primary: Node) -> Result<(), Error> {
        let client = self.connect().await.map_err(|error| Error::NotSent(error.into()))?;
        *self.held() = Some(client.clone());
        Ok(client.be_secondary(me, primary, Wait::No).await.inspect_err(|_| self.release())?)
    }

    /// Closes the connection that [`be_secondary`](Self::be_secondary) has kept open.
    pub(crate) fn release(&self) {
        self.held().take();
    }

    fn held(&self) -> MutexGuard<'_, Option<Client>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn be_none(&self) -> Result<(), Error> {
        self.order(async |client| client.be_none().await).await.inspect(|()| self.release())
    }

    pub(crate) async fn secondary_dead(&self, node: &str) -> Result<(), Error> {
        self.order(async |client| client.secondary_dead(node).await).await
    }

    pub(super) async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        self.reach(|builder| async move { builder.set_read_only(read_only).await }).await
    }

    pub(crate) async fn events(&self) -> Result<Events, Error> {
        self.reach(|builder| async move {
            builder.events()?.heartbeat(HEARTBEAT).once().subscribe().await
        })
        .await
    }

    /// Sends an idempotent order, and repeats it once if another HA client has displaced the connection meanwhile.
    async fn order<T>(
        &self,
        order: impl AsyncFn(&Client) -> Result<T, confd_ha::Error>,
    ) -> Result<T, Error> {
        let held = self.held().clone();
        if let Some(client) = held {
            match order(&client).await.inspect_err(|_| self.release()) {
                Err(error) if !matches!(error.kind(), ErrorKind::Timeout | ErrorKind::Refused) => {}
                answer => return Ok(answer?),
            }
        }
        let attempt = async || Ok(order(&self.connect().await?).await?);
        match attempt().await {
            Err(Error::Daemon(error))
                if matches!(error.kind(), ErrorKind::Evicted | ErrorKind::Closed) =>
            {
                attempt().await
            }
            answer => answer,
        }
    }
}

#[cfg(test)]
impl Orders {
    /// Creates an instance with these parameters, and writes a token to the run directory.
    pub(crate) fn of_test(set: &[(&str, &str)], run_directory: &Path) -> Self {
        files::replace(&run_directory.join("token"), b"a secret", 0o600).unwrap();
        Self::without_token(set, run_directory)
    }

    fn without_token(set: &[(&str, &str)], run_directory: &Path) -> Self {
        let parameters =
            &Parameters::of_test(Flavour::Confd, &[set, &[("ipc_users", "any")]].concat());
        let store = crate::store::Store::at(run_directory.join("state"));
        Self::new(parameters, run_directory, Users::new(parameters, run_directory, store), None)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorate_fixtures::confd::{FakeConfd, Greeting};

    use super::*;

    #[tokio::test]
    async fn a_daemon_is_never_given_an_empty_token() {
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("secret");
        let address = fake.tcp_addr().unwrap().to_string();
        let set = [("addr", &*address), ("token_file", file.to_str().unwrap())];
        // Each action and each supervisor has its own `Orders`.
        let orders = || Orders::without_token(&set, directory.path());
        let why = orders().status().await.unwrap_err().to_string();
        assert!(why.contains("secret"), "{why}");
        assert!(orders().be_none().await.is_err());
        assert_eq!(fake.connections(), 0);

        files::replace(&file, b"a secret", 0o600).unwrap();
        assert!(orders().status().await.is_ok());
        fs::remove_file(&file).unwrap();
        assert!(orders().status().await.is_ok());
        assert_eq!(orders().token().unwrap().as_bytes(), b"a secret");

        files::replace(&file, b"sec\r\n", 0o640).unwrap();
        assert_eq!(orders().token().unwrap().as_bytes(), b"sec");
    }

    #[tokio::test]
    async fn a_poll_does_not_displace_an_order_that_the_daemon_has_not_read() {
        let primary = Node::new("n1", "192.0.2.1");
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").peer(primary.clone());
        let fake = fake.start().await.unwrap();
        let directory = tempfile::tempdir().unwrap();
        let orders =
            Orders::of_test(&[("addr", &fake.tcp_addr().unwrap().to_string())], directory.path());
        fake.hold_orders(true);
        orders.be_secondary("n2", primary).await.unwrap();
        let (status, ()) = tokio::join!(orders.status(), async { fake.hold_orders(false) });
        status.unwrap();
        assert_eq!(fake.connections(), 1);
        fake.wait_for_status(|status| status.state == HaState::Secondary).await;
        orders.status().await.unwrap();
        fake.wait_for_ha_socket(false).await;
    }

    #[tokio::test]
    async fn a_protocol_version_is_refused_only_once() {
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").protocol(ProtocolVersion(87));
        let fake = fake.greeting(Greeting::SameVersion).start().await.unwrap();
        // The fake counts only the connections that it admits.
        let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (directory, address) =
            (tempfile::tempdir().unwrap(), proxy.local_addr().unwrap().to_string());
        let (target, count) = (fake.tcp_addr().unwrap(), Arc::new(Mutex::new(0)));
        let accepted = count.clone();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = proxy.accept().await {
                *accepted.lock().unwrap() += 1;
                let mut daemon = tokio::net::TcpStream::connect(target).await.unwrap();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut daemon).await
                });
            }
        });
        let orders = || Orders::of_test(&[("addr", &address)], directory.path());
        orders().status().await.unwrap();
        orders().status().await.unwrap();
        drop(orders().events().await.unwrap());
        assert_eq!(*count.lock().unwrap(), 1 + 3);
    }
}
