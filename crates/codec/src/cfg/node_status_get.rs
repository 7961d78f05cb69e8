//! NODESTATUSGET: the status of a node and its links.

use std::sync::Arc;

use bytes::BufMut;

use super::{RequestId, ResponseId, Text};
use crate::corosync::NodeId;
use crate::qb::Message;
use crate::qb::layout::layout;
use crate::{DecodeError, Fields, Problem};

/// NODESTATUSGET, request id 9. corosync 3.0 does not support it.
///
/// For an unknown node the daemon answers `CS_ERR_FAILED_OPERATION`, where the other requests get
/// `CS_ERR_NOT_EXIST`.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `nodeid` u32 |
/// | 20 | padding |
/// | 24 | `version` u32: the layout of the response |
/// | 28 | padding |
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NodeStatusGet {
    /// The node id.
    pub node: NodeId,
    /// The layout of the response: [`VERSION`](Self::VERSION). Any other is answered with
    /// [`NotSupported`](crate::qb::CsError::NotSupported).
    pub version: u32,
}

const VERSION: u32 = NodeStatusGet::VERSION;

impl NodeStatusGet {
    /// The only defined response layout.
    pub const VERSION: u32 = 1;

    /// Creates a request for the current response layout.
    pub fn new(node: NodeId) -> Self {
        Self { node, version: Self::VERSION }
    }
}

layout!(NodeStatusGet, RequestId::NodeStatusGet, "NODESTATUSGET request" {
    node: "nodeid" + 4,
    version: "version" + 4,
});

/// Reads the version of the layout; there is only one.
fn version(fields: &mut Fields<'_>) -> Result<(), DecodeError> {
    let offset = fields.offset();
    let found = fields.u32_ne("version")?;
    if found != VERSION {
        let problem = Problem::Number { found: found.into(), expected: "1" };
        return Err(fields.error_at("version", offset, problem));
    }
    Ok(())
}

/// The status of a node and its links, as reported by the transport.
///
/// # Wire format
///
/// NODESTATUSGET, response id 16.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `version` u32: 1 |
/// | 28 | `nodeid` u32 |
/// | 32 | `reachable`, `remote`, `external`, `onwire_min`, `onwire_max`, `onwire_ver`, each u8 |
/// | 38 | padding |
/// | 40 | 8 links of 520 bytes |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
#[doc(alias = "corosync_cfg_node_status_v1")]
#[doc(alias = "corosync_cfg_node_status_version_t")]
#[doc(alias = "CFG_NODE_STATUS_V1")]
#[doc(alias = "CFG_MAX_LINKS")]
pub struct NodeStatus {
    /// The node.
    pub node: NodeId,
    /// Whether any link to it is connected.
    pub reachable: bool,
    /// knet's `remote` flag. `false` for a directly linked node.
    pub remote: bool,
    /// knet's `external` flag. `false` for a directly linked node.
    pub external: bool,
    /// The lowest knet protocol version that the node supports.
    pub onwire_min: u8,
    /// The highest knet protocol version that the node supports.
    pub onwire_max: u8,
    /// The knet protocol version in use.
    pub onwire_ver: u8,
    /// The 8 links, indexed by link number, including unconfigured ones.
    pub links: Arc<[LinkStatus]>,
}

/// A link to a node.
///
/// # Wire format
///
/// | offset | field |
/// |---|---|
/// | 0 | `enabled`, `connected`, `dynconnected`, each u8 |
/// | 4 | `mtu` u32 |
/// | 8 | `src_ipaddr`, 256 bytes |
/// | 264 | `dst_ipaddr`, 256 bytes |
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
#[doc(alias = "corosync_knet_link_status_v1")]
#[doc(alias = "CFG_MAX_HOST_LEN")]
pub struct LinkStatus {
    /// Whether the link is configured.
    pub enabled: bool,
    /// Whether the link is up.
    pub connected: bool,
    /// Whether a link with a dynamic peer address has connected.
    pub dynconnected: bool,
    /// The largest payload of a packet, in bytes.
    pub mtu: u32,
    /// The local address. With the transports `udp` and `udpu` it is the other node's: see
    /// [`local`](Self::local) and [`peer`](Self::peer).
    pub src: Text,
    /// The other node's address. Empty with the transports `udp` and `udpu`.
    pub dst: Text,
}

impl LinkStatus {
    /// Returns the local address; `None` with the transports `udp` and `udpu`, which do not report it.
    pub fn local(&self) -> Option<&Text> {
        (!self.dst.is_empty()).then_some(&self.src)
    }

    /// Returns the other node's address, with any transport.
    pub fn peer(&self) -> &Text {
        if self.dst.is_empty() { &self.src } else { &self.dst }
    }
}

impl NodeStatus {
    /// Creates the status of an unreachable node with 8 unconfigured links.
    pub fn new(node: NodeId) -> Self {
        Self {
            node,
            reachable: false,
            remote: false,
            external: false,
            onwire_min: 0,
            onwire_max: 0,
            onwire_ver: 0,
            links: std::iter::repeat_with(LinkStatus::default).take(LINKS).collect(),
        }
    }
}

const LINKS: usize = 8;
const LINK: usize = 520;
const ADDRESS: usize = 256;

impl Message for NodeStatus {
    const ID: i32 = ResponseId::NodeStatusGet.code();
    const NAME: &'static str = "NODESTATUSGET response";

    fn body_len(&self) -> usize {
        16 + LINKS * LINK
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_u32_ne(VERSION);
        out.put_u32_ne(self.node.get());
        out.put_slice(&[self.reachable, self.remote, self.external].map(u8::from));
        out.put_slice(&[self.onwire_min, self.onwire_max, self.onwire_ver, 0, 0]);
        let none = LinkStatus::default();
        for link in self.links.iter().chain(std::iter::repeat(&none)).take(LINKS) {
            out.put_slice(&[link.enabled, link.connected, link.dynconnected].map(u8::from));
            out.put_u8(0);
            out.put_u32_ne(link.mtu);
            link.src.write(ADDRESS, out);
            link.dst.write(ADDRESS, out);
        }
    }

    fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        version(fields)?;
        let node = NodeId::new(fields.u32_ne("nodeid")?);
        let reachable = fields.u8("reachable")? != 0;
        let remote = fields.u8("remote")? != 0;
        let external = fields.u8("external")? != 0;
        let onwire_min = fields.u8("onwire_min")?;
        let onwire_max = fields.u8("onwire_max")?;
        let onwire_ver = fields.u8("onwire_ver")?;
        fields.skip(2)?;
        let mut links = Vec::with_capacity(LINKS);
        for _ in 0..LINKS {
            let mut link = fields.fixed::<LINK>("link")?;
            let enabled = link.u8("enabled")? != 0;
            let connected = link.u8("connected")? != 0;
            let dynconnected = link.u8("dynconnected")? != 0;
            link.skip(1)?;
            let mtu = link.u32_ne("mtu")?;
            let src = Text::read(&mut link, "src_ipaddr", ADDRESS)?;
            let dst = Text::read(&mut link, "dst_ipaddr", ADDRESS)?;
            links.push(LinkStatus { enabled, connected, dynconnected, mtu, src, dst });
        }
        let links = links.into();
        Ok(Self { node, reachable, remote, external, onwire_min, onwire_max, onwire_ver, links })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whose_address_is_where() {
        let link =
            |dst: &str| LinkStatus { src: "a".into(), dst: dst.into(), ..Default::default() };
        let (knet, udp) = (link("b"), link(""));
        assert_eq!((knet.local(), knet.peer()), (Some(&"a".into()), &"b".into()));
        assert_eq!((udp.local(), udp.peer()), (None, &"a".into()));
    }
}
