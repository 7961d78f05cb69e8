use quorate_models::cpg::session::operation::{
    ABANDON, CALL, LEAVE, LOSE, MESSAGE, PART, PASS, SEND, SEND_LONG, SERVE, STOP, STRANGE_EVENT,
    STRANGE_RESPONSE, SUBSCRIBE, TAKE_IN, TAKE_ITEMS, TRANSMIT, TURN, UNSUBSCRIBE, VIEW,
};

/// A capacity of 20 events, no deadline; and the two turns that joining takes.
const JOIN: [u8; 5] = [SUBSCRIBE, 19, 0, 0, TURN];

/// No deadline.
const NEVER: [u8; 2] = [0, 0];

/// After 5 ms.
const SOON: [u8; 2] = [5, 1];

pub(super) fn lists() -> Vec<(&'static str, Vec<u8>)> {
    let joined = |rest: &[&[u8]]| [&JOIN[..], &[TURN, TURN], &rest.concat()].concat();
    vec![
        ("joins and leaves", joined(&[&[TAKE_ITEMS, LEAVE], &NEVER, &[TURN, TAKE_ITEMS]])),
        ("joins and goes", joined(&[&[TAKE_ITEMS, UNSUBSCRIBE, LOSE, 0]])),
        ("never a member", [&[SUBSCRIBE, 19][..], &SOON, &[TRANSMIT, 0, PASS, 6]].concat()),
        (
            "messages of three lengths",
            joined(&[
                &[SEND, 9],
                &NEVER,
                &[SEND_LONG, 0],
                &NEVER,
                &[SEND_LONG, 2],
                &NEVER,
                &[TURN],
            ]),
        ),
        (
            "interrupted",
            joined(&[&[SEND_LONG, 1], &NEVER, &[TRANSMIT, 0, SERVE, 0, 0, TAKE_IN, 0, VIEW, 1]]),
        ),
        (
            "given up between two parts",
            joined(&[
                &[SEND_LONG, 2],
                &NEVER,
                &[SEND, 0],
                &NEVER,
                &[TURN, ABANDON, 0, TURN, SEND_LONG, 0],
                &NEVER,
            ]),
        ),
        (
            "its time is over between two parts",
            joined(&[&[SEND_LONG, 2], &SOON, &[TURN, PASS, 6, SEND_LONG, 1], &NEVER, &[TURN]]),
        ),
        (
            "flow control",
            joined(&[
                &[STOP, 1, SEND, 0],
                &SOON,
                &[SEND, 3],
                &NEVER,
                &[CALL, 0],
                &NEVER,
                &[TURN, PASS, 6, STOP, 0, TURN],
            ]),
        ),
        (
            "flow control between two parts",
            joined(&[&[SEND_LONG, 1], &NEVER, &[TURN, STOP, 1, TURN, VIEW, 0, STOP, 0, TURN]]),
        ),
        (
            "the daemon is busy",
            joined(&[&[SEND_LONG, 1], &NEVER, &[TRANSMIT, 0, SERVE, 2, 0, TAKE_IN, 0, PASS, 11]]),
        ),
        (
            "others speak and go",
            joined(&[
                &[VIEW, 1, VIEW, 2, MESSAGE, 1, 2, 7, 8],
                &[PART, 1, 1, 4, 2, 1, 2, PART, 2, 1, 2, 1, 7, PART, 1, 3, 4, 2, 3, 4],
                &[VIEW, 2, PART, 2, 3, 2, 1, 8, TURN, TAKE_ITEMS],
            ]),
        ),
        (
            "too slow",
            [
                &[SUBSCRIBE, 3, 0, 0, TURN, TURN, TURN][..],
                &[VIEW, 1, VIEW, 2, VIEW, 3, TURN, TAKE_ITEMS],
            ]
            .concat(),
        ),
        ("malformed event", joined(&[&[STRANGE_EVENT, 5, 3, 1, 2, 3]])),
        ("unknown event", joined(&[&[STRANGE_EVENT, 99, 3, 1, 2, 3, TAKE_ITEMS]])),
        ("response to nothing", joined(&[&[STRANGE_RESPONSE, 18, 1, 0]])),
        (
            "response that is not meant",
            joined(&[
                &[SEND_LONG, 1],
                &NEVER,
                &[TRANSMIT, 0, STRANGE_RESPONSE, 18, 1, 0, TURN, TURN],
            ]),
        ),
        (
            "response of another request",
            joined(&[
                &[CALL, 0],
                &NEVER,
                &[TRANSMIT, 0, STRANGE_RESPONSE, 18, 1, 0, LOSE, 0, TURN],
            ]),
        ),
        (
            "the connection ends in a message",
            joined(&[
                &[SEND_LONG, 1],
                &NEVER,
                &[SEND, 0],
                &NEVER,
                &[TRANSMIT, 3, LOSE, 3, LOSE, 0],
            ]),
        ),
    ]
}
