//! The address of a primary, as given to `be-secondary`.

use std::net::SocketAddr;

use confd_ha::Address;
use tokio::net::lookup_host;

use super::ids::parse_address;
use crate::log;

/// A daemon resolves no names: it treats any text as an address of its external IPC driver.
#[derive(Clone, Debug)]
pub(crate) enum PrimaryAddress {
    /// An IP address, or text that is marked with `text:` or `hex:`.
    Exact(Address),
    Unmarked(String),
}

impl PrimaryAddress {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        Ok(match parse_address(text)? {
            Address::Text(bytes) if bytes == text.as_bytes() => Self::Unmarked(text.to_owned()),
            address => Self::Exact(address),
        })
    }

    /// Resolves a host name. Other text is sent unchanged, with a warning.
    pub(super) async fn resolve(&self) -> Address {
        let text = match self {
            Self::Exact(address) => return address.clone(),
            Self::Unmarked(text) => text.as_str(),
        };
        if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)) {
            let found = lookup_host((text, 0)).await.into_iter().flatten();
            // By default a daemon's HA port listens on IPv4 only.
            if let Some(address) = found.min_by_key(SocketAddr::is_ipv6) {
                return address.ip().into();
            }
        }
        log::warn(format_args!(
            "warning: {text:?} is neither an IP address nor a known host, so it is sent as an \
             external IPC address; give no port, since the daemon uses its configured HA port, \
             or confirm with the prefix text:"
        ));
        Address::from(text)
    }
}
