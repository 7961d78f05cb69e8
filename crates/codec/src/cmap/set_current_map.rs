//! SET_CURRENT_MAP: selects the map that a connection uses.

use bytes::BufMut;

use super::{RequestId, ResponseId};
use crate::qb::Message;
use crate::qb::message::plain;
use crate::wire_enum::wire_enum;
use crate::{DecodeError, Fields};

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

impl Message for SetCurrentMap {
    const ID: i32 = RequestId::SetCurrentMap.code();
    const NAME: &'static str = "SET_CURRENT_MAP request";

    fn body_len(&self) -> usize {
        8
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_i32_ne(self.map.code());
        out.put_u32_ne(0);
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        let map = Map::from(fields.i32_ne("map")?);
        fields.skip(4)?;
        Ok(Self { map })
    }
}

plain! {
    /// SET_CURRENT_MAP, response id 10: header only.
    CurrentMapSet, ResponseId::SetCurrentMap, "SET_CURRENT_MAP response"
}
