use quorate_models::views::operation::{AGREE, FRAME, PAYLOAD, SUBMIT, TIMEOUT};

pub(super) fn lists() -> Vec<(&'static str, Vec<u8>)> {
    // A replica that has applied a command in view 1, on one of two nodes.
    let words = [2_u64, 1, 1, 9].map(u64::to_be_bytes).concat();
    let report = [&[AGREE, PAYLOAD, 44][..], b"QRP1", &words, &[0, 0, 0, 1, 0, 0, 0, 2]].concat();
    let snapshot = [PAYLOAD, 2, 2, b'a', PAYLOAD, 2, 3, b'b', PAYLOAD, 1, 4];
    let command = [SUBMIT, PAYLOAD, 2, 0, b'c', FRAME, 3, 0, TIMEOUT, SUBMIT];
    vec![
        ("a snapshot and a command", [&report[..], &snapshot, &command].concat()),
        ("a command too early", [&report[..], &command].concat()),
        ("a foreign state", vec![AGREE, PAYLOAD, 1, b'x', SUBMIT]),
        ("ghosts", vec![FRAME, 4, 8, 0, 0, 0, 1, 0, 0, 0, 7, TIMEOUT, AGREE, TIMEOUT, SUBMIT]),
        ("a wrong digest", [&[AGREE, FRAME, 2, 16][..], &words[8..24], &[SUBMIT]].concat()),
    ]
}
