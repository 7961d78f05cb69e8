//! Sans-IO state machines for a connection.
//!
//! [`Handshake`] comes first on both kinds of socket, then [`HaSession`] or [`EventSession`]. Each
//! is a [`Decoder`](tokio_util::codec::Decoder) of what arrives and an
//! [`Encoder`](tokio_util::codec::Encoder) of what is sent, to be used with
//! [`Framed`](tokio_util::codec::Framed): `Framed::map_codec` switches from the handshake to a
//! session without losing buffered bytes. Time is an argument.
//!
//! An HA socket needs its token between the two. That has no `Encoder`, so that no buffer keeps the
//! secret: write the output of [`token::encode`](super::token::encode) to the socket.
//!
//! # Examples
//!
//! Subscribe to HA events:
//!
//! ```
//! use futures::{SinkExt, StreamExt};
//! use quorate_codec::confd_ha::handshake::{
//!     ClientKind, HandshakeRequest, LibraryVersion, ProtocolVersion, Sizes,
//! };
//! use quorate_codec::confd_ha::session::{EventItem, EventSession, Handshake};
//! use quorate_codec::confd_ha::{EventMask, Notification, Subscription};
//! use tokio::net::TcpStream;
//! use tokio_util::codec::Framed;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # use quorate_codec::confd_ha::{HaEvent, Reply};
//! # let mut script = bytes::BytesMut::from(&[0, 0, 78, 7, 8, 2, 0, 0, 0][..]);
//! # Reply::Ok.encode(&mut script);
//! # Notification::HaInfo(HaEvent::IsPrimary).encode(&mut script);
//! # let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
//! # let address = listener.local_addr()?;
//! # let _daemon = std::thread::spawn(move || {
//! #     let (mut socket, _) = listener.accept()?;
//! #     std::io::Write::write_all(&mut socket, &script).map(|()| socket)
//! # });
//! let mut framed = Framed::new(TcpStream::connect(address).await?, Handshake::new());
//! let request = HandshakeRequest {
//!     kind: ClientKind::EventManager,
//!     access: None,
//!     protocol: ProtocolVersion::DEFAULT,
//!     library: LibraryVersion::DEFAULT,
//!     sizes: Sizes::UNCHECKED,
//! };
//! framed.send(&request).await?;
//! // Without an access check, the only item is `Progress::Accepted`.
//! framed.next().await.ok_or("the daemon closed the connection")??;
//!
//! let mut framed = framed.map_codec(|_| EventSession::new(None, std::time::Instant::now()));
//! framed.send(&Subscription::new(EventMask::HA_INFO)).await?;
//! while let Some(item) = framed.next().await {
//!     if let EventItem::Notification(Notification::HaInfo(event)) = item? {
//!         println!("{event}");
//! #       return Ok(());
//!     }
//! }
//! # Err("no event".into())
//! # }
//! ```

mod events;
mod ha;
mod handshake;

use std::io;

pub use events::{EventItem, EventSession};
pub use ha::{Answered, HaSession};
pub use handshake::{Handshake, HandshakeError, HandshakeFailure, Progress};

use super::Refusal;
use crate::DecodeError;

/// The reason why a session ended. A new connection needs a new session.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Closed {
    /// The daemon closed the connection between two frames.
    #[error("the daemon closed the connection")]
    Eof,
    /// The daemon closed the connection inside a frame.
    #[error("the daemon closed the connection inside a frame")]
    EofInFrame,
    /// The daemon sent a frame while no reply was outstanding.
    #[error("the daemon sent an unsolicited answer")]
    Unsolicited,
    /// The daemon refused the subscription.
    #[error("the daemon refused the subscription: {}", .0.code)]
    Refused(Refusal),
    /// The daemon announced a frame beyond the limit, or sent a malformed reply to the subscription.
    #[error(transparent)]
    Malformed(DecodeError),
}

/// An error from encoding or decoding in a session.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    /// The session has ended.
    #[error(transparent)]
    Closed(#[from] Closed),
    /// The message cannot be sent now: a reply is outstanding, or the session has already
    /// subscribed.
    #[error("the session is not ready for this message")]
    NotReady,
    /// The message does not fit a frame; nothing was encoded.
    #[error("a message of {0} bytes exceeds the frame size limit")]
    TooLong(usize),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}
