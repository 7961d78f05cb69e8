use std::time::Duration;

use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::handshake::{LibraryVersion, ProtocolVersion, Sizes};

use crate::events::SubscriptionForm;
use crate::secret::Secret;
use crate::{Endpoint, Reconnect};

/// The settings of a builder, shared by all connections made from it.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) endpoint: Endpoint,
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
}

/// How to handle a protocol version mismatch in the handshake.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum BadVersion {
    /// Return an error that names both versions.
    Fail,
    /// Retry once on a new connection, with the daemon's version.
    ///
    /// The HA protocol is identical in all known versions.
    #[default]
    RetryWithDaemons,
}
