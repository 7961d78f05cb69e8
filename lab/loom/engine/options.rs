use std::path::Path;
use std::time::Duration;

use qbipc::SocketNamespace;

/// In the place of the library's: the name of the service selects the port.
#[derive(Clone, Debug)]
pub(crate) struct ConnectOptions {
    service: String,
}

impl ConnectOptions {
    pub(crate) const DEFAULT_MAX_MSG_SIZE: u32 = 0;

    pub(crate) fn new(service: impl Into<String>) -> Self {
        Self { service: service.into() }
    }

    pub(crate) fn service(self, service: impl Into<String>) -> Self {
        Self { service: service.into() }
    }

    pub(crate) fn inherit(self, _: Self) -> Self {
        self
    }

    pub(crate) fn namespace(self, _: SocketNamespace) -> Self {
        self
    }

    pub(crate) fn shm_root(self, _: impl AsRef<Path>) -> Self {
        self
    }

    pub(crate) fn max_msg_size(self, _: u32) -> Self {
        self
    }

    pub(crate) fn server_uids(self, _: impl IntoIterator<Item = u32>) -> Self {
        self
    }

    pub(crate) fn timeout(self, _: Duration) -> Self {
        self
    }

    pub(crate) fn has_default_daemon(&self) -> bool {
        true
    }

    pub(crate) fn service_name(&self) -> &str {
        &self.service
    }
}
