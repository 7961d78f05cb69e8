//! A libqb server, compatible with libqb's own clients. Start with [`ListenOptions`].
//!
//! ```no_run
//! use qbipc::server::{Incoming, ListenOptions};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let mut listener = ListenOptions::new("echo").listen()?;
//! loop {
//!     let incoming = listener.accept().await?;
//!     tokio::spawn(serve(incoming));
//! }
//! # }
//!
//! async fn serve(incoming: Incoming) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
//!     const EACCES: i32 = 13;
//!     if incoming.peer().uid() != 0 {
//!         return Ok(incoming.refuse(EACCES).await?);
//!     }
//!     let mut connection = incoming.accept().await?;
//!     let mut request = Vec::new();
//!     loop {
//!         connection.recv(&mut request).await?;
//!         connection.respond(&make_response(&request))?;
//!     }
//! }
//! # fn make_response(_: &[u8]) -> Vec<u8> { Vec::new() }
//! ```
//!
//! A client that connects and never sends anything blocks no other client. Events for a client that
//! stops reading are queued, up to [a limit](ListenOptions::max_queued_bytes), and block no other
//! client either.
//!
//! An accepted client can crash the server by truncating the connection's files, as with libqb's
//! servers; see `SECURITY.md`. So check [`Incoming::peer`] before accepting.

mod connection;
mod files;
mod incoming;
mod listener;
mod shm;
mod socket;

pub use connection::{FlowControl, LeftBehind, ServerConnection, Unmapped};
pub use incoming::Incoming;
#[doc(hidden)]
pub use listener::SocketSource;
pub use listener::{ListenOptions, Listener};
