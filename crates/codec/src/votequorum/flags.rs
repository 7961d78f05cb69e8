use bitflags::bitflags;

use crate::corosync::flags_as_text;

bitflags! {
    /// The flags in a node's information (`VOTEQUORUM_INFO_*`).
    ///
    /// The first six describe the local daemon, and the `QDEVICE_*` flags describe the queried
    /// node. Unrecognized bits are preserved.
    ///
    /// Formatted as names separated by ` | `, such as `QUORATE | WAIT_FOR_ALL | 0x80000000`.
    /// Unrecognized bits are hexadecimal, and no flags are `0x0`.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub struct NodeInfoFlags: u32 {
        /// Two-node mode: one node is enough for quorum.
        #[doc(alias = "VOTEQUORUM_INFO_TWONODE")]
        const TWONODE = 1;
        /// The partition is quorate.
        #[doc(alias = "VOTEQUORUM_INFO_QUORATE")]
        const QUORATE = 1 << 1;
        /// The cluster becomes quorate only once all nodes have joined.
        #[doc(alias = "VOTEQUORUM_INFO_WAIT_FOR_ALL")]
        const WAIT_FOR_ALL = 1 << 2;
        /// Expected votes are lowered as nodes fail.
        #[doc(alias = "VOTEQUORUM_INFO_LAST_MAN_STANDING")]
        const LAST_MAN_STANDING = 1 << 3;
        /// An even split is decided by node ids.
        #[doc(alias = "VOTEQUORUM_INFO_AUTO_TIE_BREAKER")]
        const AUTO_TIE_BREAKER = 1 << 4;
        /// Expected votes shrink when nodes leave cleanly.
        #[doc(alias = "VOTEQUORUM_INFO_ALLOW_DOWNSCALE")]
        const ALLOW_DOWNSCALE = 1 << 5;
        /// The node has registered a quorum device.
        #[doc(alias = "VOTEQUORUM_INFO_QDEVICE_REGISTERED")]
        const QDEVICE_REGISTERED = 1 << 6;
        /// The device has polled within its timeout.
        #[doc(alias = "VOTEQUORUM_INFO_QDEVICE_ALIVE")]
        const QDEVICE_ALIVE = 1 << 7;
        /// The device is casting its vote.
        #[doc(alias = "VOTEQUORUM_INFO_QDEVICE_CAST_VOTE")]
        const QDEVICE_CAST_VOTE = 1 << 8;
        /// The partition the device votes for wins.
        #[doc(alias = "VOTEQUORUM_INFO_QDEVICE_MASTER_WINS")]
        const QDEVICE_MASTER_WINS = 1 << 9;
        /// The device has set extra information (corosync after 3.1.10).
        const QDEVICE_HAS_EXTRA_INFO = 1 << 10;

        const _ = !0;
    }
}

flags_as_text!(NodeInfoFlags);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unnamed_bits_survive_beside_named_ones() {
        let flags = NodeInfoFlags::from_bits_retain(0x8000_0002);
        assert!(flags.contains(NodeInfoFlags::QUORATE));
        assert_eq!(flags.bits(), 0x8000_0002);
    }

    #[test]
    fn as_text() {
        for (bits, text) in
            [(0, "0x0"), (6, "QUORATE | WAIT_FOR_ALL"), (0x8000_0002, "QUORATE | 0x80000000")]
        {
            let flags = NodeInfoFlags::from_bits_retain(bits);
            assert_eq!((flags.to_string().as_str(), text.parse()), (text, Ok(flags)));
        }
        for text in ["QUORUM", "QUORATE |", "|", "0xg", "12"] {
            text.parse::<NodeInfoFlags>().unwrap_err();
        }
    }
}
