//! SET_CURRENT_MAP: selects the map that a connection uses.

use super::{RequestId, ResponseId};
use crate::qb::layout::{integer, layout};
use crate::qb::message::plain;
use crate::wire_enum::wire_enum;

wire_enum! {
    /// One of the daemon's two maps.
    #[doc(alias = "cmap_map_t")]
    pub enum Map(i32) {
        /// Configuration and state. The default for a new connection.
        Icmap = 0 => "CMAP_MAP_ICMAP",
        /// Statistics.
        Stats = 1 => "CMAP_MAP_STATS",
    }
}

/// SET_CURRENT_MAP, request id 9. While the connection has iterations or tracks it is answered with
/// [`Busy`](crate::qb::CsError::Busy).
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `map` i32 |
/// | 20 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SetCurrentMap {
    /// The map to select.
    pub map: Map,
}

integer!(Map as i32, Self::code, Self::from);

layout!(SetCurrentMap, RequestId::SetCurrentMap, "SET_CURRENT_MAP request" { map: "map" + 4 });

plain! {
    /// SET_CURRENT_MAP, response id 10: header only.
    CurrentMapSet, ResponseId::SetCurrentMap, "SET_CURRENT_MAP response"
}
