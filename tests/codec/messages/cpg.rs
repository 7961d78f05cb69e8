use bytes::Bytes;
use quorate_codec::corosync::NodeId;
use quorate_codec::cpg::{Address, Cpg, Iterated, Membership, Reply, Response, ResponseId};

use super::sample::{MARK, MARK64, Sample, decode_reply, text_at, u32_at, u64_at};

#[test]
fn replies_round_trip() {
    let decode = |bytes: &[u8]| {
        Ok(Response::decode(&Bytes::copy_from_slice(bytes))?.result.expect("it announces success"))
    };
    for sample in all_replies() {
        for decode in [decode, decode_reply::<Cpg>] {
            let long = sample.check(Reply::encode, decode);
            assert!(decode(&long).is_err(), "{:?}: a byte too many", sample.message);
        }
    }
}

fn all_replies() -> Vec<Sample<Reply>> {
    let member = Address::new(NodeId::new(MARK), 7);
    vec![
        Sample::new(Reply::Status(ResponseId::Leave), 24, [u32_at(0, 1)]),
        Sample::new(Reply::LocalGet(member.node), 32, [u32_at(0, 7), u32_at(24, MARK)]),
        Sample::new(
            Reply::Membership(Membership { members: [member].into() }),
            9248,
            [u32_at(0, 3), u32_at(24, 1), u32_at(32, MARK), u32_at(40, 7)],
        ),
        Sample::new(Reply::IterationInitialize(MARK64), 32, [u32_at(0, 9), u64_at(24, MARK64)]),
        Sample::new(
            Reply::IterationNext(Iterated::new(Bytes::from_static(b"group"), member)),
            168,
            [u32_at(0, 10), u32_at(24, 5), text_at(32, "group"), u32_at(160, MARK), u32_at(164, 7)],
        ),
    ]
}
