//! Group membership, and its events.

use corosync_cpg::{CsError, ErrorKind, Event, IterationType, Reason};
use quorate_fixtures::live::Signal;

use crate::cpg::support::{
    client, join_again_and_again, next_configuration, next_message, on_a_node, on_clusters,
    start_c_member, until_members,
};

#[test]
fn two_members_see_each_other_join_and_leave() {
    on_a_node(async || {
        let one = client(1001, |builder| builder).await;
        let two = client(1002, |builder| builder).await;
        let (a, mut events) = one.join("g").await.unwrap();
        let first = next_configuration(&mut events).await;
        assert_eq!((first.view, &*first.members), (1, &[a.address()][..]));
        assert_eq!(&*first.joined, [(a.address(), Reason::Join)]);
        let Some(Ok(Event::Ring(ring))) = events.next().await else { panic!("the ring follows") };
        assert_eq!((ring.nodes.len(), first.ghosts(&ring).count()), (1, 0));
        assert_eq!(ring.nodes[0], one.local_node().await.unwrap());

        let (b, mut others) = two.join("g").await.unwrap();
        let second = next_configuration(&mut events).await;
        assert_eq!(&*second.members, [a.address(), b.address()]);
        assert_eq!(next_configuration(&mut others).await.members, second.members);
        assert_eq!(one.membership("g").await.unwrap(), second.members);
        assert!(one.membership("nobody").await.unwrap().is_empty());

        let names = one.iterate(IterationType::NameOnly).await.unwrap();
        assert!(names.iter().any(|entry| entry.group == "g"), "{names:?}");
        let group = IterationType::OneGroup(a.group().clone());
        let mut members: Vec<_> =
            one.iterate(group).await.unwrap().into_iter().map(|entry| entry.member).collect();
        members.sort();
        assert_eq!(members, [a.address(), b.address()]);

        let again = two.join("g").await.unwrap_err();
        assert_eq!(again.status(), Some(CsError::Exist), "{again}");

        a.send("hello").await.unwrap();
        for events in [&mut events, &mut others] {
            let message = next_message(events).await;
            assert_eq!((message.from, &message.payload[..]), (a.address(), &b"hello"[..]));
        }

        b.leave().await.unwrap();
        while let Some(event) = others.next().await {
            event.expect("a member that leaves ends without an error");
        }
        let third = next_configuration(&mut events).await;
        assert_eq!((&*third.left)[0].1, Reason::Leave);

        // In a new view, it is a new member.
        let (_c, others) = two.join("g").await.unwrap();
        assert_eq!(next_configuration(&mut events).await.view, 4);
        drop(others);
        assert_eq!((&*next_configuration(&mut events).await.left)[0].1, Reason::ProcDown);
    });
}

#[test]
fn a_process_that_has_left_can_join_again_at_once() {
    on_a_node(async || join_again_and_again(&client(1001, |builder| builder).await).await);
}

#[test]
fn a_cancelled_leave_still_leaves() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        node.run(async || {
            let one = client(1001, |builder| builder).await;
            let two = client(1002, |builder| builder).await;
            let (a, mut events) = one.join("g").await.unwrap();
            let (b, mut others) = two.join("g").await.unwrap();
            until_members(&mut events, 2).await;
            let clone = b.clone();
            // This keeps the daemon from replying while the future is polled.
            node.signal(Signal::STOP);
            tokio::select! {
                biased;
                left = b.leave() => panic!("a daemon that is stopped answers: {left:?}"),
                () = std::future::ready(()) => {}
            }
            node.signal(Signal::CONT);
            while let Some(event) = others.next().await {
                event.expect("a member that leaves ends without an error");
            }
            assert!(clone.send("late").await.unwrap_err().is_closed());
            let now = until_members(&mut events, 1).await;
            assert_eq!(&*now.members, [a.address()]);
        });
    });
}

#[test]
fn invalid_group_names_are_rejected_before_sending() {
    on_a_node(async || {
        let client = client(1001, |builder| builder).await;
        for name in [&b""[..], b"\0", b"a\0b", b"a\0\0", &[b'x'; 128]] {
            let error = client.join(name).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidInput);
        }
        let _joined = client.join([0xff; 127]).await.unwrap();
    });
}

#[test]
fn a_trailing_nul_is_part_of_the_name() {
    on_a_node(async || {
        let client = client(1001, |builder| builder).await;
        for stem in ["crmd", &"x".repeat(127)] {
            let name = format!("{stem}\0");
            let (member, _events) = client.join(&name).await.unwrap();
            let listed = client.iterate(IterationType::NameOnly).await.unwrap();
            assert!(listed.iter().any(|entry| entry.group == name), "{listed:?}");
            assert_eq!(*client.membership(member.group()).await.unwrap(), [member.address()]);
            assert!(client.membership(stem).await.unwrap().is_empty());
        }
    });
}

#[test]
fn a_killed_process_leaves_the_group() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        let Some(mut other) = start_c_member(node.namespace(), "g", "read") else { return };
        let pid = other.id();
        node.run(async || {
            let client = client(1001, |builder| builder).await;
            let (_member, mut events) = client.join("g").await.unwrap();
            assert_eq!(next_configuration(&mut events).await.members.len(), 2);
            other.kill();
            let now = next_configuration(&mut events).await;
            let (left, reason) = now.left[0];
            assert_eq!((left.pid, reason, now.members.len()), (pid, Reason::ProcDown, 1));
        });
    });
}

#[test]
fn the_membership_ends_when_the_daemon_exits() {
    on_clusters(1, |cluster| {
        let node = &cluster.nodes[0];
        node.run(async || {
            let client = client(1001, |builder| builder).await;
            let (member, mut events) = client.join("g").await.unwrap();
            node.end(Signal::KILL);
            let error = loop {
                if let Err(error) = events.next().await.unwrap() {
                    break error;
                }
            };
            assert_eq!(error.kind(), ErrorKind::Closed);
            assert!(events.next().await.is_none());
            assert!(member.send("late").await.unwrap_err().is_closed());
            assert!(member.send_confirmed("late").await.unwrap_err().is_closed());
        });
    });
}
