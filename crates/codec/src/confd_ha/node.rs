use super::term::{TermReader, TermWriter};
use super::{Address, NodeId};
use crate::DecodeError;

/// An HA node's id and address.
#[doc(alias = "confd_ha_node")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Node {
    /// The node's id.
    pub id: NodeId,
    /// The node's address.
    pub address: Address,
}

impl Node {
    /// Creates a node from its id and address.
    ///
    /// Give an IP address without a port. Any other string, such as a host name or `10.0.0.1:4569`,
    /// becomes an [`Address::Text`], which only a daemon with an external IPC driver can reach.
    pub fn new(id: impl Into<NodeId>, address: impl Into<Address>) -> Self {
        Self { id: id.into(), address: address.into() }
    }

    /// Appends the node to a term.
    pub fn write(&self, writer: &mut TermWriter<'_>) {
        writer.tuple(2);
        self.id.write(writer);
        self.address.write(writer);
    }

    /// Reads a node at nesting level `depth`.
    ///
    /// # Errors
    ///
    /// Fails if it is not a tuple that starts with a node id and an address.
    #[inline]
    pub fn read(reader: &mut TermReader<'_>, depth: usize) -> Result<Self, DecodeError> {
        let more = reader.tuple_of("node", 2)?;
        let id = NodeId::read(reader, depth + 1)?;
        let address = Address::read(reader, depth + 1)?;
        if more > 0 {
            reader.skip_elements("node", more, depth + 1)?;
        }
        Ok(Self { id, address })
    }
}
