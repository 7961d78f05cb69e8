//! libqb's setup messages, and models of its rings and of the session of a client.

pub mod ring;
pub mod session;
mod setup;

pub use ring::RING;
pub use session::SESSION;
pub use setup::SETUP;
