//! The text of each event.

use votequorum::{
    CsError, Event, ExpectedVotesNotification, LossReason, NodeId, NodelistNotification,
    QdeviceExtraInfoNotification, QuorumNotification, RingId, UnknownEvent,
};

#[test]
fn each_event_prints_as_one_line() {
    let nodes = [1, 2].map(NodeId::new);
    let quorum = |quorate| Event::Quorum(QuorumNotification::new(0, quorate, []));
    for (event, text) in [
        (
            Event::Nodelist(NodelistNotification::new(0, RingId::new(nodes[0], 8), nodes)),
            "ring 1.8: members 1 2",
        ),
        (quorum(true), "quorate"),
        (quorum(false), "not quorate"),
        (Event::ExpectedVotes(ExpectedVotesNotification::new(0, 3)), "expected votes: 3"),
        (
            Event::QdeviceExtraInfo(QdeviceExtraInfoNotification::new(0, nodes[1], "a\nb")),
            "new quorum device information on node 2",
        ),
        (
            Event::Unknown(UnknownEvent::new(9, CsError::Ok, "a\nb")),
            "unknown notification with id 9",
        ),
        (Event::Lagged { missed: 7 }, "missed notifications: 7"),
        (
            Event::Lost { reason: LossReason::Disconnected },
            "connection lost: the daemon closed the connection",
        ),
        (Event::Restored, "connection restored"),
    ] {
        assert_eq!(event.to_string(), text);
    }
}
