//! ConfD's frames, messages and terms, and a model of each of its sessions.

mod events;
mod frames;
mod ha;
mod handshake;
mod messages;
mod node_ids;
mod read_only;
mod terms;
mod wire;

pub use events::EVENT_SESSION;
pub use frames::FRAMES;
pub use ha::HA_SESSION;
pub use handshake::HANDSHAKE;
pub use messages::MESSAGES;
pub use node_ids::NODE_IDS;
pub use read_only::READ_ONLY;
pub use terms::TERMS;

/// The opcodes of the session models, for writing inputs.
pub mod operations {
    pub use super::events::operation as event_session;
    pub use super::ha::operation as ha_session;
}
