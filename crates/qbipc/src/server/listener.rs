use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use quorate_codec::qb::auth::ConnectionType;
use rustix::fs::{FileType, Mode, Stat, chmod, lstat, unlink};
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, SocketAddrUnix, SocketFlags, SocketType, sockopt};
use tokio::net::UnixListener;
use tokio::runtime::Handle;
use tokio::time::sleep;
use tracing::{debug, warn};

use super::Incoming;
use crate::address::Address;
use crate::sockets::UnixStream;
use crate::{ConnectError, PeerCredentials, ServiceName, SocketNamespace};

/// How many clients may wait to be accepted, as with libqb.
const BACKLOG: i32 = 128;

/// Settings for publishing a libqb service.
#[derive(Clone, Debug)]
pub struct ListenOptions {
    service: String,
    namespace: SocketNamespace,
    pub(super) connection_type: ConnectionType,
    pub(super) shm_root: PathBuf,
    pub(super) min_msg_size: u32,
    pub(super) max_queued_bytes: usize,
    pub(super) sparse_rings: bool,
    source: Option<Arc<dyn SocketSource>>,
}

/// Creates a server's sockets. An abstract name belongs to the network namespace in which its socket
/// was created, so a source can publish a service in another one.
#[doc(hidden)]
pub trait SocketSource: fmt::Debug + RefUnwindSafe + Send + Sync {
    /// Returns a new Unix socket that is non-blocking and close-on-exec.
    fn socket(&self, kind: SocketType) -> io::Result<OwnedFd>;
}

impl ListenOptions {
    /// The default of [`max_queued_bytes`](Self::max_queued_bytes).
    pub const DEFAULT_MAX_QUEUED_BYTES: usize = 64 * 1024 * 1024;

    /// Creates options for a service with this name, in the abstract namespace and over shared
    /// memory.
    pub fn new(service: impl Into<String>) -> Self {
        Self {
            service: service.into(),
            namespace: SocketNamespace::Abstract,
            connection_type: ConnectionType::Shm,
            shm_root: PathBuf::from("/dev/shm"),
            min_msg_size: 0,
            max_queued_bytes: Self::DEFAULT_MAX_QUEUED_BYTES,
            sparse_rings: false,
            source: None,
        }
    }

    /// Sets the namespace of the service's socket. [`SocketNamespace::Auto`] means
    /// [`SocketNamespace::Abstract`].
    ///
    /// A socket in a directory replaces an existing socket, is accessible to every user, and is
    /// removed when the [`Listener`] is dropped. Any other file at that path is left in place and
    /// causes an error.
    #[must_use]
    pub fn namespace(mut self, namespace: SocketNamespace) -> Self {
        self.namespace = namespace;
        self
    }

    /// Sets the transport: [`ConnectionType::Shm`] or [`ConnectionType::Socket`].
    #[must_use]
    pub fn connection_type(mut self, connection_type: ConnectionType) -> Self {
        self.connection_type = connection_type;
        self
    }

    /// Sets the directory in which shared-memory files are created.
    #[must_use]
    pub fn shm_root(mut self, root: impl AsRef<Path>) -> Self {
        self.shm_root = root.as_ref().to_owned();
        self
    }

    /// Sets the minimum message size granted to a client, in bytes, even if it requests less.
    /// Defaults to 0.
    #[must_use]
    pub fn min_msg_size(mut self, bytes: u32) -> Self {
        self.min_msg_size = bytes;
        self
    }

    /// Sets the memory limit of each client's event queue, in bytes. Defaults to 64 MiB.
    ///
    /// Events are queued while the event channel is full. One that would exceed the limit is
    /// rejected with [`TransmitError::Busy`], and earlier ones stay queued. The client cannot
    /// detect the gap, so close the connection if it matters.
    ///
    /// [`TransmitError::Busy`]: crate::TransmitError::Busy
    #[must_use]
    pub fn max_queued_bytes(mut self, bytes: usize) -> Self {
        self.max_queued_bytes = bytes;
        self
    }

    /// Starts listening.
    ///
    /// # Errors
    ///
    /// Fails if the name is invalid, another server is listening, or a file that is not a socket
    /// exists at the path. Returns [`ConnectError::NoRuntime`] outside of a tokio runtime.
    ///
    /// # Panics
    ///
    /// Panics if the runtime does not have I/O enabled.
    pub fn listen(self) -> Result<Listener, ConnectError> {
        let service = ServiceName::new(self.service.as_str())?;
        let address = match &self.namespace {
            SocketNamespace::Directory(dir) => Address::Path(dir.join(service.as_str())),
            SocketNamespace::Auto | SocketNamespace::Abstract => {
                Address::Abstract(service.as_str().to_owned())
            }
        };
        if Handle::try_current().is_err() {
            return Err(ConnectError::NoRuntime { address: address.to_string() });
        }
        let to = address.to_socket_addr()?;
        let (socket, file) = self
            .socket(SocketType::STREAM)
            .and_then(|socket| bind(socket, &address, &to))
            .map_err(|source| ConnectError::Listen { address: address.to_string(), source })?;
        let address = address.to_string();
        Ok(Listener { socket, service, options: self, address, _file: file })
    }

    /// Takes the listening socket, and those of each connection, from `source`.
    #[doc(hidden)]
    #[must_use]
    pub fn socket_source(mut self, source: Arc<dyn SocketSource>) -> Self {
        self.source = Some(source);
        self
    }

    /// Keeps the messages of clients in the server's own process in anonymous memory, which is
    /// allocated as they pass through it.
    ///
    /// Only the headers of their rings then take space in the [`shm_root`](Self::shm_root). The
    /// rings of all other clients are reserved there in full, as they are by default. That includes
    /// clients in this process that use libqb, or another copy of this crate.
    #[must_use]
    pub fn sparse_rings(mut self) -> Self {
        self.sparse_rings = true;
        self
    }

    pub(super) fn socket(&self, kind: SocketType) -> io::Result<OwnedFd> {
        let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
        match &self.source {
            Some(source) => source.socket(kind),
            None => Ok(net::socket_with(AddressFamily::UNIX, kind, flags, None)?),
        }
    }
}

fn bind(
    socket: OwnedFd,
    address: &Address,
    to: &SocketAddrUnix,
) -> io::Result<(UnixListener, Option<SocketFile>)> {
    let file = match address {
        Address::Abstract(_) => {
            net::bind(&socket, to)?;
            None
        }
        Address::Path(path) => {
            // As libqb does, whether the server that made it lives or not.
            SocketFile::remove_old(path)?;
            net::bind(&socket, to)?;
            let file = SocketFile::of(path)?;
            chmod(path, Mode::from_raw_mode(0o777))?;
            Some(file)
        }
    };
    // Clients send no credentials unless they are asked for.
    sockopt::set_socket_passcred(&socket, true)?;
    net::listen(&socket, BACKLOG)?;
    Ok((UnixListener::from_std(socket.into())?, file))
}

/// A socket in a directory, which is removed when this is dropped.
#[derive(Debug)]
struct SocketFile {
    path: PathBuf,
    /// Device and inode, by which it is recognised.
    id: (u64, u64),
}

impl SocketFile {
    fn of(path: &Path) -> io::Result<Self> {
        Ok(Self { path: path.to_owned(), id: Self::id(&lstat(path)?) })
    }

    fn id(stat: &Stat) -> (u64, u64) {
        (stat.st_dev, stat.st_ino)
    }

    /// Removes what was left at a path by another server, if it is a socket.
    fn remove_old(path: &Path) -> io::Result<()> {
        match lstat(path) {
            Ok(stat) if FileType::from_raw_mode(stat.st_mode) == FileType::Socket => {
                Ok(unlink(path)?)
            }
            Ok(_) => Err(Errno::EXIST.into()),
            // If there is something that cannot be looked at, binding reports it.
            Err(_) => Ok(()),
        }
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        // Another server may have replaced it.
        if lstat(&self.path).is_ok_and(|stat| Self::id(&stat) == self.id) {
            let _ = unlink(&self.path);
        }
    }
}

/// A libqb service that is listening for clients. Created by [`ListenOptions::listen`].
#[derive(Debug)]
pub struct Listener {
    socket: UnixListener,
    service: ServiceName,
    options: ListenOptions,
    address: String,
    /// The socket's file, if it has one, which does not go away by itself.
    _file: Option<SocketFile>,
}

/// The listening socket.
impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Listener {
    /// Waits for the next client.
    ///
    /// Clients that have already disconnected are skipped. While the system is out of descriptors
    /// or memory, this logs a warning and retries with a backoff of up to a second.
    ///
    /// # Errors
    ///
    /// Fails only if the listener is permanently unusable.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn accept(&mut self) -> io::Result<Incoming> {
        const LONGEST: Duration = Duration::from_secs(1);
        let mut pause = Duration::from_millis(10);
        loop {
            let error = match self.accept_socket().await {
                Ok((setup, peer)) => match peer {
                    Ok(peer) => {
                        let (service, options) = (self.service.clone(), self.options.clone());
                        let address = self.address.clone();
                        return Ok(Incoming::new(setup, peer, service, options, address));
                    }
                    Err(error) => {
                        debug!(%error, "ignoring a client without credentials");
                        continue;
                    }
                },
                Err(error) => error,
            };
            match Errno::from_io_error(&error) {
                Some(Errno::CONNABORTED | Errno::INTR | Errno::PERM | Errno::PROTO) => {
                    debug!(%error, "a client disconnected before it was accepted");
                }
                Some(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM) => {
                    warn!(%error, ?pause, "cannot accept clients; retrying");
                    sleep(pause).await;
                    pause = (2 * pause).min(LONGEST);
                }
                _ => return Err(error),
            }
        }
    }

    /// Accepts a setup socket, and reads the credentials of its peer.
    async fn accept_socket(&self) -> io::Result<(UnixStream, io::Result<PeerCredentials>)> {
        let (setup, _) = self.socket.accept().await?;
        let peer = PeerCredentials::of_tokio(&setup);
        Ok((UnixStream::from_std(setup.into_std()?)?, peer))
    }
}
