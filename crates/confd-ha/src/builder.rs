use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::handshake::{LibraryVersion, ProtocolVersion, Sizes};
use quorate_codec::confd_ha::{CONFD_PORT, NSO_PORT};
use quorate_codec::limits::MAX_FRAME;
use tracing::warn;

use crate::environment::Environment;
use crate::error::Cause;
use crate::events::{EventsBuilder, SubscriptionForm};
use crate::options::{BadVersion, Options};
use crate::secret::{Secret, TrailingNewline};
use crate::{Client, Endpoint, Error, Reconnect, Token};

/// Settings of a client: where the daemon is, and how to talk to it. Made by [`Client::builder`].
///
/// Invalid settings are reported by [`connect`](Self::connect) and [`events`](Self::events).
#[derive(Clone, Debug)]
#[must_use = "nothing happens until it connects"]
pub struct Builder {
    options: Options,
    token_file: Option<PathBuf>,
    access_file: Option<PathBuf>,
    newline: TrailingNewline,
    /// Defaults to what the daemon's product speaks.
    access_check: Option<AccessCheck>,
    /// Whether the daemon is NSO.
    nso: bool,
    /// The first setting that is invalid.
    invalid: Option<Error>,
}

impl Builder {
    pub(crate) fn new() -> Self {
        let options = Options {
            endpoint: Endpoint::localhost(CONFD_PORT),
            token: None,
            secret: None,
            access_check: AccessCheck::Md5,
            protocol: ProtocolVersion::DEFAULT,
            library: LibraryVersion::DEFAULT,
            sizes: Sizes::UNCHECKED,
            bad_version: BadVersion::default(),
            connect_timeout: Duration::from_secs(5),
            call_timeout: Some(Duration::from_secs(5)),
            sync_timeout: None,
            reconnect: None,
            subscription_form: SubscriptionForm::default(),
            max_frame: MAX_FRAME,
        };
        Self {
            options,
            token_file: None,
            access_file: None,
            newline: TrailingNewline::Keep,
            access_check: None,
            nso: false,
            invalid: None,
        }
    }

    /// Takes address and access file from the environment, as the tools of ConfD and NSO do:
    /// `CONFD_IPC_ADDR` and `CONFD_IPC_PORT`, or else `NCS_IPC_PATH`, or else `NCS_IPC_ADDR` and
    /// `NCS_IPC_PORT`; and `CONFD_IPC_ACCESS_FILE`, or else `NCS_IPC_ACCESS_FILE`.
    ///
    /// Without an address it is [NSO](Self::nso) on this machine if only `NCS_IPC_ACCESS_FILE` is set, and
    /// ConfD otherwise. Later settings override it.
    #[doc(alias(
        "CONFD_IPC_ADDR",
        "CONFD_IPC_PORT",
        "CONFD_IPC_ACCESS_FILE",
        "NCS_IPC_ADDR",
        "NCS_IPC_PORT",
        "NCS_IPC_PATH",
        "NCS_IPC_ACCESS_FILE"
    ))]
    pub fn from_env(mut self) -> Self {
        match Environment::read(|name| env::var_os(name)) {
            Ok(environment) => {
                self.options.endpoint = environment.endpoint;
                self.nso = environment.nso;
                self.access_file = environment.access_file.or(self.access_file);
            }
            Err(error) => self.set_invalid(error),
        }
        self
    }

    /// Connects over TCP: `HOST:PORT`, `[IPV6]:PORT`, or either without a port, which defaults to 4565,
    /// or to 4569 after [`nso`](Self::nso).
    ///
    /// Defaults to 127.0.0.1:4565, where ConfD listens by default.
    pub fn tcp(mut self, address: impl AsRef<str>) -> Self {
        let address = address.as_ref();
        let port = if self.nso { NSO_PORT } else { CONFD_PORT };
        match Endpoint::parse_tcp_or(address, port) {
            Some(endpoint) => self.options.endpoint = endpoint,
            None => self.set_invalid(Error::invalid(format!("{address:?} is not HOST:PORT"))),
        }
        self
    }

    /// Connects over a unix socket, as NSO from 6.4 on offers.
    pub fn unix(self, path: impl AsRef<Path>) -> Self {
        self.endpoint(Endpoint::Unix(path.as_ref().to_owned()))
    }

    /// Connects to NSO on this machine: over the local socket of 6.7 and later, at the path in
    /// `NCS_IPC_PATH` or at `/tmp/nso/nso-ipc`, or else over TCP to 127.0.0.1:4569, where NSO listens
    /// up to 6.6 by default.
    ///
    /// It also chooses the [access check](Self::access_check) of NSO; call it before
    /// [`tcp`](Self::tcp) or [`unix`](Self::unix) for an NSO elsewhere. On the local socket NSO
    /// checks the client's user: root and NSO's own user may connect, and users with
    /// `local_ipc_access` in its `aaa`.
    #[doc(alias = "NCS_IPC_PATH")]
    pub fn nso(mut self) -> Self {
        self.nso = true;
        self.endpoint(Endpoint::nso())
    }

    /// Connects to this endpoint.
    pub fn endpoint(mut self, endpoint: Endpoint) -> Self {
        self.options.endpoint = endpoint;
        self
    }

    /// Sets the cluster's token, the same on all nodes. An HA socket needs one.
    ///
    /// The bytes are used as they are, even if empty. Validate user input with [`Token`].
    ///
    /// The token of the last HA socket *replaces* the daemon's: with a wrong one nothing fails here, but
    /// secondaries that come later are refused (`HA_BADTOKEN`), and so is this node by its primary. So
    /// give the cluster's own even to ask for a status, and do not connect to watch: [events](Self::events)
    /// need no token.
    ///
    /// It goes over the socket in clear, is not shown by `Debug`, and is wiped from memory when the
    /// last client is dropped.
    pub fn token(mut self, token: impl AsRef<[u8]>) -> Self {
        self.options.token = Some(Secret::new(token.as_ref()));
        self.token_file = None;
        self
    }

    /// Reads the [token](Self::token) from a file, as [`Token::from_file`] does.
    ///
    /// [`connect`](Self::connect) reads the file once, with blocking I/O, and logs any
    /// [warning](Token::warning). Reconnections reuse that token.
    pub fn token_file(mut self, path: impl AsRef<Path>) -> Self {
        self.token_file = Some(path.as_ref().to_owned());
        self
    }

    /// Sets the file with the secret of the access check, of at most 64 KiB. Version 2 of the check
    /// uses all of it; version 1 what libconfd uses: up to the first NUL, at most 1007 bytes.
    ///
    /// A file that is missing, empty, readable by others, or writable by any user but its owner is
    /// an error. It is read once, when connecting.
    pub fn access_file(mut self, path: impl AsRef<Path>) -> Self {
        self.access_file = Some(path.as_ref().to_owned());
        self
    }

    /// Sets what to do with a newline at the end of the access file. Defaults to keeping it, as
    /// libconfd does.
    pub fn trailing_newline(mut self, newline: TrailingNewline) -> Self {
        self.newline = newline;
        self
    }

    /// Sets the secret of the access check itself, used as it is.
    pub fn access_secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.access_file = None;
        self.options.secret = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Sets the version of the access check to ask for, where there is a secret.
    ///
    /// Defaults to [`AccessCheck::Md5`] for ConfD, whose own clients have no other, and to
    /// [`AccessCheck::Sha256`] for NSO, which accepts it since 5.4. A daemon cannot be asked which
    /// versions it accepts; one that does not know version 2 closes the connection or sends an
    /// unexpected answer, and the error names the setting to change. NSO is what [`nso`](Self::nso)
    /// and the `NCS_` variables of [`from_env`](Self::from_env) stand for.
    pub fn access_check(mut self, version: AccessCheck) -> Self {
        self.access_check = Some(version);
        self
    }

    /// Sets the protocol version to send: 77 for ConfD 7.7 and NSO 5.7, up to 87 for NSO 6.7.
    /// Defaults to 78, that of ConfD 7.8. Which others a daemon accepts is not known: see
    /// [`bad_version`](Self::bad_version).
    pub fn protocol(mut self, protocol: ProtocolVersion) -> Self {
        self.options.protocol = protocol;
        self
    }

    /// Sets the library version to send. Defaults to 7.8.2.
    pub fn library(mut self, library: LibraryVersion) -> Self {
        self.options.library = library;
        self
    }

    /// Sets the sizes to send. Defaults to [`Sizes::UNCHECKED`], 0 and 0: HA has no use for them,
    /// and the Erlang and Java clients send no others.
    pub fn sizes(mut self, sizes: Sizes) -> Self {
        self.options.sizes = sizes;
        self
    }

    /// Sets what to do when the daemon speaks another version. Defaults to trying once more with
    /// the daemon's.
    pub fn bad_version(mut self, bad_version: BadVersion) -> Self {
        self.options.bad_version = bad_version;
        self
    }

    /// Sets how long connecting may take, the handshake included. Defaults to 5 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.options.connect_timeout = timeout;
        self
    }

    /// Sets how long an order may take. Defaults to 5 s; `None` disables the timeout.
    pub fn call_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.options.call_timeout = timeout.into();
        self
    }

    /// Sets how long it may take to become secondary. Defaults to `None`, no timeout: copying a
    /// large database takes minutes.
    pub fn sync_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.options.sync_timeout = timeout.into();
        self
    }

    /// Connects again when the daemon went away, by itself: events and the HA socket. Defaults to not
    /// connecting again. An HA socket that another controller has taken over stays closed.
    ///
    /// The first connection is attempted once, unless [`Reconnect::including_first`] is set.
    pub fn reconnect(mut self, schedule: Reconnect) -> Self {
        self.options.reconnect = Some(schedule);
        self
    }

    /// Sets how many elements subscriptions to events have, those that the client makes for itself
    /// included. Defaults to five.
    pub fn subscription_form(mut self, form: SubscriptionForm) -> Self {
        self.options.subscription_form = form;
        self
    }

    /// Sets the longest frame to send or to accept, in bytes. Defaults to 1 MiB, which holds a
    /// status of more than 10 000 nodes with short ids; a longer frame ends the connection.
    pub fn max_frame(mut self, bytes: usize) -> Self {
        self.options.max_frame = bytes.min(LONGEST_FRAME);
        self
    }

    /// Opens an HA socket.
    ///
    /// A daemon has one: it closes the previous one, if there is any. A token that the daemon
    /// rejects shows only at the first order.
    ///
    /// # Errors
    ///
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if a setting is invalid,
    /// [`Unavailable`](crate::ErrorKind::Unavailable) if no daemon listens there, it is starting, or it
    /// closes the connection,
    /// [`BadVersion`](crate::ErrorKind::BadVersion), [`BadSizes`](crate::ErrorKind::BadSizes) or
    /// [`AccessDenied`](crate::ErrorKind::AccessDenied) if the daemon does not admit the client,
    /// [`Protocol`](crate::ErrorKind::Protocol) if its reply is malformed, and
    /// [`Timeout`](crate::ErrorKind::Timeout) after the connect timeout.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes what was opened. If the token was sent already, the daemon has
    /// closed the previous HA socket.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with I/O and time enabled.
    #[doc(alias = "confd_ha_connect")]
    pub async fn connect(mut self) -> Result<Client, Error> {
        if let Some(path) = self.token_file.take() {
            let token = Token::from_file(&path)?;
            if let Some(warning) = token.warning() {
                warn!(path = %path.display(), "{warning}");
            }
            self = self.token(token);
        }
        let options = self.settle()?;
        if options.token.is_none() {
            return Err(Cause::NoToken.into());
        }
        Client::connect(options).await
    }

    /// Returns a builder for a subscription to HA events, without an HA socket, so that no
    /// controller is disturbed.
    ///
    /// # Errors
    ///
    /// [`InvalidInput`](crate::ErrorKind::InvalidInput) if a setting is invalid.
    #[doc(alias("confd_notifications_connect", "confd_notifications_connect2"))]
    pub fn events(self) -> Result<EventsBuilder, Error> {
        Ok(EventsBuilder::new(self.settle()?))
    }

    pub(crate) fn settle(mut self) -> Result<Arc<Options>, Error> {
        if let Some(invalid) = self.invalid {
            return Err(invalid);
        }
        let token_len = self.options.token.as_ref().map_or(0, |token| token.as_bytes().len());
        if token_len > self.options.max_frame {
            return Err(Error::too_long("the token", token_len));
        }
        if let Some(path) = &self.access_file {
            self.options.secret = Some(Secret::of_file(path, self.newline)?);
        }
        let usual = if self.nso { AccessCheck::Sha256 } else { AccessCheck::Md5 };
        self.options.access_check = self.access_check.unwrap_or(usual);
        Ok(Arc::new(self.options))
    }

    fn set_invalid(&mut self, error: Error) {
        self.invalid.get_or_insert(error);
    }
}

/// What the prefix of a frame can announce.
const LONGEST_FRAME: usize = u32::MAX as usize;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_access_check_is_that_of_the_product_unless_it_is_set() {
        let check = |builder: Builder| builder.settle().unwrap().access_check;
        assert_eq!(check(Client::builder()), AccessCheck::Md5);
        assert_eq!(check(Client::builder().nso()), AccessCheck::Sha256);
        for version in [AccessCheck::Md5, AccessCheck::Sha256] {
            assert_eq!(check(Client::builder().access_check(version).nso()), version);
        }
    }
}
