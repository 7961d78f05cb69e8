//! The settings of a client, and the calls that need no client.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::handshake::{LibraryVersion, ProtocolVersion, Sizes};
use quorate_codec::confd_ha::{CONFD_PORT, NSO_PORT};
use quorate_codec::limits::MAX_FRAME;
use quorate_support::trust::Trust;
use tracing::warn;

use crate::environment::{Environment, has_confd_address};
use crate::error::{Cause, SecretProblem};
use crate::events::{EventsBuilder, SubscriptionForm};
use crate::read_only::ReadOnlySocket;
use crate::secret::{Secret, TrailingNewline};
use crate::{Client, Endpoint, Error, Reconnect, Token};

/// The largest length that a frame's 32-bit prefix can hold.
const MAX_FRAME_LEN: usize = u32::MAX as usize;

/// Configures a connection to ConfD or NSO.
///
/// Created by [`Client::builder`]. Invalid settings are reported by [`connect`](Self::connect) and
/// [`events`](Self::events).
///
/// # Examples
///
/// ```
/// use std::time::Duration;
///
/// use confd_ha::{Client, Reconnect};
///
/// # use quorate_fixtures::confd::FakeConfd;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
/// # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
/// let client = Client::builder()
///     .tcp(address)
/// #   .trust_any_listener(true)
///     .token("secret")
///     .call_timeout(Duration::from_secs(2))
///     .reconnect(Reconnect::new())
///     .connect()
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "nothing happens until it connects"]
pub struct Builder {
    options: Options,
    origin: Origin,
    token_file: Option<PathBuf>,
    access_file: Option<PathBuf>,
    newline: TrailingNewline,
    /// `None` selects the product's default.
    access_check: Option<AccessCheck>,
    is_call_timeout_set: bool,
    /// The first setting that is invalid.
    invalid: Option<Error>,
}

/// Where the builder's endpoint comes from.
#[derive(Clone, Debug)]
enum Origin {
    /// A default, or a variable of the environment.
    Unnamed,
    /// One of NSO's variables is invalid, which matters unless the caller names an address.
    InvalidVariable(Error),
    /// The caller's text, whose default port depends on the product.
    Tcp(String),
    Endpoint,
}

impl Builder {
    pub(crate) fn new() -> Self {
        let options = Options {
            endpoint: Endpoint::localhost(CONFD_PORT),
            nso: false,
            trust: Trust::default(),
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
            is_for_holder: false,
        };
        Self {
            options,
            origin: Origin::Unnamed,
            token_file: None,
            access_file: None,
            newline: TrailingNewline::Keep,
            access_check: None,
            is_call_timeout_set: false,
            invalid: None,
        }
    }

    /// Reads the address and the access file from the environment, as ConfD's and NSO's tools do.
    ///
    /// The address is the first of these that is set: `CONFD_IPC_ADDR` and `CONFD_IPC_PORT`;
    /// `NCS_IPC_PATH`; `NCS_IPC_ADDR` and `NCS_IPC_PORT`. The access file is
    /// `CONFD_IPC_ACCESS_FILE`, or else `NCS_IPC_ACCESS_FILE`.
    ///
    /// If no variable gives an address, the builder keeps its own. `NCS_IPC_ACCESS_FILE` alone selects
    /// [NSO](Self::nso). Later builder calls override these values, but an invalid variable remains an
    /// error.
    ///
    /// After [`nso`](Self::nso), only NSO's variables give the address, and its access file comes
    /// first. If that ignores `CONFD_IPC_ADDR` or `CONFD_IPC_PORT`, it logs a warning.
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
        let var = |name: &str| env::var_os(name);
        let read =
            if self.options.nso { Environment::read_nso(var) } else { Environment::read(var) };
        match read {
            Ok(Environment { endpoint, nso, access_file }) => {
                if nso {
                    self = self.nso();
                }
                self.access_file = access_file.or(self.access_file);
                if let Some(endpoint) = endpoint {
                    return self.at(endpoint, Origin::Unnamed);
                }
                if has_confd_address(var) {
                    warn!(
                        "CONFD_IPC_ADDR and CONFD_IPC_PORT are ignored for NSO; to give its \
                         address, set NCS_IPC_PATH, or NCS_IPC_ADDR and NCS_IPC_PORT"
                    );
                }
            }
            Err(error) => self.set_invalid(error),
        }
        self
    }

    /// Sets the daemon's TCP address.
    ///
    /// Accepts `HOST:PORT` and `[IPV6]:PORT`. An omitted port is 4565, or 4569 with
    /// [`nso`](Self::nso).
    ///
    /// Defaults to `127.0.0.1:4565`, ConfD's default address.
    pub fn tcp(mut self, address: impl AsRef<str>) -> Self {
        let address = address.as_ref();
        let port = if self.options.nso { NSO_PORT } else { CONFD_PORT };
        match Endpoint::parse_tcp_or(address, port) {
            Some(endpoint) => return self.at(endpoint, Origin::Tcp(address.to_owned())),
            None => self.set_invalid(Error::invalid(format!("{address:?} is not HOST:PORT"))),
        }
        self
    }

    /// Sets the path of the daemon's Unix socket, available since NSO 6.4.
    pub fn unix(self, path: impl AsRef<Path>) -> Self {
        self.endpoint(Endpoint::Unix(path.as_ref().to_owned()))
    }

    /// Selects the local NSO, and NSO's [access check](Self::access_check).
    ///
    /// The address is the first of these:
    ///
    /// 1. The one that you name with [`tcp`](Self::tcp), [`unix`](Self::unix) or
    ///    [`endpoint`](Self::endpoint), before or after this call.
    /// 2. `NCS_IPC_PATH`, or else `NCS_IPC_ADDR` and `NCS_IPC_PORT`.
    /// 3. `/tmp/nso/nso-ipc`, the default since NSO 6.7, and if nothing listens there, `127.0.0.1:4569`.
    ///
    /// To read `NCS_IPC_ACCESS_FILE` too, call [`from_env`](Self::from_env) afterwards.
    ///
    /// On the Unix socket, NSO admits root, its own user, and users that have `local_ipc_access` in
    /// its `aaa` configuration.
    #[doc(alias = "NCS_IPC_PATH")]
    pub fn nso(mut self) -> Self {
        self.options.nso = true;
        match self.origin.clone() {
            Origin::Tcp(address) => self.tcp(address),
            Origin::Endpoint => self,
            Origin::Unnamed | Origin::InvalidVariable(_) => self.at_local_nso(),
        }
    }

    /// Sets the endpoint to connect to.
    pub fn endpoint(self, endpoint: Endpoint) -> Self {
        if endpoint == Endpoint::nso() {
            return self.at_local_nso();
        }
        self.at(endpoint, Origin::Endpoint)
    }

    /// Sets the user ids that a local daemon may run as, besides root and the client's own user.
    ///
    /// While no daemon is running, any local user can listen at its address. The client therefore checks
    /// every connection before it sends anything, wherever the address comes from:
    ///
    /// | Address | Listener |
    /// |---|---|
    /// | Loopback, or another address of this host | A trusted user has bound the port, and a trusted user has accepted the connection |
    /// | A Unix socket | A trusted user, or the only other user that could have made the path |
    /// | Another host | Any |
    ///
    /// So a daemon in its own directory under `/run` need not be listed, unless a group or an ACL may
    /// write there. Where others may write, as in `/tmp`, each directory or link on the way must belong
    /// to a trusted user too.
    ///
    /// Any other listener causes [`Untrusted`](crate::ErrorKind::Untrusted). If its user cannot be found,
    /// the error is [`Unavailable`](crate::ErrorKind::Unavailable); see
    /// [`trust_any_listener`](Self::trust_any_listener).
    ///
    /// In a user namespace, 65534 represents every user that is not mapped. Do not list it there.
    pub fn server_uids(mut self, uids: impl IntoIterator<Item = u32>) -> Self {
        self.options.trust.uids = uids.into_iter().collect();
        self
    }

    /// Turns off the [check of who listens](Self::server_uids). Defaults to `false`.
    ///
    /// **Any local user who can listen at the address then gets the token.** Use this only where the
    /// check cannot work:
    ///
    /// - DNAT redirects a local address, as it can for a container's published port.
    /// - The daemon's user is not mapped into the client's user namespace.
    /// - The address is a TCP port, either local or of IPv6, and netlink sockets cannot be allowed.
    /// - A remote daemon has a link-local address that an interface of this host has too.
    /// - A proxy accepts no connection until it has data (`TCP_DEFER_ACCEPT`), so that connecting times out.
    pub fn trust_any_listener(mut self, trust: bool) -> Self {
        self.options.trust.any_listener = trust;
        self
    }

    /// Replaces the whole rule for listeners.
    #[doc(hidden)]
    pub fn trust(mut self, trust: Trust) -> Self {
        self.options.trust = trust;
        self
    }

    /// Returns the endpoint to connect to.
    #[doc(hidden)]
    pub fn selected_endpoint(&self) -> &Endpoint {
        &self.options.endpoint
    }

    /// Returns the listeners that the client trusts, for a proxy that connects in its place. Fails as
    /// connecting would if a setting is invalid.
    #[doc(hidden)]
    pub fn selected_trust(&self) -> Result<Trust, Error> {
        Ok(self.clone().into_options()?.trust.clone())
    }

    /// Sets the cluster's shared token, which [`connect`](Self::connect) requires.
    ///
    /// The bytes are used verbatim, and must not be empty. Use [`Token`] to read user input.
    ///
    /// **Connecting replaces the daemon's token.** A wrong token causes no error here, but the
    /// daemon later rejects its secondaries (ConfD with `HA_BADTOKEN`), and is rejected by its primary.
    /// Pass the cluster's token even if you only query the status. To monitor a daemon, use
    /// [events](Self::events), which need no token.
    ///
    /// The daemon does not acknowledge the token. After connecting or [reconnecting](Client::reconnect)
    /// to a primary, await [`Client::status`] before a secondary joins it, or the join can still meet
    /// the previous token.
    ///
    /// The token is sent in cleartext. It is omitted from `Debug` output, and zeroed when the last
    /// client is dropped.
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

    /// Sets the file that holds the access check's secret.
    ///
    /// The file is read once, when connecting, and may hold up to 64 KiB. Version 2 of the check
    /// uses all of it. Version 1, like libconfd, uses up to 1007 bytes and stops at the first NUL.
    ///
    /// Connecting fails if the file is missing, empty, world-readable, or writable by anyone but
    /// its owner.
    pub fn access_file(mut self, path: impl AsRef<Path>) -> Self {
        self.access_file = Some(path.as_ref().to_owned());
        self
    }

    /// Sets whether a trailing newline in the access file is part of the secret.
    ///
    /// By default it is, as in libconfd.
    pub fn trailing_newline(mut self, newline: TrailingNewline) -> Self {
        self.newline = newline;
        self
    }

    /// Sets the access check's secret directly. The bytes are used verbatim.
    pub fn access_secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.access_file = None;
        self.options.secret = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Sets the version of the access check. Has no effect without a secret.
    ///
    /// Defaults to [`AccessCheck::Md5`] for ConfD, whose own clients support nothing else. With
    /// [`nso`](Self::nso), or the `NCS_` variables of [`from_env`](Self::from_env), it defaults to
    /// [`AccessCheck::Sha256`], which NSO accepts since 5.4.
    ///
    /// The version is not negotiated. A daemon that does not support version 2 closes the
    /// connection or sends an unexpected reply, and the error names the setting to change.
    pub fn access_check(mut self, version: AccessCheck) -> Self {
        self.access_check = Some(version);
        self
    }

    /// Sets the protocol version sent in the handshake.
    ///
    /// Versions range from 77 (ConfD 7.7, NSO 5.7) to 90. Defaults to 78 (ConfD 7.8). It
    /// is not known which other versions a daemon accepts; see [`bad_version`](Self::bad_version).
    pub fn protocol(mut self, protocol: ProtocolVersion) -> Self {
        self.options.protocol = protocol;
        self
    }

    /// Sets the library version sent in the handshake. Defaults to 7.8.2.
    pub fn library(mut self, library: LibraryVersion) -> Self {
        self.options.library = library;
        self
    }

    /// Sets the data model limits sent in the handshake.
    ///
    /// Defaults to [`Sizes::UNCHECKED`] (both zero), which the Erlang and Java clients always send.
    /// HA does not use these limits.
    pub fn sizes(mut self, sizes: Sizes) -> Self {
        self.options.sizes = sizes;
        self
    }

    /// Sets how a protocol version mismatch is handled.
    ///
    /// By default, the client retries once with the daemon's version.
    pub fn bad_version(mut self, bad_version: BadVersion) -> Self {
        self.options.bad_version = bad_version;
        self
    }

    /// Sets the timeout for connecting, including the handshake. Defaults to 5 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.options.connect_timeout = timeout;
        self
    }

    /// Sets the timeout for commands. Defaults to 5 s; `None` disables it.
    ///
    /// Unless you set it, a [holder](crate::role::Holder) gives NSO 30 s for a change of role.
    pub fn call_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.options.call_timeout = timeout.into();
        self.is_call_timeout_set = true;
        self
    }

    /// Sets the timeout for becoming a secondary.
    ///
    /// Defaults to `None` (no timeout), because copying a large database takes minutes.
    pub fn sync_timeout(mut self, timeout: impl Into<Option<Duration>>) -> Self {
        self.options.sync_timeout = timeout.into();
        self
    }

    /// Enables automatic reconnection of the HA socket and of event streams. Disabled by default.
    ///
    /// The initial connection is attempted only once, unless [`Reconnect::including_first`] is set.
    /// Once it has been connected, a client or stream keeps trying after any network error. It logs
    /// the cause as a `tracing` warning, once per outage and kind of error.
    ///
    /// # Other controllers
    ///
    /// A client that sees another controller take over is [`Evicted`](crate::ErrorKind::Evicted), and
    /// does not reconnect. It cannot see a takeover while it is disconnected: in a partition of more
    /// than about 20 s, while a tunnel is down, after a firewall has dropped its connections, or
    /// after the daemon has restarted. **It then reconnects, and evicts the new controller.**
    /// If you have a standby controller, leave this off, and call
    /// [`Client::reconnect`] after checking that you are still in charge.
    ///
    /// The opposite mistake is possible too. A daemon that stops or starts slowly looks like one that
    /// has a new controller, if it closes the HA socket while other sockets stay open. **The client is
    /// then `Evicted`, and stays closed until you call `Client::reconnect`.** The check
    /// `restart-reconnect` of `quorate confd conformance` tests your daemon for that.
    ///
    /// # Failed hosts
    ///
    /// TCP's keep-alive probes end a silent connection; `docs/library/errors.md` says how soon.
    /// A tunnel or proxy answers in the host's place. Behind one, only
    /// [heartbeats](EventsBuilder::heartbeat) show the failure, as [`Missed`](crate::Event::Missed),
    /// and nothing reconnects until the proxy closes. A proxy's idle timeout looks like an eviction.
    pub fn reconnect(mut self, schedule: Reconnect) -> Self {
        self.options.reconnect = Some(schedule);
        self
    }

    /// Sets the wire format of event subscriptions, including the client's internal ones.
    ///
    /// Defaults to five elements.
    pub fn subscription_form(mut self, form: SubscriptionForm) -> Self {
        self.options.subscription_form = form;
        self
    }

    /// Sets the maximum size of a sent or received frame, in bytes.
    ///
    /// Defaults to 1 MiB, enough for a status of more than 10 000 nodes with short ids. Receiving a
    /// larger frame closes the connection.
    pub fn max_frame(mut self, bytes: usize) -> Self {
        self.options.max_frame = bytes.min(MAX_FRAME_LEN);
        self
    }

    /// Connects to the daemon as its controller.
    ///
    /// A daemon has a single HA socket, so this evicts any previous controller. Neither this call
    /// nor a successful command proves that the [token](Self::token) is right.
    ///
    /// # Errors
    ///
    /// - [`InvalidInput`](crate::ErrorKind::InvalidInput) if a setting is invalid.
    /// - [`Untrusted`](crate::ErrorKind::Untrusted) if [another user](Self::server_uids) listens.
    /// - [`Unavailable`](crate::ErrorKind::Unavailable) if no daemon is listening, or it is
    ///   starting or closes the connection, or the listener's user cannot be found.
    /// - [`BadVersion`](crate::ErrorKind::BadVersion), [`BadSizes`](crate::ErrorKind::BadSizes) or
    ///   [`AccessDenied`](crate::ErrorKind::AccessDenied) if the daemon rejects the handshake.
    /// - [`Protocol`](crate::ErrorKind::Protocol) if its reply is malformed.
    /// - [`Timeout`](crate::ErrorKind::Timeout) if the connect timeout elapses.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the socket. If the token has already been sent, the previous
    /// controller has been evicted.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    #[doc(alias = "confd_ha_connect")]
    pub async fn connect(mut self) -> Result<Client, Error> {
        self.read_token_file()?;
        let options = self.into_options()?;
        match options.token.as_ref().map(Secret::as_bytes) {
            None => Err(Cause::NoToken.into()),
            Some([]) => Err(Cause::Token { path: None, problem: SecretProblem::Empty }.into()),
            Some(_) => Client::connect(options).await,
        }
    }

    /// Returns a builder for an event subscription.
    ///
    /// Subscribing opens no HA socket, so it needs no token and does not evict the controller.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidInput`](crate::ErrorKind::InvalidInput) if a setting is invalid.
    #[doc(alias("confd_notifications_connect", "confd_notifications_connect2"))]
    pub fn events(self) -> Result<EventsBuilder, Error> {
        Ok(EventsBuilder::new(self.into_options()?))
    }

    /// Turns the daemon's read-only mode on or off.
    ///
    /// A read-only daemon refuses new write transactions, whatever its role. Set the mode again
    /// after a restart or a change of role.
    ///
    /// The call opens its own connection, needs no token, and does not evict the controller. It
    /// uses the connect and call timeouts, and does not reconnect. The exchange follows the
    /// vendor's client sources and has not been tested against a real daemon:
    /// `quorate confd conformance` checks it against yours.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), confd_ha::Error> {
    /// confd_ha::Client::builder().nso().from_env().set_read_only(true).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the connection cannot be opened, or the daemon refuses or does not confirm the
    /// request.
    ///
    /// # Cancel safety
    ///
    /// A call that is cancelled or times out resets its connection, so that the request is not
    /// retransmitted. The daemon may already have it. The request is idempotent, so it can be repeated.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with I/O and time enabled.
    #[doc(alias = "maapi_set_readonly_mode")]
    pub async fn set_read_only(&self, read_only: bool) -> Result<(), Error> {
        ReadOnlySocket::open(self.clone().into_options()?).await?.set(read_only).await
    }

    /// Reads the token file, unless there is none or it has been read.
    pub(crate) fn read_token_file(&mut self) -> Result<(), Error> {
        let Some(path) = &self.token_file else { return Ok(()) };
        let token = Token::from_file(path)?;
        if let Some(warning) = token.warning() {
            warn!(path = %path.display(), "{warning}");
        }
        self.options.token = Some(Secret::new(token.as_ref()));
        self.token_file = None;
        Ok(())
    }

    /// Reads the access file, unless there is none or it has been read.
    pub(crate) fn read_access_file(&mut self) -> Result<(), Error> {
        let Some(path) = &self.access_file else { return Ok(()) };
        self.options.secret = Some(Secret::of_file(path, self.newline)?);
        self.access_file = None;
        Ok(())
    }

    pub(crate) fn selected_access_file(&self) -> Option<PathBuf> {
        self.access_file.clone()
    }

    /// Returns the call timeout, or `for_nso` if the daemon is NSO and the caller has set no timeout.
    pub(crate) fn call_timeout_or_for_nso(&self, for_nso: Duration) -> Option<Duration> {
        if self.options.nso && !self.is_call_timeout_set {
            return Some(for_nso);
        }
        self.options.call_timeout
    }

    /// Sets [`Options::is_for_holder`].
    pub(crate) fn for_holder(mut self) -> Self {
        self.options.is_for_holder = true;
        self
    }

    pub(crate) fn into_options(mut self) -> Result<Arc<Options>, Error> {
        if let Some(invalid) = self.invalid {
            return Err(invalid);
        }
        if let Origin::InvalidVariable(invalid) = self.origin {
            return Err(invalid);
        }
        let token_len = self.options.token.as_ref().map_or(0, |token| token.as_bytes().len());
        if token_len > self.options.max_frame {
            return Err(Error::too_long("the token", token_len));
        }
        self.read_access_file()?;
        let default = if self.options.nso { AccessCheck::Sha256 } else { AccessCheck::Md5 };
        self.options.access_check = self.access_check.unwrap_or(default);
        Ok(Arc::new(self.options))
    }

    fn at(mut self, endpoint: Endpoint, origin: Origin) -> Self {
        self.options.endpoint = endpoint;
        Self { origin, ..self }
    }

    fn at_local_nso(self) -> Self {
        let origin = match Environment::read_nso(|name| env::var_os(name)) {
            Ok(Environment { endpoint: Some(named), .. }) => {
                return self.at(named, Origin::Unnamed);
            }
            Ok(_) => Origin::Unnamed,
            Err(error) => Origin::InvalidVariable(error),
        };
        self.at(Endpoint::nso_at(None), origin)
    }

    fn set_invalid(&mut self, error: Error) {
        self.invalid.get_or_insert(error);
    }
}

/// How to handle a protocol version mismatch in the handshake.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum BadVersion {
    /// Return an error that names both versions.
    Fail,
    /// Retry once on a new connection, with the daemon's version.
    ///
    /// If that attempt fails too, its error is returned. The HA protocol is identical in all known
    /// versions.
    #[default]
    RetryWithDaemons,
}

/// The settings of a builder, shared by all connections made from it.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) endpoint: Endpoint,
    /// Whether the caller or the environment has selected NSO.
    pub(crate) nso: bool,
    pub(crate) trust: Trust,
    pub(crate) token: Option<Secret>,
    pub(crate) secret: Option<Secret>,
    pub(crate) access_check: AccessCheck,
    pub(crate) protocol: ProtocolVersion,
    pub(crate) library: LibraryVersion,
    pub(crate) sizes: Sizes,
    pub(crate) bad_version: BadVersion,
    pub(crate) connect_timeout: Duration,
    pub(crate) call_timeout: Option<Duration>,
    pub(crate) sync_timeout: Option<Duration>,
    pub(crate) reconnect: Option<Reconnect>,
    pub(crate) subscription_form: SubscriptionForm,
    /// The longest frame, in bytes.
    pub(crate) max_frame: usize,
    /// Whether a holder uses the client. Subscriptions and rejected connections then go unlogged, because the
    /// holder logs their outcome. An eviction ends a holder, so the client also confirms it with a handshake.
    pub(crate) is_for_holder: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn access_check_defaults_by_product() {
        let check = |builder: Builder| builder.into_options().unwrap().access_check;
        assert_eq!(check(Client::builder()), AccessCheck::Md5);
        assert_eq!(check(Client::builder().nso()), AccessCheck::Sha256);
        for version in [AccessCheck::Md5, AccessCheck::Sha256] {
            assert_eq!(check(Client::builder().access_check(version).nso()), version);
        }
    }
}
