//! Orders to the daemon.

use std::path::{Path, PathBuf};
use std::time::Duration;

use confd_ha::events::Events;
use confd_ha::{Builder, Client, ErrorKind, HaState, Node, Status, Token, Wait};
use tokio::net::UnixStream;
use zeroize::Zeroizing;

use super::{Mark, Marks};
use crate::error::Error;
use crate::files;
use crate::flavour::Flavour;
use crate::installation::Endpoint;
use crate::parameters::Parameters;

const HEARTBEAT: Duration = Duration::from_secs(1);

/// A change of role may wait for a transaction. The timeout of the action ends it earlier.
const ROLE_LIMIT: Duration = Duration::from_secs(600);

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

/// Each order has a connection of its own: a daemon has one HA socket, and an operator may need it.
#[derive(Clone, Debug)]
pub(crate) struct Orders {
    parameters: Parameters,
    marks: Marks,
    /// A copy of the token that the daemon has, for when `token_file` cannot be read.
    last_token: PathBuf,
}

impl Orders {
    pub(super) fn new(parameters: &Parameters, run_directory: &Path) -> Self {
        let (marks, last_token) = (Marks::new(run_directory), run_directory.join("token"));
        Self { parameters: parameters.clone(), marks, last_token }
    }

    /// Of two possible endpoints, the one that is in use.
    pub(super) async fn endpoint(&self) -> Option<&Endpoint> {
        match self.parameters.installation.endpoints.as_slice() {
            [unix @ Endpoint::Unix(path), _] if UnixStream::connect(path).await.is_ok() => {
                Some(unix)
            }
            endpoints => endpoints.last(),
        }
    }

    async fn builder(&self) -> Builder {
        let Parameters { flavour, installation, order_timeout, .. } = &self.parameters;
        let builder =
            Client::builder().connect_timeout(*order_timeout).call_timeout(*order_timeout);
        let builder = if *flavour == Flavour::Nso { builder.nso() } else { builder };
        let builder = installation.access_file.iter().fold(builder, Builder::access_file);
        match self.endpoint().await {
            Some(Endpoint::Unix(path)) => builder.unix(path),
            Some(Endpoint::Tcp(address)) => builder.tcp(address),
            None => builder,
        }
    }

    /// Opens the HA socket, which replaces the daemon's token.
    async fn connect(&self) -> Result<Client, Error> {
        let token = self.token()?;
        let client = self.builder().await.token(&token).connect().await?;
        if self.kept_token().as_ref() != Some(&token) {
            let _not_kept = files::replace(&self.last_token, token.as_bytes(), 0o600);
        }
        Ok(client)
    }

    fn token(&self) -> Result<Token, Error> {
        let token = token(&self.parameters).or_else(|error| self.kept_token().ok_or(error))?;
        match token.legacy() {
            Some(raw) if self.marks.has(Mark::RawToken) => Token::new(raw).map_err(Error::Token),
            _ => Ok(token),
        }
    }

    fn kept_token(&self) -> Option<Token> {
        Token::new(Zeroizing::new(std::fs::read(&self.last_token).ok()?).as_slice()).ok()
    }

    pub(super) async fn status(&self) -> Result<Status, Error> {
        self.order(async |client| client.status().await).await
    }

    /// Fails in start phase 0. Only an order shows that, and this one would end a copy of the
    /// database, so it is for a daemon that has just started.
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

    /// Never retried, since a second order restarts the copy. Its result is an event.
    pub(crate) async fn be_secondary(&self, me: &str, primary: Node) -> Result<(), Error> {
        let client = self.connect().await.map_err(|error| Error::NotSent(error.into()))?;
        Ok(client.be_secondary(me, primary, Wait::No).await?)
    }

    pub(crate) async fn be_none(&self) -> Result<(), Error> {
        self.order(async |client| client.be_none().await).await
    }

    pub(crate) async fn secondary_dead(&self, node: &str) -> Result<(), Error> {
        self.order(async |client| client.secondary_dead(node).await).await
    }

    pub(super) async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        Ok(self.builder().await.set_read_only(read_only).await?)
    }

    pub(crate) async fn events(&self) -> Result<Events, Error> {
        Ok(self.builder().await.events()?.heartbeat(HEARTBEAT).once().subscribe().await?)
    }

    /// Gives an idempotent order, and repeats it if another controller took the socket meanwhile.
    async fn order<T>(
        &self,
        order: impl AsyncFn(&Client) -> Result<T, confd_ha::Error>,
    ) -> Result<T, Error> {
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
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use quorate_fixtures::confd::FakeConfd;

    use super::*;
    use crate::parameters::WrongValues;

    #[tokio::test]
    async fn a_daemon_is_never_given_an_empty_token() {
        let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await.unwrap();
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("secret");
        let variable = |name: &str| match name {
            "OCF_RESKEY_addr" => Some(fake.tcp_addr()?.to_string()),
            "OCF_RESKEY_token_file" => Some(file.to_str()?.to_owned()),
            _ => None,
        };
        let parameters = Parameters::read(Flavour::Confd, variable, WrongValues::Refused).unwrap();
        // Each action and each supervisor has its own.
        let orders = || Orders::new(&parameters, directory.path());
        let why = orders().status().await.unwrap_err().to_string();
        assert!(why.contains("secret"), "{why}");
        assert!(orders().be_none().await.is_err());
        assert_eq!(fake.connections(), 0);

        fs::write(&file, "a secret").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
        assert!(orders().status().await.is_ok());
        fs::remove_file(&file).unwrap();
        assert!(orders().status().await.is_ok());
        assert_eq!(orders().token().unwrap().as_bytes(), b"a secret");

        files::replace(&file, b"sec\r\n", 0o640).unwrap();
        assert_eq!(orders().token().unwrap().as_bytes(), b"sec");
        Marks::new(directory.path()).set(Mark::RawToken).unwrap();
        assert_eq!(orders().token().unwrap().as_bytes(), b"sec\r", "beside an older agent");
    }
}
