//! From nothing to a connection.

mod failures;
mod files;
mod options;

use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use bytes::BytesMut;
use quorate_codec::limits::MAX_MSG_SIZE;
use quorate_codec::qb::auth::{
    AUTH_RESPONSE_LEN, Accepted, AuthRequest, AuthResponse, ConnectionType,
};
use quorate_codec::qb::errno;
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};
use tokio::net::UnixStream;
use tokio::runtime::Handle;
use tokio::time::{self, Instant};
use tracing::{Instrument, debug, debug_span};

use self::failures::Failures;
use crate::address::Address;
use crate::peer::PeerCredentials;
use crate::setup::{handshake_failed, read_exactly, write_all};
use crate::transport::{ShmTransport, SocketTransport, Transport};
use crate::{ConnectError, Connection, ServiceName};

pub(crate) use self::files::ServerDir;
pub use self::options::ConnectOptions;

/// How long to wait before a server that is starting is asked again.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// A time limit that is as good as none, for those too long to compute with.
const FAR_AWAY: Duration = Duration::from_secs(86400 * 365 * 30);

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
    let deadline = now.checked_add(options.timeout).unwrap_or_else(|| now + FAR_AWAY);
    let mut last = None;
    loop {
        let error = match connect_once(&first, &others, options, service, deadline).await {
            Ok(connection) => return Ok(connection),
            Err(ConnectError::Timeout { address, within, .. }) => {
                return Err(ConnectError::Timeout { address, within, source: last });
            }
            Err(error) if is_worth_a_retry(&error) => error,
            Err(error) => return Err(error),
        };
        debug!(%error, "the server is not accepting clients yet");
        last = Some(Box::new(error));
        let now = Instant::now();
        if now >= deadline {
            let (address, within) = (first.to_string(), options.timeout);
            return Err(ConnectError::Timeout { address, within, source: last });
        }
        time::sleep_until(deadline.min(now + RETRY_AFTER)).await;
    }
}

/// Whether the server is starting or stopping, or its backlog is full.
fn is_worth_a_retry(error: &ConnectError) -> bool {
    match error {
        ConnectError::Refused { source, .. } => {
            source.raw_os_error().is_some_and(errno::is_starting)
        }
        ConnectError::Unavailable { source, .. } => source.kind() == io::ErrorKind::WouldBlock,
        _ => false,
    }
}

/// Tries each place where the service may listen, until a server that is trusted listens there.
async fn connect_once(
    first: &Address,
    others: &[Address],
    options: &ConnectOptions,
    service: &ServiceName,
    deadline: Instant,
) -> Result<Connection, ConnectError> {
    let mut failures = Failures::default();
    for address in std::iter::once(first).chain(others) {
        match reach(address, options) {
            Ok((setup, peer)) => {
                let address = address.to_string();
                return enter(setup, peer, address, options, service, deadline).await;
            }
            Err(error) => failures.add(error, address.is_fallback(&options.namespace)),
        }
    }
    Err(failures.into_error(first))
}

/// Connects to a server and checks that it is trusted. Nothing is sent.
fn reach(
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
async fn enter(
    setup: UnixStream,
    peer: PeerCredentials,
    address: String,
    options: &ConnectOptions,
    service: &ServiceName,
    deadline: Instant,
) -> Result<Connection, ConnectError> {
    let asked = options.requested_msg_size();
    let asking = authenticate(&setup, &address, asked);
    let Ok(accepted) = time::timeout_at(deadline, asking).await else {
        return Err(ConnectError::Timeout { address, within: options.timeout, source: None });
    };
    let accepted = accepted?;
    // Room is made for one message of that size, so it is not for the server to choose at will.
    if !(asked..=MAX_MSG_SIZE).contains(&accepted.max_msg_size) {
        let granted = accepted.max_msg_size;
        return Err(ConnectError::MessageSize { address, asked, granted });
    }
    let transport = match accepted.connection_type {
        ConnectionType::Shm => {
            Transport::Shm(ShmTransport::open(&accepted, options, service, &peer)?)
        }
        ConnectionType::Socket => {
            Transport::Socket(SocketTransport::open(&accepted, options, service, &peer)?)
        }
        other => return Err(ConnectError::Transport { address, code: other.code() }),
    };
    debug!(%address, transport = ?accepted.connection_type, "connected");
    Ok(Connection::new(setup, transport, peer, accepted.max_msg_size))
}

/// Connects the setup socket, which for a unix socket is done at once or not at all.
fn open_setup_socket(place: &Address) -> Result<UnixStream, ConnectError> {
    let to = place.to_socket_addr()?;
    let address = || place.to_string();
    let failed = |source: io::Error| ConnectError::System { address: address(), source };
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)
        .map_err(|errno| failed(errno.into()))?;
    net::connect(&socket, &to).map_err(|errno| match errno {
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
    if is_from_32_bit_server(&response) {
        let problem = "it was built for 32 bits";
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

/// Whether an answer is laid out for 32 bits: the address before its paths is half as long there,
/// so that each path starts four bytes sooner. In an answer for 64 bits the first of these places
/// is the upper half of an address, the second the end of a field that no path fills.
fn is_from_32_bit_server(response: &[u8]) -> bool {
    [36, 4132].iter().all(|&at| response.get(at) == Some(&b'/'))
}

fn set_passcred(setup: &UnixStream, on: bool) -> io::Result<()> {
    Ok(sockopt::set_socket_passcred(setup.as_fd(), on)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both layouts of an answer with these paths; see `docs/wire/libqb-ipc.md`.
    #[test]
    fn an_answer_for_32_bits_is_recognised() {
        let accepted = Accepted {
            connection_type: ConnectionType::Shm,
            max_msg_size: 65536,
            request: b"/dev/shm/qb-1-2-3-x/qb-request-v".to_vec(),
            response: b"/dev/shm/qb-1-2-3-x/qb-response-v".to_vec(),
            event: b"/dev/shm/qb-1-2-3-x/qb-event-v".to_vec(),
        };
        let mut bytes = BytesMut::new();
        AuthResponse::Accepted(accepted).encode(&mut bytes);
        assert!(!is_from_32_bit_server(&bytes));
        let mut bytes = bytes.to_vec();
        bytes.drain(32..36);
        bytes.extend([0; 4]);
        assert!(is_from_32_bit_server(&bytes));
        assert!(!is_from_32_bit_server(&[0; AUTH_RESPONSE_LEN]));
        assert!(!is_from_32_bit_server(&[]));
    }
}
