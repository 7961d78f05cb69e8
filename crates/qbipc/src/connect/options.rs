use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_codec::limits::{MAX_MSG_SIZE, MIN_MSG_SIZE};

use crate::address::Address;
use crate::{ConnectError, Connection, ServiceName, SocketNamespace};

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
    pub(crate) namespace: SocketNamespace,
    pub(crate) shm_root: PathBuf,
    max_msg_size: Option<u32>,
    pub(crate) server_uids: Vec<u32>,
    pub(crate) timeout: Duration,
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
        (&self.namespace, &self.shm_root, &self.server_uids)
            == (&namespace, &shm_root, &server_uids)
    }

    pub(super) fn requested_msg_size(&self) -> u32 {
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
        super::connect(self).await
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_options_keep_the_name_and_size_of_each_service() {
        let cpg = || ConnectOptions::new("cpg").max_msg_size(1 << 20);
        let options = ConnectOptions::default().server_uids([7]).inherit(cpg());
        assert_eq!((options.service_name(), options.requested_msg_size()), ("cpg", 1 << 20));
        assert_eq!(options.server_uids, [7]);
        let options = ConnectOptions::new("fake").max_msg_size(1 << 16).inherit(cpg());
        assert_eq!((options.service_name(), options.requested_msg_size()), ("fake", 1 << 16));
    }
}
