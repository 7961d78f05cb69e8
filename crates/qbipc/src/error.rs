use std::io;
use std::path::PathBuf;
use std::time::Duration;

use quorate_codec::DecodeError;

use crate::ring::{PushError, RingError};

/// An error from establishing a connection.
///
/// Its message has the address and the cause, and [`hint`](Self::hint) suggests a fix.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The service name is not a valid socket name.
    #[error("a service name must be 1 to {most} bytes long, without NUL or '/': {name:?}")]
    ServiceName {
        /// The name.
        name: String,
        /// The maximum length in bytes.
        most: usize,
    },
    /// The caller is not in a tokio runtime.
    #[error("{address}: no tokio runtime is running")]
    NoRuntime {
        /// The service's address.
        address: String,
    },
    /// No server is listening.
    #[error("no server at {address}: {source}{}", also(elsewhere.as_deref()))]
    Unavailable {
        /// The most likely address of the server.
        address: String,
        /// The I/O error.
        source: io::Error,
        /// A problem at one of the other candidate addresses, if any.
        elsewhere: Option<String>,
    },
    /// The kernel denied access to the server's socket.
    #[error("connecting to {address} is not permitted: {source}")]
    Denied {
        /// The server's address.
        address: String,
        /// The I/O error.
        source: io::Error,
    },
    /// The server runs as an untrusted user. Nothing was sent.
    #[error("the server at {address} runs as uid {uid}, which is not accepted")]
    Untrusted {
        /// The server's address.
        address: String,
        /// The server's uid.
        uid: u32,
    },
    /// The server refused the connection.
    #[error("the server at {address} refused the connection: {source}")]
    Refused {
        /// The server's address.
        address: String,
        /// The server's reason.
        source: io::Error,
    },
    /// The peer closed the connection during the handshake.
    #[error("{address}: the peer closed the connection during the handshake")]
    Closed {
        /// The server's address.
        address: String,
    },
    /// The peer's handshake reply is malformed.
    #[error("{address}: malformed handshake: {source}")]
    Answer {
        /// The server's address.
        address: String,
        /// The decoding error.
        source: Box<DecodeError>,
    },
    /// The server's libqb is not supported.
    #[error("the server at {address} is not supported: {problem}")]
    Unsupported {
        /// The server's address.
        address: String,
        /// A description of the unsupported feature.
        problem: &'static str,
    },
    /// The server offered an unknown transport.
    #[error("the server at {address} offers unknown transport {code}")]
    Transport {
        /// The server's address.
        address: String,
        /// The transport's number.
        code: i32,
    },
    /// The server granted a message size that is smaller than requested, or unreasonably large.
    #[error(
        "the server at {address} granted a message size of {granted} bytes, but {asked} were requested"
    )]
    MessageSize {
        /// The server's address.
        address: String,
        /// The requested size in bytes.
        asked: u32,
        /// The granted size in bytes.
        granted: u32,
    },
    /// The server named a suspicious path, which was not opened.
    #[error("the server sent an unsafe path {path:?}: {problem}")]
    Path {
        /// The name.
        path: String,
        /// The reason why it was rejected.
        problem: &'static str,
    },
    /// One of the server's files cannot be opened or mapped.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A file named by the server failed validation, and was not used.
    #[error("{}: {problem}", path.display())]
    UnusableFile {
        /// The file.
        path: PathBuf,
        /// The reason why it was rejected.
        problem: &'static str,
    },
    /// Connecting to one of the server's datagram sockets failed.
    #[error("the server's datagram socket {address}: {source}")]
    Datagram {
        /// The address of the server's socket.
        address: String,
        /// The I/O error.
        source: io::Error,
    },
    /// The deadline passed.
    #[error("{address}: no connection within {within:?}{}", last(source.as_deref()))]
    Timeout {
        /// The server's address.
        address: String,
        /// The time limit.
        within: Duration,
        /// The error of the last attempt, if any.
        source: Option<Box<Self>>,
    },
    /// A server cannot listen at its address.
    #[error("cannot listen at {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The I/O error.
        source: io::Error,
    },
    /// Another operating-system call failed.
    #[error("{address}: {source}")]
    System {
        /// The server's address.
        address: String,
        /// The I/O error.
        source: io::Error,
    },
}

fn also(elsewhere: Option<&str>) -> String {
    elsewhere.map_or_else(String::new, |elsewhere| format!(" ({elsewhere})"))
}

fn last(source: Option<&ConnectError>) -> String {
    source.map_or_else(String::new, |source| format!("; the last attempt: {source}"))
}

/// An error from sending a request.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransmitError {
    /// The channel is full or flow control is active. Retry later.
    #[error("the server is not accepting requests right now")]
    Busy,
    /// The message exceeds the connection's size limit.
    #[error("message too long: {len} bytes, the limit is {most}")]
    TooLong {
        /// The length in bytes.
        len: usize,
        /// The maximum length in bytes.
        most: u32,
    },
    /// The connection is unusable.
    #[error(transparent)]
    Channel(#[from] ChannelError),
}

impl From<PushError> for TransmitError {
    fn from(error: PushError) -> Self {
        match error {
            PushError::Full => Self::Busy,
            PushError::TooLong { len, most } => Self::TooLong { len, most },
            PushError::Ring(error) => Self::Channel(error.into()),
        }
    }
}

/// An error that makes a connection unusable.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ChannelError {
    /// The peer has closed the connection.
    #[error("the peer has closed the connection")]
    Closed,
    /// The peer corrupted a ring.
    #[error(transparent)]
    Ring(#[from] RingError),
    /// A datagram is not a valid message for this connection.
    #[error("invalid datagram of {len} bytes")]
    Datagram {
        /// The length in bytes.
        len: usize,
    },
    /// An operating-system call failed.
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for ChannelError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::NotConnected
            | io::ErrorKind::UnexpectedEof => Self::Closed,
            _ => Self::Io(error),
        }
    }
}

impl ChannelError {
    /// Not `From`, which would make rustix a part of the public API.
    pub(crate) fn from_errno(errno: rustix::io::Errno) -> Self {
        io::Error::from(errno).into()
    }
}
