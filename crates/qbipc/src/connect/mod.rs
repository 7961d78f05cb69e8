//! Connecting to a service: the options, the search for its socket, and the handshake.

mod files;

use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::BytesMut;
use quorate_codec::limits::{MAX_MSG_SIZE, MIN_MSG_SIZE};
use quorate_codec::qb::auth::{
    AUTH_RESPONSE_LEN, Accepted, AuthRequest, AuthResponse, ConnectionType,
};
use quorate_codec::qb::errno;
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};
use tokio::runtime::Handle;
use tokio::time::{self, Instant};
use tracing::{Instrument, debug, debug_span};

use crate::address::Address;
use crate::shm::anonymous;
use crate::sockets::{
    PeerCredentials, UnixStream, handshake_failed, is_peer_closed, read_exactly, write_all,
};
use crate::transport::{ShmTransport, SocketTransport, Transport};
use crate::{ConnectError, Connection, ServiceName, SocketNamespace};

pub(crate) use self::files::ServerDir;

/// The delay before retrying a server that is starting.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// How long an exiting server may take to close the setup socket, after it has closed a channel.
const EXIT_GRACE: Duration = Duration::from_millis(250);

/// Replaces a timeout that would overflow the clock.
const FAR_FUTURE: Duration = Duration::from_secs(86400 * 365 * 30);

/// Settings for connecting to a libqb service.
///
/// ```no_run
/// # async fn example() -> Result<(), qbipc::ConnectError> {
/// let connection = qbipc::ConnectOptions::new("votequorum").connect().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct ConnectOptions {
    service: Option<String>,
    namespace: SocketNamespace,
    shm_root: PathBuf,
    max_msg_size: Option<u32>,
    server_uids: Vec<u32>,
    timeout: Duration,
}

impl ConnectOptions {
    /// The default of [`max_msg_size`](Self::max_msg_size), in bytes.
    pub const DEFAULT_MAX_MSG_SIZE: u32 = 64 * 1024;

    /// The default of [`timeout`](Self::timeout).
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

    /// Creates options for the service with this name, run by root, in any namespace.
    pub fn new(service: impl Into<String>) -> Self {
        Self::default().service(service)
    }

    /// Takes the service name and the message size from `base`, unless they are set.
    pub(crate) fn inherit(self, base: Self) -> Self {
        Self {
            service: self.service.or(base.service),
            max_msg_size: self.max_msg_size.or(base.max_msg_size),
            ..self
        }
    }

    /// Returns the service's name; empty if none is set.
    pub fn service_name(&self) -> &str {
        self.service.as_deref().unwrap_or_default()
    }

    /// Returns the socket address that is tried first, or `None` if the service name is invalid.
    #[doc(hidden)]
    pub fn socket_address(&self) -> Option<String> {
        let service = ServiceName::new(self.service_name()).ok()?;
        Some(Address::candidates(&self.namespace, &service).0.to_string())
    }

    /// Whether the namespace, the shared-memory root and the server's uids are the defaults.
    pub(crate) fn has_default_daemon(&self) -> bool {
        let Self { namespace, shm_root, server_uids, .. } = Self::default();
        self.namespace == namespace && self.shm_root == shm_root && self.server_uids == server_uids
    }

    fn requested_msg_size(&self) -> u32 {
        self.max_msg_size.unwrap_or(Self::DEFAULT_MAX_MSG_SIZE)
    }

    /// Sets the service's name. Names are checked when connecting.
    #[must_use]
    pub fn service(mut self, service: impl Into<String>) -> Self {
        self.service = Some(service.into());
        self
    }

    /// Sets the namespace of the service's socket.
    #[must_use]
    pub fn namespace(mut self, namespace: SocketNamespace) -> Self {
        self.namespace = namespace;
        self
    }

    /// Sets the directory where this process finds the server's shared memory. Defaults to
    /// `/dev/shm`.
    ///
    /// It can differ from the server's own path, for example in a container. Only the last two
    /// components of the server's paths are used.
    #[must_use]
    pub fn shm_root(mut self, root: impl AsRef<Path>) -> Self {
        self.shm_root = root.as_ref().to_owned();
        self
    }

    /// Sets the maximum message size in bytes, clamped to between 12328 and 8 MiB. Defaults to 64
    /// KiB.
    ///
    /// The server allocates three rings of this size for the connection.
    #[must_use]
    pub fn max_msg_size(mut self, bytes: u32) -> Self {
        self.max_msg_size = Some(bytes.clamp(MIN_MSG_SIZE, MAX_MSG_SIZE));
        self
    }

    /// Sets the uids that the server is trusted to run as. Defaults to root only.
    ///
    /// While no daemon is running, any local user can listen under its name. 65534 represents every
    /// user that is not mapped into the caller's user namespace.
    #[must_use]
    pub fn server_uids(mut self, uids: impl IntoIterator<Item = u32>) -> Self {
        self.server_uids = uids.into_iter().collect();
        self
    }

    /// Sets the total timeout for connecting, during which a starting server is retried. Defaults
    /// to 5 s.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Connects to the service.
    ///
    /// # Errors
    ///
    /// See [`ConnectError`]; its [`hint`](ConnectError::hint) suggests a fix. Outside a runtime,
    /// the error is [`ConnectError::NoRuntime`].
    ///
    /// # Panics
    ///
    /// Panics if the runtime lacks the time or I/O driver; see
    /// [`enable_all`](tokio::runtime::Builder::enable_all).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future closes the connection, and the server cleans
    /// up its side.
    pub async fn connect(&self) -> Result<Connection, ConnectError> {
        connect(self).await
    }
}

/// Creates options without a service name, for
/// [`Builder::connect_options`](crate::engine::Builder::connect_options).
impl Default for ConnectOptions {
    fn default() -> Self {
        Self {
            service: None,
            namespace: SocketNamespace::Auto,
            shm_root: PathBuf::from("/dev/shm"),
            max_msg_size: None,
            server_uids: vec![0],
            timeout: Self::DEFAULT_TIMEOUT,
        }
    }
}

pub(crate) async fn connect(options: &ConnectOptions) -> Result<Connection, ConnectError> {
    let service = ServiceName::new(options.service_name())?;
    let span = debug_span!("connect", service = service.as_str());
    connect_to(options, &service).instrument(span).await
}

async fn connect_to(
    options: &ConnectOptions,
    service: &ServiceName,
) -> Result<Connection, ConnectError> {
    let (first, others) = Address::candidates(&options.namespace, service);
    if Handle::try_current().is_err() {
        return Err(ConnectError::NoRuntime { address: first.to_string() });
    }
    let now = Instant::now();
    let deadline = now.checked_add(options.timeout).unwrap_or_else(|| now + FAR_FUTURE);
    let mut last_error = None;
    loop {
        let error = match connect_once(&first, &others, options, service, deadline).await {
            Ok(connection) => return Ok(connection),
            Err(ConnectError::Timeout { address, within, .. }) => {
                return Err(ConnectError::Timeout { address, within, source: last_error });
            }
            Err(error) if is_transient(&error) => error,
            Err(error) => return Err(error),
        };
        debug!(%error, "the server is not accepting clients yet");
        last_error = Some(Box::new(error));
        let now = Instant::now();
        if now >= deadline {
            let address = first.to_string();
            let within = options.timeout;
            return Err(ConnectError::Timeout { address, within, source: last_error });
        }
        time::sleep_until(deadline.min(now + RETRY_DELAY)).await;
    }
}

/// Whether the server is starting or stopping, or its backlog is full.
fn is_transient(error: &ConnectError) -> bool {
    match error {
        ConnectError::Refused { source, .. } => {
            source.raw_os_error().is_some_and(errno::is_starting)
        }
        ConnectError::Unavailable { source, .. } => source.kind() == io::ErrorKind::WouldBlock,
        _ => false,
    }
}

/// Tries each candidate address, and performs the handshake with the first trusted server.
async fn connect_once(
    first: &Address,
    others: &[Address],
    options: &ConnectOptions,
    service: &ServiceName,
    deadline: Instant,
) -> Result<Connection, ConnectError> {
    let mut failures = Failures::default();
    for address in std::iter::once(first).chain(others) {
        match connect_trusted(address, options) {
            Ok((setup, peer)) => {
                let address = address.to_string();
                return handshake(setup, peer, address, options, service, deadline).await;
            }
            Err(error) => failures.add(error, address.is_fallback(&options.namespace)),
        }
    }
    Err(failures.into_error(first))
}

/// Connects to a server and checks that it is trusted. Nothing is sent.
fn connect_trusted(
    address: &Address,
    options: &ConnectOptions,
) -> Result<(UnixStream, PeerCredentials), ConnectError> {
    let setup = open_setup_socket(address)?;
    let address = || address.to_string();
    let peer = PeerCredentials::of(&setup)
        .map_err(|source| ConnectError::System { address: address(), source })?;
    if !options.server_uids.contains(&peer.uid()) {
        return Err(ConnectError::Untrusted { address: address(), uid: peer.uid() });
    }
    Ok((setup, peer))
}

/// Performs the handshake, and opens the channels.
async fn handshake(
    setup: UnixStream,
    peer: PeerCredentials,
    address: String,
    options: &ConnectOptions,
    service: &ServiceName,
    deadline: Instant,
) -> Result<Connection, ConnectError> {
    if peer.is_this_process() {
        // If this fails, the server provides ordinary files.
        let _ = anonymous::request(setup.as_fd());
    }
    let asked = options.requested_msg_size();
    let authenticating = authenticate(&setup, &address, asked);
    let Ok(accepted) = time::timeout_at(deadline, authenticating).await else {
        return Err(ConnectError::Timeout { address, within: options.timeout, source: None });
    };
    let accepted = accepted?;
    // The client allocates a buffer of this size, so the server must not choose it freely.
    if !(asked..=MAX_MSG_SIZE).contains(&accepted.max_msg_size) {
        let granted = accepted.max_msg_size;
        return Err(ConnectError::MessageSize { address, asked, granted });
    }
    let opened = match accepted.connection_type {
        ConnectionType::Shm => {
            ShmTransport::open(&accepted, options, service, &peer, setup.as_fd())
                .map(Transport::Shm)
        }
        ConnectionType::Socket => {
            SocketTransport::open(&accepted, options, service, &peer).map(Transport::Socket)
        }
        other => return Err(ConnectError::Transport { address, code: other.code() }),
    };
    let transport = match opened {
        // A server that exits takes its files and sockets with it.
        Err(
            ConnectError::File { .. }
            | ConnectError::UnusableFile { .. }
            | ConnectError::Datagram { .. },
        ) if is_exiting(&setup).await => return Err(ConnectError::Closed { address }),
        opened => opened?,
    };
    debug!(%address, transport = ?accepted.connection_type, "connected");
    Ok(Connection::new(setup, transport, peer, accepted.max_msg_size))
}

/// Whether the server has closed the setup socket, or does so in a moment.
async fn is_exiting(setup: &UnixStream) -> bool {
    let deadline = Instant::now() + EXIT_GRACE;
    while !is_peer_closed(setup.as_fd()) {
        if Instant::now() >= deadline {
            return false;
        }
        time::sleep(RETRY_DELAY).await;
    }
    true
}

/// Connects the setup socket. A non-blocking connect to a Unix socket succeeds or fails at once.
fn open_setup_socket(candidate: &Address) -> Result<UnixStream, ConnectError> {
    let socket_addr = candidate.to_socket_addr()?;
    let address = || candidate.to_string();
    let failed = |source: io::Error| ConnectError::System { address: address(), source };
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)
        .map_err(|errno| failed(errno.into()))?;
    net::connect(&socket, &socket_addr).map_err(|errno| match errno {
        Errno::CONNREFUSED | Errno::NOENT | Errno::AGAIN | Errno::NOTDIR => {
            let source = errno.into();
            ConnectError::Unavailable { address: address(), source, elsewhere: None }
        }
        Errno::ACCESS | Errno::PERM => {
            ConnectError::Denied { address: address(), source: errno.into() }
        }
        errno => failed(errno.into()),
    })?;
    UnixStream::from_std(socket.into()).map_err(failed)
}

/// Asks the server to accept this client.
async fn authenticate(
    setup: &UnixStream,
    address: &str,
    max_msg_size: u32,
) -> Result<Accepted, ConnectError> {
    // The server takes our credentials from the first bytes. It asks for them when it accepts the
    // connection; asking here too covers a kernel that attaches none before that.
    let failed = |error| handshake_failed(address, error);
    set_passcred(setup, true).map_err(failed)?;
    let mut request = BytesMut::new();
    AuthRequest { max_msg_size }.encode(&mut request);
    write_all(setup, &request).await.map_err(failed)?;
    let response = read_exactly(setup, AUTH_RESPONSE_LEN).await.map_err(failed)?;
    set_passcred(setup, false).map_err(failed)?;
    let address = || address.to_owned();
    if let Some(problem) = width_mismatch(&response) {
        return Err(ConnectError::Unsupported { address: address(), problem });
    }
    match AuthResponse::decode(&response) {
        Ok(AuthResponse::Accepted(accepted)) if !accepted.request.starts_with(b"/") => {
            let problem = "it sent a relative path, as libqb before 1.0.4 does";
            Err(ConnectError::Unsupported { address: address(), problem })
        }
        Ok(AuthResponse::Accepted(accepted)) => Ok(accepted),
        Ok(AuthResponse::Refused { errno }) => {
            let source = io::Error::from_raw_os_error(errno);
            Err(ConnectError::Refused { address: address(), source })
        }
        Err(error) => Err(ConnectError::Answer { address: address(), source: Box::new(error) }),
    }
}

/// Describes a server whose pointers have another width, and whose structs therefore differ.
fn width_mismatch(response: &[u8]) -> Option<&'static str> {
    match (AuthResponse::server_pointer_len(response)?, size_of::<usize>()) {
        (4, 8) => Some("it was built for 32 bits, and this program for 64"),
        (8, 4) => Some("it was built for 64 bits, and this program for 32"),
        _ => None,
    }
}

fn set_passcred(setup: &UnixStream, on: bool) -> io::Result<()> {
    Ok(sockopt::set_socket_passcred(setup.as_fd(), on)?)
}

/// The errors of all candidate addresses, from which the most useful one is reported.
#[derive(Debug, Default)]
struct Failures {
    /// The first error from the service itself.
    service_error: Option<ConnectError>,
    /// The error of the first address where nothing listens.
    first_absent: Option<ConnectError>,
    /// Other errors at fallback addresses.
    fallback_errors: Vec<String>,
}

impl Failures {
    /// Records the error of one address. Any process can create a [fallback](Address::is_fallback)
    /// socket, so an error there says nothing about the service.
    fn add(&mut self, error: ConnectError, is_fallback: bool) {
        let absent = match &error {
            ConnectError::Unavailable { source, .. } => source.kind() != io::ErrorKind::WouldBlock,
            _ => false,
        };
        if absent {
            self.first_absent.get_or_insert(error);
        } else if is_fallback {
            self.fallback_errors.push(error.to_string());
        } else {
            self.service_error.get_or_insert(error);
        }
    }

    /// Returns the error to report. `first` is the most likely address.
    fn into_error(self, first: &Address) -> ConnectError {
        let fallback_errors =
            (!self.fallback_errors.is_empty()).then(|| self.fallback_errors.join("; "));
        let error = self.service_error.or(self.first_absent);
        match error {
            Some(ConnectError::Unavailable { address, source, .. }) => {
                ConnectError::Unavailable { address, source, elsewhere: fallback_errors }
            }
            Some(error) => error,
            None => {
                let address = first.to_string();
                let source = io::ErrorKind::NotFound.into();
                ConnectError::Unavailable { address, source, elsewhere: fallback_errors }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inherit_fills_only_unset_name_and_size() {
        let cpg = || ConnectOptions::new("cpg").max_msg_size(1 << 20);
        let options = ConnectOptions::default().server_uids([7]).inherit(cpg());
        assert_eq!((options.service_name(), options.requested_msg_size()), ("cpg", 1 << 20));
        assert_eq!(options.server_uids, [7]);
        let options = ConnectOptions::new("fake").max_msg_size(1 << 16).inherit(cpg());
        assert_eq!((options.service_name(), options.requested_msg_size()), ("fake", 1 << 16));
    }

    /// `docs/development/formats/libqb-ipc.md` describes both layouts.
    #[test]
    fn detects_response_from_server_of_other_width() {
        let accepted = Accepted {
            connection_type: ConnectionType::Shm,
            max_msg_size: 65536,
            request: b"/dev/shm/qb-1-2-3-x/qb-request-v".to_vec(),
            response: b"/dev/shm/qb-1-2-3-x/qb-response-v".to_vec(),
            event: b"/dev/shm/qb-1-2-3-x/qb-event-v".to_vec(),
        };
        let mut bytes = BytesMut::new();
        AuthResponse::Accepted(accepted).encode(&mut bytes);
        assert_eq!(width_mismatch(&bytes), None);
        let expected = if cfg!(target_pointer_width = "64") {
            bytes[36..].rotate_left(4);
            "it was built for 32 bits, and this program for 64"
        } else {
            bytes[36..].rotate_right(4);
            "it was built for 64 bits, and this program for 32"
        };
        assert_eq!(width_mismatch(&bytes), Some(expected));
        assert_eq!(width_mismatch(&[0; AUTH_RESPONSE_LEN]), None);
        assert_eq!(width_mismatch(&[]), None);
    }
}
