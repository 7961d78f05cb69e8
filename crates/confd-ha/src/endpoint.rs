use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;

use quorate_codec::confd_ha::{CONFD_PORT, NSO_PORT};

/// The address of a daemon's IPC socket.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Endpoint {
    /// A TCP address.
    Tcp {
        /// A host name or an IP address, without brackets.
        host: String,
        /// The TCP port.
        port: u16,
    },
    /// The path of a Unix socket.
    Unix(PathBuf),
    /// A list of endpoints, tried in order until one accepts the connection.
    FirstOf(Vec<Self>),
}

impl Endpoint {
    /// Returns the TCP endpoint for `port` on the loopback address.
    pub fn localhost(port: u16) -> Self {
        Self::Tcp { host: "127.0.0.1".into(), port }
    }

    /// Returns the default endpoints of a local NSO: the Unix socket of 6.7 and later, then TCP.
    ///
    /// The socket's path is `NCS_IPC_PATH` if that is set, and
    /// [`NSO_LOCAL_SOCKET`](Self::NSO_LOCAL_SOCKET) otherwise. Given this value, a builder selects
    /// the address as [`Builder::nso`](crate::Builder::nso) does.
    pub fn nso() -> Self {
        Self::nso_at(std::env::var_os("NCS_IPC_PATH"))
    }

    /// [`nso`](Self::nso) with the value of `NCS_IPC_PATH`.
    pub(crate) fn nso_at(path: Option<OsString>) -> Self {
        let path = path.filter(|path| !path.is_empty());
        let path = path.map_or_else(|| Self::NSO_LOCAL_SOCKET.into(), PathBuf::from);
        Self::FirstOf(vec![Self::Unix(path), Self::localhost(NSO_PORT)])
    }

    /// The default socket path of NSO 6.7 and later.
    pub const NSO_LOCAL_SOCKET: &str = "/tmp/nso/nso-ipc";

    /// Parses `HOST:PORT` or `[IPV6]:PORT`. An omitted port defaults to ConfD's.
    ///
    /// Returns `None` if `text` has any other form.
    pub fn parse_tcp(text: &str) -> Option<Self> {
        Self::parse_tcp_or(text, CONFD_PORT)
    }

    /// [`parse_tcp`](Self::parse_tcp) with another default of the port.
    pub(crate) fn parse_tcp_or(text: &str, default: u16) -> Option<Self> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']')?;
                (host, if port.is_empty() { None } else { Some(port.strip_prefix(':')?) })
            }
            None => match text.rsplit_once(':') {
                Some((host, port)) if !host.contains(':') => (host, Some(port)),
                // Colons are left: an IPv6 address without brackets, which has no port.
                _ => (text, None),
            },
        };
        if host.is_empty() {
            return None;
        }
        let port = port.map_or(Ok(default), str::parse).ok()?;
        Some(Self::Tcp { host: host.into(), port })
    }
}

impl Endpoint {
    /// The places to try, one after the other.
    pub(crate) fn places(&self) -> &[Self] {
        match self {
            Self::FirstOf(places) => places,
            place => std::slice::from_ref(place),
        }
    }

    /// Whether one of the places is a socket file.
    pub(crate) fn has_file(&self) -> bool {
        self.places().iter().any(|place| matches!(place, Self::Unix(_)))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { host, port } if host.contains(':') => write!(f, "[{host}]:{port}"),
            Self::Tcp { host, port } => write!(f, "{host}:{port}"),
            Self::Unix(path) => path.display().fmt(f),
            Self::FirstOf(places) => {
                for (i, place) in places.iter().enumerate() {
                    f.write_str(if i == 0 { "" } else { " or " })?;
                    place.fmt(f)?;
                }
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nso_is_at_its_local_socket_or_at_its_port() {
        let shown = |path: Option<&str>| Endpoint::nso_at(path.map(OsString::from)).to_string();
        assert_eq!(shown(None), "/tmp/nso/nso-ipc or 127.0.0.1:4569");
        assert_eq!(shown(Some("")), "/tmp/nso/nso-ipc or 127.0.0.1:4569");
        assert_eq!(shown(Some("/run/nso")), "/run/nso or 127.0.0.1:4569");
    }

    #[test]
    fn addresses_with_and_without_a_port() {
        let shown = |text| Endpoint::parse_tcp(text).map(|endpoint| endpoint.to_string());
        for (text, expected) in [
            ("127.0.0.1:4569", "127.0.0.1:4569"),
            ("localhost", "localhost:4565"),
            ("[::1]:1", "[::1]:1"),
            ("[::1]", "[::1]:4565"),
            ("::1", "[::1]:4565"),
        ] {
            assert_eq!(shown(text).as_deref(), Some(expected));
        }
        for text in ["", ":1", "host:", "host:x", "host:65536", "[::1", "[::1]1", "[]:1"] {
            assert_eq!(shown(text), None, "{text:?}");
        }
    }
}
