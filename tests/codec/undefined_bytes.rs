//! Messages of real peers contain uninitialised memory of the C library or the daemon. Decoders
//! have to ignore those bytes.

use bytes::{Bytes, BytesMut};
use quorate_codec::cfg::{self, NodeAddrs};
use quorate_codec::cmap;
use quorate_codec::cpg::{self, IterationInitialize, IterationType};

/// libcpg writes the name only for an iteration over one group.
#[test]
fn group_name_is_ignored_in_an_iteration_over_all_groups() {
    const NAME: std::ops::Range<usize> = 16..152;
    for over in [IterationType::NameOnly, IterationType::All] {
        let request = cpg::Request::IterationInitialize(IterationInitialize { over });
        let mut bytes = BytesMut::new();
        request.encode(&mut bytes);
        bytes[NAME].fill(0xaa);
        assert_eq!(cpg::Request::decode(&bytes.freeze()), Ok(request));
    }
}

/// corosync leaves out addresses that begin with two zero bytes, and counts them in the length.
#[test]
fn slot_of_an_omitted_address_is_ignored() {
    const COUNT: std::ops::Range<usize> = 28..32;
    let [first, second] = [[10; 16], [0xaa; 16]];
    let mut bytes = BytesMut::new();
    cfg::Reply::GetNodeAddrs(NodeAddrs::new(10, [first, second])).encode(&mut bytes);
    for (count, expected) in [(1, &[first][..]), (0, &[])] {
        bytes[COUNT].copy_from_slice(&u32::to_ne_bytes(count));
        let response = cfg::Response::decode(&bytes).unwrap();
        let Ok(cfg::Reply::GetNodeAddrs(addresses)) = response.result else { panic!("it is one") };
        assert_eq!(*addresses.raw, *expected);
    }
    bytes[COUNT].copy_from_slice(&3u32.to_ne_bytes());
    assert_eq!(cfg::Response::decode(&bytes).unwrap_err().field(), "num_addrs");
}

/// A client that provides no buffer for a value gets only the value's length.
#[test]
fn value_bytes_of_a_length_only_reply_are_ignored() {
    let mut bytes = vec![0; 40];
    for (at, word) in [(0, 2), (8, 40), (16, 1)] {
        bytes[at..at + 4].copy_from_slice(&u32::to_ne_bytes(word));
    }
    bytes[24..32].copy_from_slice(&5u64.to_ne_bytes());
    bytes[32..34].copy_from_slice(&[11, 0xaa]);
    let response = cmap::Response::decode(&Bytes::from(bytes.clone())).unwrap();
    let mut again = BytesMut::new();
    response.result.unwrap().encode(&mut again);
    bytes[33] = 0;
    assert_eq!(again, bytes);
}
