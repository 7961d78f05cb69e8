//! Types shared by corosync's services: node ids, ring ids and flags.

mod flags_as_text;
mod ids;
mod invalid_text;
mod memberships;
mod track_flags;

pub(crate) use flags_as_text::flags_as_text;
pub use ids::{InvalidRingId, NodeId, RingId};
pub use invalid_text::InvalidText;
pub(crate) use memberships::Memberships;
pub use track_flags::TrackFlags;
